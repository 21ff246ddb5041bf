"""Judges the answers of `shoal` by the plan of a robot and by the record of its nodes."""
import itertools
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from .nodes import Record
from .plan import REMOTE_ONLY, UNSEEN, Fault, Node, Robot
from .times import SECOND, Span, Times, as_printed

MAX_LINES = 24

#: From these many ns on, `shoal` calls a message late, and a node stuck or a stream ended.
LATE = SECOND // 10
STUCK = 2 * SECOND

#: For each cause, the delay that the record has to show for such a finding to be true of a healthy robot. A pause
#: consists of the delay and one period, of up to half a second.
DELAYS = {"late": LATE, "slow-reader": LATE, "stuck": STUCK, "unanswered": STUCK, "stamp": STUCK,
          "quiet": STUCK - SECOND // 2, "overdue": STUCK - SECOND // 2}

#: All that `shoal` may say of bridges on a computer without one.
NO_BRIDGE = "no bridge runs, so no other computer is connected (for one on DDS: shoal bridge --dds)"

UNITS = {"µs": 1e-6, "ms": 1e-3, "s": 1.0}


@dataclass
class Said:
    """What one command has printed, and when it ran."""
    arguments: tuple[str, ...]
    text: str
    status: int
    run: Span

    def words(self) -> str:
        return " ".join(self.text.split())


class Judge:
    def __init__(self, robot: Robot, record: Record, started: int) -> None:
        self.robot = robot
        self.record = record
        self.started = started
        self.wrong: list[str] = []
        self.numbers = 0
        self.is_fault_named = False
        self.was_delayed = False

    def check(self, holds: object, said: Said, what: str) -> None:
        if not holds:
            self.wrong.append(f"`shoal {' '.join(said.arguments)}`: {what}")

    def judge(self, said: Said) -> None:
        self.was_delayed |= self.longest_delay(said.run.end) >= LATE
        if "--json" in said.arguments:
            self.judge_json(said, json.loads(said.text))
        else:
            self.judge_text(said)

    def longest_delay(self, now: int) -> float:
        """By how many ns a timer, a message or a call has been later than planned, up to this time."""
        return max(delay for node in self.robot.nodes.values() for delay in self.delays(node, now))

    def delays(self, node: Node, now: int) -> Iterator[float]:
        def waits(sent: list[Times], received: Times) -> Iterator[int]:
            begins = sorted(span.begin for times in sent for span in times.spans())
            ends = itertools.chain(received.all(), itertools.repeat(now))
            return (min(end, now) - begin for begin, end in zip(begins, ends))

        name = f"/{node.name}"
        for output in node.outputs:
            times = self.record[name, "publisher", output.topic]
            if output.hertz and output.limit:
                has_ended = len(times.all()) == output.limit or node.life == "is killed"
                yield times.longest_gap(self.started, times.all()[-1] if has_ended else now) - SECOND / output.hertz
        for end in (end for end in node.inputs if not end.is_mistake):
            times = self.record[name, "subscription", end.topic]
            if end.seconds * SECOND < LATE:
                yield from waits(self.times("publisher", end.topic), times)
            else:
                # Messages wait for a slow callback as planned.
                yield times.longest_gap(self.started, now) - end.seconds * SECOND
        for service in node.calls:
            yield from waits([self.record[name, "request", service]], self.record[name, "response", service])

    def judge_text(self, said: Said) -> None:
        words = said.words()
        if said.arguments[0] == "why":
            self.check(len(said.text.splitlines()) <= MAX_LINES, said, f"more than {MAX_LINES} lines")
            self.judge_sentences(said)
        elif not self.robot.link:
            self.check(NO_BRIDGE in words, said, f"the missing bridge is not named: {words}")
        is_bridge_true = NO_BRIDGE not in words if self.robot.link else "bridge" not in words.replace(NO_BRIDGE, "")
        self.check(is_bridge_true and " -r " not in words, said, f"a bridge or a remap: {words}")
        is_called_silent = re.search(rf"(published nothing on|No message yet:[^.]*) ({UNSEEN}|{REMOTE_ONLY})", words)
        self.check(not is_called_silent, said, f"messages that it cannot see are denied: {words}")
        if self.robot.fault or self.longest_delay(said.run.end) >= LATE:
            return
        self.check(not re.search(r"^\s+-> ", said.text, re.MULTILINE), said, f"advice for a healthy robot: {words}")
        if said.arguments[0] == "doctor":
            self.check(said.status == 0 and said.text.startswith("ok "), said, f"an alarm: {words}")

    def judge_json(self, said: Said, answer: Any) -> None:
        for endpoint in answer["endpoints"]:
            self.judge_endpoint(said, endpoint)
        if answer["findings"] and answer["findings"][0]["cause"] in ("nobody", "no-server"):
            names_bridge = any(finding["what"] == NO_BRIDGE for finding in answer["findings"])
            self.check(names_bridge != bool(self.robot.link), said, f"the missing bridge: {answer['findings']}")
        if self.robot.fault:
            if said.arguments[1] == self.robot.fault.question:
                self.judge_fault(said, answer, self.robot.fault)
            return
        delay = self.longest_delay(said.run.end)
        true_causes = [cause for cause, least in DELAYS.items() if delay >= least]
        findings = [finding for finding in answer["findings"] if finding["cause"] not in true_causes]
        alarms = [finding for finding in findings if finding["level"] == "wrong" or finding["advice"]]
        alarms += [finding for finding in findings if finding["cause"] == "rivals"]
        self.check(not alarms, said, f"an alarm or advice for a healthy robot: {alarms}")
        is_decided_by_delay = answer["findings"] and answer["findings"][0]["cause"] in true_causes
        if said.arguments[1] not in self.robot.working:
            return
        if delay < DELAYS["overdue"]:
            self.check(answer["verdict"] != "no", said, f"no: {answer['answer']}")
        if not is_decided_by_delay:
            self.check(answer["verdict"] in ("yes", "yes-but"), said, f"{answer['verdict']}: {answer['answer']}")

    def judge_fault(self, said: Said, answer: Any, fault: Fault) -> None:
        causes = {finding["cause"] for finding in answer["findings"] if fault.node in finding["what"]}
        self.is_fault_named = not causes.isdisjoint(fault.causes)
        # A planted slow callback delays its own node, and must not excuse an answer that overlooks it.
        others = [node for node in self.robot.nodes.values() if f"/{node.name}" != fault.node or not node.inputs]
        is_delayed = any(delay >= LATE for node in others for delay in self.delays(node, said.run.end))
        may_be_hidden = fault.is_in_timing and is_delayed and not self.is_fault_named
        self.check(answer["verdict"] != "yes" or may_be_hidden, said, f"a plain yes for the fault '{fault.name}'")
        may_take_time = (fault.is_in_timing or "stuck" in fault.causes) and self.longest_delay(said.run.end) >= LATE
        self.check(self.is_fault_named or may_take_time, said, f"'{fault.name}' is not named: {answer['findings']}")

    def check_number(self, said: Said, what: str, value: float, least: float, most: float) -> None:
        self.numbers += 1
        self.check(least <= value <= most, said, f"{what} is {value:g}, but the record has {least:g} to {most:g}")

    def times(self, kind: str, topic: str, node: str = "") -> list[Times]:
        return [times for key, times in self.record.items() if key[1:] == (kind, topic) and node in ("", key[0])]

    def judge_endpoint(self, said: Said, endpoint: Any) -> None:
        node, kind, topic = endpoint["node"], endpoint["kind"], endpoint["name"]
        for times in self.times(kind, topic, node):
            count, rate = ("sent", "per_second") if kind == "publisher" else ("taken", "taken_per_second")
            counts = times.counts(said.run.begin + SECOND, said.run.end)
            if endpoint["remote"]:
                # Only the messages that have passed the bridge are counted.
                sent = sum(len(times.spans()) for times in self.times("publisher", topic))
                self.check_number(said, f"{count} of {node} on {topic}", endpoint[count], 0, sent)
                continue
            self.check_number(said, f"{count} of {node} on {topic}", endpoint[count], counts[0], counts[-1])
            rates = times.rates(said.run) if kind == "publisher" else times.take_rates(said.run)
            self.check_number(said, f"{rate} of {node} on {topic}", endpoint[rate], *rates)
            if kind == "subscription" and (handled := endpoint["stages"]["handled"]):
                [planned] = (end.seconds for end in self.robot.nodes[node[1:]].inputs if end.topic == topic)
                longest = times.longest_gap(self.started, said.run.end) / SECOND
                self.check_number(said, f"the callback of {node}", handled["median_ns"] / SECOND, planned, longest)

    def check_topic_rate(self, said: Said, topic: str, rate: str) -> None:
        least, most = zip(*(times.rates(said.run) for times in self.times("publisher", topic)))
        self.check_number(said, f"the rate of {topic}", float(rate), *as_printed(sum(least), sum(most)))

    def judge_sentences(self, said: Said) -> None:
        words = said.words()
        for topic, rate in re.findall(r"publish\w* on (\S+): ([\d.]+) [a-z ]+ per second,", words):
            self.check_topic_rate(said, topic, rate)
        pattern = r"(/\w+)(?: cannot keep up: it)? takes ([\d.]+) of ([\d.]+) [a-z ]+/s from ([\w/]+)"
        for node, taken, sent, topic in re.findall(pattern, words):
            self.check_topic_rate(said, topic, sent)
            for times in self.times("subscription", topic, node):
                self.check_number(said, f"the rate of {node}", float(taken), *as_printed(*times.take_rates(said.run)))
        for node, topic, value, unit in re.findall(r"(\S+) has published nothing on (\S+) for ([\d.]+) (\w+)", words):
            [times] = self.times("publisher", topic, node)
            least = said.run.begin + SECOND - times.spans()[-1].end
            silences = as_printed(least / SECOND, times.longest_gap(*said.run) / SECOND)
            self.check_number(said, f"the silence of {topic}", float(value) * UNITS[unit], *silences)

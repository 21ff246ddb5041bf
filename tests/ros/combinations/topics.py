"""The course of a combination with a topic: history, a calm time, the trouble, a late joiner, and a calm end."""
import dataclasses
import itertools
import time
from typing import Any

from scenes.network import Host
from support.case import IS_LONG

from . import model, payload, readers, troubles
from .bystander import Bystander
from .choices import BYTES
from .model import Duty, Fault, Ledger, Phase, Promise
from .node import Node
from .readers import TOPIC, Reader, Subscription
from .sources import Burst, Source
from .verdicts import ARRIVE, ARRIVE_WITH_GAPS, DO_NOT_ARRIVE, STREAM_MESSAGES, Verdicts, endpoint, names_loss
from .world import World

#: A lock-step run waits for a stopped reader, so the reader is resumed after this many seconds.
#: The promises are the same if the run has not begun by then.
STOPPED_RUN_SECONDS = 0.5

#: A best-effort reader of Fast DDS can add this to its count of lost messages when it has missed fragments.
OVERFLOWED_COUNT = 2**31 - 1


class TopicRun:
    def __init__(self, world: World) -> None:
        self.world = world
        self.combination = world.combination
        self.size = BYTES[self.combination.size]
        self.numbers = itertools.count(1)
        self.ledger = Ledger(depth=model.reader_depth(self.combination),
                             counts_only_gaps="dds" in self.combination.bridges)
        #: The reader may get the messages up to this one a second time.
        self.repeated = 0
        #: At most so many messages of a history have crossed a bridge again, for a visitor or after a restart.
        self.resent = 0
        self.bystander = Bystander(world)
        self.verdicts = Verdicts(world, TOPIC)

    def run(self) -> None:
        combination = self.combination
        self.bystander.talk()
        if combination.joins == "early":
            self.reader = readers.start(self.world)
            self.source = Source(self.world)
        else:
            self.source = Source(self.world)
            self._send(Phase.BEFORE, 3)
            self.reader = readers.start(self.world)
            self._settle(self.reader, self.ledger)
            if combination.durability == "mixed":
                self._visit(Phase.BEFORE)
        if model.is_lossless_run(combination):
            self.source.members.append(self.reader.name)
        self._connect()
        self._send_and_settle()
        self._trouble()
        self._settle(self.reader, self.ledger)
        self._check_losses_of_bridges()
        if model.is_latched(combination) and not self.source.node.was_killed:
            self._visit(Phase.TROUBLE)
        if self.source.node.was_killed:
            self.source.restart()
        self._connect()
        self._send_and_settle()
        if combination.restarts_dds_bridge and combination.has_lasting_publisher:
            self.world.wait(lambda: not self.world.is_logged(TOPIC, "may be lost") and "no bridge logs the restart")
        self.bystander.talk()
        self._check_losses_in_why()
        self._check_losses_in_log()
        if self.world.checks_verdicts:
            self._check_verdict()
        self.reader.close()
        self._settle(self.reader, self.ledger)
        if not combination.is_tool:
            self.reader.process.kill()
            self.verdicts.expect(self.world.reader_host, DO_NOT_ARRIVE, "the reader was killed")

    def _send_and_settle(self) -> None:
        self._send(Phase.CALM, 1)
        self._settle(self.reader, self.ledger)

    def _next_numbers(self, count: int) -> list[int]:
        self.verdicts.sent_at = time.monotonic()
        return list(itertools.islice(self.numbers, count))

    def _send(self, phase: Phase, count: int) -> None:
        numbers = self._next_numbers(count)
        self._account(phase, numbers, self.source.begin(numbers, self.size)())

    def _account(self, phase: Phase, numbers: list[int], burst: Burst) -> None:
        """Enters the promises for a burst that has ended."""
        combination = self.combination
        may_refuse = model.may_refuse(combination, phase)
        may_lose = model.is_short_of_memory(combination, phase) or combination.bounds != "unbounded"
        if burst.complaint and not may_refuse and not may_lose:
            raise Fault(f"the player has failed: {burst.complaint}")
        if burst.published != numbers and not may_refuse:
            raise Fault(f"the source could not publish: {self.source.node.errors().splitlines()[-1:]}")
        for later, number in enumerate(reversed(burst.published)):
            promise = Promise(model.duty(combination, phase, number, later), self.source.publisher)
            if burst.complaint and combination.is_player and promise.duty is not Duty.FORBIDDEN:
                promise = Promise(Duty.OPTIONAL, promise.publisher)
            elif model.is_lossless_run(combination) and not burst.complaint and promise.duty is Duty.COUNTED:
                # A lock-step run that has lost a message must not end well.
                promise = Promise(Duty.REQUIRED, promise.publisher)
            self.ledger.promises[number] = promise

    def _connect(self) -> None:
        """Makes sure that the reader is matched. Across a bridge, only a message that has arrived shows that."""
        if self.reader.join() and not self.combination.bridges:
            return

        def greet() -> None:
            for number in self.source.node.call("send", self._next_numbers(1), payload.SMALLEST):
                duty = model.duty(self.combination, Phase.CONNECTING, number, 0)
                self.ledger.promises[number] = Promise(duty, self.source.publisher)
                sent.append(number)

        def has_arrived() -> bool:
            return any(number in sent for number, _ in self.reader.arrivals())

        sent: list[int] = []
        with self.source.lasting_publisher():
            self.world.repeat(greet, has_arrived, "no short message reaches the reader")
            # On Fast DDS too, a publisher that ends before it has a subscription delivers nothing, and nobody counts
            # that. An arrival does not show the match: a DDS writer can deliver before its bridge has seen the reader.
            if not self.combination.has_lasting_publisher and self.combination.place == "dds":
                self.world.wait(lambda: not self.source.node.call("subscriptions") and "the source has no subscription")

    def _trouble(self) -> None:
        combination = self.combination
        trouble = combination.trouble
        numbers = self._next_numbers(burst_length(self.world))
        if combination.restarts_dds_bridge and combination.reader_is_on_dds and model.wants_history(combination):
            # For DDS, the next bridge is a restarted publisher.
            self.repeated = numbers[0] - 1
        if trouble == "restarted-bridge":
            self._expect_history_again()
        if trouble == "stopped-reader":
            self.reader.process.stop()
        victim = self._start_victim() if combination.has_victim else None
        with troubles.around_burst(self.world, self.bystander, len(numbers) * self.size):
            end_of_burst = self.source.begin(numbers, self.size)
            if trouble == "stopped-reader" and combination.source.startswith("lock-step") and not combination.bridges:
                time.sleep(STOPPED_RUN_SECONDS)
                self.reader.process.resume()
            self._account(Phase.TROUBLE, numbers, end_of_burst())
            if victim:
                victim.kill()
            elif trouble == "killed-source":
                self.source.node.kill()
            elif trouble == "stopped-source":
                self.source.node.stop()
        self.bystander.need_memory()
        if trouble == "stopped-reader" and not combination.source.startswith("lock-step"):
            self.verdicts.expect(self.world.reader_host, DO_NOT_ARRIVE, "the reader is stopped")
        elif trouble in ("stopped-source", "killed-source") and combination.source == "short-lived":
            self._settle(self.reader, self.ledger)
            self._check_verdict_without_publisher(self.world.source_host)
        elif trouble in ("stopped-source", "killed-source"):
            self.verdicts.expect(self.world.source_host, DO_NOT_ARRIVE, f"the trouble is {trouble}")
        if trouble == "stopped-reader":
            self.reader.process.resume()
        elif trouble == "stopped-source":
            # Only a Fast DDS publisher has to run for its messages to arrive.
            if combination.source != "dds":
                self._settle(self.reader, self.ledger)
            self.source.node.resume()
        elif trouble == "restarted-source":
            self._settle(self.reader, self.ledger)
            self.source.node.kill()

    def _start_victim(self) -> Node:
        """Starts a second reader, which takes nothing."""
        victim = Subscription(self.world, "victim", "plain", latched=False).node
        if self.combination.trouble == "shut-down-reader":
            victim.call("shut_down")
        else:
            victim.stop()
        return victim

    def _visit(self, phase: Phase) -> None:
        """A latched subscription joins after this phase. It gets the history, and the reader gets nothing twice."""
        if not self.combination.has_lasting_publisher:
            return
        visit = dataclasses.replace(self.combination, reader="plain", durability="latched", bounds="unbounded")
        ledger = dataclasses.replace(self.ledger, promises={}, depth=model.qos_depth(visit))
        for later, number in enumerate(sorted(self.ledger.promises, reverse=True)):
            duty = model.duty(visit, Phase.BEFORE, number, later)
            # A filtered reader may not have waited for the newest message, so its host may still have an older one.
            if duty is Duty.FORBIDDEN and visit.bridges and self.combination.reader == "filtered":
                duty = Duty.OPTIONAL
            may_give_way = model.history_may_give_way(visit, later) and model.is_short_of_memory(visit, phase)
            if duty is Duty.REQUIRED and may_give_way:
                duty = Duty.COUNTED
            ledger.promises[number] = Promise(duty, 0)
        self._expect_history_again()
        visitor = Subscription(self.world, "visitor", "plain", latched=True)
        self._settle(visitor, ledger)
        visitor.process.kill()

    def _expect_history_again(self) -> None:
        if self.combination.bridges and model.is_latched(self.combination):
            self.resent += len(self.ledger.promises)

    def _settle(self, reader: Reader, ledger: Ledger) -> None:
        """Waits until every message so far has arrived or is accounted for."""
        def missing() -> str:
            lost = reader.lost()
            arrivals = reader.arrivals()
            if reader is self.reader and self.repeated:
                arrivals = model.without_repeated_history(arrivals, self.repeated)
            may_overflow = self.combination.reader_is_on_dds and self.combination.reliability == "best-effort"
            if may_overflow and lost >= OVERFLOWED_COUNT:
                lost = len(ledger.to_count(arrivals))
            for fault in ledger.faults(arrivals, lost):
                raise Fault(f"at the {reader.name}, {fault}")
            owed = ledger.owed(arrivals, lost)
            # DDS does not carry a count of losses to a reader.
            is_out_of_reach = self.combination.place == "dds"
            if owed and ledger.to_count(arrivals) and is_out_of_reach:
                owed = ledger.owed(arrivals, lost + sum(least for least, _ in self.world.losses_of_bridges(TOPIC)))
            return owed and f"at the {reader.name}, {owed}"

        self.world.wait(missing)
        # Only now, because a call wakes the node, and would hide a lost wake-up.
        reader.drain()
        self.world.wait(missing)

    def _check_losses_of_bridges(self) -> None:
        """Checks both ends of the range in a status. A bridge also counts for other readers, so there must be none."""
        combination = self.combination
        if combination.place != "dds" or combination.has_victim or self.resent:
            return
        sent = len(self.ledger.promises)
        absent = sent - len({number for number, _ in self.reader.arrivals()})
        for least, most in self.world.losses_of_bridges(TOPIC):
            if least > absent or most > sent:
                raise Fault(f"a bridge counts {least} to {most} lost messages, but {absent} of {sent} have not arrived")

    def _check_verdict_without_publisher(self, host: Host) -> None:
        """The publisher was closed in order. The stock `ros2 topic pub --once` and `--times` deliver a few messages and
        end in the same way, with success. So a few messages are no evidence of a fault, but an ended stream is."""
        has_few = 0 < len(self.reader.arrivals()) < STREAM_MESSAGES and not self.combination.is_tool
        causes: dict[str, tuple[str, ...]] = {"ended": ("cannot-tell",)}
        if self.combination.size == "over-quota":
            # By law 8, `shoal why` reports the refused message, once the bridge has written its status.
            causes["quota"] = ("partly",)
        self.verdicts.expect(host, DO_NOT_ARRIVE, "the publisher has ended", by_cause=causes if has_few else None)

    def _check_verdict(self) -> None:
        """All has settled. In two of three combinations, a tool watches the topic beside the reader."""
        world, combination = self.world, self.combination
        host = world.robot if combination.reader_is_on_dds else world.reader_host
        if combination.is_tool:
            self.verdicts.expect(host, DO_NOT_ARRIVE, "only a tool reads the topic")
            return
        if combination.lot(3) == 1:
            recorder = world.shoal(host, "record", TOPIC, "--commands", "--snapshot=1", "--min-free=1M",
                                   f"--output={world.folder}/watcher")
            recorder.write_line("join")
            recorder.expect()
        elif combination.lot(3) == 2:
            world.shoal(host, "echo", TOPIC, "--no-latched")
            world.wait(lambda: "_shoal_echo" not in world.shoal(host, "ls", "--json").output() and "echo is missing")
        if not combination.has_lasting_publisher:
            if not combination.bridges:
                self._check_verdict_without_publisher(host)
            return
        arrived = {number for number, _ in self.reader.arrivals()}
        owed = [number for number, promise in self.ledger.promises.items() if promise.duty is not Duty.FORBIDDEN]
        # Until its lease ends, a killed DDS node is a reader that takes nothing.
        has_killed_reader = model.is_latched(combination) or combination.has_victim
        node = ["/reader"] if combination.reader_is_on_dds and has_killed_reader else []
        if combination.size == "over-quota" and max(owed) not in arrived:
            self._check_verdict_beyond_quota(host)
        elif self._has_losses() and combination.place == "dds" and not self.reader.lost():
            # DDS does not carry a count, so only the robot knows what its bridge has left out.
            self._expect_losses(world.robot, ARRIVE_WITH_GAPS, "messages were lost", *node)
        elif self._has_losses():
            self._check_counts(self._expect_losses(host, ARRIVE_WITH_GAPS, "messages were lost", *node))
        elif world.is_logged(TOPIC, "exceeds its quota", host):
            self._check_counts(self.verdicts.expect(host, ARRIVE_WITH_GAPS, "a bridge has refused a message", *node))
        else:
            # The killed nodes of a trouble or a visit are worth a remark.
            is_plain = combination.trouble == "none" and not model.is_latched(combination) and not combination.bridges
            allowed: tuple[str, ...] = ("yes",) if is_plain else ARRIVE
            if (combination.bridges and not arrived.issuperset(owed)) or world.is_logged(TOPIC, "exceeds its quota"):
                # A bridge may report a message that the QoS did not promise to this reader.
                allowed += ("partly",)
            # `shoal why` may report that the depth has replaced a part of the burst.
            # A bound also replaces messages before the filter has seen them.
            exceeds_bound = combination.bounds == "keep-last" and burst_length(world) > model.reader_depth(combination)
            skips_unfiltered = combination.reader == "filtered" and exceeds_bound
            may_skip = skips_unfiltered or not arrived.issuperset(owed)
            causes: dict[str, tuple[str, ...]] = {"slow-reader": ARRIVE_WITH_GAPS} if may_skip else {}
            if not IS_LONG:
                # A node that has waited for a CPU is late.
                causes["late"] = ("yes-but",)
            truth = "every promised message has arrived"
            self._check_counts(self.verdicts.expect(host, allowed, truth, *node, by_cause=causes))

    def _has_losses(self) -> bool:
        """Whether messages are missing that `shoal why` has to know of."""
        lacks_promised = bool(self.ledger.to_count(self.reader.arrivals()))
        if self.combination.reader_is_on_dds:
            # A best-effort DDS reader acknowledges nothing, so the robot cannot know what it has missed.
            return lacks_promised and self.combination.reliability == "reliable"
        return lacks_promised or self.reader.lost() > 0

    def _check_verdict_beyond_quota(self, host: Host) -> None:
        # DDS may lose a fragment of a best-effort message, and no bridge learns the size of that message.
        may_be_unseen = self.combination.reliability == "best-effort" and "dds" in self.combination.bridges
        if may_be_unseen and not self._has_losses() and not self.world.is_logged(TOPIC, "exceeds its quota"):
            return
        self._expect_losses(host, ARRIVE_WITH_GAPS + DO_NOT_ARRIVE, "the last message has exceeded the quota")

    def _expect_losses(self, host: Host, allowed: tuple[str, ...], truth: str, *node: str) -> Any:
        """Works like `Verdicts.expect`, and the answer has to name a loss."""
        answer = self.verdicts.expect(host, allowed, truth, *node)
        if not names_loss(answer):
            raise Fault(f"{truth}, but `shoal why` names no loss: {answer['answer']}")
        return answer

    def _check_counts(self, answer: Any) -> None:
        if not self.combination.reader_is_on_dds:
            reader = endpoint(answer, "/reader", "subscription")
            counted, true = (reader["taken"], reader["lost"]), (len(self.reader.arrivals()), self.reader.lost())
            if counted != true:
                raise Fault(f"`shoal why` counts {counted} messages as taken and lost, and the reader {true}")
        if not self.combination.bridges and self.combination.source != "journal":
            sent = endpoint(answer, "/source", "publisher")["sent"]
            published = sum(promise.publisher == self.source.publisher for promise in self.ledger.promises.values())
            if sent != published:
                raise Fault(f"`shoal why` counts {sent} messages of the source, which has published {published}")

    def _check_losses_in_why(self) -> None:
        """`shoal why` has to know of a loss that the reader has counted."""
        if self.combination.reader_is_on_dds or not self.reader.lost():
            return
        causes = [finding.get("cause") for finding in self.verdicts.ask(self.world.reader_host)["findings"]]
        if "lost" not in causes:
            raise Fault(f"the reader has lost {self.reader.lost()} messages, but `shoal why` finds only {causes}")

    def _check_losses_in_log(self) -> None:
        """A node has to log the true cause of a counted loss, unless best effort tolerates that behind a bridge."""
        combination = self.combination
        is_tolerated = combination.bridges and combination.reliability == "best-effort"
        if combination.reader_is_on_dds or combination.is_tool or is_tolerated or not self.reader.lost():
            return

        def lines() -> list[str]:
            of_topic = [line for line in self.reader.process.errors().splitlines() if TOPIC in line]
            return [line for line in of_topic if " so far)" in line or " has lost " in line]

        self.world.wait(lambda: not lines() and f"the reader has lost {self.reader.lost()} messages, and logs none")
        for line in lines():
            if not any(cause in line for cause in model.possible_causes(combination)):
                raise Fault(f"the reader logs a cause that this combination does not have: {line}")


def burst_length(world: World) -> int:
    """More than a depth of 10. Of the largest messages: more than fit into 64 MB, or else a few."""
    combination = world.combination
    is_calm = combination.trouble == "none" and combination.bounds == "unbounded" and not combination.bridges
    has_room = combination.size == "2kB" and combination.memory != "64MB"
    if is_calm and has_room and combination.source == "plain" and model.has_back_pressure(combination):
        # Each of these has to arrive, so a rare loss shows too.
        return 1000
    if combination.size != "8MB":
        return 14
    return 3 if combination.memory == "ample" else 9

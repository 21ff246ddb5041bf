"""Finds the differences between two runs of a program, and excuses those that the manual lists.

Each rule belongs to a row of the table in SECTION of PAGE. A rule describes both values, so that another fault in the
same field is still reported."""
import dataclasses
import functools
from collections.abc import Callable
from pathlib import Path

from . import model
from .model import Habit, mismatches
from .programs import Answer, Program, Step, filter_of

PAGE = Path(__file__).resolve().parents[4] / "docs/start/coming-from-dds.md"
SECTION = "## Small differences from Fast DDS"

#: This row has no rule, because other defaults change all that follows. Fast DDS gets the plugin's values instead.
DEFAULTS_ROW = "system defaults are BEST_EFFORT for a subscription, TRANSIENT_LOCAL for a publisher, and depth 1"
DEFAULTS = {("subscription", "reliability", "system_default"): "reliable",
            ("publisher", "durability", "system_default"): "volatile",
            ("subscription", "depth", "0"): "10",
            ("publisher", "depth", "0"): "10"}


@dataclasses.dataclass(frozen=True)
class Difference:
    """A field of one step that has two values. A value is None if only the other RMW has reported the field."""
    index: int
    field: str
    dds: str | None
    plugin: str | None
    program: Program
    dds_answers: list[Answer]
    plugin_answers: list[Answer]

    @property
    def step(self) -> Step:
        return self.program.steps[self.index]

    @property
    def steps(self) -> list[Step]:
        """The steps up to and including this one."""
        return self.program.steps[:self.index + 1]

    @functools.cached_property
    def qos(self) -> dict[str, Answer]:
        """The actual QoS and the type of each endpoint that has been created so far."""
        return {step.name: answer | {"type": self.program.types[step.process]}
                for step, answer in zip(self.steps, self.plugin_answers) if step.verb in ("publisher", "subscription")}

    def totals(self, event: str) -> tuple[int, int] | None:
        """The totals of an event on Fast DDS and on the plugin, if this field is a count of that event or its
        readiness, and the plugin's other fields follow from its totals."""
        if self.field not in (f"{event}.total", f"{event}.total_change", f"{event}.ready"):
            return None
        totals = [0] + [int(answer[f"{event}.total"]) for step, answer in zip(self.steps, self.plugin_answers)
                        if (step.verb, step.name) == ("events", self.step.name)]
        change = totals[-1] - totals[-2]
        answer = self.plugin_answers[self.index]
        if (int(answer[f"{event}.total_change"]), int(answer[f"{event}.ready"])) != (change, change > 0):
            return None
        return int(self.dds_answers[self.index][f"{event}.total"]), totals[-1]

    def mismatches(self) -> dict[str, set[str]]:
        """For each peer that this step's endpoint has had, the policies that keep the two from matching."""
        own, qos = self.step.name, self.qos
        born = next(index for index, step in enumerate(self.steps) if step.name == own)
        gone = {step.name for step in self.steps[:born] if step.verb == "destroy"}
        return {peer: mismatches(qos[own], qos[peer]) if own[0] == "p" else mismatches(qos[peer], qos[own])
                for peer in qos if peer[0] != own[0] and peer not in gone}


def for_fast_dds(program: Program) -> Program:
    def spell_out(step: Step) -> Step:
        words = {key: DEFAULTS.get((step.verb, key, value), value) for key, value in step.words.items()}
        return dataclasses.replace(step, words=words)

    return Program(program.types, [spell_out(step) for step in program.steps])


def with_default_reliability(program: Program, dds: list[Answer]) -> list[Answer]:
    """The actual QoS that Fast DDS reports for the subscriptions that `for_fast_dds` has made reliable."""
    def restore(step: Step, answer: Answer) -> Answer:
        is_default = step.verb == "subscription" and step.words.get("reliability") == "system_default"
        return answer | {"reliability": "best_effort"} if is_default and "reliability" in answer else answer

    return [restore(step, answer) for step, answer in zip(program.steps, dds)]


def differences(program: Program, dds: list[Answer], plugin: list[Answer]) -> list[Difference]:
    return [Difference(index, field, one.get(field), other.get(field), program, dds, plugin)
            for index, (one, other) in enumerate(zip(dds, plugin)) for field in sorted(one.keys() | other.keys())
            if one.get(field) != other.get(field)]


Rule = Callable[[Difference], bool]

#: The rules, by the first cell of their row.
RULES: dict[str, Rule] = {}


def row(first_cell: str) -> Callable[[Rule], Rule]:
    def put(rule: Rule) -> Rule:
        RULES[first_cell] = rule
        return rule
    return put


def row_of(difference: Difference) -> str | None:
    return next((cell for cell, rule in RULES.items() if rule(difference)), None)


def check_page() -> None:
    """Each rule needs a row with the plugin's behaviour and a reason, and each row a rule."""
    section = PAGE.read_text(encoding="utf-8").partition(f"\n{SECTION}\n")[2].partition("\n## ")[0]
    table = [[cell.strip() for cell in line.split("|")[1:-1]] for line in section.splitlines() if line.startswith("|")]
    rows = {cells[0] for cells in table[2:] if len(cells) == 3 and all(cells)}
    unpaired = rows ^ {DEFAULTS_ROW, *RULES}
    assert not unpaired, f"only listed.py or only '{SECTION}' of {PAGE.name} has {unpaired}"


def check_rules_are_narrow(found: list[Difference]) -> None:
    """Plants a wrong value of the plugin in each difference. No rule may excuse that value."""
    wrong = "7777"
    for d in found:
        answers = list(d.plugin_answers)
        answers[d.index] = answers[d.index] | {d.field: wrong}
        cell = row_of(dataclasses.replace(d, plugin=wrong, plugin_answers=answers))
        assert not cell, f"the rule for '{cell}' excuses any value of {d.field}"


def is_due_to(habit: Habit, d: Difference) -> bool:
    """Whether the model gives both values, and this habit has a part in the difference."""
    if not d.step.name.startswith("s") or not d.field.startswith(("ready", "messages", "deadline.")):
        return False

    def value(habits: set[Habit]) -> str | None:
        return model.last_answer(d.steps, d.qos, habits).get(d.field)

    if (d.dds, d.plugin) != (value(set(Habit)), value(set())):
        return False
    return value({habit}) != d.plugin or value(set(Habit) - {habit}) != d.dds


def has_modelled_liveliness(d: Difference) -> bool:
    """Whether the field belongs to a liveliness event, and the plugin's value is that of the model."""
    return d.field.startswith("liveliness.") and d.plugin == model.last_liveliness(d.steps, d.qos)[d.field]


@row("an unread message is delivered after its publisher's lifespan")
def expired_message(d: Difference) -> bool:
    return is_due_to(Habit.KEEPS_EXPIRED, d)


@row("new filter parameters do not apply to unread messages")
def new_filter(d: Difference) -> bool:
    return is_due_to(Habit.KEEPS_ACCEPTED, d)


@row("ignored local messages wake a wait, and count for the depth and the deadline")
def local_message(d: Difference) -> bool:
    return is_due_to(Habit.QUEUES_LOCAL, d)


@row("a best-effort late joiner may get no history")
def best_effort_history(d: Difference) -> bool:
    return is_due_to(Habit.NO_BEST_EFFORT_HISTORY, d)


@row("removing a filter fails if there is none")
def no_filter_to_remove(d: Difference) -> bool:
    return (d.step.verb == "filter" and (d.field, d.dds, d.plugin) == ("result", "1", "0")
            and d.step.words["filter"] == filter_of(d.step.name, d.steps[:-1]) == "none")


@row("events no longer wake a wait after a filter is added or removed")
def event_of_replaced_reader(d: Difference) -> bool:
    if not d.field.endswith(".ready") or (d.dds, d.plugin) != ("0", "1"):
        return False
    has_filter = {filter_of(d.step.name, d.steps[:index + 1]) != "none" for index, step in enumerate(d.steps)
                  if step.name == d.step.name}
    changes = [value for field, value in d.dds_answers[d.index].items()
               if field.startswith(d.field.removesuffix("ready")) and field.endswith("_change")]
    return has_filter == {True, False} and set(changes) != {"0"}


@row("messages that a filter rejects may count as lost")
def rejected_as_lost(d: Difference) -> bool:
    if not (totals := d.totals("lost")):
        return False
    rejected = sum(int(step.words["last"]) - int(step.words["first"]) + 1 for index, step in enumerate(d.steps)
                   if step.verb == "publish"
                   and filter_of(d.step.name, d.steps[:index]) not in ("none", step.words["tag"]))
    dds, plugin = totals
    return plugin == 0 < dds <= rejected


@row("a subscription without a lease gets no liveliness events")
def liveliness_without_lease(d: Difference) -> bool:
    return has_modelled_liveliness(d) and d.qos[d.step.name]["lease"] == "infinite" and d.dds == "0"


@row("liveliness counts follow the announcements that arrive after the match")
def liveliness_by_announcements(d: Difference) -> bool:
    if not has_modelled_liveliness(d):
        return False
    matched = {peer for peer, policies in d.mismatches().items() if not policies}
    born = next(index for index, step in enumerate(d.steps) if step.name == d.step.name)
    return (any(d.qos[peer]["liveliness"] == "automatic" for peer in matched)
            or any(step.verb in ("publish", "assert") and step.name in matched for step in d.steps[:born]))


@row("an incompatible peer is counted again when it leaves, or when a filter changes")
def incompatible_peer_counted_again(d: Difference) -> bool:
    if not (totals := d.totals("incompatible_qos")):
        return False
    peers = {peer for peer, policies in d.mismatches().items() if policies - {"type"}}
    changes = sum(step.verb in ("destroy", "filter") and step.name in peers for step in d.steps)
    changes += len(peers) * sum(step.verb == "filter" and step.name == d.step.name for step in d.steps)
    dds, plugin = totals
    return plugin == len(peers) < dds <= plugin + changes


@row("of several incompatible policies, the event names the last")
def several_incompatible_policies(d: Difference) -> bool:
    return d.field == "incompatible_qos.policy" and {d.dds, d.plugin} <= set().union(*d.mismatches().values())


@row("a peer with another type in another process causes no event")
def other_type(d: Difference) -> bool:
    totals = d.totals("incompatible_type")
    return totals is not None and totals == (0, list(d.mismatches().values()).count({"type"}))


@row("the actual QoS of a KEEP_ALL endpoint has the requested depth")
def depth_of_keep_all(d: Difference) -> bool:
    requested = int(d.step.words.get("depth", "0")) or 10
    return d.step.words.get("history") == "keep_all" and (d.field, d.dds, d.plugin) == ("depth", str(requested), "4095")


@row("the QoS compatibility check fails if a deadline or lease is requested as infinite, and offered as the default")
def check_of_infinite_duration(d: Difference) -> bool:
    return d.field == "verdict" and d.dds == "error" and d.plugin in ("ok", "warning") and any(
        (d.step.words.get(f"p.{policy}", "system_default"), d.step.words.get(f"s.{policy}"))
        == ("system_default", "infinite") for policy in ("deadline", "lease"))


@row("the QoS compatibility check treats a best-available deadline or lease as a very long one, and may fail")
def check_of_best_available_duration(d: Difference) -> bool:
    return d.field == "verdict" and d.dds == "error" and d.plugin in ("ok", "warning") and any(
        d.step.words.get(policy) == "best_available" for policy in ("p.deadline", "p.lease", "s.deadline", "s.lease"))


@row("the graph shows no history policy, and depth 0")
def history_in_graph(d: Difference) -> bool:
    endpoint, _, policy = d.field.partition(".")
    return (d.step.verb == "graph" and (policy, d.dds) in [("history", "invalid"), ("depth", "0")]
            and d.plugin == d.qos[endpoint][policy])

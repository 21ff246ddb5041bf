"""Computes what a subscription sees, with or without the habits of Fast DDS.

One different take or event changes the later ones, so the rules for them need more than a look at two values."""
import enum
import itertools
import math
from typing import NamedTuple

from .programs import ROUND, Answer, Step


class Habit(enum.Enum):
    """What Fast DDS does and the plugin does not."""
    KEEPS_EXPIRED = enum.auto()
    KEEPS_ACCEPTED = enum.auto()
    QUEUES_LOCAL = enum.auto()
    NO_BEST_EFFORT_HISTORY = enum.auto()


class Message(NamedTuple):
    number: int
    tag: str
    round: int
    publisher: Step


def units(duration: str) -> float:
    return float(duration) if duration.isdigit() else math.inf


def mismatches(offered: Answer, requested: Answer) -> set[str]:
    """The policies that keep two endpoints from matching, or else "type"."""
    if offered["type"] != requested["type"]:
        return {"type"}

    def is_pair(policy: str, offer: str, request: str) -> bool:
        return (offered[policy], requested[policy]) == (offer, request)

    def is_longer(policy: str) -> bool:
        return units(offered[policy]) > units(requested[policy])

    fails = {"reliability": is_pair("reliability", "best_effort", "reliable"),
             "durability": is_pair("durability", "volatile", "transient_local"),
             "deadline": is_longer("deadline"),
             "liveliness": is_pair("liveliness", "automatic", "manual_by_topic") or is_longer("lease")}
    return {policy for policy in fails if fails[policy]}


def newest(messages: list[Message], qos: Answer) -> list[Message]:
    return messages if qos["history"] == "keep_all" else messages[-int(qos["depth"]):]


class Queue:
    """The messages and the deadline of one subscription. `qos` has the actual QoS and the type of each endpoint."""

    def __init__(self, subscription: Step, qos: dict[str, Answer], habits: set[Habit]) -> None:
        self.subscription = subscription
        self.qos = qos
        self.own = qos[subscription.name]
        self.habits = habits
        self.filter = subscription.words.get("filter", "none")
        self.has_joined = False
        #: Each matching publisher that exists, and the messages that it has published.
        self.publishers: dict[str, tuple[Step, list[Message]]] = {}
        self.unread: list[Message] = []
        #: The rounds in which messages have arrived.
        self.arrivals: list[int] = []
        self.reported_misses = 0

    def follow(self, step: Step) -> Answer:
        """Returns a part of the answer if the step takes this subscription's messages or events."""
        if step.verb == "publisher" and not mismatches(self.qos[step.name], self.own):
            self.publishers[step.name] = (step, [])
        elif step.verb == "destroy":
            self.publishers.pop(step.name, None)
        elif step.verb == "publish" and step.name in self.publishers:
            self.publish(step)
        elif step is self.subscription:
            self.join()
        elif step.verb == "filter" and step.name == self.subscription.name:
            self.filter = step.words["filter"]
        elif step.verb == "take" and step.name == self.subscription.name:
            return self.take(int(step.words.get("limit", len(self.unread))), step.round)
        elif step.verb == "events" and step.name == self.subscription.name:
            return self.take_deadline_event(step.round)
        return {}

    def publish(self, step: Step) -> None:
        publisher, published = self.publishers[step.name]
        numbers = range(int(step.words["first"]), int(step.words["last"]) + 1)
        messages = [Message(number, step.words["tag"], step.round, publisher) for number in numbers]
        published += messages
        if self.has_joined:
            self.receive(messages, step.round)

    def join(self) -> None:
        self.has_joined = True
        is_left_out = self.own["reliability"] == "best_effort" and Habit.NO_BEST_EFFORT_HISTORY in self.habits
        if self.own["durability"] == "volatile" or is_left_out:
            return
        now = self.subscription.round
        history = []
        for name, (_, published) in self.publishers.items():
            lifespan = min(units(self.qos[name]["lifespan"]), units(self.own["lifespan"]))
            history += [message for message in newest(published, self.qos[name]) if age(message, now) < lifespan]
        self.receive(sorted(history), now)

    def receive(self, messages: list[Message], now: int) -> None:
        accepted = [message for message in messages
                    if self.accepts(message) and (Habit.QUEUES_LOCAL in self.habits or not self.ignores(message))]
        self.unread += accepted
        # Without a filter, the plugin applies the depth only at a take, after the lifespans.
        if self.filter != "none" or Habit.KEEPS_EXPIRED in self.habits:
            self.unread = newest(self.unread, self.own)
        if accepted:
            self.arrivals.append(now)

    def take_deadline_event(self, now: int) -> Answer:
        gaps = [(end - start) * ROUND for start, end in itertools.pairwise([*self.arrivals, now])]
        misses = sum(int(gap / units(self.own["deadline"])) for gap in gaps)
        change = misses - self.reported_misses
        self.reported_misses = misses
        return {"deadline.total": str(misses), "deadline.total_change": str(change),
                "deadline.ready": str(int(change > 0))}

    def take(self, limit: int, now: int) -> Answer:
        self.unread = newest([message for message in self.unread if not self.has_expired(message, now)], self.own)
        is_ready = self.has_message()
        taken: list[str] = []
        while len(taken) < limit and self.has_message():
            message = self.unread.pop(0)
            if not self.ignores(message):
                taken.append(str(message.number))
        return {"ready": str(int(is_ready)), "messages": ",".join(taken)}

    def has_message(self) -> bool:
        """First drops the oldest messages that only an earlier filter has accepted."""
        while self.unread and Habit.KEEPS_ACCEPTED not in self.habits and not self.accepts(self.unread[0]):
            self.unread.pop(0)
        return bool(self.unread)

    def accepts(self, message: Message) -> bool:
        return self.filter in ("none", message.tag)

    def ignores(self, message: Message) -> bool:
        return "ignore_local" in self.subscription.words and message.publisher.process == self.subscription.process

    def has_expired(self, message: Message, now: int) -> bool:
        lifespan = units(self.own["lifespan"])
        if Habit.KEEPS_EXPIRED not in self.habits:
            lifespan = min(lifespan, units(self.qos[message.publisher.name]["lifespan"]))
        return age(message, now) > lifespan


def age(message: Message, now: int) -> int:
    return (now - message.round) * ROUND


def last_answer(steps: list[Step], qos: dict[str, Answer], habits: set[Habit]) -> Answer:
    """The fields about messages and deadlines in the answer to the last step, which names a subscription."""
    queue = Queue(next(step for step in steps if step.name == steps[-1].name), qos, habits)
    return [queue.follow(step) for step in steps][-1]


def living(steps: list[Step], publishers: dict[str, Answer], now: int) -> dict[str, bool]:
    """Whether each of these publishers is alive after the steps. A manual one is missing before its first assertion."""
    states: dict[str, bool] = {}
    for step in steps:
        if step.name not in publishers:
            continue
        if step.verb == "destroy":
            states.pop(step.name, None)
        elif publishers[step.name]["liveliness"] == "automatic":
            states[step.name] = True
        elif step.verb in ("publish", "assert"):
            states[step.name] = (now - step.round) * ROUND < units(publishers[step.name]["lease"])
    return states


def last_liveliness(steps: list[Step], qos: dict[str, Answer]) -> Answer:
    """The liveliness event in the answer to the last step, which takes the events of a subscription."""
    name = steps[-1].name
    born = next(index for index, step in enumerate(steps) if step.name == name)
    publishers = {peer: qos[peer] for peer in qos if peer.startswith("p") and not mismatches(qos[peer], qos[name])}
    # The states since the previous take of the event, before and after each step.
    states: list[dict[str, bool]] = [{}]
    for index, step in enumerate(steps[born:], born):
        states += [living(steps[:end], publishers, step.round) for end in (index, index + 1)]
        if (step.verb, step.name) == ("events", name) and step is not steps[-1]:
            states = states[-1:]
    answer = {"liveliness.ready": str(int(any(state != states[0] for state in states)))}
    for label, is_alive in [("alive", True), ("not_alive", False)]:
        before, after = (list(state.values()).count(is_alive) for state in (states[0], states[-1]))
        answer |= {f"liveliness.{label}": str(after), f"liveliness.{label}_change": str(after - before)}
    return answer

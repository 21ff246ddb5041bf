"""Draws a small program on the RMW API from a seed.

A program has two processes, `a` and `b`, and one topic. It runs in rounds, which begin ROUND time units apart. The
steps of a round have to end within WINDOW units. No duration of a QoS profile, and no multiple of one, ends closer
than that to the start of a round. So each deadline, lifespan and lease ends between two rounds, and the counts of
events do not depend on the speed of the machine."""
import dataclasses
import random

ROUNDS = 4
ROUND = 10
WINDOW = 2

DURATIONS = ["8", "8", "16", "16", "1000", "infinite", "system_default"]

#: The values of each policy. A value that is listed twice is drawn twice as often.
POLICIES = {
    "history": ["keep_last", "keep_all", "keep_all", "system_default"],
    "depth": ["0", "1", "1", "2", "5", "200"],
    "reliability": ["reliable", "best_effort", "best_effort", "system_default", "best_available"],
    "durability": ["volatile", "transient_local", "transient_local", "transient_local", "system_default",
                   "best_available"],
    "deadline": [*DURATIONS, "best_available"],
    "lifespan": DURATIONS,
    "liveliness": ["automatic", "manual_by_topic", "manual_by_topic", "system_default", "best_available"],
    "lease": [*DURATIONS, "best_available"],
}

#: The numbers of messages that one step publishes.
BURSTS = [1, 1, 1, 2, 3, 12, 100]

#: Each message has one of these tags, and a filter accepts one of them.
TAGS = ["0", "1"]

#: The fields that a step has reported, with their values.
Answer = dict[str, str]


@dataclasses.dataclass(frozen=True)
class Step:
    """The verbs are those of interpreter.cpp. `name` is an endpoint, or the process for a query."""
    round: int
    process: str
    verb: str
    name: str
    words: dict[str, str]

    def __str__(self) -> str:
        return " ".join([self.verb, self.name, *(f"{key}={value}" for key, value in self.words.items())])


@dataclasses.dataclass(frozen=True)
class Program:
    #: The message type of each process.
    types: dict[str, str]
    steps: list[Step]


def filter_of(subscription: str, steps: list[Step]) -> str:
    """The tag that a subscription accepts after these steps, or "none" if it has no filter."""
    filters = [step.words["filter"] for step in steps if step.name == subscription and "filter" in step.words]
    return filters[-1] if filters else "none"


class Author:
    """Writes one program. The endpoints share most of their QoS, because otherwise few of them would match."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.steps: list[Step] = []
        self.round = 0
        self.published = 0
        #: The steps that have created the endpoints which exist now.
        self.endpoints: list[Step] = []
        self.common_qos = self.draw_qos(0.35)
        self.has_filters = self.random.random() < 0.4

    def write(self) -> Program:
        first = ["publisher", "subscription"]
        self.random.shuffle(first)
        self.create(first[0])
        for self.round in range(ROUNDS):
            if self.round == 0 and self.random.random() < 0.7:
                self.create(first[1])
            for _ in range(self.random.randint(1, 4)):
                self.act()
            if self.round == 1 and not self.existing(first[1]):
                self.create(first[1])
            self.observe(1.0 if self.round == ROUNDS - 1 else 0.4)
        self.name_reliabilities()
        return Program({"a": "BasicTypes", "b": "Defaults" if self.random.random() < 0.04 else "BasicTypes"},
                       self.steps)

    def name_reliabilities(self) -> None:
        """The plugin's default subscription is reliable, and also hears best-effort publishers. No QoS of Fast DDS does
        both, so a program has only one of the two kinds of endpoint."""
        if any(step.verb == "publisher" and step.words.get("reliability") == "best_effort" for step in self.steps):
            for step in self.steps:
                if step.verb == "subscription" and step.words.get("reliability") == "system_default":
                    step.words["reliability"] = "reliable"

    def act(self) -> None:
        verbs = {"publish": 12, "publisher": 2, "subscription": 2, "destroy": 1, "assert": 1,
                 "filter": 2 if self.has_filters else 0}
        [verb] = self.random.choices(list(verbs), list(verbs.values()))
        if verb in ("publisher", "subscription"):
            self.create(verb)
            return
        candidates = self.existing("subscription" if verb == "filter" else "publisher")
        if verb == "destroy":
            candidates = self.endpoints
        if verb == "filter":
            candidates = [endpoint for endpoint in candidates if self.next_filters(endpoint)]
        if not candidates:
            return
        endpoint = self.random.choice(candidates)
        words = {}
        if verb == "publish":
            first = self.published + 1
            self.published += self.random.choice(BURSTS)
            words = {"first": str(first), "last": str(self.published), "tag": self.random.choice(TAGS)}
        elif verb == "filter":
            words = {"filter": self.random.choice(self.next_filters(endpoint))}
        elif verb == "destroy":
            self.endpoints.remove(endpoint)
        self.add(endpoint.process, verb, endpoint.name, words)

    def next_filters(self, subscription: Step) -> list[str]:
        """Fast DDS replaces its reader to add or remove a filter, and loses all its state. So programs do that only
        before the first publisher."""
        if not any(step.verb == "publisher" for step in self.steps):
            return [*TAGS, "none"]
        return TAGS if filter_of(subscription.name, self.steps) != "none" else []

    def observe(self, chance: float) -> None:
        for endpoint in self.endpoints:
            if endpoint.verb == "subscription" and self.random.random() < chance:
                is_partial = chance < 1 and self.random.random() < 0.25
                self.add(endpoint.process, "take", endpoint.name, {"limit": "1"} if is_partial else {})
            if self.random.random() < chance:
                self.add(endpoint.process, "events", endpoint.name, {})
        if self.random.random() < 0.2:
            process = self.random.choice("ab")
            self.add(process, "graph", process, {})
        if self.random.random() < 0.1:
            words = {f"{side}.{policy}": value for side in "ps" for policy, value in self.draw_qos(0.3).items()}
            self.add("a", "compatible", "a", words)

    def create(self, verb: str) -> None:
        words = self.common_qos | self.draw_qos(0.12)
        if verb == "subscription" and self.has_filters and self.random.random() < 0.8:
            words["filter"] = self.random.choice(TAGS)
        if verb == "subscription" and self.random.random() < 0.08:
            words["ignore_local"] = "1"
        number = 1 + sum(step.verb == verb for step in self.steps)
        self.add(self.random.choice("ab"), verb, f"{verb[0]}{number}", words)
        self.endpoints.append(self.steps[-1])

    def draw_qos(self, chance: float) -> dict[str, str]:
        return {policy: self.random.choice(values) for policy, values in POLICIES.items()
                if self.random.random() < chance}

    def existing(self, verb: str) -> list[Step]:
        return [endpoint for endpoint in self.endpoints if endpoint.verb == verb]

    def add(self, process: str, verb: str, name: str, words: dict[str, str]) -> None:
        self.steps.append(Step(self.round, process, verb, name, words))


def draw(seed: int) -> Program:
    return Author(seed).write()

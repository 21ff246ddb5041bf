"""What can be combined, and how combinations are chosen: at random from a seed, or so that every pair occurs."""
import dataclasses
import itertools
import random
from typing import Iterator

CHOICES = {
    "source": ["plain", "serialized", "zero-copy", "short-lived", "play", "lock-step", "lock-step-node", "journal",
               "dds", "zenoh", "gpu"],
    "trouble": ["none", "stopped-reader", "stopped-source", "killed-reader", "killed-source", "restarted-source",
                "full-memory", "dead-map", "outage", "slow-link", "restarted-bridge", "clock-reset", "shut-down-reader",
                "deep-history"],
    # A "reusing" reader takes into one message. A "forking" one hands its zero-copy messages to forked workers.
    "reader": ["plain", "filtered", "zero-copy", "reusing", "forking", "record", "record-split", "record-snapshot",
               "echo", "service", "action"],
    "size": ["8B", "2kB", "100kB", "8MB", "over-quota"],
    # The reader runs on the robot, or on a laptop behind a bridge.
    "place": ["robot", "zenoh", "dds"],
    # With "mixed", the publisher is latched and the reader is volatile.
    "durability": ["volatile", "latched", "mixed"],
    "depth": ["1", "10", "all"],
    "reliability": ["reliable", "best-effort"],
    "joins": ["early", "late"],
    # `64MB` is a cap that the user has set. `docker` is a /dev/shm of that size with default settings.
    "memory": ["ample", "64MB", "docker"],
    # What the reader's configuration file prescribes when the reader is more than BOUND messages behind.
    "bounds": ["unbounded", "keep-last", "shed", "wait"],
}

#: How often a value is drawn, compared with 3 for all others. Most topics are reliable and local, and few are huge.
WEIGHTS = {"reliable": 9, "robot": 6, "8MB": 2, "over-quota": 1, "unbounded": 6}

BOUND = 5

BYTES = {"8B": 8, "2kB": 2000, "100kB": 100_000, "8MB": 8_000_000, "over-quota": 400_000}
LINK_TROUBLES = ("outage", "slow-link", "restarted-bridge")
SOURCE_TROUBLES = ("stopped-source", "killed-source", "restarted-source")

#: How often a combination is drawn before the fixed choices count as impossible.
ATTEMPTS = 1000

Pair = tuple[tuple[str, str], tuple[str, str]]


@dataclasses.dataclass(frozen=True)
class Combination:
    source: str
    trouble: str
    reader: str
    size: str
    place: str
    durability: str
    depth: str
    reliability: str
    joins: str
    memory: str
    bounds: str

    def __str__(self) -> str:
        return ",".join(f"{name}={value}" for name, value in vars(self).items())

    def lot(self, count: int) -> int:
        """A number below `count` that looks random, and is the same each time for this combination."""
        return random.Random(str(self)).randrange(count)

    def pairs(self) -> set[Pair]:
        return set(itertools.combinations(vars(self).items(), 2))

    @property
    def bridges(self) -> set[str]:
        """The kinds of bridges between the source and the reader."""
        return {self.source, self.place} & {"dds", "zenoh"}

    @property
    def is_call(self) -> bool:
        return self.reader in ("service", "action")

    @property
    def is_recorder(self) -> bool:
        return self.reader.startswith("record")

    @property
    def is_tool(self) -> bool:
        """Whether the reader is a command of `shoal`, which chooses its own QoS."""
        return self.is_recorder or self.reader == "echo"

    @property
    def has_victim(self) -> bool:
        """Whether a second reader takes part in the trouble, and is killed afterwards."""
        return self.trouble in ("killed-reader", "shut-down-reader")

    @property
    def sheds(self) -> bool:
        return self.bounds in ("shed", "wait")

    @property
    def is_player(self) -> bool:
        return self.source in ("play", "lock-step")

    @property
    def has_lasting_publisher(self) -> bool:
        return not self.is_player and self.source != "short-lived"

    @property
    def reader_is_on_dds(self) -> bool:
        """Whether the reader runs on Fast DDS. Other readers behind DDS run on rmw_shoal, with a second bridge."""
        return self.place == "dds" and self.reader in ("plain", "service", "action")

    @property
    def is_forwarded(self) -> bool:
        """Whether the robot's DDS bridge connects two other hosts."""
        return "dds" in self.bridges and self.source in ("dds", "zenoh") and self.place != "robot"

    @property
    def has_router(self) -> bool:
        """Whether the slow link begins at a router, and loses packets. The router is too slow for huge messages."""
        return self.trouble == "slow-link" and self.size != "8MB" and self.lot(2) == 0

    @property
    def restarts_dds_bridge(self) -> bool:
        nearest = self.source if self.place == "robot" else self.place
        return self.trouble == "restarted-bridge" and nearest == "dds"

    @property
    def depends_on_timing(self) -> bool:
        """Bridges have discovery and leases. And a publisher waits only briefly for a tool that frees the dead map."""
        has_tool = self.is_tool or self.is_player or self.source == "lock-step-node"
        return bool(self.bridges) or (self.trouble == "dead-map" and has_tool)

    def is_possible(self) -> bool:
        if not self.bridges and (self.trouble in LINK_TROUBLES or self.size == "over-quota"):
            return False
        # A DDS bridge does not forward the nodes of another DDS bridge.
        if self.source in ("dds", "zenoh") and self.place == "dds" and not self.reader_is_on_dds:
            return False
        # A player ends by itself after each burst.
        if self.is_player and self.trouble in SOURCE_TROUBLES:
            return False
        if self.is_tool and self.durability == "mixed":
            return False
        if self.bounds != "unbounded" and (self.is_tool or self.is_call or self.reader_is_on_dds):
            return False
        # The messages have to fit into the room of the map.
        if self.trouble == "dead-map" and (self.memory == "ample" or self.size == "8MB"):
            return False
        # The stand-in for a GPU has its own type of array, which allocates in each take.
        if self.source == "gpu" and self.reader == "reusing":
            return False
        if self.trouble == "deep-history" and self.memory == "ample":
            return False
        if self.is_call:
            has_service_qos = self.durability == "volatile" and self.reliability == "reliable"
            return has_service_qos and self.source in ("plain", "dds", "zenoh")
        return True


def parse(text: str) -> dict[str, list[str]]:
    """Reads `name=value,name=value|value`."""
    parsed = {}
    for part in filter(None, text.split(",")):
        name, _, values = part.strip().partition("=")
        if name not in CHOICES:
            raise ValueError(f"'{name}' is not one of {', '.join(CHOICES)}")
        parsed[name] = values.split("|")
        for value in parsed[name]:
            if value not in CHOICES[name]:
                raise ValueError(f"'{value}' is no {name}: choose from {', '.join(CHOICES[name])}")
    return parsed


def weighted(generator: random.Random, values: list[str]) -> str:
    return generator.choices(values, [WEIGHTS.get(value, 3) for value in values])[0]


def possible_draws(generator: random.Random, only: dict[str, list[str]]) -> Iterator[Combination]:
    choices = CHOICES | only
    for _ in range(ATTEMPTS):
        combination = Combination(**{name: weighted(generator, values) for name, values in choices.items()})
        if combination.is_possible():
            yield combination


def draw(seed: int, only: dict[str, list[str]]) -> Combination:
    generator = random.Random(seed)
    # The reader is drawn first. Otherwise clients would be rare, because few choices are possible with them.
    readers = only.get("reader", CHOICES["reader"])
    for reader in generator.sample(readers, len(readers)):
        for combination in possible_draws(generator, only | {"reader": [reader]}):
            return combination
    raise ValueError("these choices cannot be combined: `is_possible` in choices.py has the reasons")


def cover_pairs() -> list[Combination]:
    """Combinations in which every possible pair of choices occurs."""
    generator = random.Random(0)
    wanted = [((one, a), (other, b)) for one, other in itertools.combinations(CHOICES, 2)
              for a in CHOICES[one] for b in CHOICES[other]]
    uncovered = set(wanted)
    chosen = []
    for pair in wanted:
        if pair not in uncovered:
            continue
        only = {name: [value] for name, value in pair}
        candidates = list(itertools.islice(possible_draws(generator, only), 40))
        if candidates:
            best = max(candidates, key=lambda candidate: len(candidate.pairs() & uncovered))
            chosen.append(best)
            uncovered -= best.pairs()
    return chosen


def sample(count: int) -> list[Combination]:
    """`count` combinations that do not depend on timing, with every value that those can have and with many pairs."""
    drawn = (draw(seed, {"place": ["robot"]}) for seed in range(1000))
    combinations = [one for one in drawn if not one.depends_on_timing]
    values = {value for one in combinations for value in vars(one).items()}
    covered: set[Pair] = set()
    chosen = []
    for _ in range(count):
        best = max(combinations, key=lambda one: (len(vars(one).items() & values), len(one.pairs() - covered)))
        chosen.append(best)
        values -= vars(best).items()
        covered |= best.pairs()
    assert not values, f"a sample of {count} combinations lacks {values}: make it larger"
    return chosen

"""What QoS promises for each message, and the check of what a reader got. Nothing here knows how rmw_shoal works."""
import dataclasses
import enum
import math
from typing import Sequence

from . import payload
from .choices import BOUND, LINK_TROUBLES, Combination


class Fault(Exception):
    """The law is broken."""


class Duty(enum.Enum):
    FORBIDDEN = "must not arrive"
    OPTIONAL = "may arrive"
    LOSSY = "arrives, or is counted once a later message has arrived"
    COUNTED = "arrives, or is counted as lost"
    REQUIRED = "must arrive"


class Phase(enum.Enum):
    #: The reader does not exist yet.
    BEFORE = enum.auto()
    #: The reader exists, and may not be matched yet.
    CONNECTING = enum.auto()
    CALM = enum.auto()
    TROUBLE = enum.auto()


def is_latched(combination: Combination) -> bool:
    """Whether the publisher offers a history."""
    return combination.durability != "volatile" or combination.source == "journal"


def wants_history(combination: Combination) -> bool:
    return combination.durability == "latched" or (combination.is_tool and is_latched(combination))


def qos_depth(combination: Combination) -> float:
    return math.inf if combination.depth == "all" else int(combination.depth)


def reader_depth(combination: Combination) -> float:
    """How many newer messages may replace a message without a loss."""
    if combination.bounds == "keep-last":
        return min(qos_depth(combination), BOUND)
    return qos_depth(combination)


def may_be_shed(combination: Combination, phase: Phase, later: int) -> bool:
    """Only the burst of the trouble exceeds the bound."""
    return combination.sheds and phase is Phase.TROUBLE and later >= BOUND


def is_lossless_run(combination: Combination) -> bool:
    """Whether the reader is a node of a lock-step run, in which no depth replaces a message."""
    return combination.source.startswith("lock-step") and not combination.bridges and not combination.is_tool


def is_short_of_memory(combination: Combination, phase: Phase) -> bool:
    if phase is Phase.TROUBLE and combination.trouble == "full-memory":
        return True
    return combination.memory == "64MB" and combination.size == "8MB"


def has_back_pressure(combination: Combination) -> bool:
    return combination.depth == "all" and combination.reliability == "reliable"


def promises_many(combination: Combination) -> bool:
    """Whether the publisher's QoS promises to keep more than one message."""
    return has_back_pressure(combination) or (combination.durability != "volatile" and combination.depth != "1")


def keeps_remote_journal(combination: Combination) -> bool:
    """Whether a remote host keeps many messages. A journal is a history, and only its own host has the disk."""
    return combination.source == "journal" and combination.depth != "1"


def needs_running_source(combination: Combination) -> bool:
    """Whether the reader has to import buffers from the GPU of a source that is stopped or killed."""
    imports = combination.source == "gpu" and combination.reader == "plain" and combination.place == "robot"
    has_bytes = is_latched(combination) or combination.depth == "all"
    return imports and not has_bytes and combination.trouble in ("stopped-source", "killed-source")


def may_refuse(combination: Combination, phase: Phase) -> bool:
    """Whether the source may fail to send a message, which it reports to its own user."""
    if phase is Phase.TROUBLE and combination.trouble == "full-memory":
        return True
    if is_short_of_memory(combination, phase) and promises_many(combination):
        return True
    holds_up = combination.trouble in ("stopped-reader", "killed-reader", *LINK_TROUBLES)
    return phase is Phase.TROUBLE and holds_up and has_back_pressure(combination)


def duty(combination: Combination, phase: Phase, number: int, later: int) -> Duty:
    """The promise for a message after which the source has sent `later` more without waiting for the reader."""
    if combination.reader == "filtered" and not payload.passes_filter(number):
        return Duty.FORBIDDEN
    if phase is Phase.CONNECTING:
        return Duty.OPTIONAL
    if phase is Phase.BEFORE:
        return _duty_of_history(combination, later)
    # A Fast DDS publisher takes what it has not delivered with it.
    if phase is Phase.TROUBLE and combination.source == "dds" and combination.trouble == "killed-source":
        return Duty.OPTIONAL
    if combination.bounds == "keep-last" and later >= reader_depth(combination):
        return Duty.OPTIONAL
    ignores_depth = combination.is_tool or combination.sheds
    keeps_all = is_lossless_run(combination) or (ignores_depth and not combination.bridges)
    if later >= qos_depth(combination) and not keeps_all:
        return Duty.OPTIONAL
    return _duty_of_kept(combination, phase, later)


def history_may_give_way(combination: Combination, later: int) -> bool:
    """Whether a shortage of memory may remove a message from a history.

    DDS 1.4 (2.2.3.18) allows that for KEEP_LAST: a writer only attempts to keep its depth, which is a maximum."""
    return combination.depth != "all" and later > 0


def _is_current_state(combination: Combination, later: int) -> bool:
    source_lives = combination.has_lasting_publisher and combination.trouble != "killed-source"
    return wants_history(combination) and source_lives and later == 0


def _duty_of_history(combination: Combination, later: int) -> Duty:
    if not wants_history(combination):
        return Duty.FORBIDDEN
    if not combination.has_lasting_publisher:
        return Duty.OPTIONAL
    if later >= qos_depth(combination):
        # The reader's depth has room for an older message if a newer one is rejected or lost. A tool has no depth.
        may_lose = bool(combination.bridges) and _duty_of_kept(combination, Phase.TROUBLE, later) is not Duty.REQUIRED
        # DDS does not announce the depth of a publisher, so a forwarding bridge keeps more.
        keeps_more = combination.is_forwarded and combination.source == "dds"
        # Bounds that shed take the place of the reader's depth, and a journal has more than the publisher's depth.
        keeps_more |= combination.sheds and combination.source == "journal"
        has_room = combination.is_tool or combination.reader == "filtered" or may_lose or keeps_more
        return Duty.OPTIONAL if has_room else Duty.FORBIDDEN
    if not combination.bridges:
        return Duty.REQUIRED
    return _duty_of_kept(combination, Phase.BEFORE, later)


def _duty_of_kept(combination: Combination, phase: Phase, later: int) -> Duty:
    """The promise for a message that no depth replaces."""
    # After an outage that ends a lease, Fast DDS counts nothing. The next bridge has to log that messages may be lost.
    is_unseen = phase is Phase.TROUBLE and combination.restarts_dds_bridge
    unseen_duty = Duty.OPTIONAL if combination.is_forwarded else Duty.LOSSY
    if combination.bridges and combination.reliability == "best-effort":
        return unseen_duty if is_unseen else Duty.LOSSY
    if combination.size == "over-quota" and not is_unseen:
        return Duty.COUNTED
    if _is_current_state(combination, later) and combination.size != "over-quota":
        return Duty.REQUIRED
    if is_unseen:
        return unseen_duty
    if may_be_shed(combination, phase, later):
        return Duty.COUNTED
    is_held_back = has_back_pressure(combination) and not (combination.is_tool or combination.is_player)
    if is_held_back and not combination.bridges and combination.bounds == "unbounded":
        return Duty.REQUIRED
    if is_short_of_memory(combination, phase):
        return Duty.COUNTED
    if phase is Phase.TROUBLE and needs_running_source(combination):
        return Duty.COUNTED
    if phase is Phase.TROUBLE and combination.trouble == "restarted-bridge":
        return Duty.COUNTED
    return Duty.REQUIRED


def possible_causes(combination: Combination) -> list[str]:
    """The words with which the reader's log may explain a loss."""
    causes = []
    if combination.sheds:
        causes.append("the file of SHOAL_CONFIG")
    if is_short_of_memory(combination, Phase.TROUBLE):
        causes += ["shared memory was short", "before its filter saw them"]
    if combination.bridges:
        causes.append("a bridge could not pass them on")
    if needs_running_source(combination):
        causes.append("their GPU buffers cannot be imported")
    return causes


@dataclasses.dataclass(frozen=True)
class Promise:
    duty: Duty
    #: Messages of one publisher keep their order.
    publisher: int


@dataclasses.dataclass
class Ledger:
    """The promises to one reader, by the number of the message."""
    promises: dict[int, Promise] = dataclasses.field(default_factory=dict)
    #: The source does not wait for a lossy message, so this many later messages replace it.
    depth: float = math.inf
    #: Fast DDS counts a lossy message only if an earlier and a later message of its publisher have arrived.
    counts_only_gaps: bool = False

    def faults(self, arrivals: Sequence[tuple[int, bool]], lost: int) -> list[str]:
        """What no later message can put right. An arrival is a number, and whether the message was intact."""
        faults = []
        newest: dict[int, int] = {}
        seen = set()
        for number, is_intact in arrivals:
            promise = self.promises.get(number)
            if not is_intact:
                faults.append(f"message {number} is damaged")
            elif promise is None:
                faults.append(f"message {number} has arrived, but its source did not send it")
            elif promise.duty is Duty.FORBIDDEN:
                faults.append(f"message {number} has arrived, although the QoS forbids it")
            elif number in seen:
                faults.append(f"message {number} has arrived twice")
            elif number < newest.get(promise.publisher, 0):
                faults.append(f"message {number} has arrived after message {newest[promise.publisher]}")
            else:
                newest[promise.publisher] = number
            seen.add(number)
        absent = len(self.promises.keys() - seen)
        if lost > absent:
            faults.append(f"{lost} messages are counted as lost, but only {absent} have not arrived")
        return faults

    def absent(self, arrivals: Sequence[tuple[int, bool]], duty: Duty) -> list[int]:
        seen = {number for number, _ in arrivals}
        return [number for number, promise in self.promises.items() if promise.duty is duty and number not in seen]

    def to_count(self, arrivals: Sequence[tuple[int, bool]]) -> list[int]:
        """The absent messages that the reader's user has to be told about."""
        newest = max((number for number, _ in arrivals), default=0)
        kept_after = max(self.promises, default=0) - self.depth
        gaps = [number for number in self.absent(arrivals, Duty.LOSSY) if kept_after < number < newest]
        if self.counts_only_gaps:
            gaps = [number for number in gaps if self._is_in_gap(number, arrivals)]
        return sorted(self.absent(arrivals, Duty.COUNTED) + gaps)

    def _is_in_gap(self, number: int, arrivals: Sequence[tuple[int, bool]]) -> bool:
        publisher = self.promises[number].publisher
        siblings = [other for other, _ in arrivals if self.promises[other].publisher == publisher]
        return bool(siblings) and min(siblings) < number < max(siblings)

    def owed(self, arrivals: Sequence[tuple[int, bool]], lost: int) -> str:
        """What still has to arrive or to be counted, or an empty text."""
        if required := self.absent(arrivals, Duty.REQUIRED):
            return f"messages {required} have not arrived, and {lost} are counted as lost"
        uncounted = self.to_count(arrivals)
        if len(uncounted) > lost:
            return f"messages {uncounted} have not arrived, but only {lost} are counted as lost"
        return ""


def without_repeated_history(arrivals: Sequence[tuple[int, bool]], last: int) -> list[tuple[int, bool]]:
    """Removes one repetition of the messages up to `last`, which a new publisher of the same history sends."""
    kept: list[tuple[int, bool]] = []
    repeated = 0
    for number, is_intact in arrivals:
        if is_intact and repeated < number <= min(last, max(kept, default=(0, True))[0]):
            repeated = number
        else:
            kept.append((number, is_intact))
    return kept

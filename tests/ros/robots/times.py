"""What a node records of its publishes or takes, and the figures that `shoal` can truly have measured."""
import contextlib
import itertools
import sys
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from rclpy.callback_groups import MutuallyExclusiveCallbackGroup
from support import system

SECOND = 1_000_000_000
CAPACITY = 1 << 16


class Span(NamedTuple):
    """Something has happened between these two times, in ns of CLOCK_MONOTONIC."""
    begin: int
    end: int


class Times:
    """One forked process writes them, and any process reads them.

    The node may lose the CPU at any point, so it reads the clock both before and after each event."""

    def __init__(self) -> None:
        self.begins = system.shared_numbers(CAPACITY)
        self.ends = system.shared_numbers(CAPACITY)
        self.position = 0

    def begin(self) -> None:
        self.begins[self.position] = time.monotonic_ns()

    def end(self) -> None:
        self.ends[self.position] = time.monotonic_ns()
        self.position += 1

    @contextlib.contextmanager
    def event(self) -> Iterator[None]:
        self.begin()
        yield
        self.end()

    def all(self) -> list[int]:
        """The ends of the complete events."""
        return list(itertools.takewhile(bool, self.ends))

    def spans(self) -> list[Span]:
        """Also includes an event that is under way."""
        begins = itertools.takewhile(bool, self.begins)
        return [Span(begin, end or sys.maxsize) for begin, end in zip(begins, self.ends)]

    def counts(self, begin: int, end: int) -> range:
        """How many events there can have been up to some moment between two times."""
        spans = self.spans()
        return range(sum(span.end < begin for span in spans), sum(span.begin <= end for span in spans) + 1)

    def longest_gap(self, begin: int, end: int) -> int:
        """The longest pause that overlaps this period, measured up to `end` at most."""
        spans = [*(self.spans() or [Span(begin, begin)]), Span(end, end)]
        pairs = itertools.pairwise(spans)
        return max(min(later.end, end) - earlier.begin for earlier, later in pairs if later.end >= begin)

    def stream_time(self) -> float:
        """How long all events would have taken at the highest mean rate of the last ten or more."""
        spans = self.spans()
        periods = ((spans[-1].begin - spans[-1 - gaps].end) / gaps for gaps in range(9, len(spans)))
        return len(spans) * min(periods, default=0)

    def fewest(self, run: Span, window: int) -> int:
        """The fewest events in any window of this length during a run."""
        spans = self.spans()
        starts = [run.begin, *(span.begin for span in spans if run.begin < span.begin < run.end - window)]
        return min(sum(start < span.begin and span.end < start + window for span in spans) for start in starts)

    def rates(self, run: Span, window: int = SECOND) -> tuple[float, float]:
        """The lowest and the highest rate in Hz, for a command that has measured for at least `window` ns of its run.

        A rate is a count divided by the time or, as in `ros2 topic hz`, the inverse of the mean interval."""
        spans = self.spans()
        firsts = self.counts(run.begin, run.end - window)
        lasts = self.counts(run.begin + window, run.end)
        rates = [self.fewest(run, window) / (run.end - run.begin), (lasts[-1] - firsts[0]) / window]
        for first, last in itertools.product(firsts, lasts):
            has_window = last == len(spans) or spans[last].end - spans[first - 1].begin >= window
            if 0 < first < last - 1 and has_window:
                old, new = spans[first - 1], spans[last - 1]
                rates += [(last - first) / (new.end - old.begin), (last - first) / (new.begin - old.end)]
        # If fewer than two intervals fit into the window, a single one gives the rate.
        for old, new in itertools.pairwise(spans[max(firsts[0] - 2, 0):lasts[-1] + 1]):
            if new.end - old.begin > window / 2:
                rates += [1 / (new.end - old.begin), 2 / window]
        return SECOND * min(rates), SECOND * max(rates)

    def take_rates(self, run: Span) -> tuple[float, float]:
        """A message can be sent before an end of the measurement and taken after it, and may count on either side."""
        least, most = self.rates(run)
        counts = self.counts(*run)
        return min(least, (self.fewest(run, SECOND) - 1) * SECOND / (run.end - run.begin)), max(most, len(counts))


class TimedGroup(MutuallyExclusiveCallbackGroup):
    """Begins an event just before the executor takes a message. The subscription's callback ends the event."""

    def __init__(self, times: Times) -> None:
        super().__init__()
        self.times = times

    def beginning_execution(self, entity: Any) -> bool:
        self.times.begin()
        return bool(super().beginning_execution(entity))


def as_printed(least: float, most: float) -> tuple[float, float]:
    """Widens a range by the rounding in a sentence of `shoal`, which has one decimal below 10."""
    return least - (0.05 if least < 10 else 0.5), most + (0.05 if most < 10 else 0.5)

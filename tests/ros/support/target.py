"""What a measured figure is compared with.

The goals and limits of the scenes are constants in their files. The limits are derived from the benchmarks, so tighten
a limit when its figure improves. bench/src/bin/compare/targets.rs has the goals of `cargo xtask bench`.
"""
from typing import NamedTuple


class Target(NamedTuple):
    #: What the project aims at. A missed goal is reported, and fails nothing.
    goal: float
    #: What a release has reached, with a margin for noise. A figure beyond the limit fails a long run.
    limit: float
    is_minimum: bool

    def allows(self, value: float) -> bool:
        return self._reaches(value, self.limit)

    def describe(self, value: float) -> str:
        outcome = "met" if self._reaches(value, self.goal) else "missed"
        return f"goal {self.goal:.5g} {outcome}, limit {self.limit:.5g}"

    def _reaches(self, value: float, bound: float) -> bool:
        return value >= bound if self.is_minimum else value <= bound


def at_most(goal: float, limit: float | None = None) -> Target:
    """Leave out the limit if a release has reached the goal. The limit is never stricter than the goal."""
    return Target(goal, goal if limit is None else max(goal, limit), is_minimum=False)


def at_least(goal: float, limit: float | None = None) -> Target:
    """Like `at_most`, for a figure that should be high."""
    return Target(goal, goal if limit is None else min(goal, limit), is_minimum=True)

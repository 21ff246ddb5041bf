"""How the suites judge a measured figure."""
import math
from unittest import mock

from support.case import Trial, case
from support.target import at_least, at_most


@case(cores=0.2)
def a_missed_goal_is_reported_and_only_a_limit_fails_a_long_run(t: Trial) -> None:
    for target, value, outcome, fails in [
        (at_most(1, limit=2), 1, "met", False),
        (at_most(1, limit=2), 2, "missed", False),
        (at_most(1, limit=2), 2.1, "missed", True),
        (at_most(3, limit=2), 3, "met", False),
        (at_most(1), 1.1, "missed", True),
        (at_most(1), math.nan, "missed", True),
        (at_least(90, limit=30), 90, "met", False),
        (at_least(90, limit=30), 30, "missed", False),
        (at_least(90, limit=30), 29, "missed", True),
        (at_least(90), 89, "missed", True),
    ]:
        for is_long in (False, True):
            trial = Trial(t.work, t.options)
            with mock.patch("support.case.IS_LONG", is_long):
                trial.target(value, target, "a figure")
            t.equal(bool(trial.wrong), fails and is_long, f"whether {value} against {target} fails with {is_long=}")
            t.check(outcome in trial.notes[0], f"{value} against {target} is reported as: {trial.notes[0]}")

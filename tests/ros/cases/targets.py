"""How the suites judge a measured figure."""
import math
from unittest.mock import patch

from support.case import Trial, case
from support.target import at_least, at_most


@case(cores=0.2)
def a_missed_goal_is_reported_and_only_a_limit_fails(t: Trial) -> None:
    for target, value, outcome, failing_runs in [
        (at_most(1, limit=2), 1, "met", []),
        (at_most(1, limit=2), 2, "missed", []),
        (at_most(1, limit=2), 20, "missed", ["long"]),
        (at_most(1, limit=2), 21, "missed", ["long", "short"]),
        (at_most(3, limit=2), 3, "met", []),
        (at_most(1), 1.1, "missed", ["long"]),
        (at_most(1), math.nan, "missed", ["long", "short"]),
        (at_least(90, limit=30), 90, "met", []),
        (at_least(90, limit=30), 30, "missed", []),
        (at_least(90, limit=30), 3, "missed", ["long"]),
        (at_least(90, limit=30), 2, "missed", ["long", "short"]),
        (at_least(90), 89, "missed", ["long"]),
    ]:
        for run in ("long", "short"):
            trial = Trial(t.work, t.options)
            with patch("support.case.IS_LONG", run == "long"):
                trial.target(value, target, "a figure")
            what = f"{value} against {target} in a {run} run"
            t.equal(bool(trial.wrong), run in failing_runs, f"whether {what} fails")
            t.check(outcome in trial.notes[0], f"{what} is reported as: {trial.notes[0]}")

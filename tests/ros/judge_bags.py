#!/usr/bin/env python3
"""Judges generated bags: `judge_bags.py FOLDER FIRST_SEED COUNT` prints a line of JSON for each. With only FOLDER, it
judges the bags of `late_start_plans`.

It runs in the same environment as `readers.py`."""
import json
import os
import random
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from bags.judge import Judge
from bags.plan import Plan, draw_plan, late_start_plans


def report(work: str, name: str, plan: Plan, draw: random.Random, examine: Callable[[Judge], None]) -> None:
    print(name, file=sys.stderr)
    with tempfile.TemporaryDirectory(dir=work) as folder:
        judge = Judge(Path(folder), plan, draw)
        examine(judge)
    wrong = [f"{name}: {what} ({plan.describe()})" for what in judge.wrong]
    verdict = {"wrong": wrong, "is_damaged": bool(plan.damage), "multiples": judge.multiples}
    print(json.dumps(verdict), flush=True)


def main(work: str, first: int = 0, count: int = 0) -> None:
    # What `shoal` reads about other processes would count as its work.
    Path(work, "machine/proc").mkdir(parents=True, exist_ok=True)
    os.environ["SHOAL_TEST_MACHINE"] = os.path.join(work, "machine")
    for seed in range(first, first + count):
        draw = random.Random(seed)
        report(work, f"bag {seed}", draw_plan(draw), draw, Judge.judge)
    if not count:
        for plan in late_start_plans():
            report(work, "maps", plan, random.Random(0), Judge.judge_late_start)


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))

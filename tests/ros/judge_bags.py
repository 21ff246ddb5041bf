#!/usr/bin/env python3
"""Judges generated bags: `judge_bags.py FOLDER FIRST_SEED COUNT` prints a line of JSON for each.

It runs in the same environment as `readers.py`."""
import json
import os
import random
import sys
import tempfile
from pathlib import Path

from bags.judge import Judge
from bags.plan import draw_plan


def main(work: str, first: int, count: int) -> None:
    # What `shoal` reads about other processes would count as its work.
    Path(work, "machine/proc").mkdir(parents=True, exist_ok=True)
    os.environ["SHOAL_TEST_MACHINE"] = os.path.join(work, "machine")
    for seed in range(first, first + count):
        print(f"bag {seed}", file=sys.stderr)
        draw = random.Random(seed)
        plan = draw_plan(draw)
        with tempfile.TemporaryDirectory(dir=work) as folder:
            judge = Judge(Path(folder), plan, draw)
            judge.judge()
        wrong = [f"bag {seed}: {what} ({plan.describe()})" for what in judge.wrong]
        print(json.dumps({"wrong": wrong, "is_damaged": bool(plan.damage), "multiples": judge.multiples}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))

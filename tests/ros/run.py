#!/usr/bin/env python3
"""Runs one test with real ROS 2 processes: run.py [SUITE] [CASE] [OPTIONS]

A case is a function with @case on it. The default suite is `cases`, and a suite with one case needs no CASE.
`run.py SUITE --list` prints a line for each case: its name, its time limit, its cores, and its marks.
The nodes run on the RMW that the environment selects (`cargo xtask env`).

The last line has the verdict or the figures. Exit status: 0 it holds, 1 it does not, 77 this machine cannot show it.

    eval "$(cargo xtask env)"
    python3 tests/ros/run.py smoke_the_plugin_answers_to_its_name
    python3 tests/ros/run.py hosts --help    # the options of another suite

`cargo xtask cases --only WORD` builds the plugin, and runs the cases with that word in their names.

A case gets a `Trial` (support/case.py). It waits with `wait(...)` or `PATIENCE`, and repeats with `t.rounds(count)`,
where `count` is the size of a long run. These variables change a run:
- SHOAL_TEST_SCALE: a factor for the numbers of rounds. It is 0.1 by default, and 1 in a long run and in Rust tests.
- SHOAL_TEST_SEED: the seed of a case's random numbers. A failure prints it.
- SHOAL_TEST_LONG: if not empty, selects a long run, with full sizes, of the Rust tests and of the suites `cases`,
  `combinations`, `hosts` and `stops`.
"""
import argparse
import importlib
import os
import sys
from pathlib import Path

from support import case

#: The module of each suite. Its variable SUITE has the defaults and the options of its cases.
SUITES = {
    "cases": "cases",
    "combinations": "combine",
    "demo": "demo",
    "desktop": "desktop",
    "distributions": "distributions",
    "hosts": "hosts",
    "sim": "simulation",
    "soak": "soak",
    "stops": "stops",
    "systemd": "deploy",
    "wheel": "wheel",
}


def import_cases(folder: str, name: str) -> None:
    """Imports the modules that may have this case, because importing all of them takes longer than most cases."""
    for file in sorted(Path(__file__).with_name(folder).glob("*.py")):
        text = file.read_text(encoding="utf-8")
        if "\n@case(" in text and name in text:
            importlib.import_module(f"{folder}.{file.stem}")


def main(words: list[str]) -> int:
    # Otherwise numpy starts a thread for each core in each process.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    suite_name = words.pop(0) if words and words[0] in SUITES else "cases"
    name = words.pop(0) if words and not words[0].startswith("-") else ""
    module = importlib.import_module(SUITES[suite_name])
    suite: case.Suite = module.SUITE
    parser = argparse.ArgumentParser(prog=f"run.py {suite_name} [CASE]", description=module.__doc__)
    parser.add_argument("--list", action="store_true", help="print the cases")
    parser.add_argument("--seed", type=int, help="the seed of the random numbers")
    suite.add_options(parser)
    options = parser.parse_args(words)
    if suite.folder:
        import_cases(suite.folder, name)
    if options.list:
        for known in case.TABLE.values():
            print(known.row(suite))
        return 0
    if not name and len(case.TABLE) == 1:
        [name] = case.TABLE
    if name not in case.TABLE:
        parser.error(f"there is no case '{name}': --list prints them. The suites are {', '.join(SUITES)}")
    return case.run(suite, case.TABLE[name], options)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

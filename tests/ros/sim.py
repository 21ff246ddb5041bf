#!/usr/bin/env python3
"""The cases of `shoal sim`. `sim.py --list` prints the table, `sim.py NAME` runs one case, as `run.py` does.

SHOAL_SIM_RUNS and SHOAL_SIM_SEEDS set the sizes: how often the example runs, and with how many seeds the stress."""
import sys

from simulation import control, programs, robots, stress  # noqa: F401
from support import case

if __name__ == "__main__":
    if sys.argv[1:] == ["--list"]:
        for known in case.TABLE.values():
            print(known.name, known.limit)
    elif len(sys.argv) == 2 and sys.argv[1] in case.TABLE:
        sys.exit(case.run(case.TABLE[sys.argv[1]]))
    else:
        sys.exit(__doc__)

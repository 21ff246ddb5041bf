"""The cases of `shoal sim`.

SHOAL_SIM_RUNS and SHOAL_SIM_SEEDS set the sizes: how often the example runs, and with how many seeds the stress."""
from support.case import Suite

SUITE = Suite(folder="simulation", mounts_shm=True)

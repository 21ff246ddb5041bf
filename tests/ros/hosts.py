"""Scenes in which `shoal bridge` connects several hosts. `cargo xtask hosts` runs them."""
import argparse
import os

from scenes.stage import Stage
from support.case import IS_LONG, Suite
from support.timing import slowed

#: The option, its value in a full run and in a short one, and its meaning.
SIZES = [
    ("--outages", 20, 1, "link-down, crowded, robots: how often the link is cut"),
    ("--down", 15, 15, "link-down, crowded, robots: for how many seconds"),
    ("--kills", 50, 3, "killed: how often a bridge is killed"),
    ("--turns", 6, 1, "two-bridges: how often each of them is killed; ring, standby: how often a link is cut"),
    ("--rate", 100, 50, "the load: messages a second on each topic"),
    ("--depth", 10_000, 10_000, "the load: the history depth of its reliable publishers"),
    ("--goals", 200, 30, "goals, dds-goals: how many are sent; a fault follows after every ten"),
    ("--longest-outage", 30, 15, "goals, dds-goals: for how many seconds the link is cut at most"),
    ("--commands", 1000, 250, "slow-link, dds-slow-link: how many are measured on each link"),
    ("--minutes", 60, 1, "churn, dds-churn: for how long peers come and go"),
    ("--history", 24, 6, "slow-history: its size in MB"),
    ("--nodes", 200, 20, "discovery, crowded, dds-nodes: the nodes on each host"),
    ("--robots", 10, 2, "robots: how many there are"),
    ("--idle", 60, 5, "discovery: for how many seconds the bytes of an idle link are counted"),
    ("--rounds", 3, 1, "speed: how often each RMW does each row"),
    ("--seconds", 2, 1, "speed: for how long"),
    ("--dds-kills", 20, 4, "dds-faults: how often the bridge is killed"),
    ("--dds-outages", 10, 3, "dds-faults: how often the link is cut"),
    ("--races", 1000, 100, "dds-automatic-races: how many nodes and bridges are started or killed"),
    ("--networks", 60, 3, "networks: how many are drawn"),
    ("--first-network", 0, 0, "networks: the number of the first one, which is its seed"),
    ("--reply", 64, 4, "dds-answers: the size of the long reply in MiB"),
]


def add_options(parser: argparse.ArgumentParser) -> None:
    for name in ("--logs", "--bridge", "--dds-bridge", "--dds-rmw", "--compare", "--rmw", "--router", "--ros2"):
        parser.add_argument(name, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--patience", type=slowed, default="120", help="after how many seconds a wait fails (120)")
    parser.add_argument("--tuned", action="store_true", help="let the programs use all that this kernel offers")
    parser.add_argument("--only-bridge", choices=["dds", "zenoh"], help="networks: leave the other bridge out")
    parser.add_argument("--network-numbers", type=lambda text: [int(word) for word in text.split(",")], metavar="N,N",
                        help="networks: run these again")
    for name, full, short, meaning in SIZES:
        default = full if IS_LONG else short
        parser.add_argument(name, type=int, default=default, metavar="N", help=f"{meaning} ({full}; short: {short})")


SUITE = Suite(limit=7200 if IS_LONG else 600, cores=0.25, folder="scenes", add_options=add_options, trial=Stage)

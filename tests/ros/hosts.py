"""Runs one scene in which `shoal bridge` connects several hosts. `cargo xtask hosts` starts this program.

The last line has the verdict or the figures. Exit status: 0 it holds, 1 it does not, 77 this machine cannot show it."""
import argparse
import os
import sys
import time
import traceback
from typing import Callable

from scenes import (
    answers,
    churn,
    commands,
    dds,
    dds_changes,
    dds_churn,
    dds_commands,
    dds_cyclone,
    dds_forward,
    dds_goals,
    dds_participants,
    dds_speed,
    discovery,
    faults,
    fleet,
    history,
    keys,
    slow_links,
    speed,
)
from scenes.stage import Stage
from support.case import Skip

SCENES: dict[str, Callable[[Stage], None]] = {
    "answers": answers.same_as_on_one_host,
    "link-down": faults.link_down,
    "killed": faults.killed,
    "two-bridges": faults.two_bridges,
    "ring": faults.ring,
    "goals": commands.goals,
    "slow-link": slow_links.across_zenoh,
    "slow-history": history.does_not_hold_live_data,
    "churn": churn.peers_come_and_go,
    "crowded": fleet.crowded,
    "robots": fleet.robots,
    "discovery": discovery.grows_with_what_is_shared,
    "speed": speed.beside_the_other_rmw,
    "dds-answers": dds.same_answers,
    "dds-faults": dds.faults,
    "dds-qos": dds.qos_and_rules,
    "dds-changes": dds_changes.endpoints_come_and_go,
    "dds-bridges": dds.several_bridges,
    "dds-forward": dds_forward.forward,
    "dds-commands": dds_commands.commands,
    "dds-cyclone": dds_cyclone.plain_peer,
    "dds-participants": dds_participants.several_and_replaced,
    "dds-goals": dds_goals.goals,
    "dds-one-way": dds_goals.one_way_outage,
    "dds-churn": dds_churn.peers_come_and_go,
    "dds-slow-link": slow_links.across_dds,
    "dds-nodes": dds_speed.many_nodes,
    "dds-speed": dds_speed.compared_with_dds,
    "dds-viewer-speed": dds_speed.stopped_viewer,
    "keys": keys.across_zenoh,
    "dds-keys": keys.as_on_fast_dds,
}

#: The option, its value in a full run and in a short one, and its meaning.
SIZES = [
    ("--outages", 20, 1, "link-down, crowded, robots: how often the link is cut"),
    ("--down", 15, 15, "link-down, crowded, robots: for how many seconds"),
    ("--kills", 50, 3, "killed: how often a bridge is killed"),
    ("--turns", 6, 1, "two-bridges: how often each of them is killed; ring: how often a link is cut"),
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
    ("--dds-kills", 20, 20, "dds-faults: how often the bridge is killed"),
    ("--dds-outages", 10, 10, "dds-faults: how often the link is cut"),
    ("--reply", 64, 4, "dds-answers: the size of the long reply in MiB"),
    ("--patience", 120, 120, "after how many seconds a wait fails"),
]


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="cargo xtask hosts --")
    parser.add_argument("--scene", choices=SCENES, help=argparse.SUPPRESS)
    parser.add_argument("--list", action="store_true", help="print the names of the scenes")
    parser.add_argument("--short", action="store_true", help=argparse.SUPPRESS)
    for name in ("--logs", "--bridge", "--dds-bridge", "--dds-rmw", "--compare", "--rmw", "--router", "--ros2"):
        parser.add_argument(name, type=os.path.abspath, help=argparse.SUPPRESS)
    parser.add_argument("--seed", type=int, default=int(time.time()), help="of the moments of faults; it is logged")
    for name, full, short, meaning in SIZES:
        default = short if "--short" in sys.argv else full
        parser.add_argument(name, type=int, default=default, metavar="N", help=f"{meaning} ({full}; short: {short})")
    return parser.parse_args()


def main() -> int:
    options = parse()
    if options.list:
        print("\n".join(SCENES))
        return 0
    print(f"seed {options.seed}; the output of each process is in {options.logs}")
    stage = Stage(options)
    try:
        stage.open()
        SCENES[options.scene](stage)
        stage.stop_bridges()
    except Skip as reason:
        print(reason)
        return 77
    except Exception as error:
        traceback.print_exc()
        stage.check(False, f"{type(error).__name__}: {error}")
        stage.log_statuses()
    finally:
        stage.close()
    if stage.wrong:
        print(stage.wrong[0][:400] + (f" (+{len(stage.wrong) - 1} more)" if len(stage.wrong) > 1 else ""))
        return 1
    print("; ".join(stage.notes))
    return 0


if __name__ == "__main__":
    sys.exit(main())

"""Round trips and rates between two hosts: through two bridges, and on the other RMW through its two routers.

The nodes are roles of the benchmark's program `compare`. Without another RMW there is no target."""
import itertools
import json
import statistics
from typing import NamedTuple

from support.case import ALONE, case
from support.target import Target, at_least, at_most

from .network import Host, Link
from .router import Conditions
from .stage import Stage

#: What the bridges aim at, as a multiple of the other RMW's figure.
LATENCY_GOAL = 1.2
RATE_GOAL = 0.9

#: The limits for the rates that miss the goal on an unlimited link, by the size of a message.
RATE_LIMITS = {64 << 10: 0.6, 1 << 20: 0.44}


class Row(NamedTuple):
    name: str
    size: int
    #: How many messages the receiver confirms at once. A row without batches measures round trips.
    batch: int = 0
    #: The depth of KEEP_LAST. Without one, rows that send much at once use KEEP_ALL.
    depth: int = 0


ROWS = [Row("round trip of 64 B, median µs", 64), Row("round trip of 64 KiB, median µs", 64 << 10),
        Row("round trip of 1 MiB, median µs", 1 << 20), Row("64 B, messages/s", 64, 500),
        Row("64 KiB, messages/s", 64 << 10, 8), Row("1 MiB, messages/s", 1 << 20, 1)]

#: A sender is at most four batches ahead, so these depths lose nothing unless the link holds messages back.
SHALLOW_ROWS = [Row("round trip of 64 B, depth 1, µs", 64, depth=1),
                Row("round trip of 64 KiB, depth 1", 64 << 10, depth=1),
                Row("64 B, depth 10, messages/s", 64, 2, 10), Row("64 KiB, depth 10, messages/s", 64 << 10, 2, 10)]

#: By default, `compare` limits its nodes to localhost, and no bridge carries such nodes.
WHOLE_NETWORK = {"SHOAL_BENCH_DISCOVERY_RANGE": "SUBNET"}

#: The name of each link, its Mbit/s, its round trip in seconds, and its rows.
LINKS = [("no limit", 0, 0.0, ROWS), ("100 Mbit/s, 10 ms", 100, 0.010, ROWS),
         ("100 Mbit/s, 50 ms", 100, 0.050, SHALLOW_ROWS)]


@case("speed", cores=ALONE)
def beside_the_other_rmw(stage: Stage) -> None:
    """Measures native nodes on each of `LINKS`. No message may be lost, and with --rmw each row has a target."""
    stage.report(f"{'link':19}{'':32}{'bridges':>10}" + (f"{'other RMW':>11}{'ratio':>7}" if stage.options.rmw else ""))
    for name, megabits, round_trip, rows in LINKS:
        sides = [False, True] if stage.options.rmw else [False]
        links = [connect(stage, foreign, megabits, round_trip) for foreign in sides]
        # The hosts swap their roles after each measurement. Otherwise a new sender could match the previous receiver,
        # whose end has not crossed the link yet, and send its first batch before the new receiver is known.
        turns = [itertools.cycle([link.ends, (link.ends[1], link.ends[0])]) for link in links]
        for row in rows:
            rounds = [[measure(stage, next(hosts), row) for hosts in turns] for _ in range(stage.options.rounds)]
            own, *others = map(statistics.median, zip(*rounds))
            line = f"{name:19}{row.name:32}{own:10.1f}"
            for other in others:
                stage.report_target(own / other, target_of(row, megabits), f"{line}{other:11.1f}{own / other:7.2f}")
            if not others:
                stage.report(line)
        stage.stop_bridges()
        stage.close()
    stage.note(f"medians of {stage.options.rounds} rounds of {stage.options.seconds} s")


def target_of(row: Row, megabits: int) -> Target:
    if not row.batch:
        return at_most(LATENCY_GOAL)
    return at_least(RATE_GOAL, limit=None if megabits else RATE_LIMITS.get(row.size))


def connect(stage: Stage, foreign: bool, megabits: int, round_trip: float) -> Link:
    conditions = Conditions(round_trip=round_trip) if round_trip else None
    link = stage.link(stage.host("a", foreign), stage.host("b", foreign), conditions)
    if megabits:
        link.limit(megabits)
    stage.join(link)
    return link


def measure(stage: Stage, hosts: tuple[Host, Host], row: Row) -> float:
    # With KEEP_LAST, rmw_zenoh_cpp drops what does not fit into the link at once.
    keep_all = not row.depth and (row.batch > 0 or row.size >= 1 << 20)
    job = {"rmw": stage.library(hosts[0]), "domain": 0, "size": row.size, "seconds": stage.options.seconds,
           "count": row.batch, "keep_all": keep_all, "depth": row.depth or 10, "peers": 1,
           "rate": 0, "index": 0, "file": "", "python": "", "in_place": False, "events": False,
           "payload": "Bytes"}
    roles = ("window-sender", "window-receiver") if row.batch else ("ping", "pong")
    first, second = [stage.start(host, role, [stage.options.compare, "role", role, json.dumps(job)], WHOLE_NETWORK)
                     for host, role in zip(hosts, roles)]
    first.expect()
    second.expect()
    second.tell()
    found = first.ask()
    first.finish()
    second.finish()
    stage.say(f"{job['rmw']}, {row.name}: {found}")
    stage.check(hosts[0].foreign or not found.get("lost"), f"{row.name}: messages did not come back: {found}")
    return float(found["rate" if row.batch else "p50"])

"""Measures `shoal bridge --dds`."""
import json
import os
import signal
import statistics
import time
from functools import partial
from typing import Callable

from support.case import ALONE, case
from support.process import Process
from support.target import at_least, at_most

from .dds import Agent, crossed, robot_and_laptop, running_link, start_bridge
from .network import Host
from .speed import LATENCY_GOAL, RATE_GOAL, ROWS, WHOLE_NETWORK, Row
from .stage import Stage, own_memory

LARGE_ROWS = [Row("round trip of 8 MiB, median µs", 8 << 20), Row("8 MiB, messages/s", 8 << 20, 1)]

#: The limits for the rows that miss their goal, by the size of a message, as a multiple of the figure of plain DDS.
LATENCY_LIMITS = {64: 2.1, 64 << 10: 2.1, 1 << 20: 2.1, 8 << 20: 2.5}
RATE_LIMITS = {64: 0.75, 64 << 10: 0.45, 1 << 20: 0.45, 8 << 20: 0.55}

#: For the p99 latency with a stopped viewer, as a multiple of the latency without one: the goal, and the limits at a
#: fixed rate by the size of a message.
VIEWER_GOAL = 1.1
VIEWER_LIMITS = {64: 3, 64 << 10: 10}

#: The limit for round trips is in µs, because their p99 without a viewer varies too much for a ratio.
VIEWER_ROUND_TRIP_LIMIT = 600

#: The messages per second of the role `source`. The other roles send as fast as they can.
RATE = 1000


def start_role(stage: Stage, host: Host, role: str, row: Row) -> Process:
    """Starts a role of the benchmark's program `compare`."""
    job = {"rmw": stage.library(host), "domain": stage.domain, "size": row.size, "seconds": stage.options.seconds,
           "count": row.batch, "keep_all": row.batch > 0, "depth": 10, "peers": 1, "rate": RATE, "index": 0,
           "file": "", "python": "", "in_place": False, "events": False, "payload": "Bytes"}
    line = [stage.options.compare, "role", role, json.dumps(job)]
    return stage.start(host, role, line, WHOLE_NETWORK)


def measure(stage: Stage, hosts: tuple[Host, Host], row: Row, figure: str,
            prepare: Callable[[], None] = lambda: None) -> float:
    roles = ("window-sender", "window-receiver") if row.batch else ("ping", "pong")
    first, second = [start_role(stage, host, role, row) for host, role in zip(hosts, roles)]
    first.expect()
    second.expect()
    prepare()
    second.tell()
    found = first.ask()
    first.finish()
    second.finish()
    stage.say(f"{hosts[0].name} to {hosts[1].name}, {row.name}: {found}")
    return float(found[figure])


@case("dds-speed", cores=ALONE)
def compared_with_dds(stage: Stage) -> None:
    """A node behind the bridge and a node on DDS, compared with two nodes on DDS. Both pairs use UDP."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    native = stage.host("one", foreign=True), stage.host("other", foreign=True)
    running_link(stage, *native)
    stage.report(f"{'':32}{'bridge':>11}{'DDS':>11}{'ratio':>7}")
    for row in ROWS + LARGE_ROWS:
        # Some streams of 64 B stall for seconds, with and without the bridge. So the best of more rounds counts.
        may_stall = row.batch > 0 and row.size == 64
        rounds = [[measure(stage, hosts, row, "rate" if row.batch else "p50") for hosts in ((robot, laptop), native)]
                  for _ in range(stage.options.rounds * (4 if may_stall else 1))]
        own, other = (max(figures) if may_stall else statistics.median(figures) for figures in zip(*rounds))
        if row.batch:
            target = at_least(RATE_GOAL, limit=RATE_LIMITS.get(row.size))
        else:
            target = at_most(LATENCY_GOAL, limit=LATENCY_LIMITS.get(row.size))
        name = f"{row.name}, best round" if may_stall else row.name
        stage.report_target(own / other, target, f"{name:32}{own:11.1f}{other:11.1f}{own / other:7.2f}")
    stage.note(f"medians of {stage.options.rounds} rounds of {stage.options.seconds} s")


@case("dds-nodes", cores=ALONE)
def many_nodes(stage: Stage) -> None:
    """How long the bridge needs to show many local nodes on DDS, and how much memory."""
    robot, laptop, link = robot_and_laptop(stage)
    count = stage.options.nodes
    crowd = stage.node(robot, "crowd.stand", "robot", "laptop", list(range(count)))
    observer = stage.node(laptop, "crowd.stand", "laptop", "robot", [0])
    crowd.expect()
    observer.expect()
    start, before = time.monotonic(), link.carried()
    start_bridge(stage, robot)
    stage.wait(lambda: (seen := observer.ask("graph")) != {"nodes": count, "services": count} and f"DDS has {seen}")
    seconds, (worker,) = time.monotonic() - start, stage.workers()
    with open(f"/proc/{worker}/stat") as stat:
        cpu_time = sum(map(int, stat.read().rsplit(") ", 1)[1].split()[11:13])) / os.sysconf("SC_CLK_TCK")
    stage.note(f"{count} nodes are on DDS after {seconds:.1f} s; the bridge has used {cpu_time:.1f} s of CPU time and "
               f"{own_memory(worker) / 1e6:.0f} MB; the link has carried {(link.carried() - before) / 1e6:.1f} MB")


def paced_latency(stage: Stage, host: Host, row: Row, prepare: Callable[[], None]) -> float:
    """The p99 one-way latency of messages at a fixed rate."""
    source, sink = [start_role(stage, host, role, row) for role in ("source", "sink")]
    source.expect()
    sink.expect()
    sink.ask()
    prepare()
    source.ask()
    found = json.loads(sink.finish().splitlines()[-1])
    source.finish()
    stage.say(f"{host.name} to {host.name}, {row.size} B at {RATE} Hz: {found}")
    return float(found["p99"])


def with_stopped_viewer(stage: Stage, hosts: tuple[Host, Host], topic: str,
                        run: Callable[[Callable[[], None]], float]) -> float:
    """`run` measures, and calls its argument when its nodes are ready."""
    robot, viewer = hosts[0], Agent(stage, hosts[1], "viewer")

    def watch_and_stop() -> None:
        viewer.do("watch", topic, {"depth": 10})
        stage.wait(lambda: not any(status["remote_nodes"] for status in stage.status(robot)) and "no viewer")
        viewer.program.signal(signal.SIGSTOP)
    figure = run(watch_and_stop)
    stage.wait(lambda: topic not in crossed(stage, robot) and "the bridge has sent nothing to the viewer")
    viewer.program.signal(signal.SIGCONT)
    viewer.program.finish()
    stage.wait(lambda: any(status["remote_nodes"] for status in stage.status(robot)) and "the viewer stays")
    return figure


@case("dds-viewer-speed", cores=ALONE)
def stopped_viewer(stage: Stage) -> None:
    """The latency between two local nodes, without a DDS reader of their topic and with one that is stopped."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    for row in ROWS[:2]:
        for name, topic, run in ((f"one way at {RATE} Hz", "/stream", partial(paced_latency, stage, robot, row)),
                                 ("round trip", "/there", partial(measure, stage, (robot, robot), row, "p99"))):
            rounds = [(run(lambda: None), with_stopped_viewer(stage, (robot, laptop), topic, run))
                      for _ in range(stage.options.rounds)]
            alone, watched = map(statistics.median, zip(*rounds))
            figures = f"p99 of {row.size} B, {name}: {alone:.1f} µs alone, {watched:.1f} µs with a stopped viewer"
            limit = VIEWER_LIMITS[row.size] * alone if topic == "/stream" else VIEWER_ROUND_TRIP_LIMIT
            stage.report_target(watched, at_most(VIEWER_GOAL * alone, limit), figures)
    stage.note(f"medians of {stage.options.rounds} rounds of {stage.options.seconds} s")

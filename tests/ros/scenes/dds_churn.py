"""DDS peers come and go, and the bridge does not grow."""
import itertools
import os
import statistics
import time
from typing import NamedTuple

from support.case import case

from .dds import LATCHED, Agent, robot_and_laptop, start_bridge
from .stage import Stage, own_memory

#: The seconds from one visit to the next.
PERIOD = 2

#: One of so many peers is killed, so that the bridge learns of its end only through its lease.
KILL_INTERVAL = 30

#: By how much the medians may grow from the second quarter of the run to the last. A thread for a topic, or a socket
#: for a host, exists only while it is used.
SLACK = {"threads": 2, "descriptors": 2, "memory": 1_000_000}


class Usage(NamedTuple):
    threads: int
    descriptors: int
    memory: int


def usage(pid: int) -> Usage:
    return Usage(len(os.listdir(f"/proc/{pid}/task")), len(os.listdir(f"/proc/{pid}/fd")), own_memory(pid))


@case("dds-churn", long=True)
def peers_come_and_go(stage: Stage) -> None:
    """A new participant comes every 2 s, reads, publishes, calls, and leaves or is killed.

    The bridge's threads and descriptors have to stay flat.
    """
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local = Agent(stage, robot, "robot")
    local.do("serve", "/double")
    local.do("advertise", "/state", LATCHED)
    local.do("subscribe", "/command", LATCHED)
    stage.wait(lambda: not stage.workers() and "the bridge has no status")
    (worker,) = stage.workers()
    guests = stage.node(laptop, "guest.come_and_go")
    local.do("publish", "/state", 7)
    samples: list[Usage] = []
    start = time.monotonic()
    for number in itertools.count(1):
        answer = guests.ask(number)
        stage.check(answer == [[7], 2 * number], f"guest {number} has got {answer}")
        local.until(lambda got: number in got[0], "received", "/command")
        if number % KILL_INTERVAL == 0:
            guests.kill()
            guests = stage.node(laptop, "guest.come_and_go")
            stage.say(f"{number} visits: {samples[-1]}")
        else:
            guests.ask("leave")
        samples.append(usage(worker))
        if len(samples) >= 4 and time.monotonic() - start >= 60 * stage.options.minutes:
            break
        time.sleep(max(0.0, start + number * PERIOD - time.monotonic()))
    stage.check(local.do("received", "/command") == [list(range(1, number + 1))], "a command has arrived twice")
    quarter = len(samples) // 4
    for name, slack in SLACK.items():
        early, late = (statistics.median_low(getattr(sample, name) for sample in part)
                       for part in (samples[quarter:2 * quarter], samples[-quarter:]))
        stage.check(late <= early + slack, f"{name} of the bridge: {early} at first, {late} in the end")
        stage.note(f"{name} {early} and {late}")
    stage.note(f"{number} peers in {(time.monotonic() - start) / 60:.0f} minutes")

"""Peers come and go. The threads, descriptors and memory of the bridge that stays have to be nearly flat."""
import os
import time

from support.case import case

from .network import Host, Link
from .stage import PORT, Stage, own_memory

#: The seconds from one peer to the next. The bridge waits for a peer that is gone for half as long.
PERIOD = 8

#: How much more the bridge may use in the last third of the scene than in the second. A peer is remembered for up to
#: 20 minutes, so the first third of an hour does not count. Zenoh starts and ends a few threads as it needs them.
#: The limit for memory includes what Zenoh's routing table keeps of each peer (docs/reference/limits.md).
SLACK = {"threads": 2, "descriptors": 2, "kB of memory": 1000, "kB of shared memory": 1000}


def usage(host: Host, worker: int) -> dict[str, int]:
    return {"threads": len(os.listdir(f"/proc/{worker}/task")), "descriptors": len(os.listdir(f"/proc/{worker}/fd")),
            "kB of memory": own_memory(worker) // 1000, "kB of shared memory": host.shared_memory() // 1000}


def visit(stage: Stage, robot: Host, number: int) -> None:
    """A new computer uses the robot. Then its bridge is stopped, or is killed, or loses its link."""
    laptop = stage.host(f"laptop{number}")
    link = Link(1, robot, laptop)
    link.plug()
    bridge = stage.bridge(laptop, connect=link)
    guest = stage.node(laptop, "churn.visit", number)
    guest.expect()
    if number % 3 == 0:
        guest.finish()
        stage.bridges.remove(bridge)
        bridge.terminate()
        bridge.finish()
    elif number % 3 == 1:
        stage.kill_bridge(bridge)
    robot.configure(f"ip link delete {link.device}")
    if number % 3 == 2:
        stage.kill_bridge(bridge)
    guest.kill()
    stage.hosts.pop().close()
    for program in (bridge, guest):
        program.close()


@case("churn", long=True)
def peers_come_and_go(stage: Stage) -> None:
    """A new computer uses a robot every 8 s, and then stops, is killed or loses its link."""
    robot = stage.host("robot")
    stage.bridge(robot, flags=[f"--listen=0.0.0.0:{PORT}", f"--link-timeout={PERIOD / 2}", f"--patience={PERIOD / 2}"])
    stage.node(robot, "churn.stay")
    stage.wait_for_links(robot, [0])
    [worker] = stage.workers()
    begun = time.monotonic()
    samples: list[dict[str, int]] = []
    while len(samples) < 3 or time.monotonic() - begun < 60 * stage.options.minutes:
        number = len(samples)
        visit(stage, robot, number)
        time.sleep(max(0.0, begun + (number + 1) * PERIOD - time.monotonic()))
        samples.append(usage(robot, worker))
        stage.say(f"after peer {number + 1}: {samples[-1]}")
    third = len(samples) // 3
    stage.note(f"{len(samples)} peers in {stage.options.minutes} minutes")
    for what, slack in SLACK.items():
        # The least values are those of moments at which the last peers were forgotten.
        middle, last = (min(sample[what] for sample in part) for part in (samples[third:-third], samples[-third:]))
        stage.check(last <= middle + slack, f"the bridge has grown from {middle} to {last} {what}")
        stage.note(f"{middle}, then {last} {what}")

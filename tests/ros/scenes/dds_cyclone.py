"""`shoal bridge --dds` connects the robot with a plain C program on Cyclone DDS (tests/c/cyclone)."""
import glob
import os
import subprocess
from pathlib import Path
from typing import Any

from support.case import Skip, case
from support.process import Process
from support.timing import PATIENCE

from .dds import DOMAIN, LATCHED, Agent, robot_and_laptop, start_bridge
from .stage import Stage

SOURCE = Path(__file__).parents[2] / "c/cyclone"
IDLC = "/usr/bin/idlc"
NUMBERS = list(range(1, 501))


@case("dds-cyclone")
def plain_peer(stage: Stage) -> None:
    """Topics, latched values and calls cross in both directions, also after a restart of the bridge."""
    program = build(stage.options.logs)
    robot, device, _ = robot_and_laptop(stage)
    peer = stage.start(device, "peer", [program, str(DOMAIN)])
    agent = Agent(stage, robot, "robot")
    agent.do("advertise", "/robot/state", LATCHED)
    agent.do("advertise", "/to_peer", {})
    agent.do("subscribe", "/from_peer", {})
    agent.do("serve", "/robot/double")
    for run in (1, 2):
        agent.do("publish", "/robot/state", run)
        bridge = start_bridge(stage, robot)
        expect(stage, peer, "state", run)
        agent.do("subscribe", "/peer/state", LATCHED)
        agent.until(lambda got: got[-1] == [42], "received", "/peer/state")
        check_round_trip(agent, -run)
        agent.expect(8 * run, "call", "/peer/double", 4 * run, 5)
        expect(stage, peer, 3 * run, 6 * run)
        if run == 1:
            stage.kill_bridge(bridge)
    peer.finish()
    stage.note(f"{len(NUMBERS)} messages, latched values and calls in both directions, through two bridges in turn")


def build(folder: str) -> str:
    """Compiles the peer, and returns its path."""
    if not os.path.exists(IDLC):
        raise Skip("Cyclone DDS is missing: apt-get install cyclonedds-dev cyclonedds-tools")
    subprocess.run([IDLC, SOURCE / "types.idl"], cwd=folder, check=True, timeout=PATIENCE)
    # Debian's headers of Cyclone DDS include those of iceoryx.
    includes = [f"-isystem{path}" for path in glob.glob("/usr/include/iceoryx/v*")]
    line = ["gcc", "-Wall", "-Wextra", "-Werror", "-I.", *includes, str(SOURCE / "peer.c"), "types.c", "-lddsc"]
    subprocess.run([*line, "-o", "peer"], cwd=folder, check=True, timeout=PATIENCE)
    return os.path.join(folder, "peer")


def expect(stage: Stage, peer: Process, request: Any, expected: int) -> None:
    """Repeats the request until the peer's answer is right."""
    def missing() -> str:
        answer = peer.ask(request)
        return "" if answer == expected else f"the peer answers {request} with {answer}, not {expected}"
    stage.wait(missing)


def check_round_trip(agent: Agent, greeting: int) -> None:
    """Once the greeting has returned from the peer, all numbers return, once and in order."""
    def has_returned(got: list[list[int]]) -> bool:
        agent.do("publish", "/to_peer", greeting)
        return greeting in got[0]
    agent.until(has_returned, "received", "/from_peer")
    before = len(agent.do("received", "/from_peer")[0])
    agent.do("publish", "/to_peer", *NUMBERS)
    agent.until(lambda got: NUMBERS[-1] in got[0][before:], "received", "/from_peer")
    returned = [number for number in agent.do("received", "/from_peer")[0][before:] if number != greeting]
    agent.stage.check(returned == NUMBERS, f"of {len(NUMBERS)} numbers, the peer has returned {returned}")

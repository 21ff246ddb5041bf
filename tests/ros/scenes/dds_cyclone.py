"""`shoal bridge --dds` connects the robot with plain C programs on Cyclone DDS (tests/c/cyclone)."""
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
    program = build(stage.options.logs, "peer")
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


@case("dds-humble")
def humble_peer(stage: Stage) -> None:
    """Without --humble, a peer of ROS 2 Humble gets no announcement in the newer form, whichever starts first."""
    program = build(stage.options.logs, "humble")
    robot, device, _ = robot_and_laptop(stage)
    agent = Agent(stage, robot, "robot")
    observer = Agent(stage, device, "observer")

    def check(peer: Process) -> None:
        stage.wait(lambda: peer.ask() == [0, 0] and "the peer has got no announcement")
        stage.check(peer.ask()[1] == 0, "the peer has got an announcement that can crash Humble")
        stage.wait(lambda: not any(status["dds"]["humble"] for status in stage.status(robot)) and "no status")

    bridge = start_bridge(stage, robot)
    observer.expect(["/observer", "/robot"], "nodes")
    observer.program.finish()
    stage.wait(lambda: any(status["remote_nodes"] for status in stage.status(robot)) and "the observer stays")
    peer = stage.start(device, "peer", [program, str(DOMAIN)])
    check(peer)
    stage.kill_bridge(bridge)
    peer.finish()
    peer = stage.start(device, "peer", [program, str(DOMAIN)])
    peer.ask()
    start_bridge(stage, robot)
    agent.do("advertise", "/robot/state", LATCHED)
    check(peer)
    stage.note("a peer that came after the bridge, and one that came before it, got only Humble's form")


def build(folder: str, name: str) -> str:
    """Compiles a peer, and returns its path."""
    if not os.path.exists(IDLC):
        raise Skip("Cyclone DDS is missing: apt-get install cyclonedds-dev cyclonedds-tools")
    subprocess.run([IDLC, SOURCE / "types.idl"], cwd=folder, check=True, timeout=PATIENCE)
    # Debian's headers of Cyclone DDS include those of iceoryx.
    includes = [f"-isystem{path}" for path in glob.glob("/usr/include/iceoryx/v*")]
    line = ["gcc", "-Wall", "-Wextra", "-Werror", "-I.", *includes, str(SOURCE / f"{name}.c"), "types.c"]
    subprocess.run([*line, "-lddsc", "-o", name], cwd=folder, check=True, timeout=PATIENCE)
    return os.path.join(folder, name)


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

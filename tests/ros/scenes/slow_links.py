"""Commands cross a bridge next to a camera that saturates a slow link: on that link, and on a cable."""
import time
from typing import Any, Callable

from support.case import ALONE, case
from support.target import at_most

from .dds import robot_and_laptop, running_link, start_bridge
from .network import Link
from .stage import Stage

#: The rate of the commands in Hz.
RATE = 50

#: The target for the 99th percentile of their age on the slow link, in ms.
SAME_LINK_TARGET = at_most(150)

#: The same on the cable, as multiples of the control's. That is about 1 ms, so noise alone can miss the goal.
CABLE_GOAL = 2
CABLE_LIMIT = 5

#: Starts the bridges for the slow link and the cable, whose first end is the robot.
StartBridges = Callable[[Link, Link], None]


@case("slow-link", cores=ALONE)
def across_zenoh(stage: Stage) -> None:
    """Commands at 50 Hz have to be complete next to a camera that saturates a link of 1 or 5 Mbit/s.

    Their p99 age should be at most 150 ms on that link, and twice that of plain Fast DDS on another link.
    """
    def start(radio: Link, cable: Link) -> None:
        robot = radio.ends[0]
        stage.bridge(robot, listen=radio, flags=[f"--listen={stage.address(cable, robot)}"])
        for link in (radio, cable):
            link.ends[1].foreign = False
            stage.bridge(link.ends[1], connect=link)
    beside_a_camera(stage, start)


@case("dds-slow-link", cores=ALONE)
def across_dds(stage: Stage) -> None:
    """As `across_zenoh`, with the DDS bridge."""
    def start(radio: Link, _: Link) -> None:
        start_bridge(stage, radio.ends[0])
    beside_a_camera(stage, start)


def p99(ages: list[float]) -> float:
    return sorted(ages)[len(ages) * 99 // 100]


def radio_and_cable(stage: Stage, megabits: int) -> tuple[Link, Link]:
    """The radio has a queue of a second, as Wi-Fi often has."""
    robot, _, radio = robot_and_laptop(stage)
    cable = running_link(stage, robot, stage.host("base", foreign=True))
    robot.configure(f"tc qdisc add dev {radio.device} root tbf rate {megabits}mbit burst 4k latency 1s")
    return radio, cable


def wait_for_images(stage: Stage, radio: Link) -> None:
    stage.wait(lambda: radio.carried() < 200_000 and "no image is on its way")


def control(stage: Stage, megabits: int) -> float:
    """The p99 age on the cable, if the camera and the commands are in two processes on plain DDS."""
    radio, cable = radio_and_cable(stage, megabits)
    robot, laptop = radio.ends
    robot.foreign = True
    base = stage.node(cable.ends[1], "radio.receive", "base", stage.options.commands, False)
    stage.node(laptop, "radio.receive", "viewer", 0, True)
    stage.node(robot, "radio.send", "camera", RATE, 0, True)
    wait_for_images(stage, radio)
    stage.node(robot, "radio.send", "driver", RATE, 1, False)
    ages = base.expect()["ages"]
    stage.close()
    return p99(ages)


def bridged(stage: Stage, megabits: int, start_bridges: StartBridges) -> tuple[Any, Any]:
    """What a base on the cable and a viewer behind the radio have received from one node."""
    radio, cable = radio_and_cable(stage, megabits)
    robot, laptop = radio.ends
    start_bridges(radio, cable)
    base = stage.node(cable.ends[1], "radio.receive", "base", stage.options.commands, False)
    viewer = stage.node(laptop, "radio.receive", "viewer", stage.options.commands, True)
    stage.node(robot, "radio.send", "robot", RATE, 2, True)
    wait_for_images(stage, radio)
    begun, before = time.monotonic(), radio.carried()
    found = base.expect(), viewer.expect()
    carried = 8e-6 * (radio.carried() - before) / (time.monotonic() - begun)
    stage.note(f"{found[1]['images']} images, {carried:.1f} Mbit/s in both directions together")
    stage.stop_bridges()
    stage.close()
    return found


def beside_a_camera(stage: Stage, start_bridges: StartBridges) -> None:
    for megabits in (1, 5):
        control_age = 1e3 * control(stage, megabits)
        cable_target = at_most(CABLE_GOAL * control_age, limit=CABLE_LIMIT * control_age)
        base, viewer = bridged(stage, megabits, start_bridges)
        stage.check(viewer["images"] > 0, f"no image has crossed {megabits} Mbit/s")
        for name, found, target in (("the same link", viewer, SAME_LINK_TARGET), ("a cable", base, cable_target)):
            is_complete = found["numbers"] == list(range(stage.options.commands))
            missing = sorted(set(range(stage.options.commands)) - set(found["numbers"]))
            stage.check(is_complete, f"commands are missing on {name} next to {megabits} Mbit/s: {missing}")
            ages = [1e3 * age for age in found["ages"]]
            late = [(number, round(age)) for number, age in zip(found["numbers"], ages) if age > target.goal]
            stage.say(f"the first late commands, with their ages in ms: {late[:30]}")
            age = p99(ages)
            stage.report_target(age, target, f"{megabits} Mbit/s, {name}: p99 age {age:.1f} ms")

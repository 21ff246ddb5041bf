"""Commands cross `shoal bridge --dds` next to a camera that saturates a slow link."""
from typing import Any

from .commands import RATE, TARGET
from .dds import robot_and_laptop, running_link, start_bridge
from .stage import Stage

SECONDS = 20


def p99(ages: list[float]) -> float:
    return sorted(ages)[len(ages) * 99 // 100]


def film(stage: Stage, megabits: int, has_bridge: bool) -> list[Any]:
    """What a viewer behind the slow link and a base on a cable have received. The link has a queue of a second.

    Without the bridge, the camera and the commands are in two Fast DDS processes, and the result is only the base's."""
    robot, laptop, radio = robot_and_laptop(stage)
    robot.foreign = not has_bridge
    base = stage.host("base", foreign=True)
    running_link(stage, robot, base)
    robot.configure(f"tc qdisc add dev {radio.device} root tbf rate {megabits}mbit burst 4k latency 1s")
    count = SECONDS * RATE
    receivers = [stage.node(base, "radio.receive", "base", count, False)]
    if has_bridge:
        start_bridge(stage, robot)
        receivers.append(stage.node(laptop, "radio.receive", "viewer", count, True))
        stage.node(robot, "radio.send", "robot", RATE, 2, True)
    else:
        stage.node(laptop, "radio.receive", "viewer", 0, True)
        stage.node(robot, "radio.send", "camera", RATE, 0, True)
        stage.node(robot, "radio.send", "driver", RATE, 1, False)
    found = [receiver.answer() for receiver in receivers]
    stage.stop_bridges()
    stage.close()
    return found


def beside_a_camera(stage: Stage) -> None:
    for megabits in (1, 5):
        (control,) = film(stage, megabits, has_bridge=False)
        base, viewer = film(stage, megabits, has_bridge=True)
        stage.check(viewer["images"] > 0, f"no image has crossed {megabits} Mbit/s")
        for name, found, target in (("the same link", viewer, TARGET), ("a cable", base, 2 * p99(control["ages"]))):
            first = found["numbers"][0]
            is_complete = found["numbers"] == list(range(first, first + SECONDS * RATE))
            stage.check(is_complete, f"commands are missing on {name} next to {megabits} Mbit/s")
            age = p99(found["ages"])
            verdict = "" if age <= target else " MISSED"
            stage.note(f"{megabits} Mbit/s, {name}: p99 age {age * 1e3:.1f} ms, target {target * 1e3:.1f} ms{verdict}")
        stage.note(f"{viewer['images']} images")

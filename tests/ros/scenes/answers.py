"""A visitor on another host gets the same answers from a robot as a visitor on the robot's own host."""
import difflib
import re
from typing import Any

from support.case import case
from support.process import Process

from .network import Host, Link
from .stage import Stage

MAP, REPLY = 50_000_000, 64 << 20
SUCCEEDED, CANCELED = 4, 5

#: The other answers depend on the distribution and the RMW. They only have to be the same on both hosts.
EXPECTED = {
    "maps": [[[0, 0, MAP]]] * 2, "talker": list(range(10)), "lost commands": [], "commands once and in order": True,
    "service": "ababab", "long reply": REPLY,
    "feedback": [1, 2, 3, 5], "result": [0, 1, 1, 2, 3, 5], "goal states": [SUCCEEDED, CANCELED],
    "bad goal accepted": False, "parameters set": [True, False], "parameters": [True, 1.5], "robots": 1,
}

#: Arguments of `ros2`, with ~ for the robot's namespace, and a text that the output has to contain.
COMMANDS = [
    ("node list --no-daemon", "robot"),
    ("node info --no-daemon ~/robot", "test_msgs/action/Fibonacci"),
    ("topic list --no-daemon --show-types", "map [std_msgs/msg/UInt8MultiArray]"),
    ("topic info --no-daemon --verbose ~/scan", "RIHS01_"),
    ("topic info --no-daemon --verbose ~/map", "TRANSIENT_LOCAL"),
    ("topic echo --no-daemon --once ~/description", "two wheels"),
    ("service list --no-daemon --show-types", "repeat [test_msgs/srv/BasicTypes]"),
    ('service call ~/repeat test_msgs/srv/BasicTypes {"string_value":"ab","int32_value":2}', "abab"),
    ('action send_goal ~/climb test_msgs/action/Fibonacci {"order":5}', "SUCCEEDED"),
    ("param get --no-daemon ~/robot speed", "1.5"),
]

#: Lines of `ros2` that differ from run to run, or from RMW to RMW.
INCIDENTAL = re.compile(r"GID:|Goal accepted with ID|waiting for service|.*WARN.*zenoh")


@case("answers")
def same_as_on_one_host(stage: Stage) -> None:
    """A node uses the topics, services, action, parameters and graph of another host, in both directions.

    The answers have to be those of one host, with QoS and type hashes. A reply of 64 MiB arrives, and a latched map of
    50 MB arrives once. With --ros2, ten `ros2` commands do the same. With --rmw, one host runs on that RMW.
    """
    a, b = stage.host("a", foreign=bool(stage.options.rmw)), stage.host("b")
    link = stage.link(a, b)
    stage.join(link, ["--link-timeout=3600"])
    robots = {host: stage.node(host, "robot.serve", f"/on_{host.name}", MAP) for host in (a, b)}
    for robot in robots.values():
        robot.expect()
    stage.note(f"host a runs {stage.variables(a)['RMW_IMPLEMENTATION']}")
    for home, away in ((a, b), (b, a)):
        compare_visitors(stage, link, robots[home], home, away)
        if stage.options.ros2:
            compare_commands(stage, home, away)
    stage.note(f"{len(COMMANDS)} commands of ros2 each way" if stage.options.ros2 else "ros2 was not given")


def visit(stage: Stage, robot: Process, home: Host, host: Host, reply: int) -> Any:
    """The answers that a visitor on `host` gets from the robot on `home`."""
    stage.wait(lambda: robot.ask("visited") and "the robot still knows the previous visitor")
    visitor = stage.node(host, "visitor.visit", f"visitor_{host.name}", f"/on_{home.name}", reply)
    answers = visitor.expect()
    visitor.finish()
    return answers


def compare_visitors(stage: Stage, link: Link, robot: Process, home: Host, away: Host) -> None:
    before = link.carried()
    far, near = (visit(stage, robot, home, host, REPLY) for host in (away, home))
    for name, expected in EXPECTED.items():
        stage.check(near[name] == expected, f"{name} within {home.name}: {near[name]}, not {expected}")
    for name in sorted(near | far):
        stage.check(far.get(name) == near.get(name),
                    f"{name} of the robot on {home.name}: {far.get(name)} on {away.name}, but {near.get(name)} there")
    copies = (link.carried() - before - REPLY) / MAP
    stage.note(f"{home.name} to {away.name}: {len(far)} answers, the link carried {copies:.2f} maps")
    # Each subscription of rmw_zenoh_cpp asks for the history twice, and the visitor has two subscriptions.
    most = 4 if away.foreign else 1
    stage.check(1 <= round(copies) <= most, f"the map of {home.name} has crossed the link {copies:.2f} times")


def compare_commands(stage: Stage, home: Host, away: Host) -> None:
    for command, text in COMMANDS:
        command, outputs = command.replace("~", f"/on_{home.name}"), []
        for host in (home, away):
            output = stage.start_on_rmw(host, "ros2", [stage.options.ros2, *command.split()]).finish()
            stage.say(f"on {host.name}: ros2 {command}\n{output}")
            stage.check(text in output, f"`ros2 {command}` on {host.name} does not say '{text}'")
            outputs.append(sorted(line for line in output.splitlines() if not INCIDENTAL.match(line)))
        changes = [line for line in difflib.ndiff(outputs[0], outputs[1]) if line[0] in "+-"]
        stage.check(not changes, f"`ros2 {command}` on {home.name} (-) and on {away.name} (+): {changes}")

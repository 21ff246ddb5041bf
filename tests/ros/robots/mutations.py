"""Takes each element of a robot in turn, and removes, renames, silences, doubles, delays or mis-stamps it."""
import copy
import random
from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from geometry_msgs.msg import PoseArray, Twist
from sensor_msgs.msg import Image

from .plan import Input, Node, Output, Robot, draw_robot
from .tf import TF

#: A delayed stream has this share of its rate, and a delayed callback sleeps for so many seconds.
SLOW_RATE = 0.25
SLOW_CALLBACK = 0.7


class Mutation(NamedTuple):
    name: str
    node: str
    #: What runs in place of the node.
    plans: list[Node]


def draw_wired_robot(seed: int, has_remote_computer: bool) -> Robot:
    """A healthy robot whose streams do not end, and which may have latched messages and an action."""
    robot = draw_robot(seed, has_remote_computer=has_remote_computer)
    robot.is_loaded = False
    robot.nodes.pop("set_pose", None)
    if "camera" in robot.nodes:
        robot.nodes["camera"].outputs[0].limit = 0
    if "sequencer" in robot.nodes:
        # It would wait for ever for a call whose server the test has killed.
        robot.nodes["sequencer"].waits_for_responses = False
    draw = random.Random(f"wiring {seed}")
    if draw.random() < 0.7:
        robot.add("map_server", Output("/map", PoseArray, frame="map", is_latched=True))
        robot.add("controller", Input("/map", PoseArray, is_latched=True))
    if "costmap" in robot.nodes:
        robot.add("description", Output("/tf_static", TF, frame="base_link", child="laser", is_latched=True))
        robot.add("costmap", Input("/tf_static", TF, is_latched=True))
    if draw.random() < 0.5:
        robot.add("navigator").actions.append("/navigate")
        robot.add("mission").goals["/navigate"] = 3
    for node in robot.nodes.values():
        node.is_lean = True
    return robot


def of_output(output: Output) -> Iterator[tuple[str, list[Output]]]:
    yield "removes", []
    yield "renames", [replace(output, topic=f"{output.topic}_2")]
    yield "silences", [replace(output, limit=0)]
    yield "doubles", [replace(output, copies=2)]
    yield "makes best effort", [replace(output, is_reliable=False)]
    if output.hertz:
        yield "delays", [replace(output, hertz=output.hertz * SLOW_RATE)]
    if output.kind is not Twist:
        yield "changes the frame of", [replace(output, frame="elsewhere")]
        yield "backdates", [replace(output, stamp_age=4)]
        yield "postdates", [replace(output, stamp_age=-20)]
    if output.kind not in (Twist, TF):
        yield "clears the stamp of", [replace(output, stamp_age=None)]


def of_input(end: Input) -> Iterator[tuple[str, list[Input]]]:
    yield "removes", []
    yield "renames", [replace(end, topic=f"{end.topic}_2")]
    yield "doubles", [end, end]
    yield "delays", [replace(end, seconds=end.seconds + SLOW_CALLBACK)]
    yield "changes the type of", [replace(end, kind=Twist if end.kind is Image else Image)]


def with_field(node: Node, field: str, value: object) -> Node:
    plan = copy.deepcopy(node)
    setattr(plan, field, value)
    return plan


def of_endpoints(node: Node) -> Iterator[tuple[str, Node]]:
    for index, output in enumerate(node.outputs):
        for verb, new in of_output(output):
            plan = copy.deepcopy(node)
            plan.outputs[index:index + 1] = new
            for end in (end for end in plan.inputs if end.forwards_to == output.topic):
                end.forwards_to = new[0].topic if new else ""
            yield f"{verb} the publisher of {output.topic}", plan
    for index, end in enumerate(node.inputs):
        for verb, inputs in of_input(end):
            changed = [*node.inputs[:index], *inputs, *node.inputs[index + 1:]]
            yield f"{verb} the subscription of {end.topic}", replace(node, inputs=changed)
    for field in ("services", "actions"):
        for name in getattr(node, field):
            others = [other for other in getattr(node, field) if other != name]
            for verb, names in (("removes", []), ("renames", [f"{name}_2"]), ("doubles", [name, name])):
                yield f"{verb} the server of {name}", with_field(node, field, others + names)
            yield f"delays the server of {name}", replace(node, service_seconds=SLOW_CALLBACK)
    for field in ("calls", "goals"):
        for name, hertz in getattr(node, field).items():
            rest = {other: rate for other, rate in getattr(node, field).items() if other != name}
            for verb, rates in (("removes", {}), ("renames", {f"{name}_2": hertz}), ("silences", {name: 0}),
                                ("doubles", {name: 2 * hertz}), ("delays", {name: SLOW_RATE * hertz})):
                yield f"{verb} the client of {name}", with_field(node, field, rest | rates)


def renamed(node: str) -> str:
    return f"other_{node}"


def mutations(robot: Robot) -> Iterator[Mutation]:
    for name, node in robot.nodes.items():
        yield Mutation("removes the node", name, [])
        yield Mutation("renames the node", name, [replace(node, name=renamed(name))])
        yield Mutation("doubles the node", name, [node, node])
        if node.life == "spins":
            yield Mutation("silences the node", name, [replace(node, life="never spins")])
        for words, plan in of_endpoints(node):
            yield Mutation(words, name, [plan])

"""Nodes of two domains that `shoal bridge` connects, as if each were on a computer of its own."""
import contextlib
import os
import random
import socket
import subprocess
from typing import Any

from rclpy.action import ActionClient, ActionServer
from support import ros
from support.case import Skip, case
from support.ros import UInt8MultiArray
from support.timing import PATIENCE
from test_msgs.action import Fibonacci

from cases.waiting import plugin_only

#: Longer than a fragment of the network, and than a ring.
MAP = 20_000_000


def free_port() -> int:
    """Finds a port above those of the bridge's Rust tests, and below those that the kernel gives to connections."""
    while True:
        port = random.randrange(30_000, 32_768)
        with socket.socket() as found, contextlib.suppress(OSError):
            found.bind(("127.0.0.1", port))
            return port


def connect(domains: list[str]) -> list[subprocess.Popen[bytes]]:
    """A bridge for each domain. The second one connects to the first."""
    if not (program := os.environ.get("SHOAL_BRIDGE")):
        raise Skip("the program shoal-bridge was not built: SHOAL_BRIDGE is not set")
    variables = {name: value for name, value in os.environ.items() if name != "LD_PRELOAD"}
    place, common = f"127.0.0.1:{free_port()}", ["--network-domain", "0", "--quiet"]
    return [subprocess.Popen([program, "--domain", domain, *common, way, place], env=variables)
            for domain, way in zip(domains, ("--listen", "--connect"))]


def robot(me: Any, domain: str) -> None:
    os.environ["ROS_DOMAIN_ID"] = domain
    node = ros.start("robot", start_parameter_services=True)
    node.declare_parameter("speed", 1.5)
    ros.publisher(UInt8MultiArray, "map", ros.latched()).publish(UInt8MultiArray(data=bytes(MAP)))

    def climb(goal: Any) -> Any:
        # Who asks may not be known here as a reader of the feedback yet.
        assert ros.until(lambda: node.count_subscribers("climb/_action/feedback") > 0)
        goal.publish_feedback(Fibonacci.Feedback(sequence=[0, 1]))
        goal.succeed()
        return Fibonacci.Result(sequence=[0, 1, 1, 2, 3])

    server = ActionServer(node, Fibonacci, "climb", climb)
    me.tell("up")
    while not me.heard():
        ros.spin(0.1)
    server.destroy()


def laptop(me: Any, domain: str) -> list[Any]:
    os.environ["ROS_DOMAIN_ID"] = domain
    node = ros.start("laptop")
    maps = ros.Inbox(UInt8MultiArray, "map", ros.latched(), value=lambda message: len(message.data))
    found: list[Any] = [maps.collect(1)]

    def answer(future: Any) -> Any:
        ros.spin_until(future.done)
        return future.result()

    feedback: list[Any] = []
    client = ActionClient(node, Fibonacci, "climb")
    assert client.wait_for_server(PATIENCE), "no action server"
    goal = answer(client.send_goal_async(Fibonacci.Goal(order=5), lambda said: feedback.append(said.feedback.sequence)))
    # A topic and a service have no order between them, and rclpy drops feedback that comes behind the result.
    ros.spin_until(lambda: bool(feedback))
    found += [list(answer(goal.get_result_async()).result.sequence), [list(sequence) for sequence in feedback]]
    # Humble has no such module, and has to import this file to list the cases.
    from rclpy.parameter_client import AsyncParameterClient
    parameters = AsyncParameterClient(node, "robot")
    assert parameters.wait_for_services(PATIENCE), "no parameter services"
    found += [answer(parameters.get_parameters(["speed"])).values[0].double_value, sorted(node.get_node_names())]
    return found


@case(interop=True)
def latched_data_actions_and_parameters_cross_a_bridge(t: Any) -> None:
    t.need_shared_memory(40)
    plugin_only()
    domains = ["101", "102"]
    bridges = connect(domains)
    try:
        server = t.fork(robot, domains[0])
        server.expect()
        got = t.fork(laptop, domains[1]).result()
        t.equal(got[:4], [[MAP], [0, 1, 1, 2, 3], [[0, 1]], 1.5], "the map, the result, feedback and the parameter")
        t.check({"robot", "laptop"} <= set(got[4]), f"nodes: {got[4]}")
        server.tell("end")
    finally:
        for bridge in bridges:
            bridge.terminate()
            t.equal(bridge.wait(PATIENCE), 0, "the status of a bridge")

"""Uses all that the node of robot.py offers, and tells what it got."""
from typing import Any

from rclpy.action import ActionClient
from rclpy.parameter import Parameter
from rclpy.parameter_client import AsyncParameterClient
from support import ros
from support.ros import BasicTypes, Int32, UInt8MultiArray
from test_msgs.action import Fibonacci

from . import spin_until, tell

POLICIES = ("reliability", "durability", "history", "depth", "deadline", "lifespan", "liveliness",
            "liveliness_lease_duration")

#: The depth of the topics has room for all of them.
COMMANDS = 512


def result(future: Any, what: str) -> Any:
    spin_until(future.done, what)
    return future.result()


def topics() -> dict[str, Any]:
    """The numbered commands travel to the robot and back, so a rare loss in either direction shows."""
    chatter, heard = ros.Inbox(Int32, "chatter", 1000), ros.Inbox(Int32, "heard", 1000)
    commands = ros.publisher(Int32, "commands", 1000)
    spin_until(commands.get_subscription_count, "the listener")
    for number in range(COMMANDS):
        commands.publish(Int32(data=number))
    spin_until(lambda: COMMANDS - 1 in heard.got, "the last command to come back")
    spin_until(lambda: len(chatter.got) >= 10, "the talker")
    return {"talker": [number - chatter.got[0] for number in chatter.got[:10]],
            "lost commands": sorted(set(range(COMMANDS)) - set(heard.got)),
            "commands once and in order": heard.got == sorted(set(heard.got))}


def service(client: Any, reply_size: int) -> dict[str, Any]:
    spin_until(client.service_is_ready, "the service")

    def repeated(text: str, times: int) -> Any:
        request = BasicTypes.Request(string_value=text, int32_value=times)
        return result(client.call_async(request), f"a reply of {len(text) * times} bytes").string_value

    text = "0123456789abcdef"
    return {"service": repeated("ab", 3), "long reply": repeated(text, reply_size // len(text)).count(text) * len(text)}


def action(client: Any) -> dict[str, Any]:
    spin_until(client.server_is_ready, "the action server")
    feedback: list[int] = []

    def send(order: int) -> Any:
        goal = Fibonacci.Goal(order=order)
        return result(client.send_goal_async(goal, lambda said: feedback.append(said.feedback.sequence[-1])), "a goal")

    goal = send(6)
    # rclpy ignores feedback that comes after the result.
    spin_until(lambda: 5 in feedback, "the last feedback")
    done = result(goal.get_result_async(), "the result")
    held = send(0)
    ending = held.get_result_async()
    result(held.cancel_goal_async(), "the answer to a cancellation")
    return {"feedback": feedback, "result": list(done.result.sequence), "bad goal accepted": send(-1).accepted,
            "goal states": [done.status, result(ending, "the result of a cancelled goal").status]}


def parameters(node: Any, client: Any) -> dict[str, Any]:
    spin_until(client.services_are_ready, "the parameter services")
    changes = [Parameter("driver", value=node.get_name()), Parameter("speed", value="fast")]
    outcomes = result(client.set_parameters(changes), "parameters to be set").results
    driver, speed = result(client.get_parameters(["driver", "speed"]), "parameters").values
    return {"parameters set": [outcome.successful for outcome in outcomes],
            "parameters": [driver.string_value == node.get_name(), speed.double_value],
            "parameter names": sorted(result(client.list_parameters(), "a list of parameters").result.names)}


def graph(node: Any, namespace: str) -> dict[str, Any]:
    """What `ros2 node info` and `ros2 topic info --verbose` ask for."""
    robot = ("robot", namespace)
    spin_until(lambda: robot in node.get_node_names_and_namespaces(), "the robot's node")
    unused = {f"{namespace}/scan", f"{namespace}/description", "/rosout", "/parameter_events"}
    spin_until(lambda: unused <= dict(node.get_publisher_names_and_types_by_node(*robot)).keys(), "its publishers")
    found = {"robots": node.get_node_names_and_namespaces().count(robot),
             "services": sorted(node.get_service_names_and_types_by_node(*robot))}
    for role in ("publisher", "subscription"):
        names = node.get_publisher_names_and_types_by_node if role == "publisher" \
            else node.get_subscriber_names_and_types_by_node
        for topic, _ in names(*robot):
            found[f"{role} of {topic}"] = [
                [end.topic_type, str(end.topic_type_hash), *(str(getattr(end.qos_profile, name)) for name in POLICIES)]
                for end in getattr(node, f"get_{role}s_info_by_topic")(topic)
                if (end.node_name, end.node_namespace) == robot]
    return found


def visit(name: str, namespace: str, reply_size: int) -> None:
    node = ros.start(name, namespace=namespace)
    maps = []
    for _ in range(2):
        # With a depth of 1, a second copy could replace the first unseen.
        maps.append(ros.Inbox(UInt8MultiArray, "map", ros.latched(5), value=ros.whole))
        spin_until(lambda: maps[-1].got, "the map")
    # The robot returns the commands when it has discovered these clients.
    repeat, climb = node.create_client(BasicTypes, "repeat"), ActionClient(node, Fibonacci, "climb")
    settings = AsyncParameterClient(node, "robot")
    answers = topics() | service(repeat, reply_size) | action(climb) | parameters(node, settings)
    answers |= graph(node, namespace)
    tell(answers | {"maps": [inbox.got + inbox.take_all() for inbox in maps]})

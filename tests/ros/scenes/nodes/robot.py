"""A node with one of everything, for scenes/answers.py. It gives each visitor the same answers."""
import itertools
import sys
from typing import Any

from rclpy.action import ActionServer, CancelResponse, GoalResponse
from rclpy.duration import Duration
from rclpy.qos import LivelinessPolicy
from support import ros
from support.ros import BasicTypes, Int32, String, UInt8MultiArray
from test_msgs.action import Fibonacci

from . import hear, tell

#: What a visitor calls and reads.
SERVICES = ["repeat", "robot/set_parameters", "robot/get_parameters", "robot/list_parameters",
            "climb/_action/send_goal", "climb/_action/get_result", "climb/_action/cancel_goal"]
TOPICS = ["heard", "climb/_action/feedback"]


def repeat(request: Any, response: Any) -> Any:
    response.string_value = request.string_value * request.int32_value
    return response


def climb(goal: Any) -> Any:
    if goal.is_cancel_requested:
        goal.canceled()
        return Fibonacci.Result()
    sequence = [0, 1]
    while len(sequence) < goal.request.order:
        sequence.append(sum(sequence[-2:]))
        goal.publish_feedback(Fibonacci.Feedback(sequence=sequence))
    goal.succeed()
    return Fibonacci.Result(sequence=sequence)


def unusual_profile() -> Any:
    profile = ros.qos(7, reliable=False)
    profile.deadline, profile.lifespan = Duration(seconds=1.5), Duration(seconds=2.25)
    profile.liveliness, profile.liveliness_lease_duration = LivelinessPolicy.MANUAL_BY_TOPIC, Duration(seconds=3)
    return profile


def serve(namespace: str, map_size: int) -> None:
    """Rejects a goal of a negative order, and holds one of order 0 until the visitor cancels it.

    Answers each question of the scene with whether it knows an endpoint of a visitor."""
    node = ros.start("robot", namespace=namespace, start_parameter_services=True)
    node.declare_parameters("", [("speed", 1.5), ("driver", "nobody")])
    ros.publisher(UInt8MultiArray, "map", ros.latched()).publish(ros.bulk(0, 0, map_size))
    ros.publisher(String, "description", ros.latched(5)).publish(String(data="two wheels"))
    ros.publisher(Int32, "scan", unusual_profile())
    chatter, heard = ros.publisher(Int32, "chatter", 1000), ros.publisher(Int32, "heard", 1000)
    commands = ros.Inbox(Int32, "commands", 1000)
    node.create_service(BasicTypes, "repeat", repeat)
    goals: list[Any] = []
    ActionServer(node, Fibonacci, "climb", climb, handle_accepted_callback=goals.append, result_timeout=900,
                 goal_callback=lambda goal: GoalResponse.REJECT if goal.order < 0 else GoalResponse.ACCEPT,
                 cancel_callback=lambda _: CancelResponse.ACCEPT)
    tell("up")
    for number in itertools.count():
        ros.spin(0.05)
        chatter.publish(Int32(data=number))
        peers = [*map(node.count_clients, SERVICES), *map(node.count_subscribers, TOPICS)]
        if hear(0):
            tell(any(peers))
        # A visitor calls when its commands are back. Fast DDS drops a response if it finds no client within 100 ms.
        if commands.got and all(peers) and heard.get_subscription_count():
            print(f"the robot sends these commands back: {commands.got}", file=sys.stderr)
            while commands.got:
                heard.publish(Int32(data=commands.got.pop(0)))
        # The robot may get a goal of `ros2` before it knows that the client reads the feedback.
        if goals and node.count_subscribers("climb/_action/feedback"):
            if goals[0].request.order > 0 or goals[0].is_cancel_requested:
                goals.pop(0).execute()

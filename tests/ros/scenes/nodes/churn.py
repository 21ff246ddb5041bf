"""The nodes of scenes/churn.py."""
from typing import Any

from std_srvs.srv import Trigger
from support import ros
from support.ros import Int32, UInt8MultiArray

from . import hear, spin_until, tell


def answer(_: Any, response: Any) -> Any:
    return response


def stay() -> None:
    """Offers a map and a service, and calls the service of each guest that greets it."""
    node = ros.start("robot", start_parameter_services=True)
    ros.publisher(UInt8MultiArray, "map", ros.latched()).publish(ros.bulk(0, 0, 200_000))
    node.create_service(Trigger, "robot/ping", answer)
    client = node.create_client(Trigger, "guest/ping")
    node.create_subscription(Int32, "greeting", lambda _: client.call_async(Trigger.Request()), 10)
    ros.spin_for_ever()


def visit(number: int) -> None:
    """Reads the map, calls the robot and is called back. The node and one of its topics have names of their own."""
    def note_call(request: Any, response: Any) -> Any:
        calls.append(request)
        return response

    calls: list[Any] = []
    node = ros.start(f"guest_{number}", start_parameter_services=True)
    node.create_service(Trigger, "guest/ping", note_call)
    ros.publisher(Int32, f"state_{number}", ros.latched()).publish(Int32(data=number))
    greetings = ros.publisher(Int32, "greeting", 10)
    maps = ros.Inbox(UInt8MultiArray, "map", ros.latched(), value=lambda _: None)
    client = node.create_client(Trigger, "robot/ping")
    spin_until(lambda: maps.got and client.service_is_ready() and greetings.get_subscription_count(), "the robot")
    spin_until(client.call_async(Trigger.Request()).done, "the response")
    node.create_timer(0.2, lambda: greetings.publish(Int32(data=number)))
    spin_until(lambda: calls, "the call of the robot")
    tell("done")
    hear()

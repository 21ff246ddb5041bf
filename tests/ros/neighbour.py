"""The rclpy nodes of distributions.py. They run on every distribution.

usage: neighbour.py server|client|old_range|new_range"""
import ctypes
import mmap
import os
import sys
import time
from typing import Any, Callable

import numpy
import rclpy
from rcl_interfaces.srv import GetParameters, SetParameters
from rclpy.action import ActionClient, ActionServer
from rclpy.node import Node
from rclpy.parameter import Parameter
from rclpy.qos import DurabilityPolicy, QoSProfile
from sensor_msgs.msg import Image, Range
from std_msgs.msg import Int32, String
from std_srvs.srv import SetBool
from test_msgs.action import Fibonacci

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../python"))
import shoal  # noqa: E402

LATCHED = QoSProfile(depth=5, durability=DurabilityPolicy.TRANSIENT_LOCAL)
PIXELS = (numpy.arange(1920 * 1080 * 3, dtype=numpy.uint32) % 251).astype(numpy.uint8)

#: The type hash of sensor_msgs/Range without the field `variance`.
HUMBLE_RANGE = bytes.fromhex("9430b1915b94d4268ff903679e8ecd09b6a67d331bd028738ec1eeb592891ebd")


def is_in_shared_memory(array: Any) -> bool:
    with open("/proc/self/maps") as maps:
        ranges = [line.split()[0].split("-") for line in maps if os.environ["SHOAL_DIR"] in line]
    return any(int(start, 16) <= array.ctypes.data < int(end, 16) for start, end in ranges)


def spin_until(node: Node, what: str, is_done: Callable[[], Any]) -> None:
    end = time.monotonic() + 120 * float(os.environ.get("SHOAL_TEST_SLOWDOWN") or 1)
    while not is_done():
        assert time.monotonic() < end, f"still waiting for {what}"
        rclpy.spin_once(node, timeout_sec=0.02)


def count(goal: Any) -> Any:
    sequence = [0, 1, 1]
    goal.publish_feedback(Fibonacci.Feedback(sequence=sequence))
    while len(sequence) < goal.request.order:
        sequence.append(sequence[-1] + sequence[-2])
    goal.succeed()
    return Fibonacci.Result(sequence=sequence)


def server(node: Node) -> None:
    history = node.create_publisher(Int32, "history", LATCHED)
    for number in range(8):
        history.publish(Int32(data=number))
    pong = node.create_publisher(String, "pong", 100)
    node.create_subscription(String, "ping", pong.publish, 100)
    image_back = node.create_publisher(Image, "image_back", 1)
    node.declare_parameter("gain", 1.5)
    requests = []

    def return_image(image: Image) -> None:
        encoding = "shared" if is_in_shared_memory(image.data) else "copied"
        shoal.publish(image_back, Image(encoding=encoding), data=image.data)

    def stay(request: Any, response: Any) -> Any:
        requests.append(request.data)
        return SetBool.Response(success=request.data, message="answered")

    shoal.create_subscription(node, Image, "image", return_image, 1)
    node.create_service(SetBool, "stay", stay)
    # Clients drop feedback that overtakes the acceptance of their goal. So the goal waits for a new `gain`.
    goals: list[Any] = []
    action = ActionServer(node, Fibonacci, "count", count, handle_accepted_callback=goals.append)
    print("ready")
    spin_until(node, "a goal and a new gain", lambda: goals and node.get_parameter("gain").value == 2.5)
    goals[0].execute()
    spin_until(node, "the last request", lambda: False in requests)
    action.destroy()


def result_of(node: Node, future: Any) -> Any:
    spin_until(node, "a response", future.done)
    return future.result()


def call(node: Node, kind: Any, name: str, **request: Any) -> Any:
    client = node.create_client(kind, name)
    spin_until(node, name, client.service_is_ready)
    return result_of(node, client.call_async(kind.Request(**request)))


def check_topics(node: Node) -> None:
    history: list[Int32] = []
    pongs: list[String] = []
    node.create_subscription(Int32, "history", history.append, LATCHED)
    node.create_subscription(String, "pong", pongs.append, 100)
    ping = node.create_publisher(String, "ping", 100)
    for number in range(100):
        ping.publish(String(data=str(number)))
    spin_until(node, "the topics", lambda: len(history) >= 5 and len(pongs) >= 100)
    assert [message.data for message in history] == [3, 4, 5, 6, 7], history
    assert [message.data for message in pongs] == [str(number) for number in range(100)], pongs


def check_zero_copy(node: Node) -> None:
    images: list[Image] = []
    shoal.create_subscription(node, Image, "image_back", images.append, 1)
    publisher = node.create_publisher(Image, "image", 1)
    shoal.publish(publisher, Image(), data=PIXELS)
    spin_until(node, "the image", lambda: images)
    assert images[0].encoding == "shared" and is_in_shared_memory(images[0].data), "an image was copied"
    assert numpy.array_equal(images[0].data, PIXELS), "the image has changed"
    # The GIDs of the package have the length that rclpy gives them.
    gids = [bytes(found.endpoint_gid) for found in node.get_subscriptions_info_by_topic("/image")]
    assert [lag.subscription for lag in shoal.lag(publisher)] == gids, gids


def check_action_and_parameters(node: Node) -> None:
    action = ActionClient(node, Fibonacci, "count")
    feedback: list[Any] = []
    spin_until(node, "the action", action.server_is_ready)
    goal = result_of(node, action.send_goal_async(Fibonacci.Goal(order=7), feedback.append))
    check_parameters(node)
    spin_until(node, "the feedback", lambda: feedback)
    assert list(feedback[0].feedback.sequence) == [0, 1, 1], feedback
    assert list(result_of(node, goal.get_result_async()).result.sequence) == [0, 1, 1, 2, 3, 5, 8]
    action.destroy()


def check_parameters(node: Node) -> None:
    gain = Parameter("gain", value=2.5).to_parameter_msg()
    assert call(node, SetParameters, "server/set_parameters", parameters=[gain]).results[0].successful
    assert call(node, GetParameters, "server/get_parameters", names=["gain"]).values[0].double_value == 2.5


def client(node: Node) -> None:
    assert "server" in node.get_node_names(), node.get_node_names()
    for check in (check_topics, check_zero_copy, check_action_and_parameters):
        check(node)
    for stays in (True, False):
        assert call(node, SetBool, "stay", data=stays) == SetBool.Response(success=stays, message="answered")
    print("checked: topics, latched history, zero-copy, action, parameters, service")


def overwrite(address: int, data: bytes) -> None:
    """Changes a constant of a loaded library."""
    offset = address % mmap.PAGESIZE
    writable = mmap.PROT_READ | mmap.PROT_WRITE
    assert ctypes.CDLL(None).mprotect(ctypes.c_void_p(address - offset), offset + len(data), writable) == 0
    ctypes.memmove(address, data, len(data))


def remove_variance() -> None:
    """Turns sensor_msgs/Range into the type of Humble, which lacks the last field."""
    def result(library: str, name: str) -> int:
        function = getattr(ctypes.CDLL(f"libsensor_msgs__rosidl_{library}.so"), name)
        function.restype = ctypes.c_void_p
        return int(function(None))

    name = "sensor_msgs__msg__Range"
    # The value of the hash follows one byte with its version.
    overwrite(result("generator_c", f"{name}__get_type_hash") + 1, HUMBLE_RANGE)
    flavour = "typesupport_introspection_c"
    handle = result(flavour, f"rosidl_{flavour}__get_message_type_support_handle__{name}")
    # The second word of the handle points to the introspection, whose third word is the number of fields.
    members = ctypes.c_uint64.from_address(handle + 8).value
    overwrite(members + 16, bytes(ctypes.c_uint32(len(Range.get_fields_and_field_types()) - 1)))


def use_range(node: Node) -> None:
    print("starting on", os.environ["ROS_DISTRO"])
    if node.get_name() == "new_range":
        node.create_subscription(Range, "range", print, 1)
    else:
        if hasattr(Range, "variance"):
            remove_variance()
        node.create_publisher(Range, "range", 1)
    print("subscribed or advertised")
    rclpy.spin(node)


def main(role: str) -> None:
    rclpy.init()
    node = Node(role)
    {"server": server, "client": client, "old_range": use_range, "new_range": use_range}[role](node)
    node.destroy_node()
    rclpy.shutdown()


if __name__ == "__main__":
    main(sys.argv[1])

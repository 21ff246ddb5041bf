"""The nodes of a combination. The test calls the public methods of a role, and the role reports what it receives."""
import array
import base64
import functools
import json
import os
import queue
import socket
import threading
from typing import Any, Callable, TextIO

import rclpy
import shoal
from action_msgs.msg import GoalStatus
from action_msgs.srv import CancelGoal
from rcl_interfaces.msg import ParameterEvent
from rclpy.action import ActionClient, ActionServer, CancelResponse
from rclpy.event_handler import SubscriptionEventCallbacks
from rclpy.executors import SingleThreadedExecutor
from rclpy.node import Node
from rclpy.qos import DurabilityPolicy, HistoryPolicy, QoSProfile, ReliabilityPolicy
from rclpy.signals import SignalHandlerOptions
from rosgraph_msgs.msg import Clock
from std_msgs.msg import UInt8MultiArray
from support.content_filter import set_filter
from support.device import Device
from test_msgs.action import Fibonacci
from test_msgs.srv import BasicTypes

from . import payload
from .habits import Workers, take_into_one_message

Report = Callable[..., None]


def load_types() -> None:
    for kind in (UInt8MultiArray, Clock, BasicTypes, Fibonacci, CancelGoal, ParameterEvent):
        kind.__class__.__import_type_support__()


@functools.cache
def gpu() -> Device:
    return Device(os.environ["TEST_DEVICE_FOLDER"])


def profile(depth: str, reliable: bool = True, latched: bool = False) -> QoSProfile:
    qos = QoSProfile(history=HistoryPolicy.KEEP_ALL) if depth == "all" else QoSProfile(depth=int(depth))
    qos.reliability = ReliabilityPolicy.RELIABLE if reliable else ReliabilityPolicy.BEST_EFFORT
    qos.durability = DurabilityPolicy.TRANSIENT_LOCAL if latched else DurabilityPolicy.VOLATILE
    return qos


class Talker:
    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any], style: str) -> None:
        self.node = node
        self.report = report
        self.topic = topic
        self.qos = profile(**qos)
        self.style = style
        self.publisher: Any = None
        self.clock: Any = None
        self.pending: tuple[list[int], int] = ([], 0)
        if style != "short-lived":
            self.open()
        if style == "lock-step-node":
            node.create_subscription(UInt8MultiArray, "/trigger", self._triggered, 10)

    def open(self) -> None:
        self.publisher = self.node.create_publisher(UInt8MultiArray, self.topic, self.qos)

    def close(self) -> None:
        self.node.destroy_publisher(self.publisher)
        self.publisher = None

    def subscriptions(self) -> int:
        return int(self.publisher.get_subscription_count())

    def send(self, numbers: list[int], size: int) -> list[int]:
        """Returns the numbers that were published. Without an open publisher, one lives for this call."""
        if self.publisher:
            return [number for number in numbers if self._publish(number, size)]
        self.open()
        sent = self.send(numbers, size)
        self.close()
        return sent

    def send_when_triggered(self, numbers: list[int], size: int) -> None:
        self.pending = (numbers, size)

    def set_clock(self, seconds: int) -> None:
        if not self.clock:
            self.clock = self.node.create_publisher(Clock, "/clock", profile("10", latched=True))
        message = Clock()
        message.clock.sec = seconds
        self.clock.publish(message)

    def _triggered(self, _: UInt8MultiArray) -> None:
        self.report("sent", self.send(*self.pending))

    def _publish(self, number: int, size: int) -> bool:
        message = UInt8MultiArray()
        message.layout.data_offset = number
        try:
            if self.style == "serialized":
                self.publisher.publish(payload.serialize(number, size))
            elif self.style == "zero-copy":
                shoal.publish(self.publisher, message, data=payload.make(number, size))
            elif self.style == "gpu":
                with gpu().buffer(payload.make(number, size)) as buffer:
                    message.data = buffer
                    self.publisher.publish(message)
            else:
                message.data = array.array("B", payload.make(number, size))
                self.publisher.publish(message)
        except RuntimeError as error:
            print(f"message {number} was refused: {error}")
            return False
        return True


class Listener:
    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any], style: str) -> None:
        def received(message: UInt8MultiArray) -> None:
            self.callbacks += 1
            number = message.layout.data_offset
            if self.workers:
                self.workers.start(message)
            report("arrived", [number, payload.is_intact(number, bytes(message.data))])

        def lost(status: Any) -> None:
            self.callbacks += 1
            report("lost", status.total_count)

        self.node = node
        self.callbacks = 0
        self.workers = Workers() if style == "forking" else None
        events = SubscriptionEventCallbacks(message_lost=lost)
        arguments = (UInt8MultiArray, topic, received, profile(**qos))
        if style in ("zero-copy", "forking"):
            subscription = shoal.create_subscription(node, *arguments, fields=["data"], event_callbacks=events)
        else:
            subscription = node.create_subscription(*arguments, event_callbacks=events)
        if style == "filtered":
            set_filter(subscription, payload.FILTER)
        if style == "reusing":
            take_into_one_message(node.executor)

    def shut_down(self) -> None:
        rclpy.shutdown()

    def changed_in_workers(self) -> list[int]:
        return self.workers.finish() if self.workers else []

    def drain(self) -> None:
        """Reports all messages and losses that are waiting."""
        before = None
        while before != self.callbacks:
            before = self.callbacks
            # One spin handles one entity: the guard condition, the subscription or one of its events.
            for _ in range(5):
                self.node.executor.spin_once(timeout_sec=0)


def as_text(number: int, size: int) -> str:
    """A text of about `size` characters."""
    return base64.b64encode(payload.make(number, max(payload.SMALLEST, size * 3 // 4))).decode()


class ServiceServer:
    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any]) -> None:
        def answer(request: Any, response: Any) -> Any:
            response.string_value = as_text(request.int32_value, request.uint32_value)
            report("executed", request.int32_value)
            return response

        node.create_service(BasicTypes, topic, answer, qos_profile=profile(**qos))


class ServiceClient:
    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any]) -> None:
        self.report = report
        self.client = node.create_client(BasicTypes, topic, qos_profile=profile(**qos))

    def is_ready(self) -> bool:
        return bool(self.client.service_is_ready())

    def prepare(self, number: int, size: int) -> None:
        self.report("prepared", number)

    def call(self, number: int, size: int) -> None:
        def answered(future: Any) -> None:
            self.report("arrived", [number, future.result().string_value == as_text(number, size)])

        self.client.call_async(BasicTypes.Request(int32_value=number, uint32_value=size)).add_done_callback(answered)


def action_qos(qos: dict[str, Any]) -> dict[str, QoSProfile]:
    return {f"{service}_service_qos_profile": profile(**qos) for service in ("goal", "result", "cancel")}


def pack_order(number: int, size: int) -> int:
    return size // 8 * 1024 + number


def unpack_order(order: int) -> tuple[int, int]:
    return order % 1024, order // 1024 * 8


class GoalServer:
    """Each goal runs until it is cancelled. So the cancel is the request that has to arrive."""

    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any]) -> None:
        def cancel(goal: Any) -> CancelResponse:
            node.executor.create_task(goal.execute)
            return CancelResponse.ACCEPT

        def end(goal: Any) -> Any:
            number, size = unpack_order(goal.request.order)
            goal.canceled()
            report("executed", number)
            return Fibonacci.Result(sequence=array.array("i", payload.make(number, size)))

        self.server = ActionServer(node, Fibonacci, topic, end, handle_accepted_callback=lambda _: None,
                                   cancel_callback=cancel, **action_qos(qos))


class GoalClient:
    def __init__(self, node: Node, report: Report, topic: str, qos: dict[str, Any]) -> None:
        self.report = report
        self.client = ActionClient(node, Fibonacci, topic, **action_qos(qos))
        self.goals: dict[int, Any] = {}

    def is_ready(self) -> bool:
        return bool(self.client.server_is_ready())

    def prepare(self, number: int, size: int) -> None:
        def ended(future: Any) -> None:
            response = future.result()
            # A restarted server answers that it does not know the goal.
            if response.status != GoalStatus.STATUS_UNKNOWN:
                self.report("arrived", [number, response.result.sequence.tobytes() == payload.make(number, size)])

        def accepted(future: Any) -> None:
            self.goals[number] = future.result()
            self.goals[number].get_result_async().add_done_callback(ended)
            self.report("prepared", number)

        self.client.send_goal_async(Fibonacci.Goal(order=pack_order(number, size))).add_done_callback(accepted)

    def call(self, number: int, size: int) -> None:
        self.goals[number].cancel_goal_async()


ROLES = {role.__name__: role for role in (Talker, Listener, ServiceServer, ServiceClient, GoalServer, GoalClient)}


def serve(role: str, name: str, settings: dict[str, Any], orders: TextIO, connection: socket.socket) -> None:
    """Spins a node with this role until the test closes the connection."""
    def report(kind: str, value: Any) -> None:
        connection.sendall(json.dumps([kind, value]).encode() + b"\n")

    def read_orders() -> None:
        for line in orders:
            calls.put(json.loads(line))
            woken.trigger()
        os._exit(0)

    report("pid", os.getpid())
    if "TEST_DEVICE_FOLDER" in os.environ:
        gpu()
    rclpy.init(signal_handler_options=SignalHandlerOptions.NO)
    node = Node(name, start_parameter_services=False, enable_rosout=False)
    executor = SingleThreadedExecutor()
    executor.add_node(node)
    played = ROLES[role](node, report, **settings)
    calls: queue.SimpleQueue[list[Any]] = queue.SimpleQueue()
    woken = node.create_guard_condition(lambda: None)
    threading.Thread(target=read_orders, daemon=True).start()
    report("returned", None)
    while rclpy.ok():
        try:
            executor.spin_once()
        except RuntimeError as error:
            print(f"spinning has raised: {error}")
            report("raised", str(error))
        while not calls.empty():
            method, *arguments = calls.get()
            report("returned", getattr(played, method)(*arguments))
    # The node outlives its shutdown.
    threading.Event().wait()

"""A node that a scene controls. Each request is `[method, arguments...]`, and calls that method of `Agent`."""
import ctypes
import os
from typing import Any

import shoal
from rclpy.callback_groups import ReentrantCallbackGroup
from rclpy.duration import Duration
from rclpy.event_handler import QoSSubscriptionEventType, SubscriptionEventCallbacks
from rclpy.impl.implementation_singleton import rclpy_implementation as _rclpy
from rclpy.qos import HistoryPolicy, LivelinessPolicy
from support import ros
from support.content_filter import FilterOptions
from support.ros import BasicTypes, Int32, UInt8MultiArray

from . import hear, tell


def profile(depth: int = 1000, latched: bool = False, reliable: bool = True, lease: float = 0,
            manual: bool = False, keep_all: bool = False) -> Any:
    qos = ros.qos(depth, latched, reliable)
    if keep_all:
        qos.history = HistoryPolicy.KEEP_ALL
    if lease:
        qos.liveliness = LivelinessPolicy.MANUAL_BY_TOPIC if manual else LivelinessPolicy.AUTOMATIC
        qos.liveliness_lease_duration = Duration(seconds=lease)
    return qos


class NeverExecuted(ReentrantCallbackGroup):
    def can_execute(self, entity: Any) -> bool:
        return False


class Agent:
    """All topics carry numbers. `qos` has the arguments of `profile`."""

    def __init__(self, name: str) -> None:
        self.node = ros.start(name)
        self.publishers: dict[str, Any] = {}
        self.inboxes: dict[str, list[ros.Inbox]] = {}
        self.clients: dict[str, Any] = {}
        self.alive_counts: dict[str, int] = {}
        self.timers: dict[str, Any] = {}
        self.requests: list[int] = []
        self.offers: dict[str, list[Any]] = {}
        self.held: dict[str, Any] = {}
        self.calls: dict[str, Any] = {}

    def advertise(self, topic: str, qos: dict[str, Any]) -> None:
        self.publishers[topic] = ros.publisher(Int32, topic, profile(**qos))

    def publish(self, topic: str, *numbers: int) -> None:
        for number in numbers:
            self.publishers[topic].publish(Int32(data=number))

    def unadvertise(self, topic: str) -> None:
        self.node.destroy_publisher(self.publishers.pop(topic))

    def publish_and_leave(self, topic: str, number: int) -> None:
        """Creates a publisher, and destroys it as soon as its one message is acknowledged."""
        publisher = ros.publisher(Int32, topic, profile())
        assert ros.matched(publisher, timeout=float(os.environ["PATIENCE"])), f"{topic} has no subscription"
        publisher.publish(Int32(data=number))
        publisher.wait_for_all_acked(Duration(seconds=float(os.environ["PATIENCE"])))
        self.node.destroy_publisher(publisher)

    def flash(self, topic: str, *numbers: int) -> None:
        """Sends each number through a publisher of its own, which waits for nothing."""
        for number in numbers:
            publisher = ros.publisher(Int32, topic, profile())
            publisher.publish(Int32(data=number))
            self.node.destroy_publisher(publisher)

    def is_acknowledged(self, topic: str) -> bool:
        return bool(self.publishers[topic].wait_for_all_acked(Duration(seconds=0.1)))

    def is_flushed(self, topic: str) -> bool:
        _, late = shoal.flush(self.publishers[topic], 0.1)
        return not late

    def publishers_of(self, topic: str) -> int:
        return int(self.node.count_publishers(topic))

    def keep_asserting(self, topic: str, on: bool) -> None:
        if on:
            self.timers[topic] = self.node.create_timer(0.1, self.publishers[topic].assert_liveliness)
        else:
            self.timers.pop(topic).cancel()

    def subscribe(self, topic: str, qos: dict[str, Any]) -> None:
        def note(event: Any) -> None:
            self.alive_counts[topic] = event.alive_count
        inbox = ros.Inbox(Int32, topic, profile(**qos), event_callbacks=SubscriptionEventCallbacks(liveliness=note))
        self.inboxes.setdefault(topic, []).append(inbox)

    def watch(self, topic: str, qos: dict[str, Any]) -> None:
        """Subscribes to a topic of bytes, and keeps only the length of each message."""
        inbox = ros.Inbox(UInt8MultiArray, topic, profile(**qos), value=lambda message: len(message.data))
        self.inboxes.setdefault(topic, []).append(inbox)

    def set_filter(self, topic: str, expression: str) -> bool:
        """Gives the newest subscription a content filter on any RMW. Returns false if the RMW has no filters."""
        with open("/proc/self/maps") as maps:
            rcl = ctypes.CDLL(next(line.split()[-1] for line in maps if "/librcl.so" in line or "/librcl-" in line))
        handle = ctypes.c_void_p(self.inboxes[topic][-1].subscription.handle.pointer)
        return not rcl.rcl_subscription_set_content_filter(handle, ctypes.byref(FilterOptions(expression.encode())))

    def unsubscribe_oldest(self, topic: str) -> None:
        self.node.destroy_subscription(self.inboxes[topic].pop(0).subscription)

    def publish_bytes(self, topic: str, size: int, qos: dict[str, Any] | None = None) -> None:
        """The publisher is best effort by default, so that DDS never sends a message a second time."""
        if topic not in self.publishers:
            self.publishers[topic] = ros.publisher(UInt8MultiArray, topic, profile(**qos or {"reliable": False}))
        self.publishers[topic].publish(ros.bulk(0, 0, size))

    def received(self, topic: str) -> list[list[int]]:
        """The numbers that each subscription of the topic has received."""
        for inbox in self.inboxes[topic]:
            inbox.got += inbox.take_all()
        return [inbox.got for inbox in self.inboxes[topic]]

    def lost(self, topic: str) -> int:
        """How many messages the newest subscription of the topic has counted as lost."""
        subscription = self.inboxes[topic][-1].subscription.handle
        event = _rclpy.EventHandle(subscription, QoSSubscriptionEventType.RCL_SUBSCRIPTION_MESSAGE_LOST)
        return int(event.take_event().total_count)

    def alive(self, topic: str) -> int:
        return self.alive_counts.get(topic, 0)

    def matched(self, topic: str) -> int:
        return int(self.publishers[topic].get_subscription_count())

    def serve(self, name: str) -> None:
        """Offers a service that doubles a number."""
        def double(request: Any, response: Any) -> Any:
            self.requests.append(request.int32_value)
            response.int32_value = 2 * request.int32_value
            return response
        self.node.create_service(BasicTypes, name, double)

    def offer(self, name: str) -> None:
        """Adds a service that answers only at `respond`."""
        service = self.node.create_service(BasicTypes, name, None, callback_group=NeverExecuted())
        self.offers.setdefault(name, []).append(service)

    def withdraw_oldest(self, name: str) -> None:
        self.node.destroy_service(self.offers[name].pop(0))

    def hold_request(self, name: str) -> bool:
        """Whether the newest service of this name has got a request."""
        request, self.held[name] = self.offers[name][-1].handle.service_take_request(BasicTypes.Request)
        return request is not None

    def respond(self, name: str, number: int) -> None:
        self.offers[name][-1].send_response(BasicTypes.Response(int32_value=number), self.held.pop(name))

    def servers(self, name: str) -> int:
        return int(self.node.count_services(name))

    def served(self) -> list[int]:
        return self.requests

    def client(self, name: str) -> Any:
        if name not in self.clients:
            self.clients[name] = self.node.create_client(BasicTypes, name)
        return self.clients[name]

    def begin_call(self, name: str) -> bool:
        """Returns false if the service is not there."""
        if self.client(name).service_is_ready():
            self.calls[name] = self.client(name).call_async(BasicTypes.Request())
        return name in self.calls

    def response(self, name: str) -> int | None:
        return int(self.calls[name].result().int32_value) if self.calls[name].done() else None

    def call(self, name: str, number: int, seconds: float) -> int | None:
        """The response. None if the service is not there, or does not answer in time."""
        client = self.client(name)
        response = client.service_is_ready() and ros.call(client, BasicTypes.Request(int32_value=number), seconds)
        return int(response.int32_value) if response else None

    def call_and_leave(self, name: str, number: int) -> None:
        """Sends a request through a client of its own, which waits for nothing."""
        client = self.node.create_client(BasicTypes, name)
        client.call_async(BasicTypes.Request(int32_value=number))
        self.node.destroy_client(client)

    def nodes(self) -> list[str]:
        names = self.node.get_node_names_and_namespaces()
        return sorted(f"{namespace.rstrip('/')}/{name}" for name, namespace in names if not name.startswith("_"))

    def hidden_nodes(self) -> list[str]:
        return [name for name in self.node.get_node_names() if name.startswith("_")]

    def topics(self) -> list[str]:
        return sorted(name for name, _ in self.node.get_topic_names_and_types())


def obey(name: str) -> None:
    agent = Agent(name)
    while True:
        ros.spin_until(lambda: False, 0.001)
        if request := hear(0.02):
            tell(getattr(agent, request[0])(*request[1:]))

"""The nodes of scenes/networks.py. All hosts have the same monotonic clock."""
import struct
import time
from typing import Any

from rclpy.event_handler import SubscriptionEventCallbacks
from rclpy.qos import HistoryPolicy, QoSProfile
from support import ros
from support.ros import UInt8MultiArray
from support.timing import wait

from . import hear, patience, tell

#: A serialized UInt8MultiArray up to its data, and the time of sending at the start of the data.
HEADER = struct.Struct("<4sIIId")


def qos(depth: int, is_reliable: bool) -> QoSProfile:
    return ros.qos(depth, reliable=is_reliable) if depth else QoSProfile(history=HistoryPolicy.KEEP_ALL)


class Teleop:
    """The arguments of `send` and `receive` are the fields of a `Stream`."""

    def __init__(self, name: str) -> None:
        self.node = ros.start(name)
        self.is_sending = True
        self.sent: dict[str, list[float]] = {}
        #: For each topic, the earliest time at which this node's endpoint can have matched.
        self.matched: dict[str, float] = {}
        #: For each topic, when each message was sent and when it has arrived.
        self.arrivals: dict[str, list[tuple[float, float]]] = {}
        self.lost: dict[str, int] = {}

    def send(self, topic: str, size: int, rate: float, depth: int, is_reliable: bool) -> None:
        publisher = ros.publisher(UInt8MultiArray, topic, qos(depth, is_reliable))
        times = self.sent.setdefault(topic, [])
        rest = bytes(size - 8)

        def publish() -> None:
            if self.is_sending:
                times.append(time.monotonic())
                if topic not in self.matched and publisher.get_subscription_count():
                    self.matched[topic] = times[-1] - 1 / rate
                publisher.publish(HEADER.pack(b"\0\1\0\0", 0, 0, size, times[-1]) + rest)
        self.node.create_timer(1 / rate, publish)

    def receive(self, topic: str, rate: float, depth: int, is_reliable: bool, **_: Any) -> None:
        times = self.arrivals.setdefault(topic, [])

        def note(message: bytes) -> None:
            times.append((HEADER.unpack_from(message)[-1], time.monotonic()))
        events = SubscriptionEventCallbacks(message_lost=lambda event: self.lost.update({topic: event.total_count}))
        subscription = self.node.create_subscription(UInt8MultiArray, topic, note, qos(depth, is_reliable), raw=True,
                                                     event_callbacks=events)

        def check_match() -> None:
            if subscription.get_publisher_count():
                self.matched[topic] = time.monotonic() - 1 / rate
                timer.cancel()
        timer = self.node.create_timer(1 / rate, check_match)


def run(name: str, sent: list[dict[str, Any]], received: list[dict[str, Any]]) -> None:
    """Creates the node when the scene says "boot", and its endpoints at "launch". Then answers "wait" when all received
    streams flow, "stop" when it sends no more, and "record" with all that it has sent and received."""
    hear()
    tell(True)
    teleop = Teleop(name)
    hear()
    tell(True)
    for stream in sent:
        teleop.send(**stream)
    for stream in received:
        teleop.receive(**stream)
    ros.keep_spinning()
    while request := hear():
        if request == "wait":
            wait(lambda: [topic for topic, times in teleop.arrivals.items() if not times], patience())
        elif request == "stop":
            teleop.is_sending = False
        record = {"sent": teleop.sent, "matched": teleop.matched, "arrivals": teleop.arrivals, "lost": teleop.lost}
        tell(record if request == "record" else True)

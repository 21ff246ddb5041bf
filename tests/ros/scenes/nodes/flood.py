"""The two ends of a reliable KEEP_ALL topic, for scenes/keep_all.py."""
import struct
import time

from rclpy.duration import Duration
from rclpy.qos import HistoryPolicy, QoSProfile
from support import ros
from support.ros import UInt8MultiArray

from . import hear, patience, tell

#: A serialized UInt8MultiArray up to its data, and the message's number at the start of the data.
HEADER = struct.Struct("<4sIIIq")

#: The number of the messages that show that the topic flows.
GREETING = -1

KEEP_ALL = QoSProfile(history=HistoryPolicy.KEEP_ALL)


def send(topic: str, size: int) -> None:
    """Greets until the scene names a count. Then publishes that many messages, and repeats each failed publish.
    Reports its first failure or else the last publish, and later that all is acknowledged."""
    ros.start(f"{topic}_sender")
    publisher = ros.publisher(UInt8MultiArray, topic, KEEP_ALL)

    def publish(number: int) -> bool:
        try:
            publisher.publish(HEADER.pack(b"\0\1\0\0", 0, 0, size, number) + bytes(size - 8))
        except RuntimeError:
            return False
        return True

    while not (count := hear(0.1)):
        publish(GREETING)
    number = 0
    while number < count and publish(number):
        number += 1
    tell(number)
    deadline = time.monotonic() + patience()
    while number < count and time.monotonic() < deadline:
        number += publish(number)
    tell(publisher.wait_for_all_acked(Duration(seconds=patience())))


def receive(topic: str) -> None:
    """Reports the first greeting, and then takes nothing until the scene names a count. Reports how many of those
    messages have arrived in order, as soon as one is missing or all are there."""
    node = ros.start(f"{topic}_receiver")
    subscription = node.create_subscription(UInt8MultiArray, topic, lambda _: None, KEEP_ALL, raw=True)

    def take() -> int:
        deadline = time.monotonic() + patience()
        while not (taken := subscription.handle.take_message(UInt8MultiArray, True)):
            assert time.monotonic() < deadline, "no more messages arrive"
            time.sleep(0.001)
        return int(HEADER.unpack_from(taken[0])[-1])

    tell(take())
    count, expected = hear(), 0
    while expected < count and (number := take()) in (GREETING, expected):
        expected += number == expected
    tell(expected)

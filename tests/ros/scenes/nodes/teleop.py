"""The nodes of scenes/networks.py. All hosts have the same monotonic clock."""
import struct
import time
from typing import Any

from support import ros
from support.ros import UInt8MultiArray

from . import hear, spin_until, tell

#: A serialized UInt8MultiArray up to its data, and the time of sending at the start of the data.
HEADER = struct.Struct("<4sIIId")


def run(name: str, sent: list[dict[str, Any]], received: list[dict[str, Any]]) -> None:
    """Each stream has the fields of `networks.Stream`. Tells when all received streams flow, and then answers each
    question with the times of sending and of arrival for each of them."""
    def send(topic: str, size: int, rate: float, depth: int, is_reliable: bool) -> None:
        publisher = ros.publisher(UInt8MultiArray, topic, ros.qos(depth, reliable=is_reliable))
        rest = bytes(size - 8)

        def publish() -> None:
            publisher.publish(HEADER.pack(b"\0\1\0\0", 0, 0, size, time.monotonic()) + rest)
        node.create_timer(1 / rate, publish)

    def receive(topic: str, depth: int, is_reliable: bool, **_: Any) -> None:
        times = arrivals.setdefault(topic, [])

        def note(message: bytes) -> None:
            times.append((HEADER.unpack_from(message)[-1], time.monotonic()))
        node.create_subscription(UInt8MultiArray, topic, note, ros.qos(depth, reliable=is_reliable), raw=True)

    node = ros.start(name)
    arrivals: dict[str, list[tuple[float, float]]] = {}
    for stream in sent:
        send(**stream)
    for stream in received:
        receive(**stream)
    spin_until(lambda: all(arrivals.values()), "the first messages")
    tell(True)
    ros.keep_spinning()
    while hear():
        tell(arrivals)

"""The two nodes of scenes/history.py."""
import time

from support import ros
from support.ros import Int32, UInt8MultiArray

from ..network import received_bytes
from . import spin_until, tell


def keep(pieces: int, size: int) -> None:
    """Has the history, and sends each live message back."""
    node = ros.start("keeper", namespace=f"/in_{pieces}")
    history = ros.publisher(UInt8MultiArray, "history", ros.latched(pieces))
    for number in range(pieces):
        history.publish(ros.bulk(0, number, size))
    back = ros.publisher(Int32, "back")
    tell("up")
    spin_until(back.get_subscription_count, "the reader")
    node.create_subscription(Int32, "there", lambda message: back.publish(message), 10)
    ros.spin_for_ever()


def fetch(pieces: int, device: str) -> None:
    """Makes round trips until it has the history, and tells of the longest one."""
    ros.start("reader", namespace=f"/in_{pieces}")
    there, back = ros.publisher(Int32, "there"), ros.Inbox(Int32, "back")
    spin_until(there.get_subscription_count, "the keeper")

    def round_trip() -> tuple[int, float]:
        number, carried, start = len(back.got), received_bytes(device), time.monotonic()
        there.publish(Int32(data=number))
        spin_until(lambda: len(back.got) > number, f"live message {number}")
        return received_bytes(device) - carried, time.monotonic() - start

    round_trip()
    history = ros.Inbox(UInt8MultiArray, "history", ros.latched(pieces), value=ros.whole)
    trips = []

    def has_history() -> bool:
        trips.append(round_trip())
        return len(history.got) >= pieces

    spin_until(has_history, "the history")
    carried, seconds = max(trips)
    tell({"history": history.got, "bytes": carried, "seconds": seconds})

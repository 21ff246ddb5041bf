"""Journaled topics from Python: messages that survive their publisher."""
import ctypes
import os
from typing import Any

from rclpy.qos import QoSDurabilityPolicy, QoSHistoryPolicy, QoSProfile
from support import ros
from support.case import case
from support.ros import Int32

from cases.waiting import package, plugin_only

TOPIC = "kept"


def everything() -> QoSProfile:
    return QoSProfile(
        history=QoSHistoryPolicy.KEEP_ALL, depth=0, durability=QoSDurabilityPolicy.TRANSIENT_LOCAL)


def publish(me: Any, folder: str, first: int) -> None:
    """Publishes three messages, and says so. Then it waits to be killed."""
    node = ros.start("publisher")
    shoal = package()
    publisher = node.create_publisher(Int32, TOPIC, everything())
    try:
        shoal.make_journal(publisher, folder, max_bytes=-1)
        raise AssertionError("a negative bound was not refused")
    except ValueError as error:
        assert "max_bytes is -1" in str(error), error
    shoal.make_journal(publisher, folder, max_bytes=1 << 20, age=3600.0)
    for number in range(first, first + 3):
        publisher.publish(Int32(data=number))
    me.tell("sent")
    me.hear()


def read(me: Any, count: int) -> list[tuple[int, int]]:
    """The numbers of the first messages that a late joiner gets, and what they say."""
    node = ros.start("reader")
    found: list[tuple[int, int]] = []

    def take(message: Any, info: dict[str, Any]) -> None:
        found.append((info["publication_sequence_number"], message.data))

    node.create_subscription(Int32, TOPIC, take, everything())
    ros.spin_until(lambda: len(found) >= count)
    return found


@case()
def a_late_joiner_gets_what_killed_publishers_have_sent_from_disk(t: Any) -> None:
    plugin_only()
    folder = os.path.join(t.work, "journal")
    for first in (1, 4):
        publisher = t.fork(publish, folder, first)
        t.equal(publisher.expect(), "sent", "the publisher")
        if first == 1:
            publisher.kill()
    t.equal(t.fork(read, 6).result(), [(number, number) for number in range(1, 7)], "what a late joiner gets")


@case()
def a_shutdown_releases_a_journal_whose_publisher_is_not_destroyed(t: Any) -> None:
    plugin_only()
    folder = os.path.join(t.work, "journal")

    def shut_down(me: Any) -> None:
        node = ros.start("old")
        publisher = node.create_publisher(Int32, TOPIC, everything())
        package().make_journal(publisher, folder)
        publisher.publish(Int32(data=1))
        node.context.shutdown()
        me.tell("shut down")
        me.hear()
    t.fork(shut_down).expect()
    t.fork(publish, folder, 2).expect()
    t.equal(t.fork(read, 4).result(), [(number, number) for number in range(1, 5)], "what a late joiner gets")


@case()
def a_publisher_reports_the_durability_that_a_configured_journal_gives_it(t: Any) -> None:
    plugin_only()
    config = os.path.join(t.work, "shoal.toml")
    with open(config, "w") as file:
        file.write(f'[topics."/{TOPIC}"]\njournal = "{t.work}/journal"\n')

    def durabilities(me: Any) -> list[int]:
        os.environ["SHOAL_CONFIG"] = config
        node = ros.start("publisher")
        actual_qos = ctypes.CDLL("librcl.so").rcl_publisher_get_actual_qos
        actual_qos.restype = ctypes.POINTER(ctypes.c_int)
        publishers = [node.create_publisher(Int32, topic, 10) for topic in (TOPIC, "plain")]
        # The durability follows the history, the depth and the reliability, at byte 20.
        return [actual_qos(ctypes.c_void_p(publisher.handle.pointer))[5] for publisher in publishers]
    expected = [QoSDurabilityPolicy.TRANSIENT_LOCAL, QoSDurabilityPolicy.VOLATILE]
    t.equal(t.fork(durabilities).result(), expected, "with and without a journal")

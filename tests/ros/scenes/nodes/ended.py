"""A node whose subscription does not read while many publishers end."""
from rclpy.event_handler import SubscriptionEventCallbacks
from support import ros
from support.ros import Int32

from . import spin_until, tell

TOPIC = "/events"


def miss_messages(known: int, unknown: int) -> None:
    """The subscription takes the first of two messages of `known` publishers. Then these end, and `unknown` more send
    one message each. Reports how many messages the subscription has missed, and how many it counts as lost."""
    node = ros.start("ended")
    qos = ros.qos(1000)
    lost: list[int] = []
    events = SubscriptionEventCallbacks(message_lost=lambda status: lost.append(status.total_count))
    inbox = ros.Inbox(Int32, TOPIC, qos, event_callbacks=events)
    publishers = [ros.publisher(Int32, TOPIC, qos) for _ in range(known)]
    for publisher in publishers:
        publisher.publish(Int32())
    assert len(inbox.take_all()) == known, "a first message is missing"
    for _ in range(known + unknown):
        publisher = publishers.pop() if publishers else ros.publisher(Int32, TOPIC, qos)
        publisher.publish(Int32())
        node.destroy_publisher(publisher)
    missed = known + unknown - len(inbox.take_all())
    spin_until(lambda: lost, "the event for the lost messages")
    tell([missed, lost[-1]])

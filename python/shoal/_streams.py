import ctypes
import dataclasses

from ._entities import context_of, handle_of, is_a
from ._gid import Gid
from ._library import call
from ._outcome import Outcome
from ._wait import subscription_handle


class _Event(ctypes.Structure):
    _fields_ = [
        ("outcome", ctypes.c_uint),
        ("of_topic", ctypes.c_bool),
        ("publisher_gid", Gid),
        ("last_sequence", ctypes.c_uint64),
    ]


@dataclasses.dataclass(frozen=True)
class StreamEvent:
    """What happened to a stream (shoal_stream_event_t)."""

    #: END_OF_STREAM, BROKEN, END_OF_DAY or SHED.
    outcome: Outcome
    #: The GID of the publisher. None when the event is about the topic: the streams of all its publishers have ended.
    publisher: bytes | None
    #: The publication sequence number of the publisher's last sample before the event.
    last_sequence: int


def publisher_handle(publisher):
    return handle_of("publisher", publisher)


def finish(publisher):
    """Finishes the stream of a publisher: each subscription gets Outcome.END_OF_STREAM after the last sample.

    Publishing fails from then on. Destroying a publisher does not finish its stream."""
    call("shoal_publisher_finish", publisher_handle(publisher))


def end_of_day(entity):
    """Ends a session of a publisher, whose stream goes on.

    `entity` is a publisher, or a node: then the session of every publisher of the node's context ends. Subscriptions
    get Outcome.END_OF_DAY after what was sent before this call, once for each call and publisher."""
    if is_a("publisher", entity):
        call("shoal_publisher_end_of_day", publisher_handle(entity))
    else:
        call("shoal_context_end_of_day", context_of(entity, "a publisher or a node of rclpy"))


def take_stream_event(subscription):
    """Takes the oldest event of the subscription's streams (StreamEvent). Returns None when there is none.

    An event can be taken once the samples before it were taken. The first call starts to watch the streams, unless
    wait() has done so."""
    event, taken = _Event(), ctypes.c_bool()
    handle = subscription_handle(subscription)
    call("shoal_subscription_take_stream_event", handle, ctypes.byref(event), ctypes.byref(taken))
    if not taken.value:
        return None
    publisher = None if event.of_topic else bytes(event.publisher_gid)
    return StreamEvent(Outcome(event.outcome), publisher, event.last_sequence)

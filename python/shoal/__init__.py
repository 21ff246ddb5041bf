"""What rmw_shoal offers beyond the ROS API: the functions of shoal.h for Python.

They work beside rclpy, in any program that runs on rmw_shoal:

    with shoal.Interrupt(signal.SIGTERM):
        outcome, ready = shoal.wait(node, [subscription], timeout=5.0)

- wait() waits and tells why the wait ended. An Interrupt ends the waits of this process.
- finish() ends the stream of a publisher. Subscriptions then get Outcome.END_OF_STREAM after the last sample, or
  Outcome.BROKEN when the publisher's process died without calling it; see take_stream_event().
- end_of_day() ends a session of a publisher, whose stream goes on.
- flush() waits until the subscriptions have taken everything that a publisher sent; lag() tells how far behind they
  are.
- set_bounds() limits how far a subscription may be behind its publishers.
- A Stream sends bytes in chunks, with a bounded number of chunks in flight.
- make_journal() keeps the messages of a publisher on disk, for subscriptions that join after it has died.
- make_queue() has each sample go to one of the subscriptions that share the work.
- create_subscription() and publish() spare long arrays of numbers, such as images and point clouds, their copies.
  image_to_numpy() and points_to_numpy() say where in them the pixels and points are. These four work on any RMW.

The module shoal.captures records topics to files, and follows these. shoal.message_filters has a zero-copy Subscriber.

Publishers, subscriptions and nodes are those of rclpy. Any thread may call any function, and other Python threads run
while one waits. A function that fails raises Error, whose text says what was wrong and what to do about it. The
wrong kind of entity raises TypeError. A time is a number of seconds or a Duration. docs/reference/python.md is the
reference.
"""
from ._bounds import SourceLag, WhenBehind, join_many, rejoin, set_bounds, source_lag
from ._conversions import image_to_numpy, points_to_numpy
from ._credit import Offered, Stream, StreamState, consumed, hold_credit
from ._interrupt import Interrupt
from ._journal import make_journal
from ._library import Error
from ._outcome import Outcome
from ._progress import ReaderLag, flush, join_bound, lag, tick, tock
from ._publish import publish
from ._streams import StreamEvent, end_of_day, finish, take_stream_event
from ._subscribe import create_subscription
from ._wait import wait
from ._work import WorkItem, claim, make_queue, share_work

__version__ = "0.7.0"

__all__ = [
    "Error", "Interrupt", "Offered", "Outcome", "ReaderLag", "SourceLag", "Stream", "StreamEvent", "StreamState",
    "WhenBehind", "WorkItem", "claim", "consumed", "create_subscription", "end_of_day", "finish", "flush",
    "hold_credit", "image_to_numpy", "join_bound", "join_many", "lag", "make_journal", "make_queue",
    "points_to_numpy", "publish", "rejoin", "set_bounds", "share_work", "source_lag", "take_stream_event", "tick",
    "tock", "wait",
]

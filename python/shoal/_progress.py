import ctypes
import dataclasses

from ._entities import context_of
from ._gid import Gid
from ._library import call
from ._outcome import Outcome
from ._streams import publisher_handle
from ._wait import span, subscription_handle

#: The first call asks about this many subscriptions. When a publisher has more, lag() asks again about all.
_ROOM = 64


class _Lag(ctypes.Structure):
    _fields_ = [
        ("subscription_gid", Gid),
        ("reliable", ctypes.c_bool),
        ("known", ctypes.c_bool),
        ("messages", ctypes.c_uint64),
        ("bytes", ctypes.c_uint64),
    ]


@dataclasses.dataclass(frozen=True)
class ReaderLag:
    """How far a matched subscription is behind its publisher (shoal_reader_lag_t)."""

    #: The GID of the subscription.
    subscription: bytes
    #: Whether the subscription is reliable.
    reliable: bool
    #: How many samples the subscription has not taken; None until it has reported its progress.
    messages: int | None
    #: The size in bytes of the samples among them that are still kept.
    bytes: int


def _report(lags, count):
    return [
        ReaderLag(bytes(lag.subscription_gid), lag.reliable, lag.messages if lag.known else None, lag.bytes)
        for lag in lags[:min(count, len(lags))]
    ]


def lag(publisher):
    """Returns a ReaderLag for each matched subscription of the publisher.

    The first call asks the subscriptions to report their progress, which they do from their next wait or take on."""
    count, room = ctypes.c_size_t(), _ROOM
    while True:
        lags = (_Lag * room)()
        call("shoal_publisher_lag", publisher_handle(publisher), lags, ctypes.c_size_t(room), ctypes.byref(count))
        if count.value <= room:
            return _report(lags, count.value)
        room = count.value


def flush(publisher, timeout=None):
    """Waits until each matched reliable subscription has taken everything that was sent before this call.

    Waits at most `timeout`, seconds or a Duration; None waits for ever. Returns (Outcome.READY, []) when all
    subscriptions have taken everything. Otherwise returns Outcome.TIMED_OUT or Outcome.INTERRUPTED, and a list of
    ReaderLag with the first 64 subscriptions that have not."""
    late, count, outcome = (_Lag * _ROOM)(), ctypes.c_size_t(), ctypes.c_uint()
    handle = publisher_handle(publisher)
    call("shoal_publisher_flush", handle, span(timeout), late, ctypes.c_size_t(_ROOM), ctypes.byref(count),
         ctypes.byref(outcome))
    return Outcome(outcome.value), _report(late, count.value)


def join_bound(subscription, publisher_gid):
    """Returns the publisher's sequence number when the subscription joined it.

    Samples up to it come from history, and all later samples come live. Raises Error when the subscription has no
    publisher with this GID."""
    sequence = ctypes.c_uint64()
    gid = Gid(*publisher_gid)
    call("shoal_subscription_join_bound", subscription_handle(subscription), gid, ctypes.byref(sequence))
    return sequence.value


def tick(node, index, inc=1):
    """Adds `inc` to counter `index` (0 to 1,023) of the node's domain, and returns the new value."""
    value = ctypes.c_uint64()
    call("shoal_tick", context_of(node), ctypes.c_size_t(index), ctypes.c_uint64(inc), ctypes.byref(value))
    return value.value


def tock(node, index, value):
    """Sets counter `index` (0 to 1,023) of the node's domain to `value`."""
    call("shoal_tock", context_of(node), ctypes.c_size_t(index), ctypes.c_uint64(value))

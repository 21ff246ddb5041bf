import ctypes
import dataclasses
import enum

from ._gid import Gid
from ._library import call
from ._time import nanoseconds
from ._wait import subscription_handle

#: The first call asks about this many publishers. When a subscription has more, a second call asks about all.
_ROOM = 16


class WhenBehind(enum.IntEnum):
    """What happens to a subscription that is further behind a publisher than its bounds allow (shoal_when_behind_t)."""

    #: It goes on with the newest samples that are within the bounds. It gets no event.
    KEEP_LAST = 0
    #: It gets Outcome.SHED, and nothing more from this publisher until rejoin().
    SHED = 1
    #: Its publishers wait at most 100 ms before they exceed its bound on messages. After that it is treated as with
    #: SHED.
    WAIT = 2


class _Bounds(ctypes.Structure):
    _fields_ = [
        ("messages", ctypes.c_uint64),
        ("bytes", ctypes.c_uint64),
        ("age", ctypes.c_uint64),
        ("when_behind", ctypes.c_uint),
    ]


class _Lag(ctypes.Structure):
    _fields_ = [
        ("publisher_gid", Gid),
        ("shed", ctypes.c_bool),
        ("messages", ctypes.c_uint64),
        ("bytes", ctypes.c_uint64),
    ]


@dataclasses.dataclass(frozen=True)
class SourceLag:
    """How far a subscription is behind one of its publishers (shoal_source_lag_t)."""

    #: The GID of the publisher.
    publisher: bytes
    #: True when the subscription was too far behind this publisher and has not joined it again.
    shed: bool
    #: How many samples were sent since the last one that the subscription took.
    messages: int
    #: The size in bytes of the samples among them that are still kept.
    bytes: int


def _when_behind(given):
    if not isinstance(given, str):
        return given
    try:
        return WhenBehind[given.upper().replace("-", "_")]
    except KeyError:
        raise ValueError(f'when_behind is {given!r}: give "shed", "wait" or "keep-last"') from None


def set_bounds(subscription, *, messages=0, bytes=0, age=0.0, when_behind=WhenBehind.KEEP_LAST):
    """Sets how far a subscription may be behind each of its publishers, and replaces earlier bounds.

    `messages` and `bytes` limit the samples that it has not taken, `age` the seconds since the oldest of them was sent.
    0 sets no bound. `when_behind` tells what happens when a bound is exceeded: a WhenBehind, or its word in
    SHOAL_CONFIG ("keep-last", "shed" or "wait")."""
    bounds = _Bounds(messages, bytes, nanoseconds(age), _when_behind(when_behind))
    call("shoal_subscription_set_bounds", subscription_handle(subscription), ctypes.byref(bounds))


def source_lag(subscription):
    """Returns a SourceLag for each publisher that the subscription reads."""
    count, room = ctypes.c_size_t(), _ROOM
    while True:
        lags = (_Lag * room)()
        handle = subscription_handle(subscription)
        call("shoal_subscription_lag", handle, lags, ctypes.c_size_t(room), ctypes.byref(count))
        if count.value <= room:
            found = lags[:count.value]
            return [SourceLag(bytes(lag.publisher_gid), lag.shed, lag.messages, lag.bytes) for lag in found]
        room = count.value


def rejoin(subscription, publisher_gid):
    """Joins a publisher again, after Outcome.SHED or at any other time. Unread samples are given up.

    Returns the publisher's sequence number at this moment: samples up to it come from history, and all later samples
    come live. Raises Error when the subscription has no publisher with this GID."""
    sequence = ctypes.c_uint64()
    gid = Gid(*publisher_gid)
    call("shoal_subscription_rejoin", subscription_handle(subscription), gid, ctypes.byref(sequence))
    return sequence.value


def join_many(subscriptions):
    """Has several subscriptions join their publishers again, all publishers of one context at the same instant.

    Call it before the first message is taken: unread samples are given up, and history comes (again). See
    shoal_join_many() in shoal.h."""
    handles = (ctypes.c_void_p * len(subscriptions))(*[subscription_handle(each) for each in subscriptions])
    call("shoal_join_many", handles, ctypes.c_size_t(len(subscriptions)))

"""Subscriptions whose messages have their arrays in shared memory.

Every executor of rclpy takes messages through C functions that it finds in the metaclass of the message type: one makes
a C message, one turns it into a message of rclpy, one destroys it. in_place_type() derives a type whose functions leave
long arrays where they are."""
import ctypes
import functools
from typing import Any

from ._fields import fields_of, places
from ._hold import Taker
from ._library import OK, quick
from ._memory import copied, in_place, read_only
from ._native import Native
from ._printing import mend_repr
from ._reader import Missing, NotSimple, Reader, reader_of

_new_capsule = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p)(
    ("PyCapsule_New", ctypes.pythonapi))

_Result = ctypes.POINTER(ctypes.c_void_p)

#: Writes the next object of an iterator to the result, with a reference of its own. It is one call, because a signal
#: handler may raise between two, and the reference would be lost.
_next_to = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.py_object, _Result)(
    ("PyIter_Send", ctypes.pythonapi))


def create_subscription(node: Any, message_type: Any, topic: str, callback: Any, qos: Any, **options: Any) -> Any:
    """Creates a subscription as node.create_subscription() does, but its messages are not copied.

    The sequences of numbers in them (`uint8[]`, `float32[]` and so on) are numpy arrays that cannot be written; without
    numpy they are memoryviews. Long ones lie in the publisher's shared memory. An array, and whatever refers to it, can
    be kept as long as you like: its memory stays as it is, also when the publisher has gone. Copy what you want to
    change.

    A process can keep about 50 messages in this way. Further ones are copied."""
    if options.get("raw") or not fields_of(message_type):
        return node.create_subscription(message_type, topic, callback, qos, **options)
    return node.create_subscription(in_place_type(message_type), topic, callback, qos, **options)


@functools.lru_cache(maxsize=None)
def in_place_type(message_type: Any) -> Any:
    """Derives a type with which rclpy takes messages of `message_type` in place."""
    # As in rclpy, a subscription for a user's subclass gets messages of the generated class.
    message_type = next(base for base in reversed(message_type.__mro__) if "SLOT_TYPES" in vars(base))
    mend_repr(message_type)
    functions = _Functions(message_type)
    capsules = {
        "_CREATE_ROS_MESSAGE": _returning(functions.create),
        "_CONVERT_TO_PY": _returning(functions.convert, ctypes.c_void_p),
        "_DESTROY_ROS_MESSAGE": ctypes.CFUNCTYPE(None, ctypes.c_void_p)(functions.destroy),
    }
    found = {name: _new_capsule(ctypes.cast(function, ctypes.c_void_p), None, None)
             for name, function in capsules.items()}
    # A relay makes its publisher with the type of its subscription, and rclpy checks each message against that.
    found["__instancecheck__"] = lambda _, value: isinstance(value, message_type)
    of_class = type(message_type)
    # The functions live as long as the type, which the cache keeps.
    metaclass = type(of_class.__name__, (of_class,), {**found, "_functions": capsules})
    return metaclass(message_type.__name__, (message_type,), {"__slots__": (), "__module__": message_type.__module__})


def _returning(function: Any, *arguments: Any) -> Any:
    """Makes a C function that returns what `function` has put into its last argument, and NULL if it raises.

    ctypes would return whatever was in memory if it raises, and any function raises when Ctrl-C comes at its start."""
    inner = ctypes.CFUNCTYPE(None, ctypes.c_void_p, _Result)(function)
    through_c = quick("shoal_call", ctypes.c_void_p, ctypes.c_void_p, ctypes.c_void_p)
    # No Python code runs in a partial, so it does not raise.
    outer = functools.partial(through_c, inner) if arguments else functools.partial(through_c, inner, None)
    return ctypes.CFUNCTYPE(ctypes.c_void_p, *arguments)(outer)


class _Functions:
    """What rclpy calls to take a message, in this order."""

    def __init__(self, message_type: Any) -> None:
        self._native, self._fields = Native.of(message_type), fields_of(message_type)
        self._taker = Taker()
        try:
            self._reader: Reader | None = reader_of(message_type)
        except NotSimple:
            self._reader = None
        self._accept = quick("shoal_message_accept_in_place", ctypes.c_int, ctypes.c_void_p)
        self._release = quick("shoal_message_release", ctypes.c_int, ctypes.c_void_p)

    def create(self, _: None, result: Any) -> None:
        message = self._native.create()
        if message and self._accept(message) == OK:
            result[0] = message

    def convert(self, message: int, result: Any) -> None:
        converted = self._read(message, self._reader) if self._reader else self._read_with_rclpy(message)
        _next_to(iter((converted,)), None, result)

    def destroy(self, message: int) -> None:
        self._release(message)
        self._native.destroy(message)

    def _read(self, message: int, reader: Reader) -> Any:
        missing: Missing = []
        converted = reader.read(reader.struct.from_address(message), missing)
        hold = self._taker.detach(message)
        for owner, slot, format, sequence, address, size in missing:
            # `sequence` is a view of the C message, in which detach() has emptied what is in place.
            is_held = sequence.size != size
            setattr(owner, slot, in_place(address, size, format, hold) if is_held else copied(address, size, format))
        return converted

    def _read_with_rclpy(self, message: int) -> Any:
        held = self._taker.take_out(message)
        converted = self._native.read(message)
        for place in places(converted, self._fields):
            if place.field.format:
                place.put(held[place.path] if place.path in held else read_only(place.get()))
            elif place.path in held:
                place.put([bytes((byte,)) for byte in held[place.path].tolist()])
        return converted

"""Subscriptions whose messages have their arrays in shared memory.

Every executor of rclpy takes messages through C functions that it finds in the metaclass of the message type: one makes
a C message, one turns it into a message of rclpy, one destroys it. in_place_type() derives a type with functions of the
plugin, which leave long arrays where they are."""
import ctypes
import functools
from typing import Any

from ._description import describe
from ._fields import fields_of
from ._library import check, library
from ._native import address_in
from ._printing import mend_repr

#: The names of the functions in the metaclass, in the order of shoal_python_functions_t.
_FUNCTIONS = ("_CREATE_ROS_MESSAGE", "_CONVERT_TO_PY", "_DESTROY_ROS_MESSAGE")

_new_capsule = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p)(
    ("PyCapsule_New", ctypes.pythonapi))


def create_subscription(node: Any, message_type: Any, topic: str, callback: Any, qos: Any, **options: Any) -> Any:
    """Creates a subscription as node.create_subscription() does, but its messages are not copied.

    The sequences of numbers in them (`uint8[]`, `float32[]` and so on) are numpy arrays that cannot be written; without
    numpy they are memoryviews. Long ones lie in the publisher's shared memory. An array, and whatever refers to it, can
    be kept as long as you like: its memory stays as it is, also when the publisher has gone. Copy what you want to
    change.

    A process can keep about 50 messages in this way. Further ones are copied. It can subscribe to 256 types
    in this way; a further one raises shoal.Error."""
    if options.get("raw") or not fields_of(message_type):
        return node.create_subscription(message_type, topic, callback, qos, **options)
    # As in rclpy, a subscription for a user's subclass gets messages of the generated class.
    generated = next(base for base in reversed(message_type.__mro__) if "SLOT_TYPES" in vars(base))
    return node.create_subscription(in_place_type(generated), topic, callback, qos, **options)


@functools.lru_cache(maxsize=None)
def in_place_type(message_type: Any) -> Any:
    """Derives a type with which rclpy takes messages of a generated class in place."""
    mend_repr(message_type)
    functions = (ctypes.c_void_p * len(_FUNCTIONS))(*(address_in(message_type, name) for name in _FUNCTIONS))
    # A PYFUNCTYPE keeps the interpreter's lock, which the plugin needs here.
    replace = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.py_object, ctypes.c_void_p)(
        ("shoal_python_take_in_place", library("librmw_shoal.so")))
    check(replace(address_in(message_type, "_TYPE_SUPPORT"), describe(message_type), functions))
    found = {name: _new_capsule(function, None, None) for name, function in zip(_FUNCTIONS, functions)}
    # A relay makes its publisher with the type of its subscription, and rclpy checks each message against that.
    found["__instancecheck__"] = lambda _, value: isinstance(value, message_type)
    of_class = type(message_type)
    metaclass = type(of_class.__name__, (of_class,), found)
    return metaclass(message_type.__name__, (message_type,), {"__slots__": (), "__module__": message_type.__module__})

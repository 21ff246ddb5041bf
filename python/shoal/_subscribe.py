"""Subscriptions whose messages have their arrays in shared memory.

Every executor of rclpy takes messages through C functions that it finds in the metaclass of the message type: one makes
a C message, one turns it into a message of rclpy, one destroys it. in_place_type() derives a type with functions of the
plugin, which leave long arrays in the publisher's shared memory."""
import ctypes
import functools
import importlib.util
from typing import Any, Callable, Iterable

from rclpy.node import Node
from rclpy.qos import QoSProfile
from rclpy.subscription import Subscription

from ._description import describe
from ._entities import runs_on_shoal, wrong_kind
from ._fields import fields_of, names_of
from ._library import check, library
from ._native import address_in
from ._ordinary import with_views
from ._printing import fix_repr

#: The names of the functions in the metaclass, in the order of shoal_python_functions_t.
_FUNCTIONS = ("_CREATE_ROS_MESSAGE", "_CONVERT_TO_PY", "_DESTROY_ROS_MESSAGE")

_warned_types: set[Any] = set()

_new_capsule = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_char_p, ctypes.c_void_p)(
    ("PyCapsule_New", ctypes.pythonapi))


def create_subscription(node: Node, message_type: type | None = None, topic: str | None = None,
                        callback: Callable[..., Any] | None = None, qos: QoSProfile | int | None = None, *,
                        fields: Iterable[str] | None = None, msg_type: type | None = None,
                        qos_profile: QoSProfile | int | None = None, **options: Any) -> Subscription:
    """Creates a zero-copy subscription. Takes the arguments of node.create_subscription(), also by rclpy's names.

    `fields` names sequences of numbers, such as `["data"]` or `["image.data"]`. These are numpy arrays that cannot be
    written, or memoryviews without numpy. All other fields are what rclpy makes of them. Without `fields` every
    sequence of numbers is such an array; mind that `+` then adds elements instead of joining two sequences.

    Long arrays are in the publisher's shared memory. An array, and whatever refers to it, can be kept as long as you
    like: its memory stays as it is, even after the publisher has ended. Copy what you want to change.

    A context can keep 56 messages in this way. Further ones are copied, and so is every message on another RMW.
    A process can subscribe to 256 combinations of a type and `fields`; a further one raises shoal.Error."""
    kind = _one_of(message_type=message_type, msg_type=msg_type)
    profile = _one_of(qos=qos, qos_profile=qos_profile)
    topic, handler = _one_of(topic=topic), _one_of(callback=callback)
    if not hasattr(node, "create_subscription"):
        raise wrong_kind("a node of rclpy", node)
    generated = generated_class(kind)
    views = None if fields is None else _checked(fields, generated)
    if fields is None and not options.get("raw"):
        _warn_of_numpy(node, generated)
    if not options.get("raw") and fields_of(generated) and views != frozenset():
        if runs_on_shoal():
            kind = in_place_type(generated, views)
        else:
            handler = with_views(handler, generated, views)
    return node.create_subscription(kind, topic, handler, profile, **options)


def _warn_of_numpy(node: Node, message_type: Any) -> None:
    """Logs once for each type which sequences are numpy arrays, although the user may have meant only `data`."""
    others = [name for name in names_of(fields_of(message_type)) if name.rpartition(".")[2] != "data"]
    if not others or message_type in _warned_types or importlib.util.find_spec("numpy") is None:
        return
    _warned_types.add(message_type)
    node.get_logger().warning(
        f"shoal.create_subscription() without `fields` makes numpy arrays of these fields of {message_type.__name__}: "
        f"{', '.join(others)}. On those, `+` adds the elements instead of joining two sequences. Name the zero-copy "
        f"fields to end this warning, as in fields=[{others[0]!r}]")


def _one_of(**arguments: Any) -> Any:
    """The value of an argument that is required, and may have several names."""
    given = [value for value in arguments.values() if value is not None]
    if len(given) != 1:
        what = "got both" if given else "is missing the argument"
        raise TypeError(f"create_subscription() {what} {(' and ' if given else ' or ').join(arguments)}")
    return given[0]


def generated_class(message_type: Any) -> Any:
    """As in rclpy, a subscription for a user's subclass gets messages of the generated class."""
    for base in reversed(message_type.__mro__ if isinstance(message_type, type) else ()):
        if "SLOT_TYPES" in vars(base):
            return base
    raise wrong_kind("a message class", message_type)


def _checked(fields: Iterable[str], message_type: Any) -> frozenset[str]:
    if isinstance(fields, str):
        raise TypeError(f"fields is the string {fields!r}: give a list, such as [{fields!r}]")
    wanted, known = list(fields), list(names_of(fields_of(message_type)))
    for name in wanted:
        if name not in known:
            raise ValueError(f"{message_type.__name__} has no sequence of numbers with the name {name!r}: it has "
                             f"{', '.join(known) or 'none'}")
    return frozenset(wanted)


@functools.lru_cache(maxsize=None)
def in_place_type(message_type: Any, views: frozenset[str] | None = None) -> Any:
    """Derives a type with which rclpy takes messages of a generated class zero-copy."""
    fix_repr(message_type)
    functions = (ctypes.c_void_p * len(_FUNCTIONS))(*(address_in(message_type, name) for name in _FUNCTIONS))
    # A PYFUNCTYPE keeps the GIL, which the plugin needs here.
    replace = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.c_void_p, ctypes.py_object, ctypes.c_void_p)(
        ("shoal_python_take_in_place", library("librmw_shoal.so")))
    check(replace(address_in(message_type, "_TYPE_SUPPORT"), describe(message_type, views), functions))
    found = {name: _new_capsule(function, None, None) for name, function in zip(_FUNCTIONS, functions)}
    # A relay makes its publisher with the type of its subscription, and rclpy checks each message against that.
    found["__instancecheck__"] = lambda _, value: isinstance(value, message_type)
    of_class = type(message_type)
    metaclass = type(of_class.__name__, (of_class,), found)
    return metaclass(message_type.__name__, (message_type,), {"__slots__": (), "__module__": message_type.__module__})

import array
import copy
import ctypes
import functools
from typing import Any

from rclpy.publisher import Publisher

from . import _overrides
from ._conversions import data_as_bytes
from ._entities import is_a, runs_on_shoal, wrong_kind
from ._fields import Field, Place, fields_of, places
from ._library import check, library
from ._memory import Array, address_of, elements, is_memory
from ._native import Native

#: Shorter arrays are copied into the C message, like all other fields.
_LONG = 4096

#: Long arrays, each with its place in the message.
_Long = list[tuple[Place, memoryview]]


def publish(publisher: Publisher, message: Any, /, **arrays: Any) -> None:
    """Publishes a message as publisher.publish() does, but copies its long arrays of numbers only once.

    `arrays` has values for fields of the message, which itself stays as it is:

        shoal.publish(publisher, Image(height=480, width=640, encoding="rgb8", step=1920), data=frame)

    A value is a numpy array, a memoryview, bytes, an array.array or any other memory with elements of the type that the
    field has. Its elements must be contiguous; its shape does not matter. (If you assign such a value to the
    field itself, rclpy checks each element.) A field in a message inside the message has a path as its name:
    `**{"image.data": frame}`. A value has to be in CPU memory; assign a GPU buffer to the field itself.

    The `data` of an Image may also be a numpy array with the type of its encoding, such as uint16 for `16UC1`. That
    of a PointCloud2 may be an array of points, structured or not. The size of such an array has to fit the message.

    Messages that a subscription of create_subscription() has received can be published as they are.

    A lifecycle publisher that is not active sends nothing. If a subclass has a publish() of its own, that is called
    with an ordinary copy of the message. So is publisher.publish() on another RMW.

    Raises TypeError or ValueError, and publishes nothing, when a value does not fit its field."""
    if not is_a("publisher", publisher):
        raise wrong_kind("a publisher of rclpy", publisher)
    is_overridden = _overrides.must_be_called(publisher)
    if is_overridden and not arrays:
        return _overrides.call(publisher, message)
    if not is_overridden and _overrides.is_inactive(publisher):
        return None
    if isinstance(message, bytes) and not arrays:
        return _send_as_usual(publisher, message)
    if not isinstance(message, publisher.msg_type):
        raise TypeError(f"{publisher.topic_name} has messages of type {publisher.msg_type.__name__}, and this is the "
                        f"{type(message).__name__} {message!r:.60}")
    if "data" in arrays:
        arrays["data"] = data_as_bytes(message, arrays["data"])
    fields = fields_of(publisher.msg_type)
    long, changes = _split(message, fields, dict(arrays))
    if is_overridden:
        _overrides.call(publisher, _ordinary(message, fields, arrays))
    elif runs_on_shoal():
        _sender(publisher.msg_type).send(publisher, _with(message, fields, changes), long)
    else:
        _send_as_usual(publisher, _ordinary(message, fields, arrays))


def _send_as_usual(publisher: Any, message: Any) -> None:
    """Publishes as rclpy's Publisher.publish() does, bypassing any override."""
    with publisher.handle:
        (publisher.handle.publish_raw if isinstance(message, bytes) else publisher.handle.publish)(message)


def _ordinary(message: Any, fields: tuple[Field, ...], arrays: dict[str, Any]) -> Any:
    """The message with copies of `arrays`, in the types that rclpy gives them."""
    copies = {path: array.array(field.format) for path, _, field in places(message, fields) if path in arrays}
    for path, numbers in copies.items():
        if (view := memoryview(arrays[path])).nbytes:
            numbers.frombytes(view.cast("B"))
    return _with(message, fields, copies)


def _with(message: Any, fields: tuple[Field, ...], changes: dict[str, Any]) -> Any:
    """The message with other values at these paths. The message itself stays as it is."""
    if changes:
        message = _shallow_copy(message, fields)
        for place in places(message, fields):
            if place.path in changes:
                place.put(changes[place.path])
    return message


def _shallow_copy(message: Any, fields: tuple[Field, ...]) -> Any:
    """Copies a message and its nested messages that have arrays. The arrays themselves are shared."""
    twin = copy.copy(message)
    for field in fields:
        if field.inner:
            inside = getattr(message, field.name)
            copies = [_shallow_copy(one, field.inner) for one in (inside if field.is_list else [inside])]
            setattr(twin, "_" + field.name, copies if field.is_list else copies[0])
    return twin


def _split(message: Any, fields: tuple[Field, ...], arrays: dict[str, Any]) -> tuple[_Long, dict[str, Any]]:
    """Splits the sequences into long arrays, which the plugin copies, and replacements for rclpy to convert.

    The replacements are keyed by path. This empties `arrays`."""
    long: _Long = []
    changes: dict[str, Any] = {}
    for place in places(message, fields):
        path, _, field = place
        if not field.format:
            continue
        own = place.get()
        value = arrays.pop(path, own)
        if value is own and not is_memory(own):
            # For example a rosidl_buffer.Buffer, which rclpy converts by itself.
            continue
        view = elements(value, path, field)
        if view.nbytes >= _LONG:
            long.append((place, view))
            if len(own):
                changes[path] = array.array(field.format)
        elif value is not own:
            changes[path] = view
    if arrays:
        known = ", ".join(place.path for place in places(message, fields) if place.field.format) or "none"
        raise TypeError(f"{type(message).__name__} has no array of numbers with the name {next(iter(arrays))!r} (it "
                        f"has {known}): set other fields in the message itself")
    return long, changes


class _Sender:
    """The functions that publish one message type, found once: with cold CPU caches each lookup is expensive."""

    def __init__(self, message_type: Any) -> None:
        self._native, address = Native(message_type), ctypes.c_void_p
        self._handle = ctypes.PYFUNCTYPE(address, address)(("rcl_publisher_get_rmw_handle", library("librcl.so")))
        # Other threads run during this call, which copies the arrays and may wait for subscriptions.
        self._publish = ctypes.CFUNCTYPE(ctypes.c_int, address, address, address, ctypes.c_size_t)(
            ("shoal_publisher_publish_arrays", library("librmw_shoal.so")))

    def send(self, publisher: Any, message: Any, long: _Long) -> None:
        arrays = _arrays(len(long))()
        for entry, ((path, _, field), view) in zip(arrays, long):
            entry.path, entry.format = path.encode(), field.format.encode()
            entry.data, entry.size = address_of(view), view.nbytes // view.itemsize
        native, handle = self._native, publisher.handle
        with handle:
            c_message = native.create()
            if not c_message:
                raise MemoryError("no memory for a message")
            try:
                native.fill(message, c_message)
                check(self._publish(self._handle(handle.pointer), c_message, ctypes.addressof(arrays), len(long)))
            finally:
                native.destroy(c_message)


_sender = functools.lru_cache(maxsize=None)(_Sender)


@functools.lru_cache(maxsize=16)
def _arrays(count: int) -> Any:
    """The ctypes type for `count` arrays. Without this cache ctypes recreates it after each garbage collection."""
    return Array * count

"""Describes a message class for the plugin, which makes its objects (ffi/src/python)."""
import sys
from typing import Any

from rosidl_parser.definition import AbstractNestedType, AbstractSequence, BasicType, NamespacedType

from ._fields import ELEMENTS, class_of

#: What rclpy makes of a basic type, by the start of its name: a signed or unsigned integer, a float, a character, or
#: bytes. The plugin knows booleans and strings by itself.
_LETTERS = {"int": "i", "uint": "u", "float": "f", "double": "f", "char": "c", "wchar": "c", "octet": "b"}


def describe(message_type: Any) -> tuple[Any, ...]:
    """The class, its fields, and the names and values of its other slots, such as `_check_fields`.

    A field is the name of its slot, the letter or description of its elements, and how to make an array of them."""
    slots = [sys.intern("_" + name) for name in message_type.get_fields_and_field_types()]
    fields = tuple((slot, _element(kind), _view(kind)) for slot, kind in zip(slots, message_type.SLOT_TYPES))
    default = message_type()
    others = tuple((slot, getattr(default, slot)) for slot in message_type.__slots__ if slot not in slots)
    return message_type, fields, others


def _element(kind: Any) -> Any:
    if isinstance(kind, AbstractNestedType):
        return _element(kind.value_type)
    if isinstance(kind, NamespacedType):
        return describe(class_of(kind))
    return ord(_LETTERS.get(kind.typename.rstrip("0123456789"), " ")) if isinstance(kind, BasicType) else None


def _view(kind: Any) -> tuple[Any, ...]:
    """For several numbers: a function that makes an array of their memory, and its second argument. Otherwise empty."""
    if not isinstance(kind, AbstractNestedType) or not isinstance(kind.value_type, BasicType):
        return ()
    name, format = ELEMENTS.get(kind.value_type.typename, ("", ""))
    if not format:
        return ()
    try:
        import numpy
    except ImportError:
        return _cast, format
    # rclpy has the types of the module `array` in sequences, and those of numpy in arrays of fixed length.
    return numpy.frombuffer, numpy.dtype(format if isinstance(kind, AbstractSequence) else name)


def _cast(memory: Any, format: Any) -> Any:
    return memoryview(memory).cast(format)

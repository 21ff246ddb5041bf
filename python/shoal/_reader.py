"""Turns C messages of simple types, such as images and point clouds, into messages of rclpy.

rclpy's own function imports modules, sets each default and calls each setter, for every message. Where the arrays stay
in place, that would cost more than the take."""
import ctypes
import functools
from typing import Any, Callable

from rosidl_parser.definition import AbstractSequence, AbstractString, BasicType, NamespacedType

from ._fields import ELEMENTS, class_of
from ._native import size_in_c

_NUMBERS = {name: getattr(ctypes, "c_" + name) for name, (_, format) in ELEMENTS.items() if format}
_BASIC = {**_NUMBERS, "boolean": ctypes.c_bool}


class _Sequence(ctypes.Structure):
    _fields_ = [("data", ctypes.c_void_p), ("size", ctypes.c_size_t), ("capacity", ctypes.c_size_t)]


class _String(ctypes.Structure):
    _fields_ = [("data", ctypes.c_char_p), ("size", ctypes.c_size_t), ("capacity", ctypes.c_size_t)]


#: Sequences of numbers that a message still lacks: the message, the slot, the format, the sequence in C, and the
#: address and size that it had.
Missing = list[tuple[Any, str, str, Any, int, int]]


class NotSimple(Exception):
    """Only rclpy can convert messages of this type."""


class Reader:
    """Reads one type. It knows numbers, booleans, strings, messages, and sequences of numbers and of messages."""

    def __init__(self, message_type: Any) -> None:
        self._type = message_type
        self._basic: list[str] = []
        self._strings: list[str] = []
        self._nested: list[tuple[str, Callable[[Any, Missing], Any]]] = []
        self._numbers: list[tuple[str, str]] = []
        slots = ["_" + name for name in message_type.get_fields_and_field_types()]
        fields = [(slot, self._add(slot, kind)) for slot, kind in zip(slots, message_type.SLOT_TYPES)]
        #: The C message.
        self.struct: Any = type(message_type.__name__, (ctypes.Structure,), {"_fields_": fields})
        # In Lyrical the struct of a sequence is larger. An empty message has a hidden field.
        if ctypes.sizeof(self.struct) != size_in_c(message_type):
            raise NotSimple
        default = message_type()
        # Slots that are no fields, such as `_check_fields`.
        self._private = [(slot, getattr(default, slot)) for slot in message_type.__slots__ if slot not in slots]

    def _add(self, slot: str, kind: Any) -> Any:
        """Notes how to read a field, and returns its type in C."""
        element = kind.value_type if isinstance(kind, AbstractSequence) else None
        if isinstance(kind, BasicType) and kind.typename in _BASIC:
            self._basic.append(slot)
            return _BASIC[kind.typename]
        if isinstance(kind, AbstractString):
            self._strings.append(slot)
            return _String
        if isinstance(kind, NamespacedType):
            inner = reader_of(class_of(kind))
            self._nested.append((slot, inner.read))
            return inner.struct
        if isinstance(element, NamespacedType):
            self._nested.append((slot, reader_of(class_of(element))._read_all))
        elif isinstance(element, BasicType) and element.typename in _NUMBERS:
            self._numbers.append((slot, ELEMENTS[element.typename][1]))
        else:
            raise NotSimple
        return _Sequence

    def read(self, struct: Any, missing: Missing) -> Any:
        """Returns the message without its sequences of numbers, and adds those to `missing`."""
        message = object.__new__(self._type)
        for slot, value in self._private:
            setattr(message, slot, value)
        for slot in self._basic:
            setattr(message, slot, getattr(struct, slot))
        for slot in self._strings:
            setattr(message, slot, getattr(struct, slot).data.decode("utf-8", "replace"))
        for slot, read in self._nested:
            setattr(message, slot, read(getattr(struct, slot), missing))
        for slot, format in self._numbers:
            sequence = getattr(struct, slot)
            missing.append((message, slot, format, sequence, sequence.data, sequence.size))
        return message

    def _read_all(self, sequence: Any, missing: Missing) -> list[Any]:
        first, step = sequence.data, ctypes.sizeof(self.struct)
        return [self.read(self.struct.from_address(first + index * step), missing) for index in range(sequence.size)]


reader_of = functools.lru_cache(maxsize=None)(Reader)

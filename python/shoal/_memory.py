"""Memory with numbers that a user wants to send, and its address for C."""
import ctypes
import reprlib
from typing import Any

from ._fields import Field

_KINDS = {**dict.fromkeys("bhilqn", "int"), **dict.fromkeys("BHILQN", "uint"), **dict.fromkeys("efd", "float")}


class Array(ctypes.Structure):
    """shoal_array_t."""

    _fields_ = [
        ("path", ctypes.c_char_p), ("data", ctypes.c_void_p), ("size", ctypes.c_size_t), ("format", ctypes.c_char),
    ]


class _Buffer(ctypes.Structure):
    """Py_buffer."""

    _fields_ = [
        ("buf", ctypes.c_void_p), ("obj", ctypes.c_void_p), ("len", ctypes.c_ssize_t), ("itemsize", ctypes.c_ssize_t),
        ("readonly", ctypes.c_int), ("ndim", ctypes.c_int), ("format", ctypes.c_char_p), ("shape", ctypes.c_void_p),
        ("strides", ctypes.c_void_p), ("suboffsets", ctypes.c_void_p), ("internal", ctypes.c_void_p),
    ]


_get_buffer = ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object, ctypes.POINTER(_Buffer), ctypes.c_int)(
    ("PyObject_GetBuffer", ctypes.pythonapi))
_release_buffer = ctypes.PYFUNCTYPE(None, ctypes.POINTER(_Buffer))(("PyBuffer_Release", ctypes.pythonapi))


def address_of(view: memoryview) -> int:
    """The address of the first element, which has to exist. It is valid as long as the memoryview."""
    if not view.readonly:
        # This is faster, but ctypes allows it only for memory that can be written.
        return ctypes.addressof(ctypes.c_char.from_buffer(view))
    found = _Buffer()
    _get_buffer(view, found, 0)
    _release_buffer(found)
    return found.buf or 0


def is_memory(value: Any) -> bool:
    try:
        memoryview(value)
    except TypeError:
        return False
    except (BufferError, ValueError):
        # The value is a buffer that cannot be read. elements() reports that error.
        pass
    return True


def elements(value: Any, path: str, field: Field) -> memoryview:
    """Returns the memory of a value that a user wants to send in this field."""
    try:
        view = memoryview(value)
    except (BufferError, TypeError, ValueError) as error:
        raise TypeError(f"{path} cannot be {_advice(value, field)}") from error
    found = field.element if view.format == field.format else _element(view)
    if found != field.element:
        raise TypeError(f"{path} has elements of type {field.element}, and this {type(value).__name__} has {found}: "
                        f"to send its bytes, give it value.view(numpy.{field.element}). Convert the numbers only if "
                        f"each of them fits into {field.element}")
    if not view.c_contiguous:
        raise ValueError(f"{path} cannot be this {type(value).__name__} of shape {view.shape}: its elements are not "
                         f"contiguous in memory (strides {view.strides}). Give it "
                         "numpy.ascontiguousarray(value)")
    count = view.nbytes // view.itemsize
    if field.bound is not None and count > field.bound:
        raise ValueError(f"{path} can have {field.bound} elements, and this {type(value).__name__} has {count}: send "
                         "fewer")
    return view


def _advice(value: Any, field: Field) -> str:
    """Names a value that is no memory, and says what to send instead. PyTorch and CuPy refuse numpy.asarray()."""
    name = type(value).__name__
    if hasattr(value, "backend_type"):
        return (f"a buffer of the back end {value.backend_type!r}: assign it to the field of the message, which keeps "
                "it on its device")
    if hasattr(value, "cpu"):
        return f"this {name}: give it value.detach().cpu().numpy(), which is a numpy array in CPU memory"
    if hasattr(value, "__cuda_array_interface__"):
        copy = "value.get()" if hasattr(value, "get") else "numpy.asarray(value)"
        return f"this {name} on a GPU: give it {copy}, which is a numpy array in CPU memory"
    return (f"the {name} {reprlib.repr(value)}: give it numpy.asarray(value, numpy.{field.element}), or other memory "
            f"with elements of type {field.element}")


def _element(view: memoryview) -> str:
    """The type of the elements, as .msg files name it."""
    order, letter = view.format[:-1], view.format[-1:]
    if letter in _KINDS and (order in ("", "@", "=", "<") or view.itemsize == 1):
        return f"{_KINDS[letter]}{8 * view.itemsize}"
    return f"others (format {view.format!r})"

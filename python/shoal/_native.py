"""The C messages behind the messages of rclpy."""
import ctypes
import functools
from typing import Any

from rclpy.type_support import check_for_type_support

_address = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_char_p)(
    ("PyCapsule_GetPointer", ctypes.pythonapi))


class _Members(ctypes.Structure):
    """The beginning of rosidl_typesupport_introspection_c__MessageMembers."""

    _fields_ = [("names", ctypes.c_char_p * 2), ("count", ctypes.c_uint32), ("size_of", ctypes.c_size_t)]


class _TypeSupport(ctypes.Structure):
    """The beginning of rosidl_message_type_support_t."""

    _fields_ = [
        ("identifier", ctypes.c_char_p), ("data", ctypes.c_void_p),
        ("find", ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.c_void_p, ctypes.c_char_p)),
    ]


def size_in_c(message_type: Any) -> int | None:
    """The bytes of a C message; None if the type has no introspection."""
    check_for_type_support(message_type)
    general = _address(type(message_type)._TYPE_SUPPORT, None)
    found = _TypeSupport.from_address(general).find(general, b"rosidl_typesupport_introspection_c")
    return _Members.from_address(_TypeSupport.from_address(found).data).size_of if found else None


class Native:
    """The functions with which rclpy makes, fills, reads and destroys the C messages of a message class."""

    def __init__(self, message_type: Any) -> None:
        check_for_type_support(message_type)
        of_class = type(message_type)

        def function(name: str, result: Any, *arguments: Any) -> Any:
            return ctypes.PYFUNCTYPE(result, *arguments)(_address(getattr(of_class, name), None))

        #: Returns the address of a new C message.
        self.create = function("_CREATE_ROS_MESSAGE", ctypes.c_void_p)
        #: Writes a message of rclpy to a C message that is new.
        self.fill = function("_CONVERT_FROM_PY", ctypes.c_bool, ctypes.py_object, ctypes.c_void_p)
        #: Returns a C message as a message of rclpy.
        self.read = function("_CONVERT_TO_PY", ctypes.py_object, ctypes.c_void_p)
        self.destroy = function("_DESTROY_ROS_MESSAGE", None, ctypes.c_void_p)

    @staticmethod
    @functools.lru_cache(maxsize=None)
    def of(message_type: Any) -> "Native":
        return Native(message_type)

"""Messages of tf for a ROS 2 without tf2_msgs. Another type gets that name, and its messages are sent as bytes."""
import ctypes
import functools
import struct
import time

from geometry_msgs.msg import Polygon

#: The type that `rename_type` turns into tf2_msgs/msg/TFMessage.
TF = Polygon

LIBRARY = "libgeometry_msgs__rosidl_typesupport_introspection_c.so"
HANDLE = "rosidl_typesupport_introspection_c__get_message_type_support_handle__geometry_msgs__msg__Polygon"


class Members(ctypes.Structure):
    """rosidl_typesupport_introspection_c__MessageMembers"""
    _fields_ = (("namespace", ctypes.c_char_p), ("name", ctypes.c_char_p), ("rest", ctypes.c_uint64 * 6))


class TypeSupport(ctypes.Structure):
    """The beginning of rosidl_message_type_support_t."""
    _fields_ = (("identifier", ctypes.c_char_p), ("members", ctypes.POINTER(Members)))


@functools.cache
def rename_type() -> Members:
    """The original names are read-only, so the type gets a copy of them, which the cache keeps alive."""
    get_handle = getattr(ctypes.CDLL(LIBRARY), HANDLE)
    get_handle.restype = ctypes.POINTER(TypeSupport)
    support = get_handle().contents
    renamed = Members(b"tf2_msgs__msg", b"TFMessage", support.members.contents.rest)
    support.members = ctypes.pointer(renamed)
    return renamed


def transform(parent: str, child: str, stamp: int = 0) -> bytes:
    """A message with one identity transform. The stamp is in ns, and by default the present time."""
    body = bytearray()

    def add(layout: str, *values: object) -> None:
        body.extend(bytes(-len(body) % struct.calcsize(layout[0])))
        body.extend(struct.pack("<" + layout, *values))
    add("IiI", 1, *divmod(stamp or time.time_ns(), 1_000_000_000))
    for frame in (parent, child):
        add(f"I{len(frame) + 1}s", len(frame) + 1, frame.encode())
    add("ddddddd", 0, 0, 0, 0, 0, 0, 1)
    return b"\0\1\0\0" + body

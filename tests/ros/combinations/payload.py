"""The contents of the messages. Each is a std_msgs/UInt8MultiArray with its number in `layout.data_offset`."""
import random
import struct

#: The size of the messages with which a test finds out whether a path exists.
SMALLEST = 8

FILTER = "data[0] <> 0"

_CDR = struct.Struct("<4sIII")


def passes_filter(number: int) -> bool:
    return _head(number, SMALLEST)[0] != 0


def _head(number: int, size: int) -> bytes:
    return struct.pack("<BBHI", number % 4, 0, number, size)


def make(number: int, size: int) -> bytes:
    # The length of the pattern is a prime, so a block that is moved by a power of two does not look right.
    pattern = random.Random(number).randbytes(4099)
    repeats, rest = divmod(size - SMALLEST, len(pattern))
    return b"".join([_head(number, size), *[pattern] * repeats, pattern[:rest]])


def has_intact_head(number: int, data: bytes) -> bool:
    return data[:4] == _head(number, 0)[:4]


def is_intact(number: int, data: bytes) -> bool:
    return len(data) >= SMALLEST and data == make(number, len(data))


def serialize(number: int, size: int) -> bytes:
    return _CDR.pack(b"\0\1\0\0", 0, number, size) + make(number, size)


def deserialize(message: bytes) -> tuple[int, bool]:
    """The number of a serialized message, and whether the message is intact."""
    _, _, number, size = _CDR.unpack_from(message)
    data = message[_CDR.size:_CDR.size + size]
    return number, is_intact(number, data)

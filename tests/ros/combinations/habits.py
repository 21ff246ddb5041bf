"""What programs do with a message after its take: they keep a pointer into it, or hand it to a forked worker."""
import ctypes
import os
import signal
from typing import Any

from std_msgs.msg import UInt8MultiArray

from . import payload

#: Only the first messages that are long enough to be zero-copy get a worker.
MAX_WORKERS = 3
ZERO_COPY_BYTES = 4096


class Workers:
    """Each forked worker holds one message, and reads it only after its parent has taken all the others."""

    def __init__(self) -> None:
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        self.read_end, self.write_end = os.pipe()
        #: The number of each worker's message, by process ID.
        self.numbers: dict[int, int] = {}

    def start(self, message: Any) -> None:
        if len(self.numbers) == MAX_WORKERS or len(message.data) < ZERO_COPY_BYTES:
            return
        number = message.layout.data_offset
        pid = os.fork()
        if pid == 0:
            os.close(self.write_end)
            os.read(self.read_end, 1)
            os._exit(0 if payload.is_intact(number, bytes(message.data)) else 1)
        self.numbers[pid] = number

    def finish(self) -> list[int]:
        """Returns the numbers of the messages that were not intact."""
        os.close(self.write_end)
        return [number for pid, number in self.numbers.items() if os.waitpid(pid, 0)[1] != 0]


class CSequence(ctypes.Structure):
    _fields_ = [("data", ctypes.c_void_p), ("size", ctypes.c_size_t), ("capacity", ctypes.c_size_t)]


class CMessage(ctypes.Structure):
    """std_msgs__msg__UInt8MultiArray. All zeros are an empty message."""
    _fields_ = [("dim", CSequence), ("data_offset", ctypes.c_uint32), ("data", CSequence)]


def take_into_one_message(executor: Any) -> None:
    """Makes an executor take as a C++ loop does that has wrapped the array of its message in a cv::Mat.

    The loop wraps the array again only after a message that did not fit. rclpy has no call for such a take."""
    rcl = ctypes.CDLL("librcl.so")
    reused = CMessage()

    def take(subscription: Any) -> None:
        wrapped, capacity = reused.data.data, reused.data.capacity
        if rcl.rcl_take(ctypes.c_void_p(subscription.handle.pointer), ctypes.byref(reused), None, None) != 0:
            return
        message = UInt8MultiArray()
        message.layout.data_offset = reused.data_offset
        # An array that has moved arrives empty, and so counts as damaged.
        if reused.data.size > capacity or reused.data.data == wrapped:
            message.data.frombytes(ctypes.string_at(reused.data.data, reused.data.size))
        subscription.callback(message)

    executor._take_subscription = take

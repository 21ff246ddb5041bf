"""A camera whose frames are on the test device, and their viewers. A case calls their methods in other processes."""
import ctypes
import os
from typing import Any

from rclpy.serialization import deserialize_message, serialize_message
from test_msgs.msg import MultiNested, UnboundedSequences

from . import ros
from .case import Trial
from .content_filter import set_filter
from .device import Device
from .process import Me

TOPIC = "/frames"

#: What a viewer reports in place of the number of a frame.
DAMAGED = -1


def pixels(number: int) -> bytes:
    return bytes([number]) * 5001


def frame(number: int, first: Any, second: Any) -> MultiNested:
    """Has two buffers at different depths, and between them one in CPU memory."""
    message = MultiNested()
    message.array_of_unbounded_sequences[1].uint8_values = first
    message.unbounded_sequence_of_unbounded_sequences = [
        UnboundedSequences(uint8_values=[7], alignment_check=number), UnboundedSequences(uint8_values=second)]
    return message


def number_of(message: MultiNested) -> int:
    on_cpu, last = message.unbounded_sequence_of_unbounded_sequences
    number: int = on_cpu.alignment_check
    found = [bytes(part.uint8_values) for part in (message.array_of_unbounded_sequences[1], on_cpu, last)]
    return number if found == [pixels(number), b"\7", pixels(number)[:3]] else DAMAGED


class DeviceNode:
    def __init__(self, folder: str, name: str, accepted: str = "any", device: str = "first",
                 release: int | None = None, visible_devices: str | None = None) -> None:
        if visible_devices is not None:
            os.environ["CUDA_VISIBLE_DEVICES"] = visible_devices
        if release is not None:
            ctypes.CDLL(None).choose_plugin(release)
        self.device = Device(folder, accepted, device)
        self.node = ros.start(name)

    def set(self, name: str) -> None:
        self.device.variable(name).value = 1

    def count(self, name: str) -> int:
        """A counter of the device, in frames."""
        return self.device.variable(name).value // 2


class Camera(DeviceNode):
    def __init__(self, folder: str, name: str, qos: Any = 10, **options: Any) -> None:
        super().__init__(folder, name, **options)
        self.publisher = ros.publisher(MultiNested, TOPIC, qos)

    def send(self, *numbers: int) -> int:
        """Returns how many of the frames were copied to the CPU."""
        before = self.count("copies")
        for number in numbers:
            with self.device.buffer(pixels(number)) as first, self.device.buffer(pixels(number)[:3]) as second:
                self.publisher.publish(frame(number, first, second))
        return self.count("copies") - before

    def send_from_cpu(self, number: int) -> None:
        self.publisher.publish(frame(number, list(pixels(number)), list(pixels(number)[:3])))

    def has_viewers(self, count: int) -> bool:
        return bool(ros.until(lambda: self.node.count_subscribers(TOPIC) == count))

    def close(self) -> None:
        self.node.destroy_publisher(self.publisher)


class Viewer(DeviceNode):
    def __init__(self, folder: str, name: str, qos: Any = 10, **options: Any) -> None:
        super().__init__(folder, name, **options)
        self.subscribe(qos)

    def subscribe(self, qos: Any) -> None:
        self.inbox = ros.Inbox(MultiNested, TOPIC, qos, value=number_of)

    def reject(self, number: int | None) -> None:
        """Filters out a frame by one of its pixels. None removes the filter."""
        expression = "" if number is None else f"array_of_unbounded_sequences[1].uint8_values[9] <> {number}"
        set_filter(self.inbox.subscription, expression)

    def take(self) -> tuple[list[int], int]:
        """The unread frames, and how many of them came as descriptors."""
        before = self.count("installs")
        return self.inbox.take_all(), self.count("installs") - before

    def take_serialized(self) -> int:
        """The next frame, which has to be serialized exactly as one in CPU memory."""
        taken = self.inbox.subscription.handle.take_message(MultiNested, True)[0]
        message = deserialize_message(taken, MultiNested)
        return number_of(message) if taken == serialize_message(message) else DAMAGED


class Relay(Camera, Viewer):
    """A camera and a viewer in one process."""


def serve(me: Me, role: type, folder: str, name: str, options: dict[str, Any]) -> None:
    node = role(folder, name, **options)
    me.tell("ready")
    while call := me.hear():
        me.tell(getattr(node, call[0])(*call[1:]))


class Remote:
    """A camera or viewer in its own process."""

    def __init__(self, t: Trial, role: type, name: str, **options: Any) -> None:
        self.process = t.fork(serve, role, t.work, name, options, name=name)
        self.process.expect()

    def __call__(self, *call: Any) -> Any:
        return self.process.ask(call)

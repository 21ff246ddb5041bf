"""Images and other long arrays of numbers from Python, without a copy: what arrives, and how."""
import array
import os
import time
from typing import Any

import numpy
from rclpy.callback_groups import MutuallyExclusiveCallbackGroup
from rclpy.executors import MultiThreadedExecutor, SingleThreadedExecutor
from sensor_msgs.msg import CompressedImage, Image, LaserScan, PointCloud2
from std_msgs.msg import ByteMultiArray, Float32MultiArray, Int64MultiArray, String
from support import ros, specimen
from support.case import Skip, Trial, case
from support.process import Me
from support.timing import PATIENCE
from test_msgs.msg import MultiNested, UnboundedSequences

from cases.filters import options
from cases.waiting import package, plugin_only

WIDTH, HEIGHT = 160, 120


def frame(number: int) -> Any:
    """An image whose bytes depend on its number."""
    pixels = numpy.arange(WIDTH * HEIGHT * 3, dtype=numpy.uint32) * (2 * number + 1) >> 3
    return pixels.astype(numpy.uint8).reshape(HEIGHT, WIDTH, 3)


def picture(number: int) -> Image:
    """The image without its bytes."""
    image = Image(height=HEIGHT, width=WIDTH, encoding="rgb8", step=WIDTH * 3)
    image.header.frame_id, image.header.stamp.sec = "camera", number
    return image


def is_picture(message: Any, number: int) -> bool:
    header = message.header
    return (header.frame_id, header.stamp.sec) == ("camera", number) and bool(
        (message.data.reshape(HEIGHT, WIDTH, 3) == frame(number)).all())


def is_in_shared_memory(elements: Any) -> bool:
    """Whether an array lies in a file of the domain."""
    address = elements.ctypes.data
    with open("/proc/self/maps") as maps:
        for line in maps:
            start, end = (int(part, 16) for part in line.split(" ", 1)[0].split("-"))
            if start <= address < end:
                return os.environ["SHOAL_DIR"] in line
    return False


class Gallery:
    """A subscription in place that keeps its messages."""

    def __init__(self, kind: Any, topic: str, profile: Any = 10, node: Any = None, **more: Any) -> None:
        self.got: list[Any] = []
        self.subscription = package().create_subscription(
            node or ros._node, kind, topic, self.got.append, profile, **more)

    def wait(self, count: int) -> list[Any]:
        assert ros.spin_until(lambda: len(self.got) >= count), f"{len(self.got)} of {count} messages came"
        return self.got


def send(kind: Any, topic: str, *messages: Any, profile: Any = 10) -> None:
    """Publishes as every node does."""
    publisher = ros.publisher(kind, topic, profile)
    assert ros.matched(publisher), "no subscription"
    for message in messages:
        publisher.publish(message)


@case()
def an_image_arrives_in_place_and_cannot_be_written(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery = Gallery(Image, "image")
        image = picture(7)
        image.data = array.array("B", frame(7).tobytes())
        send(Image, "image", image)
        got = gallery.wait(1)[0]
        refused = 0
        for change in (lambda: got.data.__setitem__(0, 1), lambda: got.data.setflags(write=True)):
            try:
                change()
            except ValueError:
                refused += 1
        return type(got) is Image, is_picture(got, 7), is_in_shared_memory(got.data), refused
    t.equal(t.fork(detector).result(), (True, True, True, 2), "the class, the pixels, in shared memory, refused writes")


def samples() -> list[Any]:
    """Messages with long and with short arrays of numbers."""
    nested = MultiNested()
    nested.array_of_unbounded_sequences[1].byte_values = [bytes([number % 256]) for number in range(5000)]
    for index, inner in enumerate(nested.array_of_unbounded_sequences):
        inner.float64_values = array.array("d", [index + 0.5] * 2000)
        inner.int8_values = array.array("b", [-1, 0, 100] * 2000)
        inner.int16_values = array.array("h", range(-index, 5))
    nested.unbounded_sequence_of_unbounded_sequences = [UnboundedSequences(uint32_values=range(5000)) for _ in range(2)]
    points = PointCloud2(height=1, width=1000, point_step=16, row_step=16000, data=bytes(range(250)) * 64)
    scan = LaserScan(range_max=9.5, ranges=[0.5 * index for index in range(2000)], intensities=[1.0, 2.0])
    return [
        points, scan, nested,
        CompressedImage(format="jpeg", data=bytes(range(256)) * 100),
        CompressedImage(format="empty"),
        Float32MultiArray(data=[0.25] * 3000),
        Int64MultiArray(data=[-1 << 63, 5]),
        ByteMultiArray(data=[bytes([number % 256]) for number in range(5000)]),
        String(data="text"),
    ]


@case()
def every_message_is_the_same_as_an_ordinary_subscription_gets(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        own = ros.start("node")
        different = []
        kinds = specimen.types().values()
        messages = samples() + [kind() for kind in kinds] + [specimen.fill(kind, t.random) for kind in kinds]
        for number, message in enumerate(messages):
            kind, topic = type(message), f"topic{number}"
            ordinary, gallery = ros.Inbox(kind, topic, value=lambda one: one), Gallery(kind, topic)
            send(kind, topic, message)
            received = gallery.wait(1)[0]
            ros.spin_until(lambda: bool(ordinary.got))
            if (plain(received), repr(received)) != (plain(ordinary.got[0]), repr(ordinary.got[0])):
                different.append(kind.__name__)
            if not all(map(is_in_shared_memory, long_arrays(received))):
                different.append(f"{kind.__name__}, copied")
            for subscription in list(own.subscriptions):
                own.destroy_subscription(subscription)
        return different
    t.equal(t.fork(node).result(), [], "types that arrive in another way")


@case()
def a_relay_publishes_with_the_type_of_its_subscription_for_a_subclass(t: Trial) -> None:
    plugin_only()

    class Labelled(Image):
        def __init__(self, label: str) -> None:
            super().__init__(encoding=label)

    def relay(me: Me) -> Any:
        ros.start("relay")
        first, second = Gallery(Labelled, "in"), Gallery(Image, "out")
        package().publish(ros.publisher(Image, "in"), picture(7), data=frame(7))
        send(first.subscription.msg_type, "out", *first.wait(1))
        return type(first.got[0]) is Image, is_picture(second.wait(1)[0], 7)
    t.equal(t.fork(relay).result(), (True, True), "the generated class, and the pixels")


def long_arrays(value: Any) -> list[Any]:
    """The arrays in a message that are long enough to stay in place."""
    if hasattr(value, "get_fields_and_field_types"):
        value = [getattr(value, name) for name in value.get_fields_and_field_types()]
    if isinstance(value, list):
        return [found for one in value for found in long_arrays(one)]
    return [value] if isinstance(value, numpy.ndarray) and value.nbytes >= 4096 else []


def plain(value: Any) -> Any:
    """A message as tuples and lists, so that arrays of both kinds can be compared."""
    if hasattr(value, "get_fields_and_field_types"):
        return type(value), [(name, plain(getattr(value, name))) for name in value.__slots__]
    if isinstance(value, (array.array, numpy.ndarray)):
        return memoryview(value).format, value.tolist()
    return [plain(one) for one in value] if isinstance(value, list) else (type(value), value)


@case()
def every_executor_and_option_of_rclpy_takes_messages_in_place(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        node = ros.start("detector")
        kinds = [SingleThreadedExecutor, MultiThreadedExecutor]
        try:
            from rclpy.experimental.events_executor import EventsExecutor
            kinds.append(EventsExecutor)
        except ImportError:
            pass
        publisher = ros.publisher(Image, "image", ros.latched(3))
        for number in range(3):
            package().publish(publisher, picture(number), data=frame(number))
        found = []
        usual: Any = ros._executor
        usual.remove_node(node)
        for kind in kinds:
            got: list[Any] = []

            def informed(message: Any, info: Any) -> None:
                assert info["source_timestamp"] > 0
                got.append(message)
            # The events executor fails at callbacks with two arguments, also at those of ordinary subscriptions.
            callback: Any = informed if kind is MultiThreadedExecutor else got.append
            subscription = package().create_subscription(
                node, Image, "image", callback, ros.latched(3), callback_group=MutuallyExclusiveCallbackGroup())
            executor = kind()
            executor.add_node(node)
            end = time.monotonic() + PATIENCE
            while len(got) < 3 and time.monotonic() < end:
                executor.spin_once(timeout_sec=0.5)
            executor.remove_node(node)
            executor.shutdown()
            whole = [is_picture(message, number) for number, message in enumerate(got)]
            found.append((kind.__name__, whole, all(is_in_shared_memory(message.data) for message in got)))
            node.destroy_subscription(subscription)
        return found
    found = t.fork(detector).result()
    t.equal(found, [(name, [True] * 3, True) for name, _, _ in found], "the images, and whether they are in place")
    t.check(len(found) >= 2, f"executors: {found}")


@case()
def a_content_filter_works_for_messages_in_place(t: Trial) -> None:
    plugin_only()
    filter = options("height > %0", str(HEIGHT - 1))

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery = Gallery(Image, "image", content_filter_options=filter)
        small = Image(height=HEIGHT - 1, data=frame(1).tobytes())
        send(Image, "image", small, picture(2))
        return [message.height for message in gallery.wait(1)]
    t.equal(t.fork(detector).result(), [HEIGHT], "the heights")


@case()
def without_numpy_arrays_are_memoryviews(t: Trial) -> None:
    plugin_only()
    if not os.path.exists("/proc/self/maps"):
        raise Skip("needs /proc")

    def node(me: Me) -> Any:
        import sys
        # An import of it fails from now on.
        sys.modules["numpy"] = None  # type: ignore[assignment]
        ros.start("node")
        gallery = Gallery(Float32MultiArray, "numbers")
        send(Float32MultiArray, "numbers", Float32MultiArray(data=[0.5] * 5000), Float32MultiArray(data=[1.5]))
        publisher = ros.publisher(Float32MultiArray, "numbers")
        assert ros.matched(publisher)
        package().publish(publisher, gallery.wait(2)[0])
        views = [message.data for message in gallery.wait(3)]
        return [(type(view).__name__, view.format, view.readonly, len(view), view[-1]) for view in views]
    long = ("memoryview", "f", True, 5000, 0.5)
    t.equal(t.fork(node).result(), [long, ("memoryview", "f", True, 1, 1.5), long], "the arrays")

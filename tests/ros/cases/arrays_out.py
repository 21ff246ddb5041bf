"""shoal.publish() and the conversions to numpy."""
import array
from typing import Any

import numpy
from sensor_msgs.msg import Image, PointCloud2, PointField
from std_msgs.msg import Float32MultiArray, Int32, UInt8MultiArray
from support import ros
from support.case import Trial, case
from support.process import Me
from test_msgs.msg import BoundedSequences, MultiNested, UnboundedSequences

from cases.in_place import HEIGHT, WIDTH, Gallery, frame, is_in_shared_memory, is_picture, picture
from cases.waiting import package, plugin_only


@case()
def arrays_of_every_kind_can_be_published(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        inbox = ros.Inbox(Image, "image", value=lambda message: (message.height, bytes(message.data)))
        publisher = ros.publisher(Image, "image")
        pixels = frame(3)
        whole = pixels.tobytes()
        values = [pixels, pixels.ravel(), whole, bytearray(whole), memoryview(whole), array.array("B", whole), b"short"]
        message = picture(3)
        for value in values:
            package().publish(publisher, message, data=value)
        message.data = array.array("B", whole)
        package().publish(publisher, message)
        # A field may have an object that is no memory, and that rclpy can convert.
        other = picture(3)
        other._data = [1, 2]
        package().publish(publisher, other)
        want = [(HEIGHT, bytes(memoryview(value).cast("B"))) for value in [*values, whole, b"\x01\x02"]]
        return inbox.collect(len(want)) == want, len(message.data)
    t.equal(t.fork(node).result(), (True, WIDTH * HEIGHT * 3), "all arrived; the message itself has not changed")


@case()
def a_shorter_or_empty_array_has_nothing_of_the_frame_before_it(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        inbox = ros.Inbox(Image, "image", ros.qos(100), value=lambda message: bytes(message.data))
        publisher = ros.publisher(Image, "image", ros.qos(100))
        pixels, message, want = frame(3), picture(3), []
        for value in (pixels[:0], pixels[:2], b"", array.array("B"), pixels * 0):
            message.data = array.array("B", pixels.tobytes())
            package().publish(publisher, message)
            package().publish(publisher, message, data=value)
            del message.data[len(bytes(value)):]
            package().publish(publisher, message)
            want += [pixels.tobytes(), bytes(value), pixels.tobytes()[:len(bytes(value))]]
        got = inbox.collect(len(want))
        return len(got), [index for index, (one, other) in enumerate(zip(got, want)) if one != other]
    t.equal(t.fork(node).result(), (15, []), "how many images arrived, and which are wrong")


@case()
def a_received_image_can_be_published_again(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        first, second, third = (Gallery(Image, topic) for topic in ("image", "again", "as_ever"))
        package().publish(ros.publisher(Image, "image"), picture(5), data=frame(5))
        received = first.wait(1)[0]
        package().publish(ros.publisher(Image, "again"), received)
        ros.publisher(Image, "as_ever").publish(received)
        return [is_picture(gallery.wait(1)[0], 5) for gallery in (second, third)]
    t.equal(t.fork(node).result(), [True, True], "with shoal.publish(), and with publish()")


@case()
def arrays_in_messages_inside_a_message_have_paths(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        gallery = Gallery(MultiNested, "nested")
        message = MultiNested(unbounded_sequence_of_unbounded_sequences=[UnboundedSequences() for _ in range(3)])
        numbers = numpy.arange(10_000, dtype=numpy.int64)
        path = "unbounded_sequence_of_unbounded_sequences[1].int64_values"
        package().publish(ros.publisher(MultiNested, "nested"), message, **{path: numbers})
        found = [inner.int64_values for inner in gallery.wait(1)[0].unbounded_sequence_of_unbounded_sequences]
        before = len(message.unbounded_sequence_of_unbounded_sequences[1].int64_values)
        return [len(one) for one in found], bool((found[1] == numbers).all()), is_in_shared_memory(found[1]), before
    t.equal(t.fork(node).result(), ([0, 10_000, 0], True, True, 0), "the arrays")


@case()
def what_does_not_fit_a_field_is_an_error_that_says_what_to_do(t: Trial) -> None:
    plugin_only()
    floats = numpy.zeros((4, 5), numpy.float64)
    wrong = [
        (Image, {"data": floats}, TypeError, ["data has elements of type uint8", "float64", "numpy.uint8"]),
        (Image, {"data": [1, 2]}, TypeError, ["data cannot be the list [1, 2]", "numpy.asarray(value, numpy.uint8)"]),
        (Image, {"data": "text"}, TypeError, ["data cannot be the str 'text'"]),
        (Image, {"data": frame(0)[:, ::2]}, ValueError, ["shape (120, 80, 3)", "numpy.ascontiguousarray(value)"]),
        (Image, {"date": b""}, TypeError, ["Image has no array of numbers with the name 'date'", "data"]),
        (Image, {"message": b""}, TypeError, ["Image has no array of numbers with the name 'message'"]),
        (Image, {"height": 5}, TypeError, ["'height'", "set other fields in the message itself"]),
        (Float32MultiArray, {"data": floats}, TypeError, ["float32", "float64"]),
        (Float32MultiArray, {"data": numpy.zeros(3, ">f4")}, TypeError, ["float32", "'>f'"]),
        (BoundedSequences, {"int16_values": numpy.zeros(4, "i2")}, ValueError, ["can have 3 elements", "has 4"]),
        (Int32, {"data": 5}, TypeError, ["Int32 has no array of numbers", "it has none"]),
    ]

    def node(me: Me) -> Any:
        ros.start("node")
        said = []
        for kind, arrays, _, _ in wrong:
            said.append(refusal(ros.publisher(kind, "wrong_" + kind.__name__), kind(), **arrays))
        said.append(refusal(ros.publisher(Image, "image"), Int32(data=5)))
        return said
    said = t.fork(node).result()
    for (kind, arrays, error, words), got in zip(wrong, said):
        t.check(got[0] == error.__name__ and all(word in got[1] for word in words), f"{arrays}: {got}, want {words}")
    t.check("/image has messages of type Image, and this is the Int32" in said[-1][1], f"another type: {said[-1]}")


@case()
def a_depth_image_and_a_cloud_are_published_from_their_own_numbers(t: Trial) -> None:
    depths, points = numpy.full((48, 64), 1500, "u2"), numpy.arange(999 * 3, dtype="f4").reshape(999, 3)
    depth = Image(height=48, width=64, encoding="16UC1", step=128)
    cloud = PointCloud2(height=1, width=999, point_step=12, row_step=999 * 12,
                        fields=[field("x", 0), field("y", 4), field("z", 8)])
    named = points.view([(name, "f4") for name in "xyz"]).reshape(999)
    right = [(depth, depths), (cloud, points), (cloud, named)]
    wrong = [(depth, depths.astype("f2"), "16UC1 has elements of type uint16"), (depth, depths[1:], "describes 6144"),
             (cloud, points.astype("i4"), "the field 'x'"), (cloud, named[["y", "z"]].astype("f4,f4"), "describes")]

    def node(me: Me) -> Any:
        own = ros.start("node")
        arrived = []
        for number, (message, values) in enumerate(right):
            publisher = ros.publisher(type(message), f"right_{number}")
            got: list[Any] = []
            own.create_subscription(type(message), f"right_{number}", got.append, 1)
            assert ros.spin_until(publisher.get_subscription_count), "the subscription does not match"
            package().publish(publisher, message, data=values)
            assert ros.spin_until(got.__len__), f"message {number} does not arrive"
            arrived.append(bytes(got[0].data) == values.tobytes())
        return arrived, [refusal(ros.publisher(type(message), f"wrong_{number}"), message, data=values)[1]
                         for number, (message, values, _) in enumerate(wrong)]
    arrived, refusals = t.fork(node).result()
    t.equal(arrived, [True] * len(right), "the bytes of the arrays")
    for (_, _, words), text in zip(wrong, refusals):
        t.check(words in text, f"want '{words}' in: {text}")


class Tensor:
    """Has the attributes of a tensor of PyTorch that the package uses. Like that, it is no buffer."""

    def cpu(self) -> None: ...


class JaxArray:
    """The same for an array of JAX on a GPU, whose types of elements are those of numpy."""

    __cuda_array_interface__: dict[str, Any] = {}

    def __init__(self, kind: str) -> None:
        self.dtype = numpy.dtype(kind)


class CupyArray(JaxArray):
    def get(self) -> None: ...


class GpuBuffer:
    """The same for a rosidl_buffer.Buffer, which rclpy has from Lyrical on."""

    backend_type = "cuda"

    def __len__(self) -> int:
        return 4


@case()
def publishing_memory_of_a_gpu_is_an_error_that_says_how_to_copy_it(t: Trial) -> None:
    depth = Image(height=1, width=2, encoding="16UC1", step=4)
    wrong = [(Tensor(), "value.detach().cpu().numpy()"), (CupyArray("u1"), "value.get()"),
             (CupyArray("u2"), "value.get()"), (JaxArray("u2"), "numpy.asarray(value),"),
             (GpuBuffer(), "assign it to the field of the message")]

    def node(me: Me) -> Any:
        ros.start("node")
        publisher = ros.publisher(Image, "image")
        return [refusal(publisher, depth, data=value) for value, _ in wrong]
    for (_, words), (error, text) in zip(wrong, t.fork(node).result()):
        t.check(error == "TypeError" and words in text, f"want '{words}' in: {error}: {text}")


@case()
def converting_a_gpu_buffer_to_numpy_is_an_error_that_says_how_to_copy_it(t: Trial) -> None:
    cloud = PointCloud2(height=1, width=1, point_step=4, row_step=4, fields=[field("x", 0)])
    conversions = [(package().image_to_numpy, image("mono8", 2, 2, 2, b"")), (package().points_to_numpy, cloud)]
    for to_numpy, message in conversions:
        # Before Lyrical, the setter refuses a buffer.
        message._data = GpuBuffer()
        text = error_of(to_numpy, message, TypeError)
        t.check("back end 'cuda'" in text and "message.data = message.data.to_array()" in text, text)


def refusal(publisher: Any, message: Any, /, **arrays: Any) -> tuple[str, str]:
    try:
        package().publish(publisher, message, **arrays)
    except Exception as error:
        return type(error).__name__, str(error)
    return "nothing", ""


def image(encoding: str, height: int, width: int, step: int, data: bytes, big: bool = False) -> Image:
    return Image(encoding=encoding, height=height, width=width, step=step, data=data, is_bigendian=int(big))


@case()
def images_become_numpy_arrays_by_their_encodings(t: Trial) -> None:
    to_numpy = package().image_to_numpy
    rgb = to_numpy(image("rgb8", 2, 2, 8, bytes(range(16))))
    t.equal(rgb.tolist(), [[[0, 1, 2], [3, 4, 5]], [[8, 9, 10], [11, 12, 13]]], "rows with padding")
    deep = to_numpy(image("mono16", 1, 2, 4, b"\x01\x02\x03\x04", big=True))
    t.equal(deep.tolist(), [[0x0102, 0x0304]], "big endian")
    shapes = {
        "mono8": ((4, 6), "uint8"), "bgra16": ((4, 6, 4), "uint16"), "bayer_rggb8": ((4, 6), "uint8"),
        "16UC1": ((4, 6), "uint16"), "8SC2": ((4, 6, 2), "int8"), "32FC1": ((4, 6), "float32"),
        "64FC10": ((4, 6, 10), "float64"), "32SC": ((4, 6), "int32"), "yuv422_yuy2": ((4, 6, 2), "uint8"),
        "nv12": ((6, 6), "uint8"), "nv21": ((6, 6), "uint8"), "nv24": ((12, 6), "uint8"),
    }
    for encoding, (shape, kind) in shapes.items():
        found = to_numpy(image(encoding, 4, 6, 480, bytes(480 * 12)))
        t.equal((found.shape, found.dtype.name), (shape, kind), encoding)
    wrong = {
        "the encoding 'rgb9' is unknown": image("rgb9", 1, 1, 3, bytes(3)),
        "the encoding '' is unknown": Image(),
        "has 6 bytes in a row, but the step of this one is 5": image("rgb8", 1, 2, 5, bytes(6)),
        "has 14 bytes, but this one has 13": image("rgb8", 2, 2, 8, bytes(13)),
    }
    for words, message in wrong.items():
        t.check(words in error_of(to_numpy, message), f"{words}: {error_of(to_numpy, message)}")


def error_of(function: Any, message: Any, expected: type[Exception] = ValueError) -> str:
    try:
        return f"no error, but {function(message)!r}"
    except expected as error:
        return str(error)


def field(name: str, offset: int, datatype: int = PointField.FLOAT32, count: int = 1) -> PointField:
    return PointField(name=name, offset=offset, datatype=datatype, count=count)


@case()
def points_become_a_numpy_array_with_the_fields_as_columns(t: Trial) -> None:
    to_numpy = package().points_to_numpy
    kind = numpy.dtype({"names": ["x", "ring", "rgb"], "formats": ["<f4", "<u2", ("u1", (3,))], "offsets": [0, 6, 9],
                        "itemsize": 16})
    points = numpy.zeros(6, kind)
    points["x"], points["ring"], points["rgb"] = range(6), range(100, 106), [[1, 2, 3]] * 6
    fields = [field("x", 0), field("ring", 6, PointField.UINT16), field("rgb", 9, PointField.UINT8, 3)]
    cloud = PointCloud2(height=1, width=6, point_step=16, row_step=96, fields=fields, data=points.tobytes())
    found = to_numpy(cloud)
    t.check(found.shape == (6,) and bool((found == points).all()), f"in one row: {found}")
    cloud.height, cloud.width, cloud.row_step = 2, 2, 48
    t.equal(to_numpy(cloud)["ring"].tolist(), [[100, 101], [103, 104]], "two rows with padding")
    big = PointCloud2(height=1, width=1, point_step=4, row_step=4, fields=[field("x", 0)], is_bigendian=True,
                      data=numpy.array([2.5], ">f4").tobytes())
    t.equal(to_numpy(big)["x"].tolist(), [2.5], "big endian")
    newer = PointCloud2(height=1, width=1, point_step=17, row_step=17, data=b"\xff" * 16 + b"\x01",
                        fields=[field("signed", 0, 9), field("unsigned", 8, 10), field("flag", 16, 11)])
    t.equal(repr(to_numpy(newer).tolist()), repr([(-1, (1 << 64) - 1, True)]), "INT64, UINT64 and BOOL")
    wrong = {
        "do not fit into its point_step of 16": PointCloud2(point_step=16, fields=[field("x", 13)]),
        "the field 'x' has the unknown datatype 99": PointCloud2(point_step=16, fields=[field("x", 0, 99)]),
        "has 96 bytes, but this one has 95": PointCloud2(
            height=1, width=6, point_step=16, row_step=96, fields=fields, data=bytes(95)),
        "has 32 bytes in a row, but the row_step of this one is 31": PointCloud2(
            height=2, width=2, point_step=16, row_step=31, fields=fields, data=bytes(95)),
    }
    for words, message in wrong.items():
        t.check(words in error_of(to_numpy, message), f"{words}: {error_of(to_numpy, message)}")


@case()
def one_publisher_serves_many_threads(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        import threading
        ros.start("node")
        gallery = Gallery(UInt8MultiArray, "bytes", ros.qos(100))
        publisher = ros.publisher(UInt8MultiArray, "bytes", ros.qos(100))

        def send(number: int) -> None:
            for _ in range(10):
                package().publish(publisher, UInt8MultiArray(), data=numpy.full(50_000, number, numpy.uint8))
        threads = [threading.Thread(target=send, args=(number,)) for number in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        found = [message.data for message in gallery.wait(40)]
        return sorted(int(data[0]) for data in found), all(len(set(data[::997].tolist())) == 1 for data in found)
    t.equal(t.fork(node).result(), (sorted([0, 1, 2, 3] * 10), True), "the messages")

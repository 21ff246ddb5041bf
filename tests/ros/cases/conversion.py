"""The plugin makes the objects of the messages that Python takes in place."""
import gc
import struct
import sys
from typing import Any

import numpy
from rclpy.serialization import deserialize_message, serialize_message
from rosidl_parser import definition as idl
from sensor_msgs.msg import CompressedImage, Image
from support import ros, specimen
from support.case import Trial, case
from support.process import Me
from test_msgs.action import Fibonacci
from test_msgs.msg import Arrays, BasicTypes, MultiNested, UnboundedSequences, WStrings

from cases.in_place import Gallery, frame, is_picture, picture, plain, send
from cases.waiting import package, plugin_only


def derived(kind: Any) -> Any:
    """The type whose functions are the plugin's."""
    return package()._subscribe.in_place_type(kind)


def changed(kind: Any, **fields: Any) -> Any:
    """A subclass that names other types for some fields. None leaves the field's type out."""
    types = (fields.get(name, own) for name, own in zip(kind.get_fields_and_field_types(), kind.SLOT_TYPES))
    members = {"__slots__": kind.__slots__, "SLOT_TYPES": tuple(one for one in types if one is not None)}
    return type(kind)(kind.__name__, (kind,), members)


@case()
def extreme_numbers_and_broken_texts_become_what_rclpy_makes_of_them(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        extreme = UnboundedSequences(byte_values=[b"\x00", b"\xff"], bool_values=[True, False], uint8_values=[255])
        extreme.basic_types_values = Arrays().basic_types_values[:2]
        for bits in (8, 16, 32, 64):
            low, high = extreme.basic_types_values
            setattr(low, f"int{bits}_value", -1 << bits - 1)
            setattr(high, f"int{bits}_value", (1 << bits - 1) - 1)
            setattr(high, f"uint{bits}_value", (1 << bits) - 1)
        low.float32_value, high.float64_value = float("-inf"), 5e-324
        samples = [(UnboundedSequences, serialize_message(extreme))]
        for text in (b"a\xff\xfeb", b"a\x00bc", "ää".encode()):
            sent = serialize_message(CompressedImage(format="text"))
            samples.append((CompressedImage, sent.replace(b"text", text)))
        return [plain(deserialize_message(sent, derived(kind))) == plain(deserialize_message(sent, kind))
                for kind, sent in samples]
    t.equal(t.fork(node).result(), [True] * 4, "the numbers, and three texts")


@case()
def every_type_becomes_what_rclpy_makes_of_it_also_the_parts_of_an_action(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        messages = [specimen.fill(kind, t.random) for kind in specimen.types().values()] + [
            Fibonacci.Impl.FeedbackMessage(feedback=Fibonacci.Feedback(sequence=[1, 1, 2])),
            Fibonacci.Impl.GetResultService.Response(result=Fibonacci.Result(sequence=[3])),
            WStrings(wstring_value="\U0001f41f", unbounded_sequence_of_wstrings=["", "ä"]),
        ]
        sent = [(type(message), serialize_message(message)) for message in messages]
        return [kind.__name__ for kind, data in sent
                if plain(deserialize_message(data, derived(kind))) != plain(deserialize_message(data, kind))]
    t.equal(t.fork(node).result(), [], "types that differ")


@case()
def characters_of_idl_become_texts(t: Trial) -> None:
    """No installed type has one. So the class calls two numbers characters."""
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        kind = derived(changed(BasicTypes, uint8_value=idl.BasicType("char"), uint16_value=idl.BasicType("wchar")))
        got = deserialize_message(serialize_message(BasicTypes(uint8_value=0xE4, uint16_value=0x3C0)), kind)
        return got.uint8_value, got.uint16_value
    t.equal(t.fork(node).result(), ("ä", "π"), "the characters")


@case()
def an_array_of_fixed_length_can_be_written_as_in_rclpy(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        gallery = Gallery(MultiNested, "nested")
        send(MultiNested, "nested", MultiNested())
        numbers = gallery.wait(1)[0].array_of_arrays[0].int64_values
        numbers[1] = -7
        return numbers.dtype == numpy.int64, numbers.tobytes() == struct.pack("3q", 0, -7, 0)
    t.equal(t.fork(node).result(), (True, True), "the type, and the numbers")


@case()
def taken_messages_leave_no_object_and_no_reference_behind(t: Trial) -> None:
    plugin_only()

    def node(me: Me, messages: list[Any]) -> Any:
        ros.start("node")
        pairs = [(ros.publisher(type(one), f"t{index}"), Gallery(type(one), f"t{index}").subscription,
                  serialize_message(one)) for index, one in enumerate(messages)]

        def after(rounds: int) -> list[int]:
            for publisher, subscription, message in pairs * rounds:
                publisher.publish(message)
                assert subscription.handle.take_message(subscription.msg_type, False)
            # rclpy looks attributes up by new strings, and this cache keeps thousands of them.
            sys._clear_type_cache()
            gc.collect()
            return [sys.getallocatedblocks(), sys.getrefcount(Image), sys.getrefcount(numpy.dtype("B"))]
        before = after(20)
        return [abs(now - then) < 100 for now, then in zip(after(300), before)]
    messages = [Image(encoding="mono8", data=bytes(5000)), specimen.fill(MultiNested, t.random)]
    t.equal(t.fork(node, messages).result(), [True] * 3, "objects, and references to a class and to a dtype")


@case()
def a_type_that_cannot_be_taken_in_place_is_refused_with_the_reason(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        gallery, made, said = Gallery(Image, "image"), 1, []
        numbers = idl.UnboundedSequence(idl.BasicType("uint8"))
        for stale in ({"data": None}, {"height": idl.UnboundedString()}, {"header": numbers}, {"encoding": numbers}):
            try:
                derived(changed(Image, **stale))
            except package().Error as error:
                said.append("sensor_msgs/msg/Image has other fields" in str(error))
        try:
            for made in range(1, 300):
                last = derived(changed(Image))
        except package().Error as error:
            said.append("use node.create_subscription() for sensor_msgs/msg/Image" in str(error))
        package().publish(ros.publisher(Image, "image"), picture(7), data=frame(7))
        by_the_last = deserialize_message(serialize_message(Image(width=3)), last)
        return said, made, is_picture(gallery.wait(1)[0], 7), by_the_last.width
    t.equal(t.fork(node).result(), ([True] * 5, 256, True, 3), "the reasons, the types, the first and the last type")

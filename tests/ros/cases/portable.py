"""Zero-copy calls of Python give the results of the ordinary ones, on any RMW."""
import array
import ctypes
import fcntl
import functools
import importlib.util
import os
import socket
import struct
import subprocess
import sys
from typing import Any

import numpy
from rclpy.publisher import Publisher
from rclpy.serialization import serialize_message
from sensor_msgs.msg import Image, JointState, LaserScan
from support import ros, specimen
from support.case import Skip, Trial, case, need, scaled
from support.process import Me
from test_msgs.msg import MultiNested, UnboundedSequences

from cases.in_place import Gallery, frame, is_in_shared_memory, is_picture, picture, plain, send
from cases.waiting import PACKAGE, package, plugin_only

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1


def random_edits(t: Trial, rmw: str, **environment: str) -> None:
    program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../random_edits.py")
    seed = t.random.randrange(1 << 32)
    variables = dict(os.environ, PYTHONPATH=os.pathsep.join([PACKAGE, os.environ.get("PYTHONPATH", "")]), **environment)
    done = subprocess.run([sys.executable, program, str(seed), str(scaled(150, 50))], env=variables,
                          capture_output=True, text=True)
    t.check((done.returncode, done.stdout) == (0, rmw + "\n"), f"seed {seed}: {done.stdout}{done.stderr[-1000:]}")


@case()
def random_edits_of_a_zero_copy_message_arrive_as_those_of_an_ordinary_one(t: Trial) -> None:
    plugin_only()
    random_edits(t, "rmw_shoal")


@case(shm="4g")
def zero_copy_calls_give_the_same_results_on_fast_dds(t: Trial) -> None:
    # Fast DDS sends multicast, so this process leaves the network of the machine.
    need("network-namespaces")
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    random_edits(t, "rmw_fastrtps_cpp", LD_PRELOAD="", RMW_IMPLEMENTATION="rmw_fastrtps_cpp")


def kinds(value: Any, path: str = "") -> set[tuple[str, type]]:
    """The class of each value in a message, with the names of its fields."""
    if hasattr(value, "get_fields_and_field_types"):
        return {kind for name in value.get_fields_and_field_types()
                for kind in kinds(getattr(value, name), f"{path}.{name}")}
    return {kind for one in value for kind in kinds(one, path)} if isinstance(value, list) else {(path, type(value))}


@case()
def only_the_named_fields_become_views(t: Trial) -> None:
    plugin_only()
    named = "unbounded_sequence_of_unbounded_sequences.int64_values"

    def node(me: Me) -> Any:
        ros.start("node")
        sent = specimen.fill(MultiNested, t.random)
        sent.unbounded_sequence_of_unbounded_sequences = [
            UnboundedSequences(int8_values=[-3] * 5000, int64_values=range(1000))] * 2
        ordinary = ros.Inbox(MultiNested, "nested", value=lambda one: one)
        galleries = [Gallery(MultiNested, "nested", fields=fields) for fields in ([named], [])]
        send(MultiNested, "nested", sent)
        got, without = (gallery.wait(1)[0] for gallery in galleries)
        assert ros.spin_until(lambda: bool(ordinary.got))
        usual = ordinary.got[0]
        shared = [is_in_shared_memory(one.int64_values) for one in got.unbounded_sequence_of_unbounded_sequences]
        return plain(got) == plain(usual), kinds(got) - kinds(usual), kinds(without) == kinds(usual), shared
    t.equal(t.fork(node).result(), (True, {("." + named, numpy.ndarray)}, True, [True, True]), "the messages")


@case()
def a_subscription_without_fields_names_its_numpy_arrays_once(t: Trial) -> None:
    def node(me: Me) -> None:
        made = ros.start("node")
        for kind, fields in [(Image, None), (JointState, ["effort"]), (LaserScan, None), (LaserScan, None)]:
            package().create_subscription(made, kind, kind.__name__, print, 10, fields=fields)
    process = t.fork(node)
    process.result()
    warnings = [line for line in process.errors().splitlines() if "numpy" in line]
    t.check(len(warnings) == 1 and "of LaserScan: ranges, intensities." in warnings[0], f"the warnings: {warnings}")


@case()
def wrong_arguments_of_a_subscription_are_refused_with_the_reason(t: Trial) -> None:
    wrong: list[tuple[dict[str, Any], str]] = [
        ({"fields": ["range"]}, "ValueError: LaserScan has no sequence of numbers with the name 'range': it has "
                                "ranges, intensities"),
        ({"fields": "ranges"}, "TypeError: fields is the string 'ranges': give a list"),
        ({"qos_profile": 5}, "TypeError: create_subscription() got both qos and qos_profile"),
        ({"message_type": None}, "TypeError: create_subscription() is missing the argument message_type or msg_type"),
        ({"message_type": LaserScan()}, "TypeError: this function takes a message class"),
    ]

    def node(me: Me) -> Any:
        good = {"node": ros.start("node"), "message_type": LaserScan, "topic": "scan", "callback": print, "qos": 1}
        said = []
        for arguments, _ in wrong:
            try:
                package().create_subscription(**{**good, **arguments})
            except Exception as error:
                said.append(f"{type(error).__name__}: {error}")
        return said
    said = t.fork(node).result()
    t.equal([text[:len(start)] for text, (_, start) in zip(said, wrong)], [start for _, start in wrong], "the errors")


def arrived(inbox: Any) -> list[Any]:
    """On rmw_shoal a message can be taken as soon as it was published."""
    return [(message.encoding, len(message.data)) for message in inbox.take_all()]


@case()
def a_lifecycle_publisher_sends_only_while_it_is_active(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        from rclpy.lifecycle import LifecycleNode
        ros.start("node")
        camera, inbox = LifecycleNode("camera"), ros.Inbox(Image, "image", value=lambda one: one)
        publisher = camera.create_lifecycle_publisher(Image, "image", 10)
        for step in ("configure", "activate", "deactivate"):
            getattr(camera, "trigger_" + step)()
            package().publish(publisher, Image(encoding=step), data=bytes(5000))
            package().publish(publisher, serialize_message(Image(encoding=step)))
        return arrived(inbox)
    t.equal(t.fork(node).result(), [("activate", 5000), ("activate", 0)], "the images")


class Stamping(Publisher):
    """Changes each message, and drops those without data."""

    def publish(self, message: Any) -> None:
        assert type(message.data) is array.array
        message.encoding += "+"
        if message.data:
            self.send(message)

    def send(self, message: Any) -> None:
        super().publish(message)


class StampingZeroCopy(Stamping):
    def send(self, message: Any) -> None:
        package().publish(self, message)


@case()
def the_publish_method_of_a_subclass_runs_once_for_each_message(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        ros.start("node")
        inbox, publisher = ros.Inbox(Image, "image", value=lambda one: one), ros.publisher(Image, "image")
        for kind in (Stamping, StampingZeroCopy):
            publisher.__class__ = kind
            package().publish(publisher, Image(encoding="a"), data=frame(1))
            package().publish(publisher, Image(encoding="b"), data=numpy.zeros((0, 3), numpy.uint8))
            package().publish(publisher, Image(encoding="c", data=b"123"))
            publisher.publish(Image(encoding="d", data=b"1"))
        publisher = ros.publisher(Image, "image")
        publisher.publish = functools.partial(package().publish, publisher)
        publisher.publish(Image(encoding="e"), data=b"12")
        return arrived(inbox)
    t.equal(t.fork(node).result(), [("a+", frame(1).size), ("c+", 3), ("d+", 1)] * 2 + [("e", 2)], "the images")


@case()
def a_synchronizer_of_message_filters_gets_zero_copy_images(t: Trial) -> None:
    plugin_only()
    if not importlib.util.find_spec("message_filters"):
        raise Skip("this ROS 2 has no message_filters")

    def node(me: Me) -> Any:
        import message_filters
        own, got = ros.start("node"), []
        subscriber = importlib.import_module(package().__name__ + ".message_filters").Subscriber
        camera, lidar = subscriber(own, Image, "image"), subscriber(own, LaserScan, "scan", qos_profile=5)
        message_filters.TimeSynchronizer([camera, lidar], 10).registerCallback(lambda *both: got.extend(both))
        package().publish(ros.publisher(Image, "image"), picture(3), data=frame(3))
        send(LaserScan, "scan", LaserScan(header=picture(3).header, ranges=[1.0] * 2000))
        assert ros.spin_until(lambda: bool(got))
        as_usual = isinstance(camera, message_filters.Subscriber) and camera.node is own and lidar.qos_profile.depth
        return is_picture(got[0], 3), is_in_shared_memory(got[0].data), type(got[1].ranges), as_usual
    t.equal(t.fork(node).result(), (True, True, array.array, 5), "the image, zero-copy, the ranges, the subscribers")

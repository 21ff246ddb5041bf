"""Cameras in the 64 MB that Docker gives a container."""
import collections
import json
import resource
import time
from collections.abc import Callable
from typing import Any

from rclpy.serialization import serialize_message
from support import ros
from support.case import case
from support.process import Me
from support.ros import Inbox, UInt8MultiArray
from support.shoal import opening, run
from support.timing import poll

from cases.waiting import package

# The bytes of a 1080p colour image.
IMAGE = 1920 * 1080 * 3


def start_camera(depth: int) -> Callable[[], None]:
    """Starts a camera node and waits for a subscription. Returns the function that publishes one image."""
    ros.start("camera")
    publisher, image = ros.publisher(UInt8MultiArray, "/image", depth), ros.bulk(1, 1, IMAGE)
    ros.matched(publisher)
    return lambda: publisher.publish(image)


@case(shm="64m", cores=0.2)
def a_slow_detector_never_stops_a_camera_and_shoal_names_the_shortage(t: Any) -> None:
    def camera(me: Me) -> None:
        publish = start_camera(10)
        while not me.heard():
            publish()
            time.sleep(1 / 15)

    def detector(me: Me) -> None:
        ros.start("detector")
        inbox = Inbox(UInt8MultiArray, "/image", 10, value=lambda _: time.sleep(0.3))
        ros.spin_until(lambda: len(inbox.got) >= 6)
        me.tell("behind")
        ros.spin_for_ever()
    sender = t.fork(camera)
    t.fork(detector).expect()
    words = ["/detector loses messages of /image", "shared memory is short", "allow more shared memory"]
    # Each command measures for a moment, in which the camera may get no CPU and drop nothing.
    t.note(poll(lambda: opening(run("why", "/image")), lambda said: all(word in said for word in words)))
    poll(lambda: json.loads(run("top", "--once", "--json"))["troubles"],
         lambda troubles: any("shared memory is short" in line for line in troubles))
    t.check(sender.alive(), "a publish has raised")


@case(shm="64m")
def a_synchronizer_that_holds_ten_zero_copy_images_never_stops_a_camera(t: Any) -> None:
    def camera(me: Me) -> None:
        publish = start_camera(1)
        while me.hear():
            publish()

    def synchronizer(me: Me) -> None:
        node = ros.start("synchronizer")
        held: collections.deque[Any] = collections.deque(maxlen=10)

        def hold(image: Any) -> None:
            held.append(image)
            me.tell(len(image.data))
        package().create_subscription(node, UInt8MultiArray, "/image", hold, 1)
        ros.spin_for_ever()
    package()
    sender, holder = t.fork(camera), t.fork(synchronizer)
    for _ in range(25):
        sender.tell(True)
        t.equal(holder.expect(), IMAGE, "the bytes of an image")


@case(cores=0.2)
def a_camera_keeps_the_buffer_for_a_reader_that_is_late_every_few_seconds(t: Any) -> None:
    def camera(me: Me) -> list[int]:
        ros.start("camera")
        publisher, image = ros.publisher(UInt8MultiArray, "/image", 5), ros.bulk(1, 1, 2 << 20)
        serialized = serialize_message(image)
        inbox = Inbox(UInt8MultiArray, "/image", 5, value=lambda _: 1)
        faults, start = [], time.monotonic()
        for number in range(100):
            before = resource.getrusage(resource.RUSAGE_THREAD).ru_minflt
            publisher.publish(serialized)
            faults.append(resource.getrusage(resource.RUSAGE_THREAD).ru_minflt - before)
            time.sleep(max(0.0, start + 0.05 * (number + 1) - time.monotonic()))
            # The reader is one image late at the start, and again after more than four seconds.
            if number not in (0, 95):
                ros.spin_until(lambda: len(inbox.got) > number)
        return [number for number, count in enumerate(faults) if count > 100]
    t.equal(t.fork(camera).result(), [0, 1], "the publishes that faulted an image in")

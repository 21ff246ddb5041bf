"""What an unmodified rclpy node pays for the heap of large messages."""
import ctypes
import os
import platform
import resource
import statistics
from typing import Any

from sensor_msgs.msg import Image
from support import ros
from support.case import Skip, Trial, case
from support.process import Me

from cases.waiting import plugin_only

SIZE = 1080 * 1920 * 3
PAGES = SIZE // resource.getpagesize()
M_TRIM_THRESHOLD = -1
PR_SET_THP_DISABLE = 41


def faults() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt


def camera(me: Me) -> None:
    ros.start("camera")
    publisher, image = ros.publisher(Image, "image", 1), Image()
    image.data.frombytes(bytes(SIZE))
    while True:
        me.hear()
        publisher.publish(image)
        me.tell(None)


def viewer(me: Me, switch: str, trim_threshold: int) -> None:
    """Takes an image whenever it is told to, and tells how many page faults that cost."""
    os.environ["SHOAL_HEAP_TUNING"] = switch
    libc = ctypes.CDLL(None)
    # With huge pages, a new image would take only a few faults.
    libc.prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0)
    if trim_threshold:
        libc.mallopt(M_TRIM_THRESHOLD, trim_threshold)
    ros.start("viewer")
    inbox = ros.Inbox(Image, "image", 1, value=lambda image: len(image.data))
    me.tell("up")
    while True:
        me.hear()
        before = faults()
        assert inbox.take() == SIZE
        me.tell(faults() - before)


def faults_for_an_image(t: Trial, source: Any, switch: str = "", trim_threshold: int = 0) -> float:
    reader = t.fork(viewer, switch, trim_threshold)
    reader.expect()
    counts = []
    for _ in range(9):
        source.ask()
        counts.append(reader.ask())
    reader.kill()
    # The first images grow the heap, and each buffer of the publisher is mapped once.
    return float(statistics.median(counts[4:]))


@case()
def a_warm_subscriber_faults_no_image_in_unless_its_user_has_set_the_heap(t: Trial) -> None:
    plugin_only()
    if platform.libc_ver()[0] != "glibc" or "GLIBC_TUNABLES" in os.environ:
        raise Skip("this needs glibc's malloc with its defaults")
    source = t.fork(camera)
    usual = faults_for_an_image(t, source)
    off = faults_for_an_image(t, source, switch="OFF")
    by_user = faults_for_an_image(t, source, trim_threshold=1 << 20)
    t.check(usual < PAGES / 2, f"{usual} page faults for an image of {PAGES} pages")
    t.check(off > PAGES, f"SHOAL_HEAP_TUNING=OFF changes nothing: {off} page faults")
    t.check(by_user > PAGES, f"the user's M_TRIM_THRESHOLD was overridden: {by_user} page faults")
    t.note(f"page faults for an image: {usual:.0f}; turned off {off:.0f}; with mallopt {by_user:.0f}")

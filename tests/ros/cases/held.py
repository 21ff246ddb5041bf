"""Messages in place that are kept: their memory stays as it is, whatever happens, and is given back at last."""
import contextlib
import gc
import os
import random
import signal
import subprocess
import sys
from typing import Any

import rclpy
from sensor_msgs.msg import Image
from support import ros
from support.case import Trial, case
from support.process import Me
from support.timing import PATIENCE

from cases.in_place import HEIGHT, WIDTH, Gallery, frame, is_in_shared_memory, is_picture, picture
from cases.waiting import PACKAGE, package, plugin_only

#: More than a process can hold.
MANY = 80


def camera(me: Me) -> None:
    """Publishes as many images as it is told to, numbered from 0."""
    ros.start("camera")
    publisher = ros.publisher(Image, "image", ros.qos(5))
    assert ros.matched(publisher)
    me.tell("up")
    number = 0
    while count := me.hear():
        for number in range(number, number + count):
            package().publish(publisher, picture(number), data=frame(number))
        number += 1
        me.tell("sent")


def sent(t: Trial, detector: Any, count: int) -> Any:
    """Starts a camera that has published so many images."""
    detector.expect()
    publisher = t.fork(camera)
    publisher.expect()
    publisher.ask(count)
    return publisher


@case()
def a_kept_image_survives_the_kill_of_its_publisher(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery = Gallery(Image, "image", ros.qos(5))
        me.tell("up")
        kept = gallery.wait(2)[:]
        me.tell(all(is_in_shared_memory(message.data) for message in kept))
        me.hear()
        # A second camera publishes, and its context reaps the first one.
        gallery.got.clear()
        gallery.wait(5)
        return [is_picture(message, number) for number, message in enumerate(kept)]
    keeper = t.fork(detector)
    first = sent(t, keeper, 2)
    t.equal(keeper.expect(), True, "in shared memory")
    first.kill()
    second = t.fork(camera)
    second.expect()
    keeper.tell(True)
    second.ask(5)
    t.equal(keeper.result(), [True, True], "the images of the killed camera")


@case()
def a_slice_survives_its_message_its_node_and_the_shutdown(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery: Any = Gallery(Image, "image", ros.qos(5))
        me.tell("up")
        row = gallery.wait(1)[0].data.reshape(HEIGHT, WIDTH, 3)[100]
        gallery.got.clear()
        me.tell("kept")
        me.hear()
        ros.spin_until(lambda: len(gallery.got) >= 5)
        before = is_in_shared_memory(row) and bool((row == frame(0)[100]).all())
        ros.finish()
        gallery = None
        gc.collect()
        return before, bool((row == frame(0)[100]).all())
    keeper = t.fork(detector)
    publisher = sent(t, keeper, 1)
    keeper.expect()
    publisher.ask(20)
    keeper.tell(True)
    t.equal(keeper.result(), (True, True), "the row before and after the shutdown")


@case()
def a_forked_child_reads_and_drops_kept_images_and_its_parent_still_has_them(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery = Gallery(Image, "image", ros.qos(5))
        me.tell("up")
        kept = gallery.wait(3)[:]
        gallery.got.clear()
        child = os.fork()
        if child == 0:
            good = all(is_picture(message, number) for number, message in enumerate(kept))
            kept.clear()
            gc.collect()
            os._exit(0 if good else 1)
        _, status = os.waitpid(child, 0)
        me.tell(os.waitstatus_to_exitcode(status))
        me.hear()
        gallery.wait(1)
        return [is_picture(message, number) for number, message in enumerate(kept)]
    keeper = t.fork(detector)
    publisher = sent(t, keeper, 3)
    t.equal(keeper.expect(), 0, "the child")
    publisher.ask(50)
    keeper.tell(True)
    t.equal(keeper.result(), [True] * 3, "the parent's images")


@case()
def more_images_can_be_kept_than_a_process_can_hold_in_place(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        ros.start("detector")
        gallery = Gallery(Image, "image", ros.qos(5))
        me.tell("up")
        for count in range(1, MANY + 1):
            gallery.wait(count)
            me.tell(count)
            me.hear()
        kept = gallery.got[:MANY]
        in_place = sum(is_in_shared_memory(message.data) for message in kept)
        whole = all(is_picture(message, number) for number, message in enumerate(kept))
        kept.clear()
        gallery.got.clear()
        me.tell("dropped")
        gallery.wait(1)
        return in_place, whole, is_in_shared_memory(gallery.got[0].data)
    keeper = t.fork(detector)
    publisher = sent(t, keeper, 1)
    for count in range(1, MANY + 1):
        keeper.expect()
        if count < MANY:
            publisher.ask(1)
        keeper.tell(True)
    keeper.expect()
    publisher.ask(1)
    in_place, whole, again = keeper.result()
    t.check(20 <= in_place < MANY, f"{in_place} of {MANY} images are in place")
    t.check(whole, "an image has changed")
    t.check(again, "after all were dropped, the next one is not in place")
    t.note(f"{in_place} of {MANY} images in place")


@case()
def an_image_is_given_back_without_the_garbage_collector_when_its_callback_returns(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        node, got = ros.start("detector"), []
        gc.disable()
        package().create_subscription(node, Image, "image", lambda one: got.append(is_in_shared_memory(one.data)), 5)
        publisher = ros.publisher(Image, "image")
        for number in range(MANY):
            package().publish(publisher, picture(number), data=frame(number))
            assert ros.spin_until(lambda: len(got) > number)
        return got
    t.equal(t.fork(detector).result(), [True] * MANY, "which images were in place")


@case()
def a_callback_that_raises_keeps_no_image(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        node = ros.start("detector")
        got = []

        def callback(message: Any) -> None:
            got.append(is_in_shared_memory(message.data))
            raise RuntimeError("no")
        subscription = package().create_subscription(node, Image, "image", callback, ros.qos(5))
        me.tell("up")
        raised = 0
        while len(got) < MANY:
            try:
                ros.spin(1)
            except RuntimeError:
                raised += 1
                me.tell("raised")
                me.hear()
            # rclpy's task, its exception and the callback's frame form a cycle, which keeps the image until this.
            gc.collect()
        node.destroy_subscription(subscription)
        return all(got), raised
    worker = t.fork(detector)
    publisher = sent(t, worker, 1)
    for count in range(1, MANY + 1):
        worker.expect()
        if count < MANY:
            publisher.ask(1)
        worker.tell(True)
    t.equal(worker.result(), (True, MANY), "all were in place, and raised")


#: Ends with images in a global variable, in a cycle, in a class and in another thread, with and without a shutdown.
ENDING = """
import sys, threading
import rclpy, shoal
from sensor_msgs.msg import Image

class Keeper:
    kept = []

rclpy.init()
node = rclpy.create_node("keeper")
subscription = shoal.create_subscription(node, Image, "image", Keeper.kept.append, 10)
publisher = node.create_publisher(Image, "image", 10)
for number in range(4):
    shoal.publish(publisher, Image(), data=bytes([number]) * 100_000)
while len(Keeper.kept) < 4:
    rclpy.spin_once(node, timeout_sec=10)
first, second, third, fourth = Keeper.kept
sys.kept = first
second = [second.data[5:], None]
second[1] = second
threading.Thread(target=threading.Event().wait, args=(5,), kwargs={}, daemon=True, name=str(third.data[0])).start()
sys.modules["kept"] = fourth.data.reshape(100, -1)
if sys.argv[1] == "shutdown":
    node.destroy_node()
    rclpy.shutdown()
print("end")
"""


@case()
def a_program_ends_well_with_images_that_it_keeps(t: Trial) -> None:
    plugin_only()
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join([PACKAGE, os.environ.get("PYTHONPATH", "")]))
    for how in ("shutdown", "silently"):
        done = subprocess.run([sys.executable, "-X", "dev", "-W", "ignore", "-c", ENDING, how], env=environment,
                              capture_output=True, text=True, timeout=PATIENCE)
        t.equal((done.returncode, done.stdout, done.stderr), (0, "end\n", ""), how)


@case()
def a_destroyed_subscription_leaves_its_images_and_takes_no_more(t: Trial) -> None:
    plugin_only()

    def detector(me: Me) -> Any:
        node = ros.start("detector")
        gallery = Gallery(Image, "image", ros.qos(5))
        me.tell("up")
        kept = gallery.wait(2)[:]
        node.destroy_subscription(gallery.subscription)
        me.tell("destroyed")
        me.hear()
        ros.spin(0.1)
        return [is_picture(message, number) for number, message in enumerate(kept)], len(gallery.got), rclpy.ok()
    keeper = t.fork(detector)
    publisher = sent(t, keeper, 2)
    keeper.expect()
    publisher.ask(20)
    keeper.tell(True)
    t.equal(keeper.result(), ([True, True], 2, True), "the images, their number, and whether the node goes on")


@case()
def a_signal_handler_that_raises_at_any_moment_of_a_take_does_no_harm(t: Trial) -> None:
    plugin_only()

    def detector(me: Me, seed: int) -> Any:
        armed = False

        def interrupt(*_: Any) -> None:
            nonlocal armed
            if armed:
                armed = False
                raise KeyboardInterrupt
        ros.start("detector")
        gallery, chance = Gallery(Image, "image"), random.Random(seed)
        publisher, handle = ros.publisher(Image, "image"), gallery.subscription.handle

        def places() -> int:
            """How many images can be kept in place."""
            kept = []
            for number in range(MANY):
                package().publish(publisher, picture(number), data=frame(number))
                kept.append(handle.take_message(gallery.subscription.msg_type, False)[0])
            return sum(is_in_shared_memory(message.data) for message in kept)
        before = places()
        signal.signal(signal.SIGALRM, interrupt)
        whole: set[bool] = set()
        taken: list[Any] = []
        rounds = 0
        while rounds < 100 or not whole:
            rounds += 1
            for number in range(10):
                package().publish(publisher, picture(number), data=frame(number))
            # The timer repeats, because its first signal may come before `armed` is set.
            signal.setitimer(signal.ITIMER_REAL, chance.uniform(1e-5, 2e-4), 1e-3)
            with contextlib.suppress(KeyboardInterrupt):
                armed = True
                while True:
                    taken += (handle.take_message(gallery.subscription.msg_type, False) or ())[:1]
            signal.setitimer(signal.ITIMER_REAL, 0)
            whole.update(is_picture(message, message.header.stamp.sec) for message in taken)
            taken.clear()
        while handle.take_message(gallery.subscription.msg_type, False):
            pass
        return whole, before - places()
    found = t.fork(detector, t.random.getrandbits(32)).result()
    t.equal(found, ({True}, 0), "the images, and places that were lost")

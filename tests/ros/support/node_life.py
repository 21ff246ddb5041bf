"""The nodes of soak.py, and the visitor that looks for them."""
import ctypes
import gc
import os
import random
from typing import Any

import rclpy
from rclpy.impl.implementation_singleton import rclpy_implementation as native

from . import payload, ros, system
from .process import Me
from .ros import EmptySrv, Int32, String, UInt8MultiArray
from .timing import PATIENCE

NAMES = ("camera", "lidar", "map", "planner", "arm", "base", "battery", "watchdog")
# The nodes that publish images. Every node has a deep queue for these, which would overfill the 64 MB.
CAMERAS = NAMES[:2]
_IMAGE, _IMAGES_IN_A_BURST = 3 << 20, 25
_MCL_CURRENT, _MCL_FUTURE = 1, 2
_libc = ctypes.CDLL(None, use_errno=True)


class Life:
    """One node: it publishes its name as a latched message, exchanges data with the others and answers a service."""

    def __init__(self, name: str, number: int) -> None:
        self.name, self.number = name, number
        self.torn: list[str] = []
        self.begin()

    def begin(self) -> None:
        self.node = ros.start(self.name, start_parameter_services=True)
        self.word = ros.publisher(String, "/who", ros.latched())
        self.word.publish(String(data=f"{self.name} {self.number}"))
        self.data = ros.publisher(UInt8MultiArray, "/data", ros.qos(5))
        self.node.create_subscription(UInt8MultiArray, "/data", self.take, ros.qos(5))
        self.camera = ros.publisher(UInt8MultiArray, "/image", 10)
        self.node.create_subscription(UInt8MultiArray, "/image", self.take, 30)
        self.node.create_service(EmptySrv, f"/{self.name}/answer", lambda request, response: response)
        self.sent = 0

    def take(self, message: Any) -> None:
        found = payload.read(message.data)
        if isinstance(found, str):
            self.torn.append(found)

    def send(self, size: int) -> None:
        self.sent += 1
        publish(self.data, ros.bulk(self.number, self.sent, size))

    # --- what soak.py asks for
    def life(self, _: int) -> int:
        """Returns the number that the visitor has to find in the latched message."""
        assert not self.torn, self.torn
        return self.number

    def restart(self, _: int) -> None:
        ros.finish()
        self.begin()

    def churn(self, seed: int) -> None:
        for k in range(10):
            publish = ros.numbers(f"/churn{seed % 7}", ros.latched(3))
            publish(k)
            inbox = ros.Inbox(Int32, f"/churn{seed % 7}", ros.latched(3))
            ros.spin(0.001)
            self.node.destroy_subscription(inbox.subscription)
            self.node.destroy_publisher(publish.publisher)

    def fork(self, seed: int) -> None:
        child = os.fork()
        if child == 0:
            os._exit(own_context() if seed % 2 else 0)
        _, status = os.waitpid(child, 0)
        assert status == 0, f"the child ended with {os.waitstatus_to_exitcode(status)}"

    def lock(self, _: int) -> None:
        assert _libc.mlockall(_MCL_CURRENT | _MCL_FUTURE) == 0, os.strerror(ctypes.get_errno())

    def unlock(self, _: int) -> None:
        assert _libc.munlockall() == 0

    def step(self, seconds: int) -> None:
        _libc.step_clock(ctypes.c_int64(seconds))

    def fill(self, seed: int) -> None:
        for _ in range(5):
            self.send(1 << 20 | seed & 0xFFFFF)

    def film(self, _: int) -> None:
        image = ros.bulk(self.number, 0, _IMAGE)
        for _ in range(_IMAGES_IN_A_BURST):
            publish(self.camera, image)

    def settle(self, _: int) -> None:
        """Works for a moment, so that the context releases what it still holds of ended processes."""
        # rclpy finalizes the context of an earlier life when Python frees the last object that refers to it.
        gc.collect()
        # This loads every page that is mapped, also of files that others have removed.
        self.lock(0)
        self.unlock(0)
        for _ in range(20):
            self.node.get_node_names()
            self.send(1000)
            ros.spin_in_turns(0.02)


def publish(publisher: Any, message: Any) -> None:
    """Publishes on a KEEP_LAST topic. That may fail only after a logout has removed the files of the domain."""
    try:
        publisher.publish(message)
    except native.RCLError as error:
        if "were removed while its nodes run" not in str(error):
            raise


def own_context() -> int:
    """Uses a new context in a forked child, which must not use its parent's."""
    context = rclpy.Context()
    rclpy.init(context=context, signal_handler_options=rclpy.signals.SignalHandlerOptions.NO)
    node = ros.make_node("child", context=context)
    ros.numbers("/churn0", ros.latched(3), node=node)(0)
    node.destroy_node()
    rclpy.shutdown(context=context)
    return 0


def live(me: Me, name: str, number: int) -> None:
    system.die_with_parent()
    chance, life = random.Random(number), Life(name, number)
    me.tell("up")
    while True:
        if me.heard():
            asked = me.hear()
            if asked is None:
                return None
            me.tell(getattr(life, asked[0])(asked[1]))
        life.send(chance.choice((20, 2000, 200_000)))
        ros.spin_in_turns(0.02)


def visit(me: Me, known: dict[str, int]) -> str:
    """Looks for the running nodes as a late joiner. Returns what is wrong, or an empty string."""
    node = ros.start("visitor")
    want = sorted(f"{name} {number}" for name, number in known.items())
    inbox = ros.Inbox(String, "/who", ros.latched(100))
    got = sorted(inbox.collect(len(want)))
    if got != want:
        return f"latched messages: {got}, want {want}"
    if not ros.until(lambda: set(node.get_node_names()) == {"visitor", *known}):
        return f"in the graph: {sorted(node.get_node_names())}, want the visitor and {sorted(known)}"
    for name in known:
        client = node.create_client(EmptySrv, f"/{name}/answer")
        if not client.wait_for_service(PATIENCE):
            return f"the service of {name} is not available"
        if ros.call(client, EmptySrv.Request()) is None:
            return f"{name} does not answer"
    return ""

"""ending_node.py NAME: an rclpy node that publishes some messages, and then ends in the way that its name says.

It prints a line when it is ready, and begins when it has read a line."""
import contextlib
import ctypes
import multiprocessing
import os
import signal
import sys
import threading
from collections.abc import Callable

import rclpy
from rclpy.executors import MultiThreadedExecutor
from rclpy.node import Node
from std_msgs.msg import Int32

MESSAGES = 20


def start() -> Node:
    name = sys.argv[1]
    rclpy.init()
    node = rclpy.create_node(name)
    publisher = node.create_publisher(Int32, f"/{name}", MESSAGES)
    print("true", flush=True)
    os.read(GO, 1)
    for number in range(MESSAGES):
        publisher.publish(Int32(data=number))
    return node


def spin(node: Node, callback: Callable[[], object]) -> None:
    """Spins, and calls `callback` once."""
    def once() -> None:
        timer.cancel()
        callback()

    timer = node.create_timer(0.01, once)
    rclpy.spin(node)


def spin_and_clean_up(callback: Callable[[], object]) -> None:
    node = start()
    try:
        spin(node, callback)
    finally:
        node.destroy_node()
        rclpy.shutdown()


def fail() -> None:
    raise RuntimeError("as planned")


def send(number: int) -> Callable[[], None]:
    return lambda: os.kill(os.getpid(), number)


def exception_before_spin() -> None:
    KEPT.append(start())
    fail()


def exception_in_executor_thread() -> None:
    node = start()
    node.create_timer(0.01, fail)
    rclpy.spin(node, MultiThreadedExecutor(2))


def status_after_shutdown(status: int, end: Callable[[int], object] = sys.exit) -> None:
    start().destroy_node()
    rclpy.shutdown()
    end(status)


def immediate_exit_without_node() -> None:
    start().destroy_node()
    os._exit(1)


def immediate_exit_after(number: int) -> None:
    try:
        spin_and_clean_up(send(number))
    finally:
        os._exit(1)


def status_after_shutdown_by_worker() -> None:
    KEPT.append(start())
    worker = threading.Thread(target=rclpy.try_shutdown)
    worker.start()
    worker.join()
    sys.exit(3)


def abort_after_shutdown() -> None:
    start().destroy_node()
    rclpy.shutdown()
    os.abort()


def ctrl_c_before_signal_thread(status: int) -> None:
    """Without rclpy's handler, the main thread is always the one that shuts down."""
    node = start()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        spin(node, send(signal.SIGINT))
    except KeyboardInterrupt:
        sys.exit(status)
    finally:
        rclpy.try_shutdown()


def exit_in_handler_of_c() -> None:
    """The signal interrupts no call of the plugin, which so can report the status."""
    start().destroy_node()
    rclpy.shutdown()
    libc = ctypes.CDLL(None)
    libc.signal(signal.SIGUSR1, libc.exit)
    signal.raise_signal(signal.SIGUSR1)


def fail_after_destroying_node() -> None:
    start().destroy_node()
    fail()


def handle_exception() -> None:
    with contextlib.suppress(RuntimeError):
        spin_and_clean_up(fail)


def in_child(target: Callable[[], object]) -> None:
    child = multiprocessing.get_context("fork").Process(target=target)
    child.start()
    child.join()
    print(f"the child has ended with {child.exitcode}", file=sys.stderr)


ENDS: dict[str, Callable[[], object]] = {
    "exception": lambda: spin(start(), fail),
    "exception_and_finally": lambda: spin_and_clean_up(fail),
    "exception_before_spin": exception_before_spin,
    "exception_in_executor_thread": exception_in_executor_thread,
    "exception_in_child": lambda: in_child(lambda: spin(start(), fail)),
    "exception_in_child_and_finally": lambda: in_child(lambda: spin_and_clean_up(fail)),
    "status_after_shutdown": lambda: status_after_shutdown(3),
    "status_after_shutdown_by_worker": status_after_shutdown_by_worker,
    "exit_of_library": lambda: spin(start(), lambda: ctypes.CDLL(None).exit(1)),
    "immediate_exit": lambda: spin(start(), lambda: os._exit(1)),
    "abort": lambda: spin(start(), os.abort),
    "segmentation_fault": lambda: spin(start(), lambda: ctypes.string_at(0)),
    "killed": lambda: spin(start(), send(signal.SIGKILL)),
    "abort_after_shutdown": abort_after_shutdown,
    "returns": start,
    "returns_after_shutdown": lambda: status_after_shutdown(0),
    "success_of_library": lambda: spin(start(), lambda: ctypes.CDLL(None).exit(0)),
    "ctrl_c": lambda: spin(start(), send(signal.SIGINT)),
    "ctrl_c_and_finally": lambda: spin_and_clean_up(send(signal.SIGINT)),
    "ctrl_c_and_status": lambda: ctrl_c_before_signal_thread(130),
    "terminated": lambda: spin(start(), send(signal.SIGTERM)),
    "immediate_success": lambda: spin(start(), lambda: os._exit(0)),
    "immediate_exit_after_shutdown": lambda: status_after_shutdown(1, os._exit),
    "immediate_exit_without_node": immediate_exit_without_node,
    "immediate_exit_after_ctrl_c": lambda: immediate_exit_after(signal.SIGINT),
    "immediate_exit_after_sigterm": lambda: immediate_exit_after(signal.SIGTERM),
    "exit_in_handler_of_c": exit_in_handler_of_c,
    "exception_in_child_without_node": lambda: in_child(fail_after_destroying_node),
    "child_handles_exception": lambda: in_child(handle_exception),
    "child_exits_with_success": lambda: in_child(lambda: spin_and_clean_up(lambda: sys.exit(0))),
    "ctrl_c_in_child_and_finally": lambda: in_child(lambda: spin_and_clean_up(send(signal.SIGINT))),
    "status_of_child_after_shutdown": lambda: in_child(lambda: status_after_shutdown(3)),
    "child_returns": lambda: in_child(lambda: KEPT.append(start())),
}

#: `multiprocessing` closes the standard input of its children.
GO = os.dup(0)
KEPT: list[Node] = []

if __name__ == "__main__":
    ENDS[sys.argv[1]]()

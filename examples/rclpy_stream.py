#!/usr/bin/env python3
"""A stream that ends, with rclpy on rmw_shoal. Run `rclpy_stream.py read`, and then `rclpy_stream.py write` beside it.

The writer sends ten numbers and finishes its stream. The reader prints the numbers, and then why the stream ended:
END_OF_STREAM, or BROKEN when the writer was killed before it finished. The folder `python` must be in PYTHONPATH."""
import contextlib
import sys
import time

import rclpy
import shoal
from rclpy.qos import QoSProfile
from std_msgs.msg import Int32

COUNT = 10
PROFILE = QoSProfile(depth=100)


def write(node):
    publisher = node.create_publisher(Int32, "stream", PROFILE)
    while publisher.get_subscription_count() == 0:
        time.sleep(0.01)
    for number in range(COUNT):
        publisher.publish(Int32(data=number))
    shoal.finish(publisher)


def read(node):
    subscription = node.create_subscription(Int32, "stream", lambda message: print(message.data, flush=True), PROFILE)
    while True:
        outcome, _ = shoal.wait(node, [subscription], timeout=30.0)
        if outcome == shoal.Outcome.READY:
            rclpy.spin_once(node, timeout_sec=0)
            continue
        event = shoal.take_stream_event(subscription)
        if event is None:
            print(outcome.name)
            return
        print(event.outcome.name, "of the topic" if event.publisher is None else f"behind sample {event.last_sequence}")
        if event.publisher is None:
            return


def main():
    if sys.argv[1:] not in (["read"], ["write"]):
        sys.exit(__doc__)
    rclpy.init()
    node = rclpy.create_node(f"stream_{sys.argv[1]}er")
    try:
        read(node) if sys.argv[1] == "read" else write(node)
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise
    node.destroy_node()
    # After a signal, a thread of rclpy may shut it down at the same time.
    with contextlib.suppress(RuntimeError):
        rclpy.try_shutdown()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

#!/usr/bin/env python3
"""Publishes a string on /chatter twice per second, until Ctrl-C. It uses only rclpy, so it runs on any RMW."""
import contextlib
import itertools

import rclpy
from std_msgs.msg import String


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("talker")
    publisher = node.create_publisher(String, "chatter", 10)
    numbers = itertools.count(1)

    def talk() -> None:
        message = String(data=f"hello {next(numbers)}")
        publisher.publish(message)
        print(f"sent: {message.data}", flush=True)

    node.create_timer(0.5, talk)
    print(f"talking on {rclpy.get_rmw_implementation_identifier()}", flush=True)
    try:
        rclpy.spin(node)
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise
    finally:
        # After a signal, a thread of rclpy may shut it down at the same time.
        with contextlib.suppress(RuntimeError):
            rclpy.try_shutdown()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

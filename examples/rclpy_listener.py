#!/usr/bin/env python3
"""Prints the strings on /chatter, until Ctrl-C. It uses only rclpy, so it runs on any RMW."""
import contextlib

import rclpy
from std_msgs.msg import String


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("listener")
    node.create_subscription(String, "chatter", lambda message: print(f"heard: {message.data}", flush=True), 10)
    print(f"listening on {rclpy.get_rmw_implementation_identifier()}", flush=True)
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

"""Draws a random goal for the cart twice a second. It sets no seed."""
import contextlib
import random

import rclpy
from std_msgs.msg import Float64


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("planner")
    goals = node.create_publisher(Float64, "goal", 1)
    node.create_timer(0.5, lambda: goals.publish(Float64(data=random.uniform(-0.5, 0.5))))
    try:
        rclpy.spin(node)
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

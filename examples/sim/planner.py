"""Draws a random goal for the cart twice a second. It sets no seed."""
import contextlib
import random

import rclpy
from rclpy.executors import ExternalShutdownException
from std_msgs.msg import Float64

if __name__ == "__main__":
    rclpy.init()
    node = rclpy.create_node("planner")
    goals = node.create_publisher(Float64, "goal", 1)
    node.create_timer(0.5, lambda: goals.publish(Float64(data=random.uniform(-0.5, 0.5))))
    with contextlib.suppress(KeyboardInterrupt, ExternalShutdownException):
        rclpy.spin(node)

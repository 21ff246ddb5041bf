#!/usr/bin/env python3
"""An ordinary rclpy node: it filters the distances on /range, and publishes its estimate on /smooth at 5 Hz."""
import contextlib

import rclpy
from rclpy.node import Node
from std_msgs.msg import Int32


class Smoother(Node):
    def __init__(self) -> None:
        super().__init__("smoother")
        self.gain = self.declare_parameter("gain", 0.2).value
        self.estimate = 0.0
        self.publisher = self.create_publisher(Int32, "smooth", 1)
        self.create_subscription(Int32, "range", self.update, 1)
        self.create_timer(0.2, self.report)

    def update(self, distance: Int32) -> None:
        self.estimate += self.gain * (distance.data - self.estimate)

    def report(self) -> None:
        self.publisher.publish(Int32(data=round(self.estimate)))


def main() -> None:
    rclpy.init()
    try:
        rclpy.spin(Smoother())
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

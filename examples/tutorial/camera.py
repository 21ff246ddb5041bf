#!/usr/bin/env python3
"""Publishes images of a white spot that moves, until Ctrl-C. Each frame is copied once, into shared memory."""
import contextlib
import itertools

import numpy
import rclpy
import shoal
from sensor_msgs.msg import Image

WIDTH, HEIGHT = 640, 480


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("camera")
    publisher = node.create_publisher(Image, "image", 10)
    positions = itertools.cycle(range(0, WIDTH, 10))

    def capture() -> None:
        x = next(positions)
        frame = numpy.zeros((HEIGHT, WIDTH, 3), numpy.uint8)
        frame[100, x] = 255
        shoal.publish(publisher, Image(height=HEIGHT, width=WIDTH, encoding="rgb8", step=3 * WIDTH), data=frame)
        print(f"drew the spot at {x}", flush=True)

    node.create_timer(0.2, capture)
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

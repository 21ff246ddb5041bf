#!/usr/bin/env python3
"""A detector that reads images zero-copy, with rclpy on rmw_shoal.

It finds the white spot in ten images of `rclpy_camera.py`. No image is copied, however many nodes read it."""
import contextlib

import numpy
import rclpy
import shoal
from sensor_msgs.msg import Image

COUNT = 10
# Where the spot is in the camera's last image.
LAST_SPOT = (450, 100)


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("detector")
    found = []

    def detect(image: Image) -> None:
        pixels = shoal.image_to_numpy(image)
        y, x = numpy.unravel_index(pixels[:, :, 0].argmax(), pixels.shape[:2])
        found.append((x, y))
        print(f"image {len(found)}: the spot is at {x}, {y}", flush=True)

    subscription = shoal.create_subscription(node, Image, "image", detect, COUNT, fields=["data"])
    try:
        while LAST_SPOT not in found:
            rclpy.spin_once(node)
        if len(found) < COUNT:
            print(f"{COUNT - len(found)} images are missing: `shoal why /image` finds the reason", flush=True)
    except Exception:
        # After a signal has shut rclpy down, any of its calls may raise an error.
        if rclpy.ok():
            raise
    node.destroy_subscription(subscription)
    node.destroy_node()
    # After a signal, a thread of rclpy may shut it down at the same time.
    with contextlib.suppress(RuntimeError):
        rclpy.try_shutdown()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

#!/usr/bin/env python3
"""Finds the white spot in the images of `camera.py`, until Ctrl-C. It receives the images zero-copy."""
import contextlib

import rclpy
import shoal
from sensor_msgs.msg import Image


def detect(image: Image) -> None:
    pixels = shoal.image_to_numpy(image)  # height x width x channels
    print(f"found the spot at {pixels[100, :, 0].argmax()}", flush=True)


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("detector")
    shoal.create_subscription(node, Image, "image", detect, 10, fields=["data"])
    print("waiting for images", flush=True)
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

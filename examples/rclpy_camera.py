#!/usr/bin/env python3
"""A camera driver whose images are copied once, with rclpy on rmw_shoal.

It sends ten images of a white spot that moves, once it has a subscriber. Run `rclpy_detector.py`, too."""
import contextlib
import sys
import time

import numpy
import rclpy
import shoal
from rclpy.signals import SignalHandlerOptions
from sensor_msgs.msg import Image

# All ten images may wait in the queue at once. At this size they fit a container's default /dev/shm of 64 MB.
WIDTH, HEIGHT, COUNT = 640, 480, 10


def main() -> None:
    rclpy.init(signal_handler_options=SignalHandlerOptions.NO)
    node = rclpy.create_node("camera")
    publisher = node.create_publisher(Image, "image", COUNT)
    print("the camera waits for a subscriber", file=sys.stderr, flush=True)
    while publisher.get_subscription_count() == 0:
        time.sleep(0.01)
    frame = numpy.zeros((HEIGHT, WIDTH, 3), numpy.uint8)
    image = Image(width=WIDTH, height=HEIGHT, encoding="rgb8", step=3 * WIDTH)
    for number in range(COUNT):
        frame[:] = 30
        frame[100:110, 50 * number:50 * number + 10] = 255
        image.header.stamp = node.get_clock().now().to_msg()
        # The frame belongs to the driver: the driver can draw into it again as soon as this returns.
        shoal.publish(publisher, image, data=frame)
    node.destroy_node()
    rclpy.shutdown()


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main()

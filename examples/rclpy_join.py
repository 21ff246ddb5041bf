#!/usr/bin/env python3
"""Where history ends and live messages begin, with rclpy on rmw_shoal. The folder `python` must be in PYTHONPATH.

A publisher sends three numbers before the subscription exists, and two after it. The subscription gets all five, and
join_bound() shows which of them are history. It needs Jazzy or newer, whose rclpy reports sequence numbers."""
import rclpy
import shoal
from rclpy.qos import QoSDurabilityPolicy, QoSProfile
from std_msgs.msg import Int32

LATCHED = QoSProfile(depth=10, durability=QoSDurabilityPolicy.TRANSIENT_LOCAL)


def main() -> None:
    rclpy.init()
    node = rclpy.create_node("join")
    publisher = node.create_publisher(Int32, "numbers", LATCHED)
    for number in range(1, 4):
        publisher.publish(Int32(data=number))
    subscription = node.create_subscription(Int32, "numbers", lambda _: None, LATCHED)
    for number in range(4, 6):
        publisher.publish(Int32(data=number))

    gid = shoal.source_lag(subscription)[0].publisher
    bound = shoal.join_bound(subscription, gid)
    while (taken := subscription.handle.take_message(Int32, False)) is not None:
        message, info = taken
        print(message.data, "history" if info["publication_sequence_number"] <= bound else "live")
    node.destroy_node()
    rclpy.shutdown()


if __name__ == "__main__":
    main()

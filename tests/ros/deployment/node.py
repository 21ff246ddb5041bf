"""A node of deploy.py. It publishes who it is, and keeps a file with what it has heard of all nodes."""
import contextlib
import json
import os
import sys
from pathlib import Path

import rclpy
from rclpy.executors import ExternalShutdownException
from std_msgs.msg import String


def main() -> None:
    name, report = sys.argv[1], Path(os.environ["HOME"]) / "heard.json"
    rclpy.init()
    node = rclpy.create_node(name)
    publisher = node.create_publisher(String, "roll_call", 10)
    # For each start of a service, the number of its messages that have arrived.
    heard: dict[str, int] = {}

    def hear(message: String) -> None:
        start = message.data.strip()
        heard[start] = heard.get(start, 0) + 1

    def tick() -> None:
        # A message of this size is stored outside of the publisher's ring.
        publisher.publish(String(data=os.environ["INVOCATION_ID"].ljust(20_000)))
        draft = report.with_suffix(".new")
        draft.write_text(json.dumps({"start": os.environ["INVOCATION_ID"], "uid": os.getuid(), "heard": heard}))
        draft.replace(report)

    node.create_subscription(String, "roll_call", hear, 30)
    node.create_timer(0.05, tick)
    with contextlib.suppress(KeyboardInterrupt, ExternalShutdownException):
        rclpy.spin(node)
    rclpy.try_shutdown()


if __name__ == "__main__":
    main()

"""The load under which links and bridges fail: each host publishes numbered messages, and reads those of the others."""
import time
from typing import Any

from rclpy.duration import Duration
from support import ros
from support.ros import UInt8MultiArray

from . import hear, spin_until, tell

#: A reader keeps so many messages, so that it loses none when the messages of an outage come at once.
READER_DEPTH = 60_000


def profiles(depth: int, short_depth: int) -> dict[str, Any]:
    """`map` has one message only. `state` changes all the time, and only its last value counts."""
    best_effort = ros.qos(depth, reliable=False)
    # So a part of each outage is lost, although the readers have room for all of it.
    best_effort.lifespan = Duration(seconds=8)
    return {"reliable": ros.qos(depth), "latched": ros.latched(depth), "best_effort": best_effort,
            "state": ros.latched(short_depth), "map": ros.latched(short_depth)}


def size(number: int) -> int:
    """Now and then a message is so long that Zenoh splits it."""
    return 100_000 if number % 200 == 0 else 500


class Reader:
    """Keeps the numbers of a topic in the order of their arrival, as runs `[first, last]`."""

    def __init__(self, topic: str, profile: Any) -> None:
        self.inbox = ros.Inbox(UInt8MultiArray, topic, profile, value=ros.whole)
        self.runs: list[list[int]] = []

    def take(self) -> list[list[int]]:
        # The callback has those that came while the node was spinning.
        taken, self.inbox.got = self.inbox.got + self.inbox.take_all(), []
        for found in taken:
            assert not isinstance(found, str), f"{self.inbox.subscription.topic_name}: {found}"
            if self.runs and self.runs[-1][1] + 1 == found[1]:
                self.runs[-1][1] += 1
            else:
                self.runs.append([found[1], found[1]])
        return self.runs


def talk(host: str, others: list[str], rate: int, depth: int) -> None:
    """Publishes between "begin" and "stop". Answers each word with what it has sent and received."""
    node = ros.start(f"load_{host}")
    publishers = {kind: ros.publisher(UInt8MultiArray, f"/{host}/{kind}", profile)
                  for kind, profile in profiles(depth, 1).items()}
    readers = {f"/{other}/{kind}": Reader(f"/{other}/{kind}", profile)
               for other in others for kind, profile in profiles(READER_DEPTH, READER_DEPTH).items()}

    def is_read(kind: str) -> bool:
        seen = {found.node_name for found in node.get_subscriptions_info_by_topic(f"/{host}/{kind}")}
        return seen >= {f"load_{other}" for other in others}

    spin_until(lambda: all(map(is_read, publishers)) and all(map(node.count_publishers, readers)), "the other hosts")
    publishers.pop("map").publish(ros.bulk(0, 0, size(0)))
    tell("matched")
    sent, due, publishing = 0, 0.0, False
    while True:
        word = hear(max(0.0, due - time.monotonic()) if publishing else None)
        if word or sent % 20 == 0:
            received = {topic: reader.take() for topic, reader in readers.items()}
        if word:
            publishing = word == "begin" or (publishing and word != "stop")
            tell({"sent": sent, "received": received})
            continue
        message = ros.bulk(0, sent, size(sent))
        for publisher in publishers.values():
            publisher.publish(message)
        sent, due = sent + 1, max(due + 1 / rate, time.monotonic())


def join_late(last: dict[str, int]) -> None:
    """Reads each of these latched topics up to that number, and tells what came."""
    ros.start("late")
    readers = {topic: Reader(topic, ros.latched(READER_DEPTH)) for topic in last}
    for topic, reader in readers.items():
        spin_until(lambda: any(run[1] == last[topic] for run in reader.take()), f"the history of {topic}")
    tell({topic: reader.take() for topic, reader in readers.items()})

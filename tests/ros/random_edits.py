"""Changes a zero-copy message and an ordinary one in the same way, publishes both, and compares what arrives.

usage: random_edits.py SEED COUNT. Prints the RMW on which they were equal."""
import array
import copy
import random
import sys
from typing import Any

import numpy
import shoal
from sensor_msgs.msg import LaserScan
from support import ros

NAMES = ("ranges", "intensities")


class Topic:
    """A publisher and its subscription. With `fields` both use the package `shoal`."""

    def __init__(self, node: Any, name: str, fields: list[str] | None) -> None:
        self.got: list[Any] = []
        self.fields, self.publisher = fields, node.create_publisher(LaserScan, name, 10)
        if fields is None:
            node.create_subscription(LaserScan, name, self.got.append, 10)
        else:
            shoal.create_subscription(node, msg_type=LaserScan, topic=name, callback=self.keep, qos_profile=10,
                                      fields=fields)
        assert ros.matched(self.publisher)

    async def keep(self, message: Any, info: Any) -> None:
        assert info["source_timestamp"] > 0
        self.got.append(message)

    def send(self, message: Any, **arrays: Any) -> Any:
        if self.fields is None:
            self.publisher.publish(message)
        else:
            shoal.publish(self.publisher, message, **arrays)
        assert ros.spin_until(lambda: bool(self.got))
        arrived = self.got.pop()
        for name in NAMES:
            value, is_view = getattr(arrived, name), name in (self.fields or ())
            assert type(value) is (numpy.ndarray if is_view else array.array), (name, type(value))
            assert memoryview(value).readonly == is_view
        return arrived


def edit(chance: random.Random, arrays: dict[str, Any], plain: Any) -> None:
    """Makes one change to the arrays that shoal.publish() gets, and to the ordinary message."""
    name, what, count = chance.choice(NAMES), chance.choice(["shorten", "grow", "swap", "copy"]), chance.randrange(3000)
    if what == "shorten":
        arrays[name] = arrays[name][count % 3:count]
        setattr(plain, name, getattr(plain, name)[count % 3:count])
    elif what == "grow":
        more = array.array("f", range(count))
        arrays[name] = numpy.concatenate([arrays[name], more])
        getattr(plain, name).extend(more)
    elif what == "swap":
        arrays["ranges"], arrays["intensities"] = arrays["intensities"], arrays["ranges"]
        plain.ranges, plain.intensities = plain.intensities, plain.ranges
    else:
        arrays[name] = copy.deepcopy(arrays[name])


def contents(message: Any) -> list[Any]:
    return [message.header.frame_id, *(getattr(message, name).tobytes() for name in NAMES)]


def main(seed: int, count: int) -> None:
    node, chance = ros.start("edits"), random.Random(seed)
    control = Topic(node, "control", None)
    topics = [Topic(node, "both", list(NAMES)), Topic(node, "one", ["intensities"])]
    message, plain = LaserScan(), LaserScan()
    for number in range(count):
        own, before = {name: getattr(message, name) for name in NAMES}, contents(message)[1:]
        arrays = dict(own)
        for _ in range(chance.randrange(3)):
            edit(chance, arrays, plain)
        sent = chance.choice([message, copy.copy(message), copy.deepcopy(message)])
        sent.header.frame_id = plain.header.frame_id = "f" * chance.randrange(2000)
        changed = {name: value for name, value in arrays.items() if value is not own[name]}
        expected = contents(control.send(plain))
        arrived = [topic.send(sent, **changed) for topic in chance.choices(topics, k=2)]
        assert [contents(one) for one in arrived] == [expected] * 2, f"message {number} arrived with other contents"
        assert contents(sent)[1:] == before, f"publishing has changed message {number}"
        message = chance.choice(arrived)
    print(ros.identifier())
    ros.finish()


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))

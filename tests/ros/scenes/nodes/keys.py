"""A node for topics with keys, which a scene controls like that of agent.py. A message is a pair `[key, value]`."""
import os
from typing import Any, Callable

from rclpy.duration import Duration
from rclpy.event_handler import SubscriptionEventCallbacks
from support import ros
from test_msgs.msg import ComplexNestedKey, KeyedLong, KeyedString, NonKeyedWithNestedKey

from . import hear, tell
from .agent import NeverExecuted, profile


def keyed_string(key: int, value: int) -> Any:
    """The key has 12 bytes, so no padding follows it. With padding, the key hash of the bridge differs from that of a
    native publisher: see "its key fields have padding" in docs/reference/log-messages.md."""
    return KeyedString(key=f"sensor {key:04}", value=str(value))


def nested_key(key: int, value: int) -> Any:
    """Each of the three key fields has one bit of `key`. The nested field that is no key has the value, too."""
    nested = NonKeyedWithNestedKey(nested_data=keyed_string(key // 2 % 2, value), some_int=key // 4)
    return ComplexNestedKey(uint32_key=key % 2, nested_keys=nested, float64_value=float(value))


def of_keyed_string(message: Any) -> list[int]:
    return [int(message.key.split()[1]), int(message.value)]


def of_nested_key(message: Any) -> list[int]:
    middle, value = of_keyed_string(message.nested_keys.nested_data)
    return [message.uint32_key + 2 * middle + 4 * message.nested_keys.some_int, value]


#: For each type: its class, and the conversions from a pair and to a pair.
TYPES: dict[str, tuple[Any, Callable[[int, int], Any], Callable[[Any], list[int]]]] = {
    "string": (KeyedString, keyed_string, of_keyed_string),
    "long": (KeyedLong, lambda key, value: KeyedLong(key=key, value=value), lambda m: [m.key, m.value]),
    "nested": (ComplexNestedKey, nested_key, of_nested_key),
    "unkeyed": (NonKeyedWithNestedKey, lambda key, value: NonKeyedWithNestedKey(nested_data=keyed_string(key, value)),
                lambda m: of_keyed_string(m.nested_data)),
}


class Agent:
    """A topic's name begins with its type, as in `/long/a`. Subscriptions take only when the scene asks."""

    def __init__(self, name: str) -> None:
        self.node = ros.start(name)
        self.publishers: dict[str, Any] = {}
        self.inboxes: dict[str, ros.Inbox] = {}

    def advertise(self, name: str, topic: str, qos: dict[str, Any]) -> None:
        self.publishers[name] = ros.publisher(TYPES[topic.split("/")[1]][0], topic, profile(**qos))

    def publish(self, name: str, pairs: list[list[int]]) -> None:
        publisher = self.publishers[name]
        for key, value in pairs:
            publisher.publish(TYPES[publisher.topic_name.split("/")[1]][1](key, value))

    def matched(self, name: str) -> int:
        return int(self.publishers[name].get_subscription_count())

    def acknowledged(self, name: str) -> bool:
        return bool(self.publishers[name].wait_for_all_acked(Duration(seconds=float(os.environ["PATIENCE"]))))

    def subscribe(self, name: str, topic: str, qos: dict[str, Any]) -> None:
        kind, _, to_pair = TYPES[topic.split("/")[1]]
        events = SubscriptionEventCallbacks(message_lost=lambda _: None, use_default_callbacks=False)
        self.inboxes[name] = ros.Inbox(kind, topic, profile(**qos), to_pair, callback_group=NeverExecuted(),
                                       event_callbacks=events)

    def sources(self, name: str) -> int:
        return int(self.inboxes[name].subscription.get_publisher_count())

    def take(self, name: str) -> list[list[int]]:
        """All messages that the subscription has taken so far."""
        inbox = self.inboxes[name]
        inbox.got += inbox.take_all()
        return list(inbox.got)

    def lost(self, name: str) -> int:
        (handler,) = self.inboxes[name].subscription.event_handlers
        handler._ready_to_take_data = True
        return int(handler.take_data().total_count)


def obey(name: str) -> None:
    agent = Agent(name)
    while True:
        method, *arguments = hear()
        tell(getattr(agent, method)(*arguments))

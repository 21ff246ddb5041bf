"""The nodes of scenes/slow_links.py."""
import itertools
import time

from support import ros
from support.ros import String, UInt8MultiArray

from . import spin_until, tell

IMAGES = ros.qos(1, reliable=False)


def send(name: str, rate: int, listeners: int, has_camera: bool) -> None:
    """Publishes numbered commands with their time for so many listeners, and ten images of 200 kB a second."""
    node = ros.start(name)
    if listeners:
        commands = ros.publisher(String, "command")
        spin_until(lambda: commands.get_subscription_count() == listeners, "the listeners")
    if has_camera:
        images = ros.publisher(UInt8MultiArray, "image", IMAGES)
        spin_until(images.get_subscription_count, "the viewer")
        image = ros.bulk(0, 0, 200_000)
        node.create_timer(0.1, lambda: images.publish(image))
    if listeners:
        numbers = itertools.count()
        node.create_timer(1 / rate, lambda: commands.publish(String(data=f"{next(numbers)} {time.monotonic()}")))
    ros.spin_for_ever()


def receive(name: str, count: int, is_viewer: bool) -> None:
    """Tells the numbers and the ages of so many commands, and how many images have arrived meanwhile."""
    def note(command: String) -> None:
        number, sent = command.data.split()
        numbers.append(int(number))
        ages.append(time.monotonic() - float(sent))

    node = ros.start(name)
    numbers: list[int] = []
    ages: list[float] = []
    images = ros.Inbox(UInt8MultiArray, "image", IMAGES, value=lambda _: None).got if is_viewer else []
    if count:
        node.create_subscription(String, "command", note, count)
        spin_until(lambda: len(ages) >= count, "the commands")
        tell({"numbers": numbers[:count], "ages": ages[:count], "images": len(images)})
    ros.spin_for_ever()

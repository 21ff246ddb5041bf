"""Compares what a bridge has delivered with what plain Fast DDS has delivered on an equal network."""
import itertools
from collections.abc import Iterator
from statistics import mean
from typing import NamedTuple

from .record import Reader, Record

#: The goals for a bridge in each network, compared with plain Fast DDS. Times are in seconds.
EXTRA_GAP = 0.3
EXTRA_AGE = 0.2
IMAGES_FACTOR = 0.9
BYTES_FACTOR = 1.5

#: A command that is younger than this is not stale, however fast Fast DDS was.
FRESH_COMMAND = 1.0

#: A bridge has this long to notice that UDP is limited. It then has to deliver this share of the images through TCP.
UDP_LIMIT_DELAY = 6
TCP_SHARE = 0.9


def broken_promises(record: Record, has_tcp_for_udp: bool) -> Iterator[str]:
    """What has to hold in each run, whatever Fast DDS does. `has_tcp_for_udp`: UDP is limited, and TCP is not."""
    for reader in record.readers:
        received = [sent for sent, _ in reader.arrivals]
        if reader.depth == 0 and (missed := record.missed(reader, min(received), max(received))):
            yield f"a reliable KEEP_ALL subscription has missed {len(missed)} messages of {reader.topic}"
        if has_tcp_for_udp and reader.topic == "image":
            begin = record.begin + UDP_LIMIT_DELAY
            sent = sum(begin < time < record.end for time in record.sent["image"])
            if len(missed := record.missed(reader, begin, record.end)) > (1 - TCP_SHARE) * sent:
                yield f"{len(missed)} of {sent} images are lost, although TCP passes"


class Viewer(NamedTuple):
    #: Its host, and whether it is reliable.
    kind: tuple[str, bool]
    images: float
    #: How old the image on its screen is, on average over time.
    age: float

    @staticmethod
    def of(reader: Reader, begin: float, end: float) -> "Viewer":
        shown = max((sent for sent, arrived in reader.arrivals if arrived <= begin), default=begin)
        changes = [(sent, arrived) for sent, arrived in reader.arrivals if begin < arrived < end]
        since = begin
        area = 0.0
        for sent, arrived in [*changes, (end, end)]:
            area += (arrived - since) * ((arrived + since) / 2 - shown)
            shown = max(shown, sent)
            since = arrived
        images = len({sent for sent, _ in reader.arrivals if begin <= sent < end})
        return Viewer((reader.host, reader.is_reliable), images, area / (end - begin))

    @staticmethod
    def worst_off(viewers: list["Viewer"]) -> list["Viewer"]:
        """For each kind, the averages of the viewer with the fewest images, of the two with the fewest, and so on.

        Chance decides which viewer a full queue hits. And an equal share is no worse than all images for one viewer."""
        averages = []
        for kind, equals in itertools.groupby(sorted(viewers), lambda viewer: viewer.kind):
            group = []
            for viewer in equals:
                group.append(viewer)
                averages.append(Viewer(kind, mean(it.images for it in group), mean(it.age for it in group)))
        return averages


class Delivery(NamedTuple):
    #: The longest time without a command or without odometry, and the age of the oldest one that has arrived.
    gap: float
    oldest_command: float
    viewers: list[Viewer]
    sent_bytes: int

    @staticmethod
    def of(record: Record) -> "Delivery":
        begin, end = record.begin, record.end
        gap = 0.0
        oldest = 0.0
        for topic in ("cmd_vel", "odom"):
            # A reboot replaces a reader.
            arrivals = [it for reader in record.readers_of(topic) for it in reader.arrivals if begin < it[1] < end]
            times = [begin, *sorted(arrived for _, arrived in arrivals), end]
            gap = max(gap, *(later - earlier for earlier, later in zip(times, times[1:])))
            oldest = max([oldest, *(arrived - sent for sent, arrived in arrivals)])
        viewers = sorted(Viewer.of(it, begin, end) for it in record.readers_of("image") if not it.was_killed)
        return Delivery(gap, oldest, viewers, record.sent_bytes)

    @property
    def remote_images(self) -> float:
        return sum(viewer.images for viewer in self.viewers if viewer.kind[0] != "robot")

    def misses(self, control: "Delivery") -> list[str]:
        pairs = list(zip(Viewer.worst_off(self.viewers), Viewer.worst_off(control.viewers), strict=True))
        goals = {
            "gap": self.gap <= control.gap + EXTRA_GAP,
            "stale": self.oldest_command <= max(control.oldest_command + EXTRA_GAP, FRESH_COMMAND),
            "images": all(own.images >= IMAGES_FACTOR * other.images for own, other in pairs),
            "age": all(own.age <= other.age + EXTRA_AGE for own, other in pairs),
            "bytes": self.sent_bytes * control.remote_images <= BYTES_FACTOR * control.sent_bytes * self.remote_images,
        }
        return [name for name, is_met in goals.items() if not is_met]

    def __str__(self) -> str:
        viewers = ", ".join(f"{viewer.images} ({viewer.age:.2f} s)" for viewer in self.viewers)
        return (f"gap {self.gap:.2f} s, oldest command {self.oldest_command:.2f} s, images {viewers}, "
                f"{self.sent_bytes / 1e6:.1f} MB")

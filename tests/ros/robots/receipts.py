"""What the nodes of a robot receive, by their own records. Times are in seconds of CLOCK_MONOTONIC."""
import collections
import json
import os
import struct
import time
from pathlib import Path
from typing import Any, NamedTuple

#: The variable that names the file to which all nodes of a robot append. Without it they record nothing.
VARIABLE = "ROBOT_RECEIPTS"

#: A timer or a message that is later than this is recorded.
LATE = 0.1

#: A stream has changed if its rate is outside of these multiples, and one of the two counts is at least `FEW`.
SAME_RATE = (0.55, 1.8)
FEW = 4

#: A stamp is wrong if it is further from the clock.
MAX_OFFSET = 2

#: A node, a topic or service, and what the node has received on it.
Kind = tuple[str, str, str]


def header(message: Any) -> tuple[str, float] | None:
    """The frames and the stamp. A message of tf arrives as bytes, and has one transform."""
    if isinstance(message, bytes):
        seconds, length = struct.unpack_from("<i4xI", message, 8)
        child = 20 + length + -length % 4
        [child_length] = struct.unpack_from("<I", message, child)
        return repr(message[20:20 + length] + message[child + 4:child + 4 + child_length]), seconds + 0.5
    if hasattr(message, "header"):
        return message.header.frame_id, message.header.stamp.sec + 0.5
    return None


class ReceiptWriter:
    def __init__(self, node: str) -> None:
        self.node = node
        path = os.environ.get(VARIABLE)
        self.file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT) if path else None

    def write(self, *fields: object) -> None:
        if self.file is not None:
            os.write(self.file, json.dumps([time.monotonic(), *fields]).encode() + b"\n")

    def add(self, name: str, content: str) -> None:
        self.write("stream", self.node, name, content)

    def add_message(self, topic: str, message: Any, is_latched: bool) -> None:
        if self.file is None:
            return
        frames, stamp = header(message) or ("", time.time())
        if is_latched:
            self.write("latched", self.node, topic, frames)
        else:
            self.add(topic, frames + " with a wrong stamp" * (abs(time.time() - stamp) > MAX_OFFSET))

    def add_delay(self, seconds: float) -> None:
        if seconds >= LATE:
            self.write("delay", seconds)


class Receipts(NamedTuple):
    seconds: float
    streams: collections.Counter[Kind]
    latched: set[Kind]
    #: Of all delays that have ended since the period began.
    longest_delay: float
    #: When the last of the streams and latched messages in the file has begun to arrive.
    complete_at: float

    @staticmethod
    def read(path: Path, begin: float, end: float, viewers: set[str]) -> "Receipts":
        """The streams between two times, and all latched messages in the file."""
        lines = [json.loads(line) for line in path.read_bytes().split(b"\n")[:-1]]
        own = [line for line in lines if line[2] not in viewers]
        streams = collections.Counter(tuple(it[2:]) for it in own if it[1] == "stream" and begin <= it[0] <= end)
        latched = {tuple(it[2:]) for it in own if it[1] == "latched"}
        delays = [it[2] for it in lines if it[1] == "delay" and it[0] >= begin]
        first_times = {tuple(it[2:]): it[0] for it in reversed(own) if it[1] != "delay"}
        return Receipts(end - begin, streams, latched, max(delays, default=0), max(first_times.values(), default=0))

    def changes(self, healthy: "Receipts") -> list[Kind]:
        def has_changed(kind: Kind) -> bool:
            count, usual = self.streams[kind], healthy.streams[kind] * self.seconds / healthy.seconds
            return max(count, usual) >= FEW and not SAME_RATE[0] * usual <= count <= SAME_RATE[1] * usual
        return sorted({*filter(has_changed, self.streams + healthy.streams), *(self.latched ^ healthy.latched)})

"""Writes and reads bags with the stock library `mcap`. It runs in the environment of `readers.py`, without ROS.

Each line of its input is a JSON list: `write` or `read`, and the arguments of that function."""
import functools
import io
import json
import struct
import sys
from pathlib import Path
from typing import Any

from mcap.exceptions import EndOfFile
from mcap.reader import make_reader
from mcap.records import Channel, Message, Metadata
from mcap.stream_reader import StreamReader
from mcap.writer import CompressionType, Writer

from . import payload

SECOND = 1_000_000_000


def write(path: str, topic: str, size: int, numbers: list[int]) -> None:
    with open(path, "wb") as file:
        writer = Writer(file, compression=CompressionType.NONE)
        writer.start("ros2")
        schema = writer.register_schema("std_msgs/msg/UInt8MultiArray", "ros2msg", b"")
        channel = writer.register_channel(topic, "cdr", schema)
        for number in numbers:
            time = 1000 * SECOND + number * 1000
            writer.add_message(channel, time, payload.serialize(number, size), time)
        writer.finish()


@functools.cache
def read_growing(path: Path, _size: int, topic: str) -> dict[str, Any]:
    channels = set()
    found: dict[str, Any] = {"repeated": 0, "messages": []}
    # The library accepts a short read. If the file then grew, it would take the middle of a record for the next one.
    with io.BytesIO(path.read_bytes()) as file:
        try:
            for record in StreamReader(file).records:
                if isinstance(record, Metadata):
                    found["repeated"] += int(record.metadata.get("repeated", 0))
                elif isinstance(record, Channel) and record.topic == topic:
                    channels.add(record.id)
                elif isinstance(record, Message) and record.channel_id in channels:
                    found["messages"].append(payload.deserialize(record.data))
        except (EndOfFile, struct.error):
            pass
    return found


def read_closed(path: Path, topic: str) -> dict[str, Any]:
    with path.open("rb") as file:
        reader = make_reader(file, validate_crcs=True)
        return {"repeated": sum(int(record.metadata.get("repeated", 0)) for record in reader.iter_metadata()),
                "messages": [payload.deserialize(message.data) for _, _, message in reader.iter_messages([topic])]}


def read(folder: str, topic: str, is_closed: bool) -> list[dict[str, Any]]:
    """The messages of each file. A closed bag is read as other programs do: by its index, in the order of log time."""
    paths = sorted(Path(folder).glob("*.mcap"), key=lambda path: int(path.stem.rpartition("_")[2]))
    if is_closed:
        return [read_closed(path, topic) for path in paths]
    return [read_growing(path, path.stat().st_size, topic) for path in paths]


if __name__ == "__main__":
    for line in sys.stdin:
        command, *arguments = json.loads(line)
        function: Any = {"write": write, "read": read}[command]
        print(json.dumps(function(*arguments)), flush=True)

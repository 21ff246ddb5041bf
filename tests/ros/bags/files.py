"""Writes, damages and reads the files of a bag, with stock libraries."""
import collections
import contextlib
import io
import json
import random
import sqlite3
import struct
import zlib
from pathlib import Path
from typing import Any, NamedTuple

from combinations import payload
from mcap.data_stream import ReadDataStream
from mcap.opcode import Opcode
from mcap.reader import make_reader
from mcap.records import Channel, Chunk, ChunkIndex, Metadata
from mcap.records import Message as McapMessage
from mcap.stream_reader import MAGIC_SIZE, StreamReader, breakup_chunk
from mcap.writer import CompressionType, IndexType, Writer
from rosbags.rosbag2 import Reader

from .plan import SECOND, Message, Plan, Topic

TYPE = "std_msgs/msg/UInt8MultiArray"

#: The tables that the rosbag2 of Humble creates.
TABLES = """
PRAGMA synchronous = OFF;
CREATE TABLE topics(id INTEGER PRIMARY KEY, name TEXT, type TEXT, serialization_format TEXT, offered_qos_profiles TEXT);
CREATE TABLE messages(id INTEGER PRIMARY KEY, topic_id INTEGER, timestamp INTEGER, data BLOB);
CREATE INDEX timestamp_idx ON messages (timestamp ASC);
"""

ATTACHMENT = b"fx: 525.0, fy: 525.0"

#: The files of a bag, in their order, each with its messages.
Files = dict[Path, list[Message]]


class Found(NamedTuple):
    """A message that the stock reader has found."""
    topic: str
    log_time: int
    publish_time: int
    data: bytes


def contents(message: Message) -> bytes:
    return payload.serialize(message.number, message.size)


def profiles(topic: Topic) -> str:
    seconds, nanoseconds = divmod(topic.lifespan, SECOND)
    return (f"- history: 1\n  depth: {topic.history or 10}\n  reliability: 1\n"
            f"  durability: {1 if topic.history else 2}\n  lifespan:\n    sec: {seconds}\n    nsec: {nanoseconds}\n"
            "  deadline: {sec: 0, nsec: 0}\n  liveliness: 1\n  liveliness_lease_duration: {sec: 0, nsec: 0}\n"
            "  avoid_ros_namespace_conventions: false")


def write_mcap(path: Path, plan: Plan, topics: list[Topic], messages: list[Message]) -> None:
    with path.open("wb") as file:
        indexes = IndexType.CHUNK if plan.damage == "no message indexes" else IndexType.ALL
        writer = Writer(file, 100_000, CompressionType[plan.storage.upper()], indexes,
                        enable_crcs=plan.has_chunk_checksums, enable_data_crcs=not plan.has_chunk_checksums)
        writer.start("ros2")
        schema = writer.register_schema(TYPE, "ros2msg", b"")
        channels = {topic: writer.register_channel(topic.name, "cdr", schema, {"offered_qos_profiles": profiles(topic)})
                    for topic in topics}
        for message in messages:
            writer.add_message(channels[message.topic], message.time, contents(message), message.time)
        if plan.damage == "attachment":
            writer.add_attachment(0, 0, "camera.yaml", "text/yaml", ATTACHMENT)
        writer.finish()
    # rosbag2_storage_mcap sets `noChunkCRC` by default, but `noSummaryCRC` only in its preset without chunks. So the
    # summary has a checksum even if the chunks have none. This writer has one switch for both.
    data = path.read_bytes()
    (summary,) = struct.unpack_from("<Q", data, len(data) - 28)
    path.write_bytes(data[:-12] + struct.pack("<I", zlib.crc32(data[summary:-12])) + data[-8:])


def write_sqlite(path: Path, topics: list[Topic], messages: list[Message]) -> None:
    with contextlib.closing(sqlite3.connect(path)) as database:
        database.executescript(TABLES)
        rows = [(number, topic.name, TYPE, profiles(topic)) for number, topic in enumerate(topics)]
        database.executemany("INSERT INTO topics VALUES (?, ?, ?, 'cdr', ?)", rows)
        stored = ((topics.index(message.topic), message.time, contents(message)) for message in messages)
        database.executemany("INSERT INTO messages VALUES (NULL, ?, ?, ?)", stored)
        database.commit()


def write_file(path: Path, plan: Plan, messages: list[Message]) -> None:
    topics = list(dict.fromkeys(message.topic for message in plan.messages))
    path.unlink(missing_ok=True)
    if plan.storage == "sqlite3":
        write_sqlite(path, topics, messages)
    else:
        write_mcap(path, plan, topics, messages)


def totals(messages: list[Message], factor: int = 1) -> dict[str, object]:
    return {"starting_time": {"nanoseconds_since_epoch": messages[0].time},
            "duration": {"nanoseconds": messages[-1].time - messages[0].time}, "message_count": factor * len(messages)}


def rewrite(metadata: dict[str, Any], kind: str) -> None:
    if kind == "no storage identifier":
        metadata["storage_identifier"] = ""
    elif kind == "no start time":
        del metadata["starting_time"]
    elif kind == "no topics":
        metadata["topics_with_message_count"] = []
    elif kind == "other folder":
        metadata["relative_file_paths"] = [f"old/{name}" for name in metadata["relative_file_paths"]]


def write(folder: Path, plan: Plan) -> Files:
    folder.mkdir()
    is_sqlite = plan.storage == "sqlite3"
    counts = collections.Counter(message.topic for message in plan.messages)
    files = {}
    for part in range(plan.file_count):
        first, end = (len(plan.messages) * bound // plan.file_count for bound in (part, part + 1))
        path = folder / f"drive_{part}.{'db3' if is_sqlite else 'mcap'}"
        files[path] = plan.messages[first:end]
        write_file(path, plan, files[path])
    if plan.has_metadata:
        factor = 2 if plan.has_wrong_file_counts else 1
        topics = [{"topic_metadata": {"name": topic.name, "type": TYPE, "serialization_format": "cdr",
                                      "offered_qos_profiles": profiles(topic)}, "message_count": count}
                  for topic, count in counts.items()]
        metadata = {"version": 5, "storage_identifier": "sqlite3" if is_sqlite else "mcap", **totals(plan.messages),
                    "topics_with_message_count": topics, "relative_file_paths": [path.name for path in files],
                    "compression_format": "", "compression_mode": "",
                    "files": [{"path": path.name, **totals(messages, factor)} for path, messages in files.items()]}
        rewrite(metadata, plan.damage)
        (folder / "metadata.yaml").write_text(json.dumps({"rosbag2_bagfile_information": metadata}))
    return files


def damage(path: Path, kind: str, draw: random.Random) -> range:
    """Returns the bytes that are lost or changed. The first 100 stay, by which programs know the format."""
    data = bytearray(path.read_bytes())
    at = draw.choice([place for place in draw.sample(range(100, len(data)), 200) if data[place]])
    changed = {"zeros": range(at, min(at + 512, len(data))), "bit": range(at, at + 1)}.get(kind, range(at, len(data)))
    if kind == "missing":
        path.unlink()
        return range(len(data))
    if kind == "cut":
        del data[at:]
    elif kind == "bit":
        data[at] ^= 1 << draw.randrange(8)
    else:
        data[changed.start:changed.stop] = bytes(len(changed))
    path.write_bytes(data)
    return changed


def read(path: Path) -> tuple[list[Found], int]:
    """The messages of an MCAP file with right checksums, and how many of the first ones repeat earlier messages."""
    topics = {}
    found = []
    repeated = 0
    with path.open("rb") as file:
        for record in StreamReader(file, validate_crcs=True).records:
            if isinstance(record, Channel):
                topics[record.id] = record.topic
            elif isinstance(record, McapMessage):
                found.append(Found(topics[record.channel_id], record.log_time, record.publish_time, record.data))
            elif isinstance(record, Metadata) and record.name == "shoal":
                repeated = int(record.metadata["repeated"])
    return found, repeated


def read_bag(folder: Path) -> list[bytes]:
    """The messages that `rosbags` finds through metadata.yaml and the indexes."""
    with Reader(folder) as reader:
        return [bytes(data) for _, _, data in reader.messages()]


def count_with_checksum(path: Path) -> int:
    """How many messages of an MCAP file, which may be truncated, are covered by a checksum."""
    total = covered = 0
    file = io.BytesIO(path.read_bytes()[MAGIC_SIZE:])
    while len(head := file.read(9)) == 9:
        opcode, length = struct.unpack("<BQ", head)
        body = file.read(length)
        if len(body) < length:
            break
        if opcode == Opcode.CHUNK:
            chunk = Chunk.read(ReadDataStream(io.BytesIO(body)))
            count = sum(isinstance(record, McapMessage) for record in breakup_chunk(chunk))
            total += count
            covered += count if chunk.uncompressed_crc else 0
        elif opcode == Opcode.DATA_END and any(body):
            return total
    return covered


def chunks(path: Path) -> list[ChunkIndex]:
    with path.open("rb") as file:
        summary = make_reader(file).get_summary()
        return list(summary.chunk_indexes)


def attachments(path: Path) -> list[bytes]:
    with path.open("rb") as file:
        return [attachment.data for attachment in make_reader(file).iter_attachments()]


def has_time_of(chunk: ChunkIndex, message: Message) -> bool:
    return bool(chunk.message_start_time <= message.time <= chunk.message_end_time)


def has_checksum(path: Path, chunk: ChunkIndex) -> bool:
    with path.open("rb") as file:
        # The opcode, the length, two times and a size come first.
        file.seek(chunk.chunk_start_offset + 33)
        return any(file.read(4))

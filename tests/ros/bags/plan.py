"""Draws a bag as a robot leaves it, and what happens to that bag."""
import random
from collections.abc import Iterator
from typing import NamedTuple

SECOND = 1_000_000_000
MILLISECOND = 1_000_000

#: The log time at which each bag begins, and its length.
BEGIN = 1_700_000_000 * SECOND
LENGTH = 10 * SECOND

#: How other tools have rewritten bags, so that stock readers refuse them or find no messages. No message is damaged.
REWRITES = ["no storage identifier", "no start time", "no topics", "other folder", "no message indexes"]


class Topic(NamedTuple):
    name: str
    #: How many messages a late joiner gets. 0: the topic is volatile.
    history: int = 0
    #: In nanoseconds. 0: the messages never expire.
    lifespan: int = 0


class Message(NamedTuple):
    #: The position of the message in the playback, which is also part of its contents.
    number: int
    topic: Topic
    time: int
    size: int


class Plan(NamedTuple):
    messages: list[Message]
    #: "sqlite3", or the compression of the chunks of MCAP files.
    storage: str
    #: Without them, an MCAP file has one checksum for all its data.
    has_chunk_checksums: bool
    file_count: int
    has_metadata: bool
    #: Releases of rosbag2 have listed too many messages for each file, but the right totals.
    has_wrong_file_counts: bool
    #: Empty for a bag without damage.
    damage: str
    #: How the recorder of the playback behaves, and its options.
    recorder: str
    options: list[str]
    #: The user has put files into the folders of the bags, and a comment into their metadata.
    has_belongings: bool = False

    def describe(self) -> str:
        facts = {**self._asdict(), "messages": len(self.messages)}
        return ", ".join(f"{name}={value}" for name, value in facts.items())


def steady(topic: Topic, period_ms: int, size: int) -> Iterator[tuple[int, Topic, int]]:
    return ((time, topic, size) for time in range(0, LENGTH, period_ms * MILLISECOND))


def markers(draw: random.Random) -> Iterator[tuple[int, Topic, int]]:
    topic = Topic("/markers")
    yield 0, topic, draw.choice([300_000, 3_000_000])
    for second in draw.sample(range(1, 10), 2):
        yield from [(second * SECOND, topic, 40)] * 300


def draw_messages(draw: random.Random, is_small: bool) -> list[Message]:
    """The messages of some of the usual sources. A source yields a time, a topic and a size for each message."""
    sources = [
        steady(Topic("/imu"), 50, 330),
        # Fast DDS makes a publisher with the system's default QoS TRANSIENT_LOCAL.
        steady(Topic("/joint_states", draw.choice([1, 10])), 50, 200),
        steady(Topic("/tf_static", 1), 60_000, 900),
        steady(Topic("/rosout", 1000, 2 * SECOND), 300, 150),
        steady(Topic("/status", 5, 60 * MILLISECOND), 100, 60),
        steady(Topic("/cmd_vel", 0, 5 * MILLISECOND), 200, 50),
    ]
    if not is_small:
        period, size = draw.choice([(500, 160_000), (500, 160_000), (2000, 1_000_000), (3000, 9_000_000)])
        camera = steady(Topic("/image"), 250, draw.choice([100_000, 100_000, 900_000]))
        sources += [steady(Topic("/map", 1), period, size), camera, markers(draw)]
    chosen = [steady(Topic("/scan"), 100, 5000), *(source for source in sources if draw.random() < 0.5)]
    sent = sorted((message for source in chosen for message in source), key=lambda message: message[0])
    return [Message(number, topic, BEGIN + time, size) for number, (time, topic, size) in enumerate(sent)]


def draw_plan(draw: random.Random) -> Plan:
    storage = draw.choice(["none", "none", "lz4", "zstd", "sqlite3", "sqlite3"])
    file_count = draw.choice([1, 1, 2, 5, 20])
    has_metadata = draw.random() < (0.6 if file_count == 1 else 0.9)
    damages = ["cut", "running writer"]
    if file_count > 1 and has_metadata:
        damages += ["missing", "only zeros"]
    if has_metadata:
        rewrites = [kind for kind in REWRITES if storage != "sqlite3" or kind != "no message indexes"]
        damages += ["fewer messages", draw.choice(["all missing", *rewrites])]
    if storage != "sqlite3":
        # SQLite has no checksums, so no program can notice these.
        damages += ["zeros", "zeros at the end", "bit", "attachment"]
    damage = draw.choice(damages) if draw.random() < 0.35 else ""
    recorder = "early" if damage else draw.choice(["early", "late", "pauses", "stalls"] * 3 + ["splits"])
    options = draw.choice([[], [], ["--max-size=1M"], ["--max-duration=0.05"], ["--compression=lz4"]])
    messages = draw_messages(draw, is_small=recorder == "splits")
    return Plan(messages, storage, draw.random() < 0.8, file_count, has_metadata, draw.random() < 0.2, damage, recorder,
                options, has_belongings=draw.random() < 0.5)


def late_start_plans() -> list[Plan]:
    """A map that is often replaced: once with a lifespan, and once in loose files."""
    def maps(lifespan: int) -> list[Message]:
        sent = steady(Topic("/map", 1, lifespan), 200, 160_000)
        return [Message(number, topic, BEGIN + time, size) for number, (time, topic, size) in enumerate(sent)]
    plan = Plan(maps(3600 * SECOND), "none", has_chunk_checksums=True, file_count=1, has_metadata=True,
                has_wrong_file_counts=False, damage="", recorder="early", options=[])
    return [plan, plan._replace(messages=maps(0), file_count=20, has_metadata=False)]


def played_from(start: int, messages: list[Message]) -> list[Message]:
    """What a playback from this log time on has to publish."""
    latched = []
    for topic in {message.topic for message in messages if message.topic.history}:
        earlier = [message for message in messages if message.topic == topic and message.time < start]
        newest = earlier[-topic.history:]
        latched += [message for message in newest if not topic.lifespan or start - message.time < topic.lifespan]
    return sorted(latched) + [message for message in messages if message.time >= start]

"""Captures that `shoal` and programs that nobody here wrote exchange."""
import glob
import json
import os
import random
import subprocess
import time
from typing import Any

from std_msgs.msg import Int32
from support import ros, shoal, specimen
from support.case import Skip, case

# Its strings are wide. The readers cannot decode them.
UNREADABLE = "/test_msgs_msg_WStrings"


def run(script: str, *arguments: str) -> str:
    """What a script prints that runs programs of others."""
    python = os.environ.get("SHOAL_READERS")
    if not python:
        raise Skip("no readers of bags: SHOAL_READERS is not set")
    path = os.path.join(os.path.dirname(__file__), "..", script)
    variables = {name: value for name, value in os.environ.items() if name not in ("LD_PRELOAD", "PYTHONPATH")}
    # The watchdog of the case ends this, if need be.
    done = subprocess.run([python, path, *arguments], env=variables, capture_output=True, text=True)
    assert done.returncode == 0, f"{script} {arguments[0]} fails: {done.stderr[-1500:]}"
    return done.stdout


def read(reader: str, *bags: str) -> list[list[list[Any]]]:
    """The messages of each bag: topic, time and content."""
    return [json.loads(line) for line in run("readers.py", reader, *bags).splitlines()]


@case(interop=True)
def other_programs_read_every_type_of_message_from_a_bag_as_it_was_sent(t: Any) -> None:
    def talker(me: Any) -> None:
        ros.start("talker")
        chance, sent, keep = random.Random(1), {}, []
        for name, kind in specimen.types().items():
            topic = "/" + name.replace("/", "_")
            publisher = ros.publisher(kind, topic, ros.latched())
            message = specimen.fill(kind, chance)
            publisher.publish(message)
            keep.append(publisher)
            sent[topic] = specimen.plain(message)
        me.tell(sent)
        me.hear()

    sent = t.fork(talker).expect()
    for compression in ("none", "lz4", "zstd"):
        bag = os.path.join(t.work, compression)
        recorder = shoal.Recorder("-e", "_msg_", "-o", bag, "--compression", compression)
        recorder.hear("records /", len(sent))
        recorder.stop()
        for reader in ("mcap", "rosbags"):
            found, = read(reader, bag)
            t.equal(sorted(topic for topic, _, _ in found), sorted(sent.keys() - {UNREADABLE}), f"what {reader} finds")
            wrong = [(topic, got, sent[topic]) for topic, _, got in found if got != sent[topic]]
            t.check(not wrong, f"{reader}, {compression}: (topic, got, sent) {wrong[:1]}")
    t.note(f"{len(sent)} types")


@case(interop=True)
def a_recorder_that_is_killed_at_any_moment_leaves_what_it_has_flushed(t: Any) -> None:
    def talker(me: Any) -> None:
        ros.start("talker")
        publisher, number, start = ros.publisher(Int32, "/count", ros.qos(100)), 0, time.monotonic()
        me.tell(True)
        while not me.heard():
            publisher.publish(Int32(data=number))
            number += 1
            # 1 kHz
            time.sleep(max(0.0, start + number / 1000 - time.monotonic()))

    t.fork(talker).expect()
    flushed: dict[str, list[int]] = {}
    for k in t.rounds(20, 10):
        bag = os.path.join(t.work, f"killed{k}")
        recorder = shoal.Recorder("/count", "-o", bag, "--flush-interval", "0.01")
        recorder.hear("records /count")
        file = os.path.join(bag, f"killed{k}_0.mcap")
        follower = shoal.start("tail", "--json", file)
        # The moment of the end, which may be any.
        time.sleep(t.random.random() * 0.3)
        recorder.kill()
        lines, said = follower.communicate()
        t.check(follower.returncode == 1 and "was not closed" in said, f"the end is not broken: {said}")
        shoal.run("repair", file)
        *messages, end = map(json.loads, lines.splitlines())
        t.equal(end, {"outcome": "broken"}, "the last line")
        flushed[bag] = [message["log_time"] for message in messages]
    for reader in ("mcap", "rosbags"):
        for (bag, times), found in zip(flushed.items(), read(reader, *flushed), strict=True):
            t.equal([received for _, received, _ in found][:len(times)], times, f"what {reader} finds in {bag}")
            numbers = [content["data"] for _, _, content in found]
            t.equal(numbers, list(range(numbers[0], numbers[0] + len(numbers))) if numbers else [], f"{reader}, {bag}")
    t.note(f"{len(flushed)} recorders killed, {sum(map(len, flushed.values()))} messages flushed")


@case(interop=True)
def captures_of_other_programs_are_checked_followed_and_repaired(t: Any) -> None:
    run("writers.py", t.work)
    bags = sorted(glob.glob(os.path.join(t.work, "*", "*.mcap")))
    for file in bags:
        found = json.loads(shoal.run("validate", "--json", file))["files"][0]
        t.equal((found["messages"], found["ending"], found["faults"]), (300, "closed", []), file)
        *messages, end = map(json.loads, shoal.run("tail", "--json", file).splitlines())
        t.equal((len(messages), end), (300, {"outcome": "end_of_stream"}), f"what tail finds in {file}")
        os.truncate(file, os.path.getsize(file) * 2 // 3)
        cut = json.loads(shoal.run("validate", "--json", file))["files"][0]
        t.check(100 < cut["messages"] < 300 and cut["ending"] == "open", f"{file} was cut: {cut}")
        shoal.run("repair", file)
        found, = read("mcap", os.path.dirname(file))
        numbers = [int(content["data"].split()[0]) for _, _, content in found]
        t.equal(sorted(numbers), list(range(cut["messages"])), f"what mcap finds in {file} after the repair")
    t.note(f"{len(bags)} captures")

"""`shoal play` beside rclpy nodes, with bags that other programs wrote."""
import glob
import os
import subprocess
from typing import Any

from rclpy.parameter import Parameter
from support import ros, shoal
from support.case import Skip, case
from support.ros import Inbox, Int32, String
from support.timing import PATIENCE

from cases.captures import run
from cases.waiting import package, plugin_only

SECOND = 1_000_000_000


class Player(shoal.Recorder):
    """`shoal play` in a process of its own."""

    def __init__(self, *arguments: str) -> None:
        line, variables = shoal.command("play", *arguments)
        self.process = subprocess.Popen(line, env=variables, stderr=subprocess.PIPE, text=True)
        self.heard = []


def bag(t: Any, writer: str, compression: str) -> str:
    """A bag as `bag_to_play.py` describes it."""
    python = os.environ.get("SHOAL_READERS")
    if not python:
        raise Skip("no writers of bags: SHOAL_READERS is not set")
    script = os.path.join(os.path.dirname(__file__), "..", "bag_to_play.py")
    path = os.path.join(t.work, f"{writer} {compression}")
    variables = {name: value for name, value in os.environ.items() if name not in ("LD_PRELOAD", "PYTHONPATH")}
    # The watchdog of the case ends this, if need be.
    subprocess.run([python, script, writer, path, compression], env=variables, check=True)
    return path


@case(interop=True)
def bags_of_other_programs_are_played_in_the_order_of_time_up_to_their_end(t: Any) -> None:
    plugin_only()

    def listener(me: Any) -> tuple[list[int], str]:
        node = ros.start("listener")
        extensions = package()
        inbox = Inbox(Int32, "numbers", ros.qos(1000))
        extensions.take_stream_event(inbox.subscription)
        me.tell("here")
        numbers: list[int] = []
        while (event := extensions.take_stream_event(inbox.subscription)) is None:
            extensions.wait(node, [inbox.subscription], timeout=PATIENCE)
            numbers += inbox.take_all()
        return numbers, event.outcome.name

    for writer, compression in (("mcap", "none"), ("mcap", "lz4"), ("rosbags", "none"), ("rosbags", "zstd")):
        path = bag(t, writer, compression)
        reader = t.fork(listener)
        reader.expect()
        said = shoal.run("play", path, "--rate", "10")
        t.equal(reader.result(), (list(range(100)), "END_OF_STREAM"), f"the bag of {writer}, {compression}: {said}")


@case(interop=True, cores=0.2)
def captures_of_other_programs_are_played_with_and_without_chunks_index_and_compression(t: Any) -> None:
    def listener(me: Any, bags: list[str]) -> list[list[int]]:
        ros.start("listener")
        inbox, found = Inbox(String, "text", ros.qos(1000)), []
        remaps = [f"/text{number}:=/text" for number in range(3)]
        for file in bags:
            shoal.run("play", file, *(["--remap", *remaps] if "mcap-" in file else []))
            found.append([int(text.split()[0]) for text in inbox.take_all()])
        return found

    plugin_only()
    run("writers.py", t.work)
    bags = sorted(glob.glob(os.path.join(t.work, "*", "*.mcap")))
    t.equal(len(bags), 13, "captures")
    for file, numbers in zip(bags, t.fork(listener, bags).result(), strict=True):
        t.equal(numbers, list(range(300)), file)


@case(interop=True)
def a_late_joiner_gets_the_latched_messages_of_a_bag(t: Any) -> None:
    def joiner(me: Any, topic: str) -> list[str]:
        ros.start("joiner")
        got: list[str] = Inbox(String, topic, ros.latched(10)).collect(2)
        return got

    player = Player(bag(t, "rosbags", "none"), "--rate", "0.01", "--remap", "/map_name:=/old_map")
    player.hear("plays /numbers")
    # Whoever has got them both knows that they were sent.
    for _ in range(2):
        t.equal(t.fork(joiner, "old_map").result(), ["old", "new"], "what a joiner got")
    player.stop()


@case(interop=True, cores=0.2)
def the_clock_of_a_bag_drives_nodes_with_use_sim_time(t: Any) -> None:
    def sleeper(me: Any) -> list[int]:
        node = ros.start("sleeper", parameter_overrides=[Parameter("use_sim_time", value=True)])
        times: list[int] = []
        node.create_timer(0.001, lambda: times.append(node.get_clock().now().nanoseconds))
        me.tell("here")
        ros.spin_until(lambda: len(times) >= 5)
        return times

    node = t.fork(sleeper)
    node.expect()
    # At this rate, the bag lasts 200 seconds.
    player = Player(bag(t, "mcap", "zstd"), "--clock", "--rate", "0.01")
    times = node.result()
    player.stop()
    t.check(len(times) >= 5 and times == sorted(times), f"the timer of the node came at {times}")
    t.check(all(1000 * SECOND <= time <= 1002 * SECOND for time in times), f"times outside of the bag: {times}")

"""`shoal record --black-box`, read by programs that nobody here wrote."""
import ctypes
import itertools
import json
import mmap
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import rclpy
from std_msgs.msg import String
from support import old_kernel, ros, shoal, system
from support.case import ALONE, Skip, Trial, case, need
from support.process import Me
from support.target import at_most
from support.timing import wait

from cases.captures import read
from cases.waiting import plugin_only

#: The rate in Hz and the size in bytes of each topic that is not latched.
TOPICS = {"/imu": (500, 0), "/camera": (30, 50_000)}

#: The most that a killed black box should lack, in seconds.
TARGET = at_most(0.05)

#: For how many messages of a topic the time of sending is kept.
MAX_MESSAGES = 1 << 20

#: How many bags one run of a reader gets.
BATCH_SIZE = 20

ENDING_NODE = str(Path(__file__).parents[1] / "ending_node.py")


def sensor(me: Me, topic: str, sent_at: Any) -> None:
    """Publishes numbers on a topic, and one latched message beside it."""
    ros.start(topic[1:])
    rate, size = TOPICS[topic]
    description = ros.publisher(String, f"{topic}/description", ros.latched())
    description.publish(String(data=topic))
    publisher = ros.publisher(String, topic)
    me.tell(True)
    for number in range(MAX_MESSAGES):
        message = String(data=f"{number} {'x' * size}")
        sent_at[number] = time.monotonic()
        publisher.publish(message)
        time.sleep(1 / rate)


@dataclass
class Crash:
    #: A copy of the black box as the kill has left it.
    bag: Path
    span: int
    started_at: float
    killed_at: float
    sent_at: dict[str, Any]

    def longest_pause(self, topic: str) -> float:
        times = [self.started_at, *itertools.takewhile(bool, self.sent_at[topic]), self.killed_at]
        return max(later - earlier for earlier, later in itertools.pairwise(times))


def crash(t: Trial, box: Path, copy: Path, topics: list[str], *, span: int, files: int, delay: float) -> Crash:
    """Runs a robot with a black box of `span` seconds. Kills all of its processes `delay` seconds after the recorder
    has begun so many further files."""
    sent_at = {topic: memoryview(mmap.mmap(-1, 8 * MAX_MESSAGES)).cast("d") for topic in topics}
    sensors = [t.fork(sensor, topic, sent_at[topic]) for topic in topics]
    for one in sensors:
        one.expect()
    recorder = shoal.Recorder(f"--black-box={span}", "-o", str(box), "--exclude-topics", "/rosout", "/parameter_events")
    started_at = time.monotonic()
    recorder.hear("records /", 2 * len(topics))
    for _ in range(files):
        recorder.hear("writes to")
    time.sleep(delay)
    recorder.process.kill()
    killed_at = time.monotonic()
    for one in sensors:
        one.signal(signal.SIGKILL)
    recorder.kill()
    for one in sensors:
        one.kill()
    shutil.copytree(box / "current", copy)
    return Crash(copy, span, started_at, killed_at, sent_at)


def lack(t: Trial, one: Crash, messages: list[list[Any]], reader: str) -> float:
    """Checks what a reader has found. Returns how long before the kill the oldest missing message was sent."""
    longest = 0.0
    for topic in one.sent_at:
        what = f"{reader}, {one.bag.name}, {topic}"
        latched = {content["data"] for name, _, content in messages if name == f"{topic}/description"}
        t.equal(latched, {topic}, f"{what}: the latched message")
        numbers = sorted(int(content["data"].split()[0]) for name, _, content in messages if name == topic)
        if numbers:
            t.equal(numbers, list(range(numbers[0], numbers[-1] + 1)), what)
            longest = max(longest, one.killed_at - (one.sent_at[topic][numbers[-1] + 1] or one.killed_at))
        else:
            # A file has a quarter of the span. A sensor that has got no CPU for that long may be in no file.
            t.check(one.longest_pause(topic) > one.span / 4, f"{what}: no message")
    return longest


def judge_lacks(t: Trial, lacks: list[float]) -> None:
    t.target(max(lacks), TARGET, f"{len(lacks)} kills; a bag lacks at most {max(lacks):.3f} s")


def files_of(bag: Path) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in bag.iterdir() if file.suffix != ".new"}


@case(timed=True, interop=True, cores=0.2)
def a_black_box_that_is_killed_with_its_robot_opens_without_a_repair(t: Trial) -> None:
    plugin_only()
    box = Path(t.work, "box")
    lacks: list[float] = []
    before = None
    rounds = t.rounds(4, 3)
    while numbers := list(itertools.islice(rounds, BATCH_SIZE)):
        crashes = []
        for number in numbers:
            copy = Path(t.work, f"crash{number}")
            # Files of a quarter of a second, so that many kills meet the beginning or the removal of one.
            crashes.append(crash(t, box, copy, list(TOPICS), span=1, files=2, delay=t.random.uniform(0, 1.5)))
            if before:
                t.check(files_of(max(box.glob("*_crash*"))) == before, f"restart {number} has changed the last crash")
            before = files_of(crashes[-1].bag)
        found = {reader: read(reader, *(str(one.bag) for one in crashes)) for reader in ("mcap", "rosbags")}
        for index, one in enumerate(crashes):
            lacks.append(max(lack(t, one, bags[index], reader) for reader, bags in found.items()))
            shutil.rmtree(one.bag)
    t.check(any(box.glob("0001_*_crash")), f"the first crash is gone: {os.listdir(box)}")
    judge_lacks(t, lacks)


@case()
def a_black_box_flushes_a_single_message_by_itself(t: Trial) -> None:
    def is_flushed() -> bool:
        return any(b"last words" in content for content in files_of(bag).values())

    plugin_only()
    bag = Path(t.work, "box/current")
    recorder = shoal.Recorder("--black-box", "10000", "--compression", "none", "-o", str(bag.parent), "/rare")
    recorder.hear("writes to")
    ros.start("talker")
    publisher = ros.publisher(String, "/rare")
    recorder.hear("records /rare")
    publisher.publish(String(data="last words"))
    wait(lambda: not is_flushed() and "the message is not in the bag")
    recorder.stop()


@case(interop=True, cores=ALONE)
def a_black_box_with_little_traffic_lacks_only_its_last_moment(t: Trial) -> None:
    """No new file and no full chunk causes a flush here."""
    plugin_only()
    crashes = [crash(t, Path(t.work, "box"), Path(t.work, f"crash{number}"), ["/imu"], span=60, files=0, delay=1.6)
               for number in range(3)]
    bags = read("mcap", *(str(one.bag) for one in crashes))
    judge_lacks(t, [lack(t, one, messages, "mcap") for one, messages in zip(crashes, bags)])


@case()
def a_death_that_stops_the_recorder_at_once_is_saved_as_a_death(t: Trial) -> None:
    def victim(me: Me) -> None:
        ros.start("victim")
        ros.publisher(String, "/victim").publish(String())
        me.tell(True)
        me.hear()

    plugin_only()
    box = Path(t.work, "box")
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(box), "/victim")
    recorder.hear("writes to")
    actor = t.fork(victim)
    actor.expect()
    recorder.hear("records /victim")
    actor.kill()
    recorder.stop()
    t.equal([bag.name.split("_", 3)[3] for bag in sorted(box.glob("0*"))], ["node_died", "stop"], "the saved bags")


@case(interop=True)
def a_black_box_is_saved_when_a_node_dies_and_not_when_one_shuts_down(t: Trial) -> None:
    def node(me: Me, name: str) -> None:
        ros.start(name)
        publisher = ros.publisher(String, f"/{name}")
        publisher.publish(String(data="last words"))
        me.tell(True)
        me.hear()
        ros.finish()

    plugin_only()
    box = Path(t.work, "box")
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(box), "/orderly", "/victim")
    recorder.hear("writes to")
    for name in ("orderly", "victim"):
        actor = t.fork(node, name)
        actor.expect()
        recorder.hear(f"records /{name}")
        if name == "orderly":
            t.equal(actor.leave(), 0, "the status of the node that shuts down")
        else:
            actor.kill()
    recorder.hear("because /victim died")
    recorder.stop()
    saved = sorted(box.glob("0*"))
    t.equal([bag.name.split("_", 3)[3] for bag in saved], ["node_died", "stop"], "the saved bags")
    for reader in ("mcap", "rosbags"):
        found, = read(reader, str(saved[0]))
        t.equal([topic for topic, _, _ in found], ["/orderly", "/victim"], f"what {reader} finds")


@case()
def a_script_that_ends_with_status_0_does_not_save_a_black_box(t: Trial) -> None:
    def script(me: Me, name: str, status: int) -> None:
        ros.start(name)
        ros.publisher(String, f"/{name}")
        me.hear()
        # As after a spin in a daemon thread, nothing shuts the context down.
        ctypes.CDLL(None).exit(status)

    plugin_only()
    box = Path(t.work, "box")
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(box))
    recorder.hear("writes to")
    for name, status in [("good", 0), ("bad", 1), ("other_good", 0), ("other_bad", 3)]:
        actor = t.fork(script, name, status)
        recorder.hear(f"records /{name}")
        t.equal(actor.leave(), status, f"the status of {name}")
        if status:
            recorder.hear(" because ")
    recorder.stop()
    saved = sorted(box.glob("0*"))
    t.equal([bag.name.split("_", 3)[3] for bag in saved], ["node_died", "node_died", "stop"], "the saved bags")
    for bag, name in zip(saved, ["bad", "other_bad"]):
        t.check(f'"/{name} died"' in (bag / "metadata.yaml").read_text(), f"{bag.name} is not that of /{name} alone")


def end_node(t: Trial, recorder: shoal.Recorder, name: str) -> None:
    """Runs ending_node.py in this way, while the recorder has its topic."""
    node = t.spawn(name, [sys.executable, ENDING_NODE, name])
    node.expect()
    recorder.hear(f"records /{name} ")
    node.tell()
    t.check(node.exit_code() is not None, f"{name} has not ended")


def reasons_of(bags: list[Path]) -> list[list[str]]:
    return [re.findall(r'saved because"?: "(.*)"', (bag / "metadata.yaml").read_text()) for bag in bags]


def check_ends(t: Trial, clean: list[str], failures: list[str], prepare: Callable[[], None] | None = None) -> str:
    """Runs ending_node.py in each of these ways. Each failure must save one bag, with the node's name and messages.

    Returns what the recorder has printed before the first node."""
    plugin_only()
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    box = Path(t.work, "box")
    recorder = shoal.Recorder("--black-box", "1000", "--black-box-keep", "100", "--passive", "-o", str(box),
                              prepare=prepare)
    recorder.hear("writes to")
    for name in clean:
        end_node(t, recorder, name)
    for name in failures:
        end_node(t, recorder, name)
        recorder.hear(" because ")
    recorder.stop()
    bags = sorted(box.glob("*_node_died*"))
    t.equal(reasons_of(bags), [[f"/{name} died"] for name in failures], "why bags were saved")
    for name, bag in zip(failures, bags):
        topics = json.loads(shoal.run("info", "--json", str(bag)))["topics"]
        t.equal([topic["messages"] for topic in topics if topic["name"] == f"/{name}"], [20], f"the messages of {name}")
    return "".join(itertools.takewhile(lambda line: f"records /{clean[0]} " not in line, recorder.heard))


@case(cores=0.5)
def a_black_box_is_saved_for_each_way_of_failing_and_for_no_clean_end(t: Trial) -> None:
    clean = ["returns", "returns_after_shutdown", "success_of_library", "ctrl_c", "ctrl_c_and_finally",
             "ctrl_c_and_status", "terminated"]
    failures = ["exception", "exception_and_finally", "exception_before_spin", "exception_in_executor_thread",
                "exception_in_child", "status_after_shutdown", "status_after_shutdown_by_worker", "exit_of_library",
                "exit_in_handler_of_c", "immediate_exit", "abort", "segmentation_fault", "killed"]
    check_ends(t, clean, failures)


@case(cores=0.5)
def a_black_box_asks_the_kernel_how_a_process_has_ended_without_exit_handlers(t: Trial) -> None:
    if not old_kernel.reports_exit_status():
        raise Skip("only Linux 6.15 and newer reports the exit status of another process")
    clean = ["immediate_success", "child_returns", "immediate_exit_after_ctrl_c", "immediate_exit_after_sigterm"]
    failures = ["abort_after_shutdown", "immediate_exit_after_shutdown", "immediate_exit_without_node"]
    at_start = check_ends(t, clean, failures)
    t.check("kernel" not in at_start, f"the recorder warns without a reason: {at_start}")


@case(cores=0.5)
def a_black_box_on_an_older_kernel_says_at_its_start_which_ends_it_misjudges(t: Trial) -> None:
    at_start = check_ends(t, ["returns", "abort_after_shutdown"], ["abort", "child_returns"], old_kernel.pretend)
    for words in ("Linux 6.15", "destroyed or shut down saves no bag", "multiprocessing do, counts as dead"):
        t.check(words in at_start, f"'{words}' is missing in: {at_start}")


@case(cores=0.5)
def a_black_box_is_saved_for_a_worker_that_cleans_up_only_if_the_worker_fails(t: Trial) -> None:
    clean = ["child_handles_exception", "child_exits_with_success", "ctrl_c_in_child_and_finally"]
    failures = ["exception_in_child_and_finally", "exception_in_child_without_node", "status_of_child_after_shutdown"]
    check_ends(t, clean, failures)


@case()
def a_script_that_ends_without_a_shutdown_prints_nothing(t: Trial) -> None:
    for imported in ("sys", "multiprocessing"):
        script = f"import {imported}, rclpy; rclpy.init(); node = rclpy.create_node('script')"
        ended = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=False)
        t.equal((ended.returncode, ended.stderr), (0, ""), f"the status and the errors with {imported}")


@case(shm="4g", cores=0.5)
def a_black_box_warns_of_a_node_in_another_pid_namespace(t: Trial) -> None:
    def node(me: Me) -> None:
        ros.start("apart")
        me.hear()

    plugin_only()
    need("pid-namespaces")
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(Path(t.work, "box")))
    t.fork(node, pid_namespace=True)
    warning = recorder.hear("destroyed or shut down saves no bag")
    t.equal("how /apart ends" in warning, old_kernel.reports_exit_status(), f"whether the node is named in {warning}")
    recorder.stop()


@case()
def a_black_box_names_nodes_that_it_has_never_seen(t: Trial) -> None:
    plugin_only()
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(Path(t.work, "box")))
    recorder.hear("writes to")
    recorder.process.send_signal(signal.SIGSTOP)
    system.wait_for_state(recorder.process.pid, "T")
    for name in ("exception_and_finally", "killed"):
        node = t.spawn(name, [sys.executable, ENDING_NODE, name])
        node.tell()
        node.exit_code()
    recorder.process.send_signal(signal.SIGCONT)
    recorder.hear(" because ")
    recorder.stop()
    bag, = Path(t.work, "box").glob("*_node_died")
    t.check('"/exception_and_finally, /killed died"' in (bag / "metadata.yaml").read_text(), "the nodes are not named")


@case()
def a_black_box_warns_of_a_node_that_hangs_and_not_of_one_without_input(t: Trial) -> None:
    def node(me: Me, name: str, topic: str) -> None:
        def on_message(_: String) -> None:
            me.tell(True)
            if name != "idle":
                me.hear()

        rclpy.init()
        spun = rclpy.create_node(name)
        spun.create_subscription(String, topic, on_message, ros.latched())
        rclpy.spin(spun)

    plugin_only()
    recorder = shoal.Recorder("--black-box", "1000", "-o", str(Path(t.work, "box")))
    recorder.hear("writes to")
    topics = {"idle": "/idle/input", "helper": "/clock", "hung": "/hung/input", "late": "/late/input"}
    nodes = {name: t.fork(node, name, topic) for name, topic in topics.items()}
    ros.start("source")
    publishers = {name: ros.publisher(String, topic, ros.latched()) for name, topic in topics.items()}
    for name, process in nodes.items():
        publishers[name].publish(String())
        process.expect()
    publishers["helper"].publish(String())
    # The second warning comes when one for the helper would be overdue.
    for name in ("hung", "late"):
        publishers[name].publish(String())
        t.check(recorder.hear(" may hang").startswith(f"/{name} may hang"), "the warning is of another node")
    recorder.stop()

"""SIGINT or SIGTERM at a random moment in the life of a program, again and again: `cargo xtask stops`.

The programs take turns. Two of them publish numbers, and note what publishing has returned for: the native STOP
(tests/c/shoal_stop.c) and one of rclpy, forked from this process, which has imported it. They end in order or by an exception
of rclpy's, and another process has to get every number that was noted. The other two are in the middle of something, and
have to end as if nothing had happened, with 0 and not a word: the native CTRLC (tests/c/shoal_ctrlc.c) and a service of rclpy
that is answering. Nothing may be left in SHOAL_DIR."""
import argparse
import mmap
import os
import signal
import struct
import sys
import tempfile
import time
import traceback

import rclpy
from rclpy.executors import ExternalShutdownException

from support import ros
from support.case import IS_LONG, Suite, case
from support.ros import EmptySrv, String
from support.target import at_most
from support.timing import PATIENCE, wait

# From the start of a process to some time after it has begun to publish.
LATEST = 0.15
TOPIC = "/stops"
# Python's for an exception is 1: rclpy shuts down under whatever the program does just then.
ENDINGS = {"native": (0, -signal.SIGINT), "rclpy": (0, 1, -signal.SIGINT), "busy": (0,), "answering": (0,)}
# Words of the board: the last number that was handed over, and whether the program has begun.
HANDED, BEGUN = 0, 8


def listener(me):
    """Answers, for each life it is asked about, which number it got last, once that is as high as it must be."""
    node, last = ros.start("listener"), {}

    def got(message):
        life, number = map(int, message.data.split())
        if number != last.get(life, 0) + 1:
            last[life] = -1 << 32  # Something was lost, or came twice.
        last[life] = last.get(life, 0) + 1

    # The queue holds a minute of messages, so none is dropped while this process waits for a CPU.
    node.create_subscription(String, TOPIC, got, ros.qos(60_000))
    me.tell("listening")
    while True:
        if me.heard():
            asked = me.hear()
            if asked is None:
                return
            life, least = asked
            ros.spin_until(lambda: last.get(life, 0) >= least)
            node.get_node_names()  # Which looks for the dead, if nobody has just done so.
            me.tell(last.get(life, 0))
        ros.spin(0.005)


def program(life, board):
    """What a user would write."""
    # The interpreter drops exceptions, that of SIGINT too, that come in the middle of its own business with a fork.
    struct.pack_into("q", board, BEGUN, 1)
    rclpy.init()
    node, number = rclpy.create_node("stopped", start_parameter_services=False), 0
    publisher = node.create_publisher(String, TOPIC, ros.qos(1000))
    node.create_subscription(String, TOPIC, lambda _: None, ros.qos(1000))

    def publish():
        nonlocal number
        number += 1
        publisher.publish(String(data=f"{life} {number}"))
        struct.pack_into("q", board, HANDED, number)

    node.create_timer(0.001, publish)
    try:
        rclpy.spin(node)
    except (KeyboardInterrupt, ExternalShutdownException):
        pass
    finally:
        node.destroy_node()
        rclpy.try_shutdown()


def answering(board):
    """What a user would write whose service is stopped (by docker, by launch) while it answers, and asks another one."""
    rclpy.init()
    node = rclpy.create_node("answering", start_parameter_services=False)
    other = node.create_client(EmptySrv, "other")

    def answer(_, response):
        struct.pack_into("q", board, BEGUN, 1)
        while rclpy.ok():
            time.sleep(0.0005)
        other.call_async(EmptySrv.Request())
        return response

    node.create_service(EmptySrv, "answer", answer)
    node.create_client(EmptySrv, "answer").call_async(EmptySrv.Request())
    try:
        rclpy.spin(node)
    except ExternalShutdownException:
        pass
    finally:
        node.destroy_node()
        rclpy.try_shutdown()


def files():
    return {os.path.join(top, name) for top, _, names in os.walk(os.environ["SHOAL_DIR"]) for name in names}


def ended(pid, patience=PATIENCE):
    """How the process ended, and after how many seconds; None: it did not."""
    start = time.monotonic()
    while time.monotonic() < start + patience:
        found, status = os.waitpid(pid, os.WNOHANG)
        if found:
            return os.waitstatus_to_exitcode(status), time.monotonic() - start
        time.sleep(0.0005)
    os.kill(pid, signal.SIGKILL)
    os.waitpid(pid, 0)
    return None, patience


class Stops:
    def __init__(self, t):
        self.trial, self.native = t, {"native": t.options.stop, "busy": t.options.ctrlc}
        self.times, self.published = {kind: [] for kind in ENDINGS}, 0
        self.errors = tempfile.TemporaryFile("a+b")
        place = tempfile.TemporaryFile()
        place.truncate(mmap.PAGESIZE)
        self.path, self.board = f"/proc/{os.getpid()}/fd/{place.fileno()}", mmap.mmap(place.fileno(), mmap.PAGESIZE)
        self.place = place
        self.listener = t.fork(listener)
        assert self.listener.expect() == "listening"
        self.own = files()

    def start(self, kind, life):
        """The process's number; 0 in the process itself, if that is a fork of this one."""
        struct.pack_into("qq", self.board, HANDED, 0, 0)
        self.errors.truncate(0)
        if kind in self.native:
            arguments = [self.path] if kind == "busy" else [TOPIC, str(life), self.path]
            errors = (os.POSIX_SPAWN_DUP2, self.errors.fileno(), 2)
            pid = os.posix_spawn(self.native[kind], [self.native[kind], *arguments], os.environ, file_actions=[errors])
        else:
            pid = os.fork()
        while pid and kind != "native" and not struct.unpack_from("q", self.board, BEGUN)[0]:
            time.sleep(0.0005)
        return pid

    def stop(self, kind, life, pid):
        if kind == "rclpy" and not self.published:
            # On a busy machine, every random moment could be before the first message.
            wait(lambda: not struct.unpack_from("q", self.board, HANDED)[0] and "the program does not publish")
        time.sleep(self.trial.random.uniform(0, LATEST))
        os.kill(pid, signal.SIGTERM if kind == "answering" else signal.SIGINT)
        code, seconds = ended(pid)
        noted = struct.unpack_from("q", self.board, HANDED)[0]
        got, left = self.after(life, noted)
        self.errors.seek(0)
        said = self.errors.read().decode(errors="replace")
        self.times[kind].append(seconds)
        self.published += noted > 0
        for good, what in (
            (code in ENDINGS[kind], f"ended with {code}: {said[-500:]}"),
            (kind not in ("busy", "answering") or not said, f"said {said[-500:]}"),
            (noted <= got <= noted + 1, f"handed over {noted}, of which {got} arrived"),
            (not left, f"left {sorted(left)}"),
        ):
            assert good, f"run {life} ({kind}) {what}"

    def after(self, life, noted, patience=PATIENCE):
        """What has arrived of a life, and what is left of it once the others have had time to look for the dead."""
        end = time.monotonic() + patience
        while True:
            got = self.listener.ask((life, noted))
            left = files() - self.own
            if not left or time.monotonic() > end:
                return got, left

    def verdict(self):
        self.listener.leave()
        for kind, times in self.times.items():
            times.sort()
            print(f"{kind}: {len(times)} runs ended within {times[len(times) // 2] * 1e3:.1f} ms (half of them), "
                  f"{times[-1] * 1e3:.1f} ms (all)")
        slowest = max(map(max, self.times.values()))
        self.trial.target(slowest, at_most(self.trial.options.within), f"the slowest took {slowest:.3f} s")
        self.trial.equal(files(), set(), "the files that are left")
        self.trial.check(self.published, "no program has published")
        self.trial.note(f"{self.trial.options.runs} runs; {self.published} had published")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--runs", type=int, default=40, help="how many programs to start")
    parser.add_argument("--within", type=float, default=1, help="how many seconds a program may take to end in a long run")
    parser.add_argument("--stop", help="the program STOP")
    parser.add_argument("--ctrlc", help="the program CTRLC")


SUITE = Suite(limit=1800 if IS_LONG else 300, cores=0.7, add_options=add_options)


@case("stops", timed=True)
def programs_end_well_at_a_signal(t):
    # Only rcl reads this variable, so the native programs are in domain 0.
    os.environ["ROS_DOMAIN_ID"] = "0"
    stops = Stops(t)
    for life in range(1, t.options.runs + 1):
        kind = tuple(ENDINGS)[life % len(ENDINGS)]
        pid = stops.start(kind, life)
        if pid == 0:
            # This process is the program from here on, to the interpreter's ordinary end.
            os.dup2(stops.errors.fileno(), 2)
            try:
                sys.exit(program(life, stops.board) if kind == "rclpy" else answering(stops.board))
            except Exception:
                sys.exit(traceback.format_exc())
        stops.stop(kind, life, pid)
    stops.verdict()

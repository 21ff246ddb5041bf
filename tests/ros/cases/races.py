"""Joins, publishes and ends that meet each other."""
import mmap
import os
import random
import struct
import subprocess
import sys
import time

from support import ros, system
from support.case import case, scaled
from support.ros import Inbox, Int32
from support.timing import PATIENCE


class Gate:
    """Two processes leave arrive() at nearly the same moment, again and again."""

    def __init__(self, parties):
        self.memory, self.parties = mmap.mmap(-1, 8 * parties), parties

    def arrive(self, party, number):
        struct.pack_into("<q", self.memory, 8 * party, number)
        end = time.monotonic() + PATIENCE
        for other in range(self.parties):
            while struct.unpack_from("<q", self.memory, 8 * other)[0] < number:
                if time.monotonic() > end:
                    raise TimeoutError(f"party {other} did not come to {number}")


@case(cores=1.5)
def joining_while_publishing_gives_each_sample_exactly_once(t):
    gate = Gate(2)
    rounds = scaled(1000, at_least=200)

    def burst(k):
        return 10 if k % 4 == 3 else 1

    def talker(me):
        node = ros.start("talker")
        rng = random.Random(1)
        for k in range(1, rounds + 1):
            pause = rng.uniform(0, 0.0015)
            gate.arrive(0, 2 * k)
            busy(pause)
            publish = ros.numbers(f"r{k % 7}", ros.latched(10))
            for i in range(burst(k)):
                publish(100 * k + i)
            gate.arrive(0, 2 * k + 1)
            node.destroy_publisher(publish.publisher)

    def listener(me):
        node = ros.start("listener")
        rng = random.Random(2)
        wrong = []
        for k in range(1, rounds + 1):
            pause = rng.uniform(0, 0.0015)
            gate.arrive(1, 2 * k)
            busy(pause)
            inbox = Inbox(Int32, f"r{k % 7}", ros.latched(10))
            ros.spin_until(lambda: len(inbox.got) >= burst(k))
            got = inbox.got + inbox.take_all()
            if got != [100 * k + i for i in range(burst(k))]:
                wrong.append((k, got))
            gate.arrive(1, 2 * k + 1)
            node.destroy_subscription(inbox.subscription)
            if len(wrong) > 2:
                break
        return k, wrong
    a = t.fork(talker)
    k, wrong = t.fork(listener).result()
    a.kill()
    t.check(not wrong, f"{len(wrong)} of {k} rounds wrong, first {wrong[:2]}")
    t.note(f"{k} rounds")


def busy(seconds):
    end = time.perf_counter() + seconds
    while time.perf_counter() < end:
        pass


@case()
def many_joiners_during_a_stream_miss_and_double_nothing(t):
    newest = system.shared_numbers(2)

    def talker(me):
        ros.start("talker")
        publish = ros.numbers("stream", ros.latched(200))
        for k in range(200):
            publish(k)
        me.tell("up")
        while not me.heard():
            # The talker waits for a joiner that is far behind, so that no queue overflows.
            if k < min(newest) + 2000:
                for k in range(k + 1, k + 9):
                    publish(k)
            time.sleep(0.001)
        me.hear()
        me.tell(k)
        me.hear()

    def joiner(me, index):
        node = ros.start(f"joiner{os.getpid()}")
        wrong, joins = [], 0
        while not me.heard():
            # Deeper than anything that can pile up here: what is missing then was lost, not dropped by KEEP_LAST.
            inbox = Inbox(Int32, "stream", ros.latched(20000))
            got = []
            for _ in range(3):
                got += inbox.take_all()
                time.sleep(0.002)
            node.destroy_subscription(inbox.subscription)
            joins += 1
            newest[index] = max(got, default=0)
            if joins == scaled(900):
                me.tell("many")
            breaks = [(a, b) for a, b in zip(got, got[1:]) if b != a + 1]
            if breaks or len(got) < 200:
                wrong.append((len(got), got[:1], breaks[:3]))
        return joins, wrong
    a = t.fork(talker)
    a.expect()
    joiners = [t.fork(joiner, index) for index in range(2)]
    for j in joiners:
        j.expect()
    sent = a.ask("enough")
    total = 0
    for j in joiners:
        joins, wrong = j.ask("enough")
        total += joins
        t.check(not wrong, f"{len(wrong)} of {joins} joins with a gap or a repeat: {wrong[:2]}")
    t.note(f"{total} joins during {sent} samples")


@case()
def publishing_once_and_exiting_at_once_loses_nothing(t):
    def listener(me):
        ros.start("listener")
        inbox = Inbox(Int32, "once", ros.qos(100))
        me.tell("listening")
        while (want := me.hear()) is not None:
            me.tell(inbox.collect(want, settle=0.0)[want - 1:])

    def talker(me, k, killed):
        ros.start(f"talker{k}")
        publish = ros.numbers("once", ros.qos(10))
        ros.matched(publish.publisher)
        publish(k)
        if killed:
            os.kill(os.getpid(), 9)
    b = t.fork(listener)
    b.expect()
    for k in t.rounds(60, 10):
        a = t.fork(talker, k, k % 2 == 1)
        code = a.exit_code()
        t.check(code in (0, -9), f"the talker ended with {code}")
        t.equal(b.ask(k + 1), [k], f"after talker {k} ({'killed' if k % 2 else 'ended'})")
    t.note(f"{k + 1} talkers, every second one killed right after its publish")


@case()
def a_script_that_publishes_and_ends_loses_nothing(t):
    count = scaled(5, at_least=2)
    script = ("import rclpy, time; from std_msgs.msg import Int32; rclpy.init(); n = rclpy.create_node('once')\n"
              "p = n.create_publisher(Int32, 'script', 10)\n"
              "while p.get_subscription_count() < 1: time.sleep(0.01)\n"
              "p.publish(Int32(data=int({k})))\n")

    def listener(me):
        ros.start("listener")
        inbox = Inbox(Int32, "script", ros.qos(100))
        me.tell("listening")
        return inbox.collect(count)
    b = t.fork(listener)
    b.expect()
    for k in range(count):
        done = subprocess.run([sys.executable, "-c", script.format(k=k)], timeout=PATIENCE, capture_output=True, text=True)
        t.equal(done.returncode, 0, f"exit of script {k} ({done.stderr[-300:]})")
    t.equal(b.result(), list(range(count)), "the listener got")


@case()
def arrivals_racing_with_waits_are_never_lost(t):
    """Ping-pong: each side parks in a wait without an end just when the other's sample is on its way."""
    rounds = scaled(5000, at_least=500)

    def side(me, mine, theirs, begins):
        ros.start("side_" + mine)
        got = []
        publish = ros.numbers(mine, ros.qos(10))
        inbox = Inbox(Int32, theirs, ros.qos(10))
        inbox.got = got
        ros.matched(publish.publisher)
        me.tell("matched")
        me.hear()
        if begins:
            publish(0)
        while not got or got[-1] < rounds:
            before = len(got)
            while len(got) == before:
                ros._executor.spin_once()  # no time limit: a lost wake-up hangs here, and the watchdog says so
            publish(got[-1] + 1)
        return len(got)
    a, b = t.fork(side, "ping", "pong", True), t.fork(side, "pong", "ping", False)
    a.expect(), b.expect()
    start = time.monotonic()
    b.tell(), a.tell()
    counts = a.result(), b.result()
    each = (time.monotonic() - start) / sum(counts) * 1e6
    t.check(sum(counts) >= rounds, f"{counts} samples")
    t.note(f"{sum(counts)} hand-overs, {each:.0f} µs each")

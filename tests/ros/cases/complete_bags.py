"""What `shoal record` and `shoal echo` get of publishers that end at once, and of clocks that are set back."""
import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

import rclpy
from rclpy.parameter import Parameter
from rosgraph_msgs.msg import Clock
from std_msgs.msg import Int32
from support import ros, shoal, system
from support.case import Trial, case
from support.process import Me
from support.timing import PATIENCE

from cases import lock_step
from cases.captures import read
from cases.rclcpp import ROOT
from cases.waiting import plugin_only


def numbers_in(t: Trial, bag: str, topic: str) -> list[int]:
    """The numbers of a topic, on which both readers have to agree."""
    by_mcap, by_rosbags = ([content["data"] for name, _, content in read(reader, bag)[0] if name == topic]
                           for reader in ("mcap", "rosbags"))
    t.equal(by_mcap, by_rosbags, f"what mcap finds on {topic} in {bag}, compared with rosbags")
    return by_rosbags


def stop(process: subprocess.Popen[str]) -> None:
    process.send_signal(signal.SIGSTOP)
    system.wait_for_state(process.pid, "T")


@case(interop=True)
def record_and_echo_get_the_messages_of_a_process_that_ends_before_they_subscribe(t: Trial) -> None:
    def talker(me: Me, number: int) -> None:
        ros.start("talker")
        publish = ros.numbers("/once")
        publish(number)
        me.tell(True)
        me.hear()
        ros.finish()

    plugin_only()
    bag = os.path.join(t.work, "bag")
    recorder = shoal.Recorder("--all", "-o", bag)
    recorder.hear("writes to")
    echo = shoal.start("echo", "/once", "--json")
    assert echo.stdout and echo.stderr
    assert "waiting for a publisher" in echo.stderr.readline()
    stop(recorder.process)
    stop(echo)
    for number in range(4):
        actor = t.fork(talker, number)
        actor.expect()
        if number % 2:
            actor.kill()
        else:
            t.equal(actor.leave(), 0, "the status of the talker")
    recorder.process.send_signal(signal.SIGCONT)
    recorder.stop()
    t.equal(numbers_in(t, bag, "/once"), [0, 1, 2, 3], "what was recorded")
    echo.send_signal(signal.SIGCONT)
    t.equal([json.loads(echo.stdout.readline())["data"] for _ in range(4)], [0, 1, 2, 3], "what echo prints")
    echo.terminate()
    echo.communicate()


@case(shm="16m")
def a_bag_is_marked_if_more_processes_end_than_can_wait_for_the_recorder(t: Trial) -> None:
    def talker(me: Me, number: int) -> None:
        ros.start("talker")
        ros.numbers("/once")(number)

    plugin_only()
    bag = os.path.join(t.work, "bag")
    recorder = shoal.Recorder("/once", "-o", bag)
    recorder.hear("writes to")
    stop(recorder.process)
    # The budget of this file system is 25 processes.
    for number in range(40):
        t.fork(talker, number).result()
    recorder.process.send_signal(signal.SIGCONT)
    recorder.hear("messages of short-lived publishers are missing")
    recorder.stop(status=1)
    printed = "".join(shoal.start("info", bag).communicate(timeout=PATIENCE))
    t.check("is incomplete: messages of short-lived publishers are missing" in printed, printed)


@case()
def echo_prints_or_counts_each_message(t: Trial) -> None:
    def talker(me: Me) -> None:
        ros.start("talker")
        publish = ros.numbers("/burst")
        for number in range(300):
            publish(number)
        ros.finish()

    plugin_only()
    echo = shoal.start("echo", "/burst", "--json")
    assert echo.stdout and echo.stderr
    assert "waiting for a publisher" in echo.stderr.readline()
    stop(echo)
    t.fork(talker).result()
    echo.send_signal(signal.SIGCONT)
    printed = [json.loads(echo.stdout.readline())["data"] for _ in range(100)]
    echo.terminate()
    t.equal(printed, list(range(200, 300)), "what echo prints")
    # After a long stop, echo also explains why it has waited.
    reports = [line.split(":")[0] for line in echo.communicate()[1].splitlines() if " skipped:" in line]
    t.equal(reports, ["200 messages skipped"], "what echo reports")


@case(interop=True)
def a_publisher_that_lives_for_one_callback_is_recorded_in_the_step_in_which_it_lived(t: Trial) -> None:
    def relay(me: Me) -> None:
        node = ros.start("relay", parameter_overrides=[Parameter("use_sim_time", value=True)])
        times: list[int] = []

        def pass_on(message: Any) -> None:
            publisher = node.create_publisher(Int32, f"/out{len(times) % 3}", 1)
            publisher.publish(Int32(data=len(times)))
            node.destroy_publisher(publisher)
            times.append(node.get_clock().now().nanoseconds)

        node.create_subscription(Int32, "/in", pass_on, 1)
        while len(times) < count:
            rclpy.spin_once(node)
        me.tell(times)
        rclpy.spin(node)

    count = 30
    played = lock_step.bag(t, count, 10)
    actor = t.fork(relay)
    bag = os.path.join(t.work, "bag")
    recorder = shoal.start("record", "--lock-step", "-e", "^/out", "-o", bag)
    status, said = lock_step.finished("play", played, "--lock-step", "--clock", "--wait-for", "relay", "shoal_record")
    t.equal(status, 0, said)
    print(recorder.communicate()[1])
    found = [(content["data"], time) for _, time, content in read("rosbags", bag)[0]]
    t.equal(sorted(found), list(enumerate(actor.expect())), "the numbers and their log times")


@case(interop=True)
def the_episodes_of_a_simulation_are_read_one_after_the_other(t: Trial) -> None:
    def simulator(me: Me) -> None:
        ros.start("simulator")
        clock = ros.publisher(Clock, "/clock")
        publish = ros.numbers("/pose")
        me.tell(True)
        me.hear()
        for number in range(30):
            tick = Clock()
            tick.clock.sec = 1 + number % 10
            clock.publish(tick)
            publish(number)
        me.tell(True)
        me.hear()

    plugin_only()
    actor = t.fork(simulator)
    actor.expect()
    kinds = {"plain": [], "split": ["--max-duration", "1000"], "snapshot": ["--snapshot", "1000"]}
    recorders = {kind: shoal.Recorder("/pose", "--use-sim-time", "-o", os.path.join(t.work, kind), "--node-name", kind,
                                      *options) for kind, options in kinds.items()}
    for recorder in recorders.values():
        recorder.hear("records /pose")
    # This recorder finds all three episodes in one round.
    stop(recorders["split"].process)
    actor.ask()
    recorders["split"].process.send_signal(signal.SIGCONT)
    for kind, recorder in recorders.items():
        recorder.hear("/clock went back", 2)
        if kind == "snapshot":
            recorder.process.send_signal(signal.SIGUSR1)
            recorder.hear("wrote 10 messages", 3)
        recorder.stop()
        t.equal(numbers_in(t, os.path.join(t.work, kind), "/pose"), list(range(30)), f"the {kind} recording")


@case(interop=True)
def a_wall_clock_that_is_set_back_does_not_change_the_order_of_a_bag(t: Trial) -> None:
    record_across_a_step_of_the_clock(t, -3600)


@case(interop=True)
def a_wall_clock_that_is_set_forward_does_not_empty_a_snapshot(t: Trial) -> None:
    record_across_a_step_of_the_clock(t, 3600, is_snapshot=True)


def record_across_a_step_of_the_clock(t: Trial, seconds: int, is_snapshot: bool = False) -> None:
    def talker(me: Me) -> None:
        ros.start("talker")
        publish = ros.numbers("/count")
        me.tell(True)
        while (number := me.hear()) is not None:
            publish(number)
            me.tell(True)

    plugin_only()
    library = os.path.join(t.work, "libstep_clock.so")
    sources = [str(Path(ROOT, "tests/c", name)) for name in ("step_clock.c", "step_clock_on_signal.c")]
    plain = {name: value for name, value in os.environ.items() if name != "LD_PRELOAD"}
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, *sources], env=plain, check=True)
    actor = t.fork(talker)
    actor.expect()
    bag = os.path.join(t.work, "bag")
    options = ["--snapshot=1000"] if is_snapshot else []
    line, variables = shoal.command("record", "/count", "-o", bag, "--commands", "--quiet", *options)
    recorder = subprocess.Popen(line, env={**variables, "LD_PRELOAD": library, "CLOCK_STEP": str(seconds)}, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    assert recorder.stdin and recorder.stdout and recorder.stderr
    for number in range(6):
        # The answer comes when the recorder has taken the earlier messages.
        print(f"flush {PATIENCE}" if is_snapshot else "join", file=recorder.stdin, flush=True)
        recorder.stdout.readline()
        if number == 3:
            recorder.send_signal(signal.SIGWINCH)
            said = recorder.stderr.readline()
            if seconds < 0:
                said += recorder.stderr.readline()
                t.check("the wall clock went back" in said, f"the recorder reports: {said}")
        actor.ask(number)
    recorder.communicate("snapshot\n" if is_snapshot else "")
    t.equal(numbers_in(t, bag, "/count"), list(range(6)), "what was recorded")

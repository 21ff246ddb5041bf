"""What a health check with a hand-written file counts against a robot, and what it does not."""
import subprocess
import threading
import time
from pathlib import Path

from geometry_msgs.msg import PointStamped
from rclpy.parameter import Parameter
from robots import tf
from rosgraph_msgs.msg import Clock
from support import ros, shoal, system
from support.case import Trial, case
from support.process import Me
from support.timing import poll

HOLDS = "all expectations hold"

#: Whether the broadcaster also sends a transform that tf2 ignores.
IS_FAULTY = system.shared_numbers(1)


def expecting(t: Trial, text: str) -> list[str]:
    file = Path(t.work, "robot.toml")
    file.write_text(text, encoding="utf-8")
    return ["doctor", "--expect", str(file)]


def await_answer(arguments: list[str], *parts: str) -> None:
    poll(lambda: " ".join(shoal.run(*arguments).split()), lambda answer: all(part in answer for part in parts))


def await_line(watch: "subprocess.Popen[str]", words: str) -> None:
    assert watch.stdout
    poll(watch.stdout.readline, lambda line: words in line)


def broadcast(me: Me) -> None:
    tf.rename_type()
    node = ros.start("odometry")
    publisher = node.create_publisher(tf.TF, "/tf", 10)

    def send() -> None:
        publisher.publish(tf.transform("odom", "base_link"))
        if IS_FAULTY[0]:
            publisher.publish(tf.transform("odom", ""))
    node.create_timer(0.05, send)
    me.tell("up")
    ros.spin_for_ever()


def listen(me: Me, address: str, others: list[str], spins: bool) -> None:
    """A tf2 listener in a process with these other nodes."""
    tf.rename_type()
    listener = ros.start(f"transform_listener_impl_{address}")
    listener.create_subscription(tf.TF, "/tf", lambda _: None, 100, raw=True)
    nodes = [ros.make_node(name) for name in others]
    me.tell(len(nodes))
    if spins:
        ros.spin_for_ever()
    threading.Event().wait()


@case(cores=0.3)
def a_watch_holds_again_after_an_invalid_transform(t: Trial) -> None:
    t.fork(broadcast).expect()
    t.fork(listen, "5600000a", ["costmap"], True).expect()
    watch = shoal.start(*expecting(t, "[topics.tf]"), "--watch")
    try:
        await_line(watch, HOLDS)
        IS_FAULTY[0] = 1
        await_line(watch, "wrong")
        IS_FAULTY[0] = 0
        await_line(watch, HOLDS)
    finally:
        watch.kill()


@case(cores=0.3)
def the_tf_listener_of_a_viewer_is_none_of_the_robots(t: Trial) -> None:
    t.fork(broadcast).expect()
    robot = t.fork(listen, "5600000a", ["controller", "costmap"], True)
    robot.expect()
    t.fork(listen, "5600000b", ["rviz2"], False).expect()
    arguments = expecting(t, "[topics.tf]\nsubscribers = ['/transform_listener_impl_*']\nmin-rate = 1")
    await_answer(arguments, HOLDS)
    robot.kill()
    await_answer(arguments, "/transform_listener_impl_* is no subscriber of /tf")


def simulate(me: Me) -> None:
    """Publishes the simulated time, and a point with the wall time."""
    node = ros.start("simulator")
    clock, points = node.create_publisher(Clock, "/clock", 10), node.create_publisher(PointStamped, "/point", 10)
    start = time.monotonic()

    def send() -> None:
        tick, point = Clock(), PointStamped()
        tick.clock.sec, tick.clock.nanosec = divmod(int((time.monotonic() - start) * 1e9), 1_000_000_000)
        point.header.stamp = node.get_clock().now().to_msg()
        clock.publish(tick)
        points.publish(point)
    node.create_timer(0.05, send)
    me.tell("up")
    ros.spin_for_ever()


def follow(me: Me, uses_sim_time: bool) -> None:
    node = ros.start("follower", parameter_overrides=[Parameter("use_sim_time", value=uses_sim_time)])
    node.create_subscription(PointStamped, "/point", lambda _: None, 10)
    me.tell("up")
    ros.spin_for_ever()


@case(cores=0.3)
def a_stamp_is_compared_with_the_clock_of_its_subscribers(t: Trial) -> None:
    t.fork(simulate).expect()
    t.fork(follow, False).expect()
    arguments = expecting(t, "[topics.point]\nmax-gap = 30\nmax-stamp-offset = 30")
    await_answer(arguments, HOLDS)
    t.fork(follow, True).expect()
    await_answer(arguments, "a stamp of /point from /simulator is wall time, but /follower uses simulated time")


def simulate_without_stamps(me: Me) -> None:
    """Publishes two simulated times that disagree, and a point whose stamp is 0."""
    node = ros.start("simulator")
    clocks = {ahead: node.create_publisher(Clock, "/clock", 10) for ahead in (100, 200)}
    points = node.create_publisher(PointStamped, "/point", 10)
    start = time.monotonic()

    def send() -> None:
        for ahead, clock in clocks.items():
            tick = Clock()
            tick.clock.sec = ahead + int(time.monotonic() - start)
            clock.publish(tick)
        points.publish(PointStamped())
    node.create_timer(0.05, send)
    me.tell("up")
    ros.spin_for_ever()


@case(cores=0.3)
def a_stamp_of_zero_fails_although_two_clocks_disagree(t: Trial) -> None:
    t.fork(simulate_without_stamps).expect()
    t.fork(follow, True).expect()
    # The rate shows that both clocks have run for a while.
    arguments = expecting(t, "[topics.point]\nmax-stamp-offset = 1000\n[topics.clock]\nmax-rate = 2")
    await_answer(arguments, "a stamp of /point from /simulator is 0", "max-rate")

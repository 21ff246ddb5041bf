"""`shoal play --lock-step` with nodes that start slowly, or have threads, sleeps and timers of their own."""
import json
import queue
import signal
import threading
import time
from typing import Any, Callable

import rclpy
from rclpy.clock import Clock as TimerClock
from rclpy.clock import ClockType
from rclpy.executors import SingleThreadedExecutor
from rclpy.node import Node
from rclpy.parameter import Parameter
from rclpy.wait_for_message import wait_for_message
from rosgraph_msgs.msg import Clock
from support import ros, shoal
from support.case import Trial, case
from support.ros import BasicTypes, Int32

from cases.lock_step import bag, finished

#: The time of the first message of `bag`, in ns.
START = 1000 * 10**9


def start_node(name: str, sim_time: bool = True) -> Node:
    rclpy.init()
    return Node(name, parameter_overrides=[Parameter("use_sim_time", value=sim_time)])


def helper_of(node: Node, kind: Any, topic: str, callback: Callable[[Any], Any]) -> None:
    """Takes a topic in another thread, as tf2's listener does, and rclcpp for /clock."""
    helper, executor = ros.make_node(f"{node.get_name()}_helper"), SingleThreadedExecutor()
    helper.create_subscription(kind, topic, callback, ros.qos(10, reliable=False))
    executor.add_node(helper)
    threading.Thread(target=executor.spin, daemon=True).start()


def waiter_for_clock(me: Any) -> None:
    """Subscribes only when its clock has started, as the EKF of robot_localization does. Tells each message's time."""
    node, has_time = start_node("filter"), threading.Event()
    helper_of(node, Clock, "/clock", lambda _: has_time.set())
    me.tell(None)
    has_time.wait()
    node.create_subscription(Int32, "in", lambda _: me.tell(node.get_clock().now().nanoseconds), 1)
    rclpy.spin(node)


@case(interop=True, cores=0.2)
def a_node_that_waits_for_the_clock_before_it_spins_gets_every_message_at_its_time_in_lock_step(t: Trial) -> None:
    played, node = bag(t, 30, 7), t.fork(waiter_for_clock)
    node.expect()
    status, said = finished("play", played, "--lock-step", "--clock", "10", "--quiet", "--wait-for", "filter")
    t.equal((status, said), (0, ""), "the player")
    t.equal([node.expect() for _ in range(30)], [START + n * 10**9 // 7 for n in range(30)], "the node's times")


@case(interop=True)
def lock_step_names_what_a_node_waits_for_before_it_spins(t: Trial) -> None:
    def calibrated(me: Any) -> None:
        node = start_node("rectify")
        wait_for_message(Int32, node, "/in", time_to_wait=0.001)
        wait_for_message(Int32, node, "/in")

    played, _ = bag(t, 3, 10), [t.fork(calibrated), t.fork(waiter_for_clock)]
    for node, topic in (("rectify", "/in"), ("filter", "/clock")):
        said = ""
        # On a busy machine the node may not have started within the short timeout.
        while not said or "did not start to spin" in said:
            status, said = finished("play", played, "--lock-step", "--step-timeout", "0.3", "--wait-for", node)
        t.check(status == 1 and f"waits for {topic} before it spins" in said, f"{status}: {said}")


@case(interop=True)
def nodes_run_freely_and_have_the_clock_during_the_first_pause_of_a_lock_step_run(t: Trial) -> None:
    def managed(me: Any) -> None:
        node = start_node("managed")
        node.create_subscription(Int32, "hello", node.create_publisher(Int32, "alive", 10).publish, 10)
        node.create_subscription(Int32, "in", lambda message: me.tell(message.data), 1)
        rclpy.spin(node)

    def manager(me: Any) -> None:
        """Polls in a service callback for an answer that another thread takes, as Nav2's lifecycle manager does."""
        node = start_node("manager")
        heard: list[Any] = []
        hello = node.create_publisher(Int32, "hello", 10)
        helper_of(node, Int32, "alive", heard.append)

        def bring_up(request: Any, response: Any) -> Any:
            while not heard:
                hello.publish(Int32())
                time.sleep(0.01)
            return BasicTypes.Response(int64_value=node.get_clock().now().nanoseconds)

        node.create_service(BasicTypes, "bring_up", bring_up)
        rclpy.spin(node)

    def script(me: Any) -> int:
        client, now = ros.start("script").create_client(BasicTypes, "bring_up"), 0
        client.wait_for_service()
        while now == 0:
            now = ros.call(client, BasicTypes.Request()).int64_value
        return now

    played, node, _ = bag(t, 5, 10), t.fork(managed), t.fork(manager)
    player = shoal.start("play", played, "--lock-step", "--clock", "--start-paused", "--wait-for", "manage*")
    assert player.stderr
    next(line for line in player.stderr if "in lock-step" in line)
    caller = t.fork(script)
    t.equal(caller.result(), START, "the manager's time")
    caller.kill()
    player.send_signal(signal.SIGUSR2)
    said = player.communicate()[1]
    t.equal(player.returncode, 0, f"the player, which said {said}")
    t.equal(len({node.expect() for _ in range(5)}), 5, "different messages")


def habit(me: Any, name: str) -> None:
    """A node on /in with the habit that its name says."""
    node = start_node(name, sim_time=name != "no_sim_time")
    publisher = node.create_publisher(Int32, name, 1)
    work: queue.SimpleQueue[Any] = queue.SimpleQueue()
    callback: Callable[[Any], Any] = publisher.publish

    def look_up(message: Any) -> None:
        time.sleep(0.05)

    def repeat(action: Callable[[], Any]) -> None:
        while True:
            action()

    if name == "lookup":
        helper_of(node, Int32, "tf", print)
        callback = look_up
    elif name == "wall_timer":
        node.create_timer(3600, print, clock=TimerClock(clock_type=ClockType.STEADY_TIME))
    elif name == "worker":
        threading.Thread(target=repeat, args=[work.get], daemon=True).start()
        callback = work.put
    elif name == "map_thread":
        threading.Thread(target=repeat, args=[lambda: time.sleep(3600)], daemon=True).start()
    elif name == "proper":
        node.create_timer(0.5, lambda: publisher.publish(Int32()))
    elif name == "late":
        node.create_timer(0.3, lambda: node.create_subscription(Int32, "proper", lambda _: None, 1))
    elif name == "forgetful":
        forgotten = ros.make_node("forgotten")
        forgotten.create_subscription(Int32, "in", print, 1)
    node.create_subscription(Int32, "in", callback, 1)
    me.tell(None)
    if name == "absent":
        me.hear()
    rclpy.spin(node)


@case(interop=True)
def a_lock_step_run_names_each_node_whose_result_may_be_wrong_with_the_cause(t: Trial) -> None:
    causes = {
        "no_sim_time": "/no_sim_time does not subscribe to /clock",
        "wall_timer": "/wall_timer has a wall timer",
        "worker": "/worker has a thread of its own",
        "map_thread": "/map_thread has a thread of its own",
        "late": "/late has begun to take /proper only after its first messages",
        "forgetful": "/forgotten has taken no message of /in",
        "absent": "/absent has not spun during the run",
    }
    played, names = bag(t, 10, 10), [*causes, "proper"]
    for node in [t.fork(habit, name) for name in names]:
        node.expect()
    names.remove("absent")
    player = shoal.start("play", played, "--lock-step", "--clock", "--json", "--wait-for", *names)
    warnings = json.loads(player.communicate()[0])["warnings"]
    t.equal(player.returncode, 0, "the status")
    for cause in causes.values():
        t.equal(sum(warning.startswith(cause) for warning in warnings), 1, f"warnings '{cause}' in {warnings}")
    t.equal(len(warnings), len(causes), f"the number of {warnings}")
    t.equal(sum("`shoal sim`" in warning for warning in warnings), 5, "warnings that point to shoal sim")
    said = finished("play", played, "--lock-step", "--wait-for", "proper")[1]
    t.check("/proper uses simulated time, but /clock is not played" in said, said)


@case(interop=True)
def a_lock_step_run_names_a_callback_that_waits_for_the_wall_clock_before_the_run_ends(t: Trial) -> None:
    played = bag(t, 10, 10)
    t.fork(habit, "lookup").expect()
    player = shoal.start("play", played, "--lock-step", "--clock", "--loop", "--quiet", "--wait-for", "lookup")
    assert player.stderr
    line = next(line for line in player.stderr if "has begun to take" not in line)
    player.kill()
    t.check("/lookup_helper sleeps on the wall clock in a callback" in line and "`shoal sim`" in line, line)

"""Small nodes with the habits of real ones: `nodes.py ROLE`. A race ends with status 1 if it goes wrong."""
import contextlib
import os
import sys
import threading
import time
from collections.abc import Callable

import rclpy
from rclpy.callback_groups import ReentrantCallbackGroup
from rclpy.executors import ExternalShutdownException, MultiThreadedExecutor, SingleThreadedExecutor
from rclpy.node import Node
from rclpy.parameter import Parameter
from rclpy.qos import DurabilityPolicy, QoSProfile
from rclpy.wait_for_message import wait_for_message
from std_msgs.msg import String
from std_srvs.srv import Empty

LATCHED = QoSProfile(depth=1, durability=DurabilityPolicy.TRANSIENT_LOCAL)


def spin_for(node: Node, seconds: float, is_done: Callable[[], object] = bool) -> None:
    end = time.monotonic() + seconds
    while not is_done() and time.monotonic() < end:
        rclpy.spin_once(node, timeout_sec=max(0.0, end - time.monotonic()))


def use_sim_time(node: Node) -> None:
    node.set_parameters([Parameter("use_sim_time", value=True)])


def sensors(node: Node) -> None:
    """What the bag has: a calibration, and for 20 s scans at 10 Hz, each with its transform 10 ms later."""
    info = node.create_publisher(String, "info", LATCHED)
    scans, transforms, bursts = (node.create_publisher(String, topic, 100) for topic in ("scan", "tf", "burst"))
    time.sleep(1)
    info.publish(String(data="calibration"))
    time.sleep(0.5)
    for number in range(200):
        scans.publish(String(data=str(number)))
        time.sleep(0.01)
        transforms.publish(String(data=str(number)))
        time.sleep(0.09)
    for number in range(50):
        bursts.publish(String(data=str(number)))


def calibrated(node: Node) -> None:
    """Waits for its calibration before it subscribes."""
    wait_for_message(String, node, "info")
    time.sleep(0.1)
    node.create_subscription(String, "scan", lambda _: print("scan"), 1)
    node.create_subscription(String, "burst", lambda _: print("burst"), 1)
    rclpy.spin(node)


def looks_up(node: Node) -> None:
    """Polls for the transform of each scan, as tf2 does, while another thread receives transforms."""
    known: set[str] = set()

    def look_up(scan: String) -> None:
        end = time.monotonic() + 0.2
        while scan.data not in known and time.monotonic() < end:
            time.sleep(0.02)
        print("found" if scan.data in known else "missed")
    use_sim_time(node)
    node.create_subscription(String, "tf", lambda tf: known.add(tf.data), 100, callback_group=ReentrantCallbackGroup())
    node.create_subscription(String, "scan", look_up, 10)
    rclpy.spin(node, MultiThreadedExecutor(2))


def wall_timer(node: Node) -> None:
    """Makes a map in each second in which a scan has come, without `use_sim_time`."""
    scans: list[String] = []

    def update() -> None:
        if scans:
            print("map")
        scans.clear()
    node.create_subscription(String, "scan", scans.append, 1)
    node.create_timer(1.0, update)
    rclpy.spin(node)


def loops(node: Node) -> None:
    """A port from ROS 1: takes what has come, and sleeps for 0.1 s on the clock of the bag. As in rclcpp, another
    thread receives that clock."""
    clock_node = rclpy.create_node("clock_of_loop")
    use_sim_time(clock_node)
    clock_executor, executor = SingleThreadedExecutor(), SingleThreadedExecutor()
    clock_executor.add_node(clock_node)
    executor.add_node(node)
    threading.Thread(target=spin_quietly, args=[clock_executor.spin], daemon=True).start()
    rate = clock_node.create_rate(10)
    node.create_subscription(String, "scan", lambda _: print("polled"), 10)
    while rclpy.ok():
        # Two calls do the work of `spin_some`: one of them may only finish the previous wait.
        executor.spin_once(timeout_sec=0)
        executor.spin_once(timeout_sec=0)
        print("round")
        rate.sleep()


def spin_quietly(spin: Callable[[], None]) -> None:
    with contextlib.suppress(KeyboardInterrupt, ExternalShutdownException):
        spin()


def fast_scanner(node: Node) -> None:
    scans = node.create_publisher(String, "scan", 1)
    time.sleep(1)
    for _ in range(300):
        scans.publish(String())
        time.sleep(0.01)


def counts_scans(node: Node) -> None:
    node.create_subscription(String, "scan", lambda _: print("scan"), 1)
    rclpy.spin(node)


def publishes_once(node: Node) -> None:
    """Trusts that half a second is enough for the subscriber to start."""
    commands = node.create_publisher(String, "command", 1)
    time.sleep(0.5)
    commands.publish(String())
    time.sleep(100)


def needs_the_command(node: Node) -> None:
    commands: list[String] = []
    node.create_subscription(String, "command", commands.append, 1)
    spin_for(node, 30, lambda: commands)
    sys.exit(0 if commands else "the command was lost")


def serves_the_map(node: Node) -> None:
    node.create_publisher(String, "map", LATCHED).publish(String())
    time.sleep(100)


def needs_the_map_first(node: Node) -> None:
    """Trusts that the map is there before the first scan."""
    maps: list[String] = []
    node.create_subscription(String, "map", maps.append, LATCHED)
    node.create_subscription(String, "scan", lambda _: sys.exit(0 if maps else "a scan came before the map"), 1)
    scans = node.create_publisher(String, "scan", 1)
    node.create_timer(0.5, lambda: scans.publish(String()))
    rclpy.spin(node)


def calls_impatiently(node: Node) -> None:
    """Trusts that a service answers within 20 ms."""
    node.create_service(Empty, "ping", lambda _, response: response)
    client = node.create_client(Empty, "ping")
    for _ in range(20):
        call = client.call_async(Empty.Request())
        spin_for(node, 0.02, call.done)
        if not call.done():
            sys.exit("the call has timed out")


def starts_its_thread_early(node: Node) -> None:
    """Trusts that its constructor is finished before its worker needs the publisher."""
    parts: dict[str, object] = {}
    found = []

    def work() -> None:
        time.sleep(0.005)
        found.append("publisher" in parts)
    worker = threading.Thread(target=work)
    worker.start()
    parts["publisher"] = node.create_publisher(String, "result", 1)
    worker.join()
    sys.exit(0 if found[0] else "the worker ran before the constructor had finished")


def plans_after_a_change(node: Node) -> None:
    """Trusts that the scene handles a change before a request that is sent 2 ms later."""
    scene = rclpy.create_node("scene")
    handled: list[str] = []

    def plan(_: Empty.Request, response: Empty.Response) -> Empty.Response:
        handled.append("plan")
        return response
    scene.create_service(Empty, "plan", plan, callback_group=ReentrantCallbackGroup())
    scene.create_subscription(String, "change", lambda _: handled.append("change"), 1)
    executor = MultiThreadedExecutor(2)
    executor.add_node(scene)
    threading.Thread(target=spin_quietly, args=[executor.spin], daemon=True).start()
    changes, client = node.create_publisher(String, "change", 1), node.create_client(Empty, "plan")
    rclpy.spin_until_future_complete(node, client.call_async(Empty.Request()))
    changes.publish(String())
    time.sleep(0.002)
    rclpy.spin_until_future_complete(node, client.call_async(Empty.Request()))
    print(handled)
    os._exit(handled != ["plan", "change", "plan"])


def expects_its_last_message(node: Node) -> None:
    """Trusts that the last of five messages is handled within 10 ms. The others may be late."""
    handled: list[String] = []
    node.create_subscription(String, "stream", handled.append, 5)
    stream = node.create_publisher(String, "stream", 5)
    threading.Thread(target=spin_quietly, args=[lambda: rclpy.spin(node)], daemon=True).start()
    for _ in range(5):
        stream.publish(String())
        time.sleep(0.01)
    os._exit(len(handled) != 5)


def calls_in_a_callback(node: Node) -> None:
    node.create_service(Empty, "ping", lambda _, response: response)
    client = node.create_client(Empty, "ping")
    node.create_timer(1.0, lambda: client.call(Empty.Request()))
    rclpy.spin(node)


def awaits_in_a_callback(node: Node) -> None:
    async def call() -> None:
        timer.cancel()
        await client.call_async(Empty.Request())
    node.create_service(Empty, "ping", lambda _, response: response)
    client = node.create_client(Empty, "ping")
    timer = node.create_timer(1.0, call)
    rclpy.spin(node)


def awaits_beside_a_timer(node: Node) -> None:
    """The client is in the group of the callback that awaits it."""
    async def call() -> None:
        await client.call_async(Empty.Request())
    client = node.create_client(Empty, "slow")
    node.create_timer(1.0, call)
    node.create_timer(1.0, lambda: None, ReentrantCallbackGroup())
    rclpy.spin(node)


def needs_no_response(node: Node) -> None:
    """Is right: the service is optional."""
    node.create_timer(1.0, lambda: None)
    spinner = threading.Thread(target=spin_quietly, args=[lambda: rclpy.spin(node)], daemon=True)
    spinner.start()
    node.create_client(Empty, "slow").call_async(Empty.Request())
    spinner.join()


def waits_for_a_worker_after_a_call(node: Node) -> None:
    """Is right, but slow: its callback waits for something else than the response."""
    def call() -> None:
        client.call_async(Empty.Request())
        worker = threading.Thread(target=time.sleep, args=[200])
        worker.start()
        worker.join()
        sys.exit(0)
    node.create_service(Empty, "ping", lambda _, response: response)
    client = node.create_client(Empty, "ping")
    node.create_timer(1.0, call)
    rclpy.spin(node)


def calls_another_node_in_a_callback(node: Node) -> None:
    client = node.create_client(Empty, "slow")
    node.create_subscription(String, "scan", lambda _: client.call(Empty.Request()), 1)
    rclpy.spin(node)


def serves_slowly(node: Node) -> None:
    def respond(_: Empty.Request, response: Empty.Response) -> Empty.Response:
        time.sleep(100)
        return response
    node.create_service(Empty, "slow", respond)
    rclpy.spin(node)


def calls_patiently(node: Node) -> None:
    """Is right: another thread takes the response."""
    client = node.create_client(Empty, "slow")
    threading.Thread(target=spin_quietly, args=[lambda: rclpy.spin(node)], daemon=True).start()
    client.wait_for_service()
    client.call(Empty.Request())


def serves_between_calls(node: Node) -> None:
    """Is right, but slow: its own service has to wait while it waits for another."""
    node.create_service(Empty, "front", lambda _, response: response)
    helper = rclpy.create_node("helper")
    client = helper.create_client(Empty, "slow")
    client.wait_for_service()
    rclpy.spin_until_future_complete(helper, client.call_async(Empty.Request()), timeout_sec=200)
    rclpy.spin(node)


def calls_the_front(node: Node) -> None:
    client = node.create_client(Empty, "front")
    threading.Thread(target=spin_quietly, args=[lambda: rclpy.spin(node)], daemon=True).start()
    client.wait_for_service()
    client.call(Empty.Request())


def gives_up_a_call(node: Node) -> None:
    """Is right: nothing takes the late response, because nothing needs it."""
    helper = rclpy.create_node("helper")
    client = helper.create_client(Empty, "slow")
    executor = SingleThreadedExecutor()

    def call() -> None:
        timer.cancel()
        rclpy.spin_until_future_complete(helper, client.call_async(Empty.Request()), executor, timeout_sec=1)
    timer = node.create_timer(1.0, call)
    rclpy.spin(node)


def sleeps_on_its_rate(node: Node) -> None:
    rate = node.create_rate(1)
    node.create_subscription(String, "scan", lambda _: rate.sleep(), 1)
    rclpy.spin(node)


def stops_spinning(node: Node) -> None:
    rclpy.spin_once(node, timeout_sec=1)
    threading.Event().wait()


def waits_after_a_callback(node: Node, wait: Callable[[], object] = threading.Event().wait) -> None:
    """Waits for ever, when the nodes of earlier tests are gone and the callback of a timer has returned."""
    for _ in range(2):
        rclpy.create_node("of_an_earlier_test").destroy_node()
    calls: list[None] = []
    node.create_timer(1.0, lambda: calls.append(None))
    spin_for(node, 10, lambda: calls)
    wait()


def calls_after_a_callback(node: Node) -> None:
    node.create_service(Empty, "ping", lambda _, response: response)
    client = node.create_client(Empty, "ping")
    waits_after_a_callback(node, lambda: client.call(Empty.Request()))


def ticks(node: Node) -> None:
    scans = node.create_publisher(String, "scan", 1)
    node.create_timer(1.0, lambda: scans.publish(String()))
    rclpy.spin(node)


def shares_an_executor(node: Node) -> None:
    """Publishes the order in which six nodes get one message, and that of a set of objects."""
    order = node.create_publisher(String, "order", 100)
    executor = SingleThreadedExecutor()
    names: list[str] = []
    for name in "abcdef":
        other = rclpy.create_node(name)
        other.create_subscription(String, "go", lambda _, name=name: names.append(name), 1)
        executor.add_node(other)
    time.sleep(5)
    node.create_publisher(String, "go", 1).publish(String())
    while len(names) < 6:
        executor.spin_once()
    numbers = {object(): number for number in range(9)}
    order.publish(String(data=f"{names} {[numbers[key] for key in set(numbers)]}"))
    time.sleep(5)


def names_its_topics(node: Node) -> None:
    """Has so many topics that the hashes of some names collide. The next argument is a part of each name."""
    for number in range(150):
        node.create_subscription(String, f"{sys.argv[2]}/in_{number}", print, 1)
        node.create_publisher(String, f"{sys.argv[2]}/out_{number}", 1).publish(String())
    spin_for(node, 1)


if __name__ == "__main__":
    rclpy.init()
    spin_quietly(lambda: globals()[sys.argv[1]](rclpy.create_node(sys.argv[1])))

"""`shoal play --lock-step` with nodes that know nothing of it."""
import json
import os
import signal
import subprocess
import sys
import threading
import time
from functools import partial
from typing import Any, Callable

import rclpy
from rclpy.executors import MultiThreadedExecutor, SingleThreadedExecutor
from rclpy.parameter import Parameter
from support import ros, shoal, system
from support.case import SCALE, Skip, Trial, case, scaled
from support.ros import BasicTypes, Int32
from support.timing import PATIENCE, poll

from cases import rclcpp
from cases.callbacks import executor as events_executor
from cases.waiting import plugin_only

EXAMPLE = os.path.join(rclcpp.ROOT, "examples/lock_step")

#: More messages than a publisher keeps for an ordinary recorder at first.
BURST = 1100


def bag(t: Trial, count: int, rate: int) -> str:
    """A bag with so many numbers on /in."""
    plugin_only()
    python, path = os.environ.get("SHOAL_READERS"), os.path.join(t.work, "in.mcap")
    if not python:
        raise Skip("no writer of bags: SHOAL_READERS is not set")
    script = os.path.join(rclcpp.ROOT, "tests/ros/bag_of_numbers.py")
    variables = {name: value for name, value in os.environ.items() if name not in ("LD_PRELOAD", "PYTHONPATH")}
    subprocess.run([python, script, path, "/in", str(count), str(rate)], env=variables, check=True)
    return path


def finished(*arguments: str) -> tuple[int, str]:
    """The exit status of `shoal`, and all that it has printed."""
    process = shoal.start(*arguments)
    said = "".join(process.communicate())
    return process.returncode, said


def wait_for_nodes(*names: str) -> None:
    """Even a quiet player prints an explanation if one of its nodes does not exist after two seconds."""
    def running() -> set[str]:
        status, listing = finished("ls", "--json")
        return {node["name"][1:] for node in json.loads(listing)["nodes"]} if status == 0 else set()

    poll(running, set(names).issubset)


class Summer:
    """A node that publishes a checksum of all that it has seen, and of when. Any other order gives another checksum."""

    def __init__(self, name: str, inputs: list[str]) -> None:
        rclpy.init()
        self.node = ros.make_node(name, parameter_overrides=[Parameter("use_sim_time", value=True)])
        self.publisher, self.sum = self.node.create_publisher(Int32, name, 1), 0
        self.on_number: Callable[[int], Any] = self.publish
        for topic in inputs:
            self.node.create_subscription(Int32, topic, lambda m: self.on_number(m.data), ros.qos(1, reliable=False))

    def add(self, value: int) -> int:
        self.sum = (self.sum * 31 + value + self.node.get_clock().now().nanoseconds) % 2147483647
        return self.sum

    def publish(self, value: int) -> None:
        self.publisher.publish(Int32(data=self.add(value)))

    def publish_burst(self, value: int) -> None:
        for _ in range(BURST):
            self.publish(value)


def summer(me: Any, name: str, inputs: list[str], traits: set[str]) -> None:
    own = Summer(name, inputs)
    node = own.node
    if "timer" in traits:
        node.create_timer(0.25, lambda: own.publish(0))
    if "bursts" in traits:
        own.on_number = own.publish_burst
    if "server" in traits:
        node.create_service(BasicTypes, "sum",
                            lambda request, _: BasicTypes.Response(int32_value=own.add(request.int32_value)))
    if "calls" in traits:
        client = node.create_client(BasicTypes, "sum")
        own.on_number = lambda value: client.call_async(BasicTypes.Request(int32_value=value)).add_done_callback(
            lambda future: own.publish(future.result().int32_value))
    if "blocks" in traits:
        helper, other = ros.make_node(f"{name}_helper"), SingleThreadedExecutor()
        client = helper.create_client(BasicTypes, "sum")
        other.add_node(helper)
        threading.Thread(target=other.spin, daemon=True).start()
        own.on_number = lambda value: own.publish(
            client.call(BasicTypes.Request(int32_value=value), PATIENCE).int32_value)
    while "polls" in traits:
        rclpy.spin_once(node, timeout_sec=0)
        time.sleep(0.001)
    executor = (events_executor if "events" in traits else MultiThreadedExecutor if "multi" in traits
                else SingleThreadedExecutor)()
    # Older releases of rclpy have no events executor.
    executor = executor or SingleThreadedExecutor()
    executor.add_node(node)
    while "timeouts" in traits:
        executor.spin_once(timeout_sec=0.01)
    # Without a timeout, the events executor of the wheels never sleeps.
    executor.spin_until_future_complete(rclpy.Future(), timeout_sec=3600 if "events" in traits else None)


#: With the C node `relay`, which passes /right on: ten processes.
ROBOT = {
    "left": (["in"], set()),
    "right": (["in"], {"events"}),
    "join": (["left", "relay"], set()),
    "server": ([], {"server"}),
    "caller": (["left"], {"calls"}),
    "blocker": (["right"], {"blocks"}),
    "ticker": ([], {"timer", "timeouts"}),
    "events_ticker": (["ticker"], {"timer", "events"}),
    "end": (["join", "caller", "blocker", "events_ticker"], {"timer"}),
}


def build_relay(t: Trial) -> str:
    # Only rcl reads this variable, so the C node is in domain 0. Each case has shared memory of its own.
    os.environ["ROS_DOMAIN_ID"] = "0"
    program, source = os.path.join(t.work, "relay"), f"{rclcpp.ROOT}/tests/c/lock_step_relay.c"
    libraries = ["rmw_shoal", "rmw", "rcutils", "std_msgs__rosidl_typesupport_c"]
    built = rclcpp.run("gcc", "-O1", "-Wall", "-Wextra", "-Werror", source, "-o", program,
                       f"-I{rclcpp.ROOT}/ffi/include", "-Wl,--allow-shlib-undefined",
                       *system.include_flags(),
                       *(f"-L{folder}" for folder in rclcpp.library_folders()), *(f"-l{one}" for one in libraries))
    assert built.returncode == 0, built.stdout
    return program


def cpu_seconds(processes: list[Any]) -> float:
    """The CPU time of all threads of these processes."""
    def of_thread(path: str) -> int:
        with open(path) as file:
            return int(file.read().split()[0])
    return sum(of_thread(f"/proc/{process.pid}/task/{thread}/schedstat")
               for process in processes for thread in os.listdir(f"/proc/{process.pid}/task")) / 1e9


def message_counts(path: str) -> dict[str, int]:
    return {topic["name"][1:]: topic["messages"] for topic in json.loads(finished("info", "--json", path)[1])["topics"]}


def record_run(t: Trial, played: str, result: str, nodes: dict[str, Callable[[], Any]]) -> tuple[float, float]:
    """Starts the nodes and the recorder in a random order, and plays. Returns the wall time and the nodes' CPU time."""
    starts = {**nodes, "shoal_record": lambda: shoal.start("record", "--lock-step", "-o", result, *nodes)}
    processes = {name: starts[name]() for name in t.random.sample(list(starts), len(starts))}
    recorder = processes.pop("shoal_record")
    try:
        wait_for_nodes(*starts)
        # Only for the figures, which should leave out the start of the nodes.
        for process in processes.values():
            system.wait_for_state(process.pid, "S")
        begun, cpu = time.monotonic(), cpu_seconds(list(processes.values()))
        player = finished("play", played, "--lock-step", "--clock", "10", "--quiet", "--wait-for", *starts)
        t.equal(player, (0, ""), "the player")
        spent = time.monotonic() - begun, cpu_seconds(list(processes.values())) - cpu
        said = recorder.communicate(timeout=PATIENCE)
        t.equal(recorder.returncode, 0, f"the recorder, which said {said}")
        return spent
    finally:
        for process in [recorder, *processes.values()]:
            process.kill()


def same_runs(t: Trial, played: str, nodes: dict[str, Callable[[], Any]], runs: int, counts: dict[str, int]) -> None:
    """Checks that all runs record the same bag, with so many messages of these nodes."""
    first, times = os.path.join(t.work, "run0"), []
    for number in t.rounds(runs, at_least=2):
        result = os.path.join(t.work, f"run{number}")
        times.append(record_run(t, played, result, nodes))
        status, said = finished("diff", "--times", first, result)
        t.equal(status, 0, f"the comparison of run {number} with the first run: {said}")
    recorded = message_counts(first)
    t.equal({name: recorded.get(name) for name in counts}, counts, "messages")
    wall, cpu = min(times)
    t.note(f"{len(times)} runs of {sum(recorded.values())} messages; fastest: {wall:.2f} s, nodes' CPU {cpu:.2f} s")


@case(interop=True)
def ten_processes_in_lock_step_give_the_same_bag_in_any_start_order(t: Trial) -> None:
    """With SHOAL_TEST_SCALE=50 it makes 100 runs of a bag of 60 s."""
    seconds = 60 if SCALE > 1 else 10
    numbers, ticks = 5 * seconds + 1, 4 * seconds + 1
    played, relay = bag(t, numbers, 5), build_relay(t)
    nodes: dict[str, Callable[[], Any]] = {name: partial(t.fork, summer, name, *node) for name, node in ROBOT.items()}
    nodes["relay"] = lambda: rclcpp.start(relay, "relay", "/right", "/relay")
    same_runs(t, played, nodes, 2, {"join": 2 * numbers, "ticker": ticks, "end": 4 * numbers + 3 * ticks})


@case(interop=True)
def a_multi_threaded_executor_in_lock_step_loses_nothing(t: Trial) -> None:
    nodes: dict[str, Callable[[], Any]] = {
        "first": lambda: t.fork(summer, "first", ["in"], {"multi"}),
        "second": lambda: t.fork(summer, "second", ["in", "first"], {"multi"}),
    }
    result = os.path.join(t.work, "result")
    record_run(t, bag(t, 100, 100), result, nodes)
    t.equal(message_counts(result), {"first": 100, "second": 200}, "messages")


@case(interop=True)
def a_loop_around_spin_once_takes_part_in_lock_step(t: Trial) -> None:
    nodes: dict[str, Callable[[], Any]] = {"loop": lambda: t.fork(summer, "loop", ["in"], {"polls", "timer"})}
    same_runs(t, bag(t, 11, 5), nodes, 2, {"loop": 11 + 9})


@case(interop=True)
def the_recorder_in_lock_step_keeps_all_of_a_burst(t: Trial) -> None:
    result = os.path.join(t.work, "result")
    record_run(t, bag(t, 1, 1), result, {"burst": lambda: t.fork(summer, "burst", ["in"], {"bursts"})})
    t.equal(message_counts(result), {"burst": BURST}, "messages")


@case(limit=900, interop=True)
def the_executors_of_rclcpp_in_lock_step_give_the_same_bag(t: Trial) -> None:
    program = rclcpp.build(t, "lock_step", "std_msgs__rosidl_typesupport_cpp")
    robot = {"single": ["in"], "events": ["in", "single"], "polling": ["in"], "multi": ["in"],
             "join": ["events", "polling", "multi"]}
    nodes: dict[str, Callable[[], Any]] = {
        name: partial(rclcpp.start, program, name, "single" if name == "join" else name, name, *inputs, "--ros-args",
                      "-p", "use_sim_time:=true") for name, inputs in robot.items()}
    # Humble's rcl fires a timer twice when the clock jumps by a multiple of its period, as it does at the start.
    ticks = 42 if os.environ["ROS_DISTRO"] == "humble" else 41
    counts = {"single": 201 + ticks, "events": 402 + ticks, "multi": 201, "join": 804 + 2 * ticks}
    same_runs(t, bag(t, 201, 20), nodes, 3, counts)


@case(interop=True)
def a_c_node_in_lock_step_takes_every_message_at_depth_one(t: Trial) -> None:
    count = scaled(5000)
    played, relay = bag(t, count, 1000), rclcpp.start(build_relay(t), "relay", "/in", "/out")
    wait_for_nodes("relay")
    begun = time.monotonic()
    status, said = finished("play", played, "--lock-step", "--quiet", "--wait-for", "relay")
    t.note(f"{count / (time.monotonic() - begun):.0f} steps per second, with the start of the player")
    relay.terminate()
    t.equal((status, said, relay.communicate()[0]), (0, "", f"{count}\n"), "the player, and what the node took")


@case(interop=True)
def a_lock_step_run_names_a_wall_timer_and_fails_with_a_node_that_raises(t: Trial) -> None:
    def restless(me: Any) -> None:
        node = ros.start("restless")
        publish = ros.numbers("noise")
        node.create_timer(0.01, lambda: publish(1))
        ros.Inbox(Int32, "in")
        ros.spin_for_ever()

    def fragile(me: Any) -> None:
        node = ros.start("fragile")
        node.create_subscription(Int32, "noise", lambda _: None, 1)
        ros.spin_until(me.heard)
        raise ValueError("a bug")

    played, _, node = bag(t, 10, 10), t.fork(restless), t.fork(fragile)
    player = shoal.start("play", played, "--lock-step", "--loop", "--quiet", "--wait-for", "restless", "fragile")
    assert player.stderr
    # The order of the warnings depends on when the timer fires.
    t.check(any("/restless publishes /noise outside the steps" in line for line in player.stderr), "no warning came")
    node.tell()
    said = player.communicate()[1]
    t.check(player.returncode == 1 and "/fragile has ended during the run" in said, f"{player.returncode}: {said}")


@case(interop=True)
def nodes_answer_calls_and_ctrl_c_while_a_lock_step_run_is_paused(t: Trial) -> None:
    def tool(me: Any) -> bool:
        client = ros.start("_tool").create_client(BasicTypes, "sum")
        future = client.call_async(BasicTypes.Request())
        return bool(ros.spin_until(future.done))

    played, node = bag(t, 10, 10), t.fork(summer, "server", ["in"], {"server"})
    player = shoal.start("play", played, "--lock-step", "--start-paused", "--wait-for", "server")
    assert player.stderr
    t.equal(next(line for line in player.stderr if "lock-step" in line), "in lock-step with /server\n", "the start")
    t.check(t.fork(tool).result(), "the node has not answered during the pause")
    node.signal(signal.SIGINT)
    t.check(node.exit_code() is not None, "the node has not ended at Ctrl-C")
    said = player.communicate()[1]
    t.check(player.returncode == 1 and "/server has ended during the run" in said, f"{player.returncode}: {said}")


@case()
def the_example_of_a_regression_test_in_lock_step_passes_and_finds_a_changed_gain(t: Trial) -> None:
    plugin_only()
    [program], _ = shoal.command()
    folders = [os.path.dirname(program), os.path.dirname(sys.executable), os.environ["PATH"]]
    variables = {**os.environ, "PATH": os.pathsep.join(folders)}
    for status, arguments in ((0, []), (1, ["-p", "gain:=0.3"])):
        done = subprocess.run([f"{EXAMPLE}/regression.sh", os.path.join(t.work, f"result{status}"), *arguments],
                              env=variables, capture_output=True, text=True, preexec_fn=system.die_with_parent)
        t.equal(done.returncode, status, f"the status after {done.stdout}{done.stderr}")
    t.check("/smooth" in done.stdout and "data" in done.stdout, f"the difference: {done.stdout}")

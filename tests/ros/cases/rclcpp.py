"""Programs with rclcpp. No wheel has it, so they need an installed ROS 2, or RCLCPP_PREFIX with a build of it."""
import glob
import os
import signal
import subprocess
import sys
import time
from typing import Any

from support import system
from support.case import Skip, Trial, case
from support.timing import PATIENCE

from cases import evidence
from cases.waiting import plugin_only

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../..")

#: The plugin comes first, because the rcl of the wheels is linked against another middleware.
LIBRARIES = ["rmw_shoal", "rclcpp", "libstatistics_collector", "rcl", "rmw", "rcutils", "rcpputils", "tracetools",
             "sensor_msgs__rosidl_typesupport_cpp", "statistics_msgs__rosidl_typesupport_cpp"]

#: Before 28.1.15, rclcpp logs in its signal handler, and hangs or crashes if the signal has interrupted malloc.
SILENT_HANDLER = ("--ros-args", "--log-level", "rclcpp:=warn")


def folders(pattern: str) -> list[str]:
    """What matches in all prefixes."""
    prefixes = os.pathsep.join(os.environ.get(name, "") for name in ("RCLCPP_PREFIX", "AMENT_PREFIX_PATH"))
    return [found for prefix in prefixes.split(os.pathsep) if prefix for found in glob.glob(f"{prefix}/{pattern}")]


def library_folders() -> list[str]:
    return [os.path.dirname(os.environ["RMW_LIB"]), *folders("lib")]


def start(*command: str) -> "subprocess.Popen[str]":
    # The sanitizer has to be the first library. rclcpp's allocator for rcl frees with another size than it allocates.
    environment = dict(os.environ, LD_PRELOAD="", ASAN_OPTIONS="new_delete_type_mismatch=0",
                       LD_LIBRARY_PATH=os.pathsep.join([*library_folders(), os.environ["LD_LIBRARY_PATH"]]))
    return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                            preexec_fn=system.die_with_parent)


def run(*command: str) -> "subprocess.CompletedProcess[str]":
    process = start(*command)
    said = process.communicate()[0]
    return subprocess.CompletedProcess(command, process.returncode, said)


def compiler() -> list[str]:
    plugin_only()
    if not folders("include/rclcpp"):
        raise Skip("this ROS 2 has no rclcpp")
    # From Lyrical on, ROS 2 is written in C++20.
    standard = "-std=c++20" if folders("include/rosidl_buffer") else "-std=c++17"
    return ["g++", standard, "-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations", f"-I{ROOT}/ffi/include",
            *system.include_flags()]


def build(t: Trial, name: str, *libraries: str, flags: tuple[str, ...] = ()) -> str:
    """Compiles a file of tests/c/rclcpp, and returns the path of the result."""
    result = os.path.join(t.work, name)
    built = run(*compiler(), *flags, f"{ROOT}/tests/c/rclcpp/{name}.cpp", "-o", result, "-Wl,--no-as-needed",
                *(f"-L{folder}" for folder in library_folders()), *(f"-l{one}" for one in (*LIBRARIES, *libraries)))
    assert built.returncode == 0, built.stdout
    return result


@case(limit=900)
def rclcpp_sends_and_takes_messages_in_place_under_the_address_sanitizer(t: Trial) -> None:
    done = run(build(t, "in_place", flags=("-fsanitize=address",)))
    t.check(done.returncode == 0, f"status {done.returncode}: {done.stdout}")
    t.note(f"{sum(line.startswith('ok ') for line in done.stdout.splitlines())} scenes")


@case(limit=600)
def rclcpp_compiles_the_example_but_no_strategy_that_has_not_seen_its_callback(t: Trial) -> None:
    source = os.path.join(t.work, "blind.cpp")
    with open(source, "w") as file:
        file.write(f'#include "{ROOT}/examples/rclcpp_in_place.cpp"\nauto blind = shoal::in_place<PointCloud2>();\n')
    errors = [line for line in run(*compiler(), "-fsyntax-only", source).stdout.splitlines() if "error: " in line]
    t.check(len(errors) == 1 and "write shoal::in_place<Message>(callback)" in errors[0], f"the errors: {errors}")


@case(limit=900)
def rclcpp_pipelines_with_filters_and_transports_are_zero_copy(t: Trial) -> None:
    if not folders("lib/libshoal_image_transport.so") or not folders("lib/libshoal_point_cloud_transport.so"):
        raise Skip("the transport plugins are not installed: build them with colcon, and source the workspace")
    done = run(build(t, "pipelines", "message_filters", "image_transport", "point_cloud_transport", "rclcpp_lifecycle",
                     "class_loader"))
    t.check(done.returncode == 0, f"status {done.returncode}: {done.stdout}")


@case(limit=900)
def rclcpp_and_rclpy_share_topics_services_actions_parameters_and_images(t: Trial) -> None:
    types = (f"{package}__rosidl_typesupport_cpp" for package in ("std_msgs", "std_srvs", "test_msgs"))
    compiled = [build(t, "neighbour", "rclcpp_action", "rcl_action", *types)]
    script = ["env", f"LD_PRELOAD={os.environ.get('LD_PRELOAD', '')}", sys.executable, f"{ROOT}/tests/ros/neighbour.py"]
    for server, client in ((compiled, script), (script, compiled)):
        done = run(sys.executable, f"{ROOT}/tests/ros/run.py", "distributions", "share_a_domain",
                   *server, "--", *client)
        t.check(done.returncode == 0, f"status {done.returncode}: {done.stdout}")


@case(limit=600)
def rclcpp_graph_listener_and_executor_survive_an_interruption(t: Trial) -> None:
    done = run(build(t, "interrupt", "test_msgs__rosidl_typesupport_cpp"))
    t.check(done.returncode == 0, f"status {done.returncode}: {done.stdout}")


def interrupt(t: Trial, kind: str, process: Any) -> None:
    """Presses Ctrl-C at some moment after the program has said that it is busy. It has to end without a complaint."""
    lines = (line.strip() for line in process.stdout if not line.startswith("[INFO]"))
    t.equal(next(lines, None), "busy", f"the first line of the {kind}")
    time.sleep(t.random.uniform(0, 0.01))
    process.send_signal(signal.SIGINT)
    t.equal((process.wait(PATIENCE), list(lines)), (0, []), f"the status and the last lines of the {kind}")


@case(limit=900)
def rclcpp_nodes_end_well_at_ctrl_c(t: Trial) -> None:
    program = build(t, "busy", "rclcpp_action", "rcl_action", "test_msgs__rosidl_typesupport_cpp")
    for kind, other in (("publisher", "subscriber"), ("subscriber", "publisher"), ("server", "client"),
                        ("client", "server"), ("action_server", "action_client")):
        count, peer = 0, start(program, other, "--ros-args", "--log-level", "fatal")
        for count, _ in enumerate(t.rounds(100, at_least=30), 1):
            interrupt(t, kind, start(program, kind, *SILENT_HANDLER))
        peer.kill()
        peer.wait()
        t.note(f"{kind} {count}")


@case(limit=900)
def rclcpp_components_in_a_container_share_clouds_in_place_and_end_well_at_ctrl_c(t: Trial) -> None:
    containers = folders("lib/rclcpp_components/component_container")
    if not containers:
        raise Skip("this ROS 2 has no component container")
    library = build(t, "components", "class_loader", "console_bridge", flags=("-shared", "-fPIC"))
    load = build(t, "load", "composition_interfaces__rosidl_typesupport_cpp")
    index = os.path.join(t.work, "share/ament_index/resource_index/rclcpp_components")
    os.makedirs(index)
    with open(os.path.join(index, "clouds"), "w") as file:
        file.write(f"Lidar;{library}\nViewer;{library}\n")
    count = 0
    for count, _ in enumerate(t.rounds(100, at_least=30), 1):
        # The container is not linked against the plugin.
        container = start("env", f"LD_PRELOAD={os.environ['RMW_LIB']}",
                          f"AMENT_PREFIX_PATH={t.work}:{os.environ['AMENT_PREFIX_PATH']}", containers[0],
                          *SILENT_HANDLER)
        loaded = run(load)
        assert loaded.returncode == 0, loaded.stdout
        interrupt(t, "container", container)
    t.note(f"{count} containers")


@case(limit=600, timed=True)
def rclcpp_executors_show_a_planted_time_at_its_hop(t: Trial) -> None:
    program = build(t, "relay", "std_msgs__rosidl_typesupport_cpp")
    t.fork(evidence.source, "/hop0").expect()
    shows_end = {"single": True, "multi": True, "reentrant": False, "events": False, "polling": False}
    for executor, is_exact in shows_end.items():
        planted = [round(1000 * evidence.PLANTED) if hop == 2 else 0 for hop in range(5)]
        relays = [start(program, str(hop), str(milliseconds), executor) for hop, milliseconds in enumerate(planted)]
        evidence.awaited(lambda answer: any(end.get("sent", 0) > 20 for end in answer["endpoints"]), "/hop5")
        evidence.check_chain(t, executor, relays_measure=False)
        [reader] = (end for end in evidence.why("/hop2")["endpoints"] if end["kind"] == "subscription")
        handled = reader["stages"]["handled"]
        # A polling loop shows the end of a callback only by chance, if it takes a parameter event right after that.
        t.check(handled["exact"] == is_exact or executor == "polling", f"the exactness with {executor}: {handled}")
        ratio = handled["median_ns"] / 1e9 / evidence.PLANTED
        t.check(ratio > 0.99 and (ratio < 2 or not handled["exact"]), f"the callback with {executor}: {handled}")
        for relay in relays:
            relay.kill()
            relay.wait()

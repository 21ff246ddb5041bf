"""Programs with rclcpp. No wheel has it, so they need an installed ROS 2, or RCLCPP_PREFIX with a build of it."""
import glob
import os
import subprocess

from support.case import Skip, Trial, case

from cases.waiting import plugin_only

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../..")

#: The plugin comes first, because the rcl of the wheels is linked against another middleware.
LIBRARIES = ["rmw_shoal", "rclcpp", "libstatistics_collector", "rcl", "rmw", "rcutils", "rcpputils", "tracetools",
             "sensor_msgs__rosidl_typesupport_cpp", "statistics_msgs__rosidl_typesupport_cpp"]


def folders(pattern: str) -> list[str]:
    """What matches in all prefixes."""
    prefixes = os.pathsep.join(os.environ.get(name, "") for name in ("RCLCPP_PREFIX", "AMENT_PREFIX_PATH"))
    return [found for prefix in prefixes.split(os.pathsep) if prefix for found in glob.glob(f"{prefix}/{pattern}")]


def library_folders() -> list[str]:
    return [os.path.dirname(os.environ["RMW_LIB"]), *folders("lib")]


def run(*command: str) -> "subprocess.CompletedProcess[str]":
    # The sanitizer has to be the first library. rclcpp's allocator for rcl frees with another size than it allocates.
    environment = dict(os.environ, LD_PRELOAD="", ASAN_OPTIONS="new_delete_type_mismatch=0",
                       LD_LIBRARY_PATH=os.pathsep.join([*library_folders(), os.environ["LD_LIBRARY_PATH"]]))
    return subprocess.run(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def compiler() -> list[str]:
    plugin_only()
    if not folders("include/rclcpp"):
        raise Skip("this ROS 2 has no rclcpp")
    return ["g++", "-std=c++17", "-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations", f"-I{ROOT}/ffi/include",
            *(f"-isystem{folder}" for folder in folders("include/*/"))]


@case(limit=900)
def rclcpp_sends_and_takes_messages_in_place_under_the_address_sanitizer(t: Trial) -> None:
    if os.environ.get("ROS_DISTRO") == "lyrical":
        raise Skip("Lyrical copies arrays of uint8")
    program = os.path.join(t.work, "in_place")
    built = run(*compiler(), "-fsanitize=address", f"{ROOT}/tests/c/rclcpp/in_place.cpp", "-o", program,
                *(f"-L{folder}" for folder in library_folders()), *(f"-l{name}" for name in LIBRARIES))
    if t.check(built.returncode == 0, built.stdout):
        done = run(program)
        t.check(done.returncode == 0, f"status {done.returncode}: {done.stdout}")
        t.note(f"{sum(line.startswith('ok ') for line in done.stdout.splitlines())} scenes")


@case(limit=600)
def rclcpp_compiles_the_example_but_no_strategy_that_has_not_seen_its_callback(t: Trial) -> None:
    source = os.path.join(t.work, "blind.cpp")
    with open(source, "w") as file:
        file.write(f'#include "{ROOT}/examples/rclcpp_in_place.cpp"\nauto blind = shoal::in_place<PointCloud2>();\n')
    errors = [line for line in run(*compiler(), "-fsyntax-only", source).stdout.splitlines() if "error: " in line]
    t.check(len(errors) == 1 and "write shoal::in_place<Message>(callback)" in errors[0], f"the errors: {errors}")

"""The examples in Python that need no second process: each prints what its description says."""
import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Iterator

from support.case import Trial, case
from support.timing import PATIENCE

from cases.waiting import PACKAGE, plugin_only

EXAMPLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../examples")

SAYS = {
    "slow_subscriber": ["SHED with all samples after 0 unread", "joined again at sample 10", "got 11"],
    "completion": ["TIMED_OUT with 1 late subscription", "got 1", "got 2", "got 3", "READY with 0 late subscriptions"],
    "credit": [
        "sent 6 bytes, 3 chunks in flight", "consumed 01", "consumed 23", "consumed 45",
        "sent 10 bytes, 2 chunks in flight", "consumed 67", "consumed 89", "END_OF_STREAM",
    ],
    "work_queue": [
        "worker 0 gives back item 1", "worker 1 has done item 1 with the number 1",
        "worker 0 has done item 2 with the number 2", "worker 1 has done item 3 with the number 3", "END_OF_STREAM",
    ],
    "join": ["1 history", "2 history", "3 history", "4 live", "5 live"],
    "counters": ["ticket 101", "ticket 102"],
}


@contextlib.contextmanager
def start(name: str) -> Iterator["subprocess.Popen[str]"]:
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join([PACKAGE, os.environ.get("PYTHONPATH", "")]))
    program = os.path.join(EXAMPLES, f"rclpy_{name}.py")
    with subprocess.Popen([sys.executable, program], env=environment, stdout=subprocess.PIPE, text=True) as example:
        try:
            yield example
        finally:
            example.kill()


@case()
def the_examples_print_what_they_promise(t: Trial) -> None:
    plugin_only()
    for name, lines in SAYS.items():
        with start(name) as example:
            said, _ = example.communicate(timeout=PATIENCE)
            t.equal((said.splitlines(), example.returncode), (lines, 0), name)


@case()
def the_example_of_an_interruption_ends_when_a_signal_arrives(t: Trial) -> None:
    plugin_only()
    with start("interrupt") as example:
        assert example.stdout is not None
        t.equal(example.stdout.readline(), "waiting\n", "at first")
        example.send_signal(signal.SIGTERM)
        said, _ = example.communicate(timeout=PATIENCE)
        t.equal((said, example.returncode), ("interrupted, goodbye\n", 0), "after the signal")


@case()
def the_example_of_a_detector_finds_what_the_example_of_a_camera_draws(t: Trial) -> None:
    plugin_only()
    with start("detector") as detector, start("camera") as camera:
        said, _ = detector.communicate(timeout=PATIENCE)
        camera.communicate(timeout=PATIENCE)
    lines = [f"image {number + 1}: the spot is at {50 * number}, 100" for number in range(10)]
    t.equal((said.splitlines(), detector.returncode, camera.returncode), (lines, 0, 0), "the detector")


# Runs an example, which gets a signal just before rclpy creates a wait set.
SIGNALLED = """import os, runpy, sys, time, rclpy
from rclpy.impl.implementation_singleton import rclpy_implementation as native
class Signalled(native.WaitSet):
    def __init__(self, *sizes):
        os.kill(os.getpid(), int(sys.argv[2]))
        while rclpy.ok():
            time.sleep(0.01)
        super().__init__(*sizes)
native.WaitSet = Signalled
runpy.run_path(sys.argv[1], run_name="__main__")
"""


@case()
def the_examples_that_spin_end_quietly_on_a_signal_between_two_waits(t: Trial) -> None:
    plugin_only()
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join([PACKAGE, os.environ.get("PYTHONPATH", "")]))
    for name in ("rclpy_talker", "rclpy_listener", "rclpy_detector", "lock_step/smoother", "sim/controller",
                 "sim/planner", "tutorial/camera", "tutorial/detector"):
        for number in (signal.SIGTERM, signal.SIGINT):
            command = [sys.executable, "-c", SIGNALLED, f"{EXAMPLES}/{name}.py", str(number.value)]
            ended = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE)
            t.equal((ended.stderr, ended.returncode), ("", 0), f"{name} after {number.name}")

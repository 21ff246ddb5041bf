"""Nodes on the plugin: the example, replays, costs, kills and races."""
import contextlib
import hashlib
import os
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from support import system
from support.case import SIM_BUSY_LOOPS, SIM_RUNS, Trial, case

from .runs import HERE, ROOT, Run, environment, passes, role, script


@contextlib.contextmanager
def busy_loops(count: int) -> Iterator[None]:
    loops = [subprocess.Popen([sys.executable, "-c", "while True: pass"], preexec_fn=system.die_with_parent)
             for _ in range(count)]
    try:
        yield
    finally:
        for loop in loops:
            loop.kill()
            loop.wait()


def run_example(t: Trial, bag: str) -> tuple[str, Run]:
    """Returns a hash of the files of the bag."""
    with_mujoco = dict(environment(t), PYTHONPATH=os.environ["SHOAL_MUJOCO"])
    Path(t.work, bag).mkdir()
    run = passes(t, ROOT / "examples/sim/robot.sh", f"{bag}/robot", env=with_mujoco)
    files = sorted(Path(t.work, bag, "robot").iterdir())
    return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest(), run


@case(limit=300 + 30 * SIM_RUNS, cores=1 + SIM_BUSY_LOOPS)
def the_example_gives_the_same_bag_in_each_run(t: Trial) -> None:
    with busy_loops(SIM_BUSY_LOOPS):
        results = [run_example(t, f"{number:04}") for number in range(SIM_RUNS)]
    t.equal(len({(bag, run.schedule, run.output) for bag, run in results}), 1, "different results")
    t.check("the pole stands" in results[0][1].output, f"{results[0][1]}")
    listed = subprocess.run(["shoal", "tail", "0000/robot"], cwd=t.work, env=environment(t), text=True,
                            capture_output=True)
    counts = [listed.stdout.count(topic) for topic in ("/joint_states", "/force", "/goal")]
    t.check(listed.returncode == 0 and min(counts[:2]) >= 1000 and counts[2] >= 20, f"messages in the bag: {counts}")
    nodes, supervisor = (sum(times) for times in zip(*(run.cpu for _, run in results)))
    t.note(f"{SIM_RUNS} equal bags; {nodes / SIM_RUNS:.2f} s of CPU each, "
           f"supervised {1 + supervisor / nodes:.2f} times")


@case(limit=600)
def a_plain_play_reaches_nodes_that_wait_poll_and_sleep(t: Trial) -> None:
    passes(t, *script(then=f"shoal record --quiet -o bag /info /scan /tf /burst & {role('nodes.py', 'sensors')}"))
    play = "sleep 1 && shoal play bag --clock 100 --delay 1 --quiet && sleep 1.5"
    lines = Counter(passes(t, *script("calibrated", "looks_up", "wall_timer", "loops", then=play)).output.split())
    t.equal([lines[word] for word in ("scan", "burst")], [200, 50], "messages after wait_for_message, with depth 1")
    t.equal([lines[word] for word in ("found", "missed")], [200, 0], "lookups with a timeout")
    t.check(lines["map"] in (20, 21), f"{lines['map']} maps from a wall timer of 1 s, in 20 s")
    t.check(lines["polled"] in (199, 200) and 205 <= lines["round"] <= 207, f"a loop of 10 Hz in 20.5 s: {lines}")


@case()
def a_cost_overloads_a_subscriber_and_a_kill_ends_it(t: Trial) -> None:
    def scans(*options: str) -> int:
        return passes(t, *options, *script("counts_scans", "fast_scanner")).output.count("scan")
    t.equal(scans(), 300, "scans at 100 Hz")
    t.check((count := scans("--cost=/scan=30ms")) in range(100, 104), f"{count} scans that take 30 ms each, in 3 s")
    t.check((count := scans("--kill=counts_scans@2s")) in range(98, 102), f"{count} scans before the kill")


@case()
def the_schedule_does_not_depend_on_names_that_contain_a_pid(t: Trial) -> None:
    runs = [passes(t, "python3", HERE / "nodes.py", "names_its_topics", f"launch_ros_{pid}") for pid in (1234, 5678)]
    t.equal(runs[0].schedule, runs[1].schedule, "the schedule with another PID")

"""The expectations that `shoal` writes for a generated robot hold after a restart, and fail soon after a fault."""
import json
import random
import re
import threading
import time
from pathlib import Path
from typing import NamedTuple

from robots.judge import LATE, STUCK
from robots.plan import (
    CUTTING_FAULTS,
    REMOTE_FAULTS,
    STARTUP_FAULTS,
    VIEWERS,
    Robot,
    add_mistakes,
    draw_robot,
    with_fault,
)
from robots.running import RunningRobot
from robots.times import SECOND
from support.case import IS_LONG, Trial, case
from support.process import Process
from support.target import at_most
from support.timing import poll, wait


class Watch:
    """`shoal doctor --watch`, with the times at which it has last begun to hold and to fail."""

    def __init__(self, running: RunningRobot, file: Path) -> None:
        line, variables = running.command("doctor", "--expect", str(file), "--watch", "--json")
        self.process = Process.start(line, variables, file.with_suffix(".log"))
        self.holds = False
        self.has_failed = False
        self.held_at = 0.0
        self.failed_at = 0.0
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self) -> None:
        while True:
            try:
                findings = json.loads(self.process.channel.read_line(None))
            except EOFError:
                return
            now = time.monotonic()
            print(f"{now:.3f} the watch: {[finding['what'] for finding in findings]}", flush=True)
            holds = all(finding["level"] == "ok" for finding in findings)
            if holds:
                self.held_at = now
            elif self.holds:
                self.failed_at = now
            self.has_failed |= not holds
            self.holds = holds

    def close(self) -> None:
        self.process.kill()
        self.reader.join()
        self.process.close()


class Outcome(NamedTuple):
    #: The machine has held up the nodes of the healthy robot, and a check has failed.
    was_held_up: bool
    #: After how many allowed gaps the watch has failed for good.
    gaps: float


def is_complete(text: str, robot: Robot) -> bool:
    """Whether written expectations have all steady streams. A node that gets no CPU for a second has none."""
    topics = ["/scan", "/scan_filtered", "/cmd_vel", "/odom"]
    if robot.link:
        topics.append("/fix")
    if "scanner" in robot.nodes:
        topics.append("/scan_top")
    starts = [f'[topics."{topic}"]' for topic in topics]
    if "/tf" in robot.working:
        starts += ['"map -> odom" = ', '"odom -> base_link" = ']
    return all(f"\n{start}" in text for start in starts)


def write_expectations(t: Trial, seed: int, robot: Robot) -> str:
    running = RunningRobot(t, seed, robot)
    text = poll(lambda: running.ask("doctor", "--write-expectations", "3").text, lambda text: is_complete(text, robot))
    running.kill()
    print(f"robot {seed}:\n{text}", flush=True)
    lasting = [node for node in robot.nodes.values() if node.life != "runs once" and node.name not in VIEWERS]
    expected = {f"/{node.name}" + "_*" * bool(node.suffix) for node in lasting}
    listed = re.findall(r'^ +(?:{ name = )?"(.*?)"', text.partition("\n]")[0], re.MULTILINE)
    t.equal(set(listed), expected, f"robot {seed}: the nodes in the file")
    return text


def allowed_gap(text: str, part: str) -> float:
    """The limit of a topic or a transform. A node has none in the file, and counts as stuck after a fixed time."""
    limit = re.search(rf'^(?:"{part}"|\[topics\."{part}"\]\n(?:.*\n)??max-gap) = ([\d.]+)', text, re.MULTILINE)
    return float(limit[1]) if limit else STUCK / SECOND


def check_health(t: Trial, seed: int, robot: Robot, fault: str, part: str) -> Outcome:
    text = write_expectations(t, seed, robot)
    file = Path(t.work, "robot.toml")
    file.write_text(text, encoding="utf-8")
    draw = random.Random(f"health {seed}")
    if draw.getrandbits(1):
        for viewer in VIEWERS:
            robot.nodes.pop(viewer, None)
    else:
        add_mistakes(robot)
    running = RunningRobot(t, seed, robot)
    watch = Watch(running, file)
    first = running.ask("doctor", "--expect", str(file))
    # The fault comes at any moment between two measurements.
    time.sleep(draw.random())
    wait(lambda: not watch.holds and f"robot {seed} is healthy, and the watch fails")
    has_failed = first.status != 0 or watch.has_failed
    delay = running.judge.longest_delay(time.monotonic_ns())
    t.check(not has_failed or delay >= LATE, f"robot {seed} is healthy, and has failed a check: {first.words()}")
    print(f"robot {seed}: the longest delay of a node is {delay / SECOND:.3f} s", flush=True)
    planted_at = time.monotonic()
    print(f"{planted_at:.3f} robot {seed} gets the fault '{fault}'", flush=True)
    running.change_to(with_fault(robot, fault), respawn_delay=draw.random())
    wait(lambda: watch.holds and f"robot {seed} has the fault '{fault}', and the watch holds")
    last = running.ask("doctor", "--expect", str(file))
    t.check(last.status == 1 and part in last.words(), f"robot {seed} has the fault '{fault}': {last.words()}")
    # A respawned node has its fault from the start, so the watch has no reason to hold in between.
    has_held_again = watch.holds or fault in STARTUP_FAULTS and watch.held_at > planted_at
    t.check(not has_held_again, f"robot {seed} has the fault '{fault}', and the watch has held again")
    watch.close()
    running.kill()
    return Outcome(has_failed, (watch.failed_at - planted_at) / allowed_gap(text, part))


def check_robots(t: Trial, count: int, faults: dict[str, str], has_remote_computer: bool) -> None:
    """The seed is that of the first robot."""
    outcomes = []
    for number in t.rounds(count, at_least=3):
        seed = t.seed + number
        fault = list(faults)[seed % len(faults)]
        outcomes.append(check_health(t, seed, draw_robot(seed, fault, has_remote_computer), fault, faults[fault]))
        print(f"robot {seed} with '{fault}': {outcomes[-1]}", flush=True)
    t.note(f"{len(outcomes)} robots, of which the machine held up {sum(it.was_held_up for it in outcomes)}")
    gaps = max(outcome.gaps for outcome in outcomes)
    t.target(gaps, at_most(2), f"each fault is reported within {gaps:.2f} allowed gaps")


@case(cores=0.4, limit=7200 if IS_LONG else 600, timed=True)
def written_expectations_hold_after_a_restart_and_fail_when_a_part_is_cut_off(t: Trial) -> None:
    check_robots(t, 2 * len(CUTTING_FAULTS), CUTTING_FAULTS, has_remote_computer=False)


@case(cores=0.4, limit=7200 if IS_LONG else 600, timed=True, interop=True)
def written_expectations_cover_what_a_robot_gets_from_a_remote_computer(t: Trial) -> None:
    check_robots(t, len(REMOTE_FAULTS | CUTTING_FAULTS), REMOTE_FAULTS | CUTTING_FAULTS, has_remote_computer=True)

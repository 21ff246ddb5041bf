"""Runs eight nodes through simulated days on which many things go wrong: `cargo xtask soak`.

The nodes share a /dev/shm of 64 MB. At random they stop, crash, start again under the same name, freeze, fork, lock
their memory, set their clock, create and destroy endpoints. Two of them are cameras, whose images for slow, stopped
and killed nodes would overfill the memory; no publish may fail. Sometimes their user logs out, which removes their
files; then all of them start again. After each day a new process, the visitor, has to find exactly the running nodes:
in the graph, by their latched messages and by their services. At the end each node may hold no more descriptors,
threads and mappings than a new process. When all nodes have ended, shared memory has to be empty."""
import argparse
import os
import shutil
import time

from support import system
from support.case import Suite, Trial, case
from support.node_life import CAMERAS, NAMES, live, visit
from support.process import Process
from support.timing import PATIENCE, wait

# How many deeds make a day, and the weight of each when one is drawn.
DEEDS_A_DAY = 25
DEEDS = {
    "stop": 4, "crash": 4, "freeze": 2, "restart": 2, "churn": 3,
    "fork": 2, "lock": 1, "unlock": 1, "step": 2, "fill": 1, "film": 1,
}


class Robot:
    """The nodes' processes, and what was done to them."""

    def __init__(self, t: Trial) -> None:
        self.trial, self.random = t, t.random
        self.living: dict[str, Process] = {}
        self.deeds: list[tuple[str, str]] = []
        self.lives, self.days = 0, 0
        self.counts = dict.fromkeys([*DEEDS, "log out"], 0)

    def start(self, name: str) -> Process:
        self.lives += 1
        node = self.trial.fork(live, name, self.lives, name=name)
        self.living[name] = node
        return node

    def start_missing(self) -> None:
        started = [self.start(name) for name in NAMES if name not in self.living]
        for node in started:
            node.expect()

    def do(self, deed: tuple[str, str]) -> None:
        self.deeds.append(deed)
        kind, name = deed
        self.counts[kind] += 1
        node = self.living.get(name)
        if kind == "log out":
            self.log_out()
        elif node is None:
            self.start(name).expect()
        elif kind == "stop":
            code = node.leave()
            assert code == 0, f"{name} ended with {code}: {node.errors()}"
            self.living.pop(name).kill()
        elif kind == "crash":
            time.sleep(self.random.uniform(0, 0.02))
            self.living.pop(name).kill()
        elif kind == "freeze":
            node.stop()
            time.sleep(self.random.uniform(0, 0.3))
            node.resume()
        elif kind == "film":
            self.film(name)
        else:
            self.ask(name, kind)

    def film(self, viewer: str) -> None:
        """The cameras send more than the memory holds, while a node is stopped. Then it continues, or is killed."""
        self.living[viewer].stop()
        for camera in CAMERAS:
            if camera in self.living and camera != viewer:
                self.ask(camera, "film")
        if self.random.random() < 0.5:
            self.living.pop(viewer).kill()
        else:
            self.living[viewer].resume()

    def ask(self, name: str, kind: str) -> None:
        value = self.random.choice((3600, -3600, -86400, 1)) if kind == "step" else self.random.randrange(1 << 30)
        self.living[name].ask((kind, value))

    def log_out(self) -> None:
        """Removes the nodes' files, as systemd does when a user's last session ends. All nodes have to start again."""
        for folder in os.listdir(os.environ["SHOAL_DIR"]):
            shutil.rmtree(os.path.join(os.environ["SHOAL_DIR"], folder), ignore_errors=True)
        # The nodes have to go on without their files, and to end in order.
        for name in list(self.living):
            self.living[name].ask(("life", 0))
            self.do((self.random.choice(("stop", "crash")), name))

    def day(self) -> None:
        self.days += 1
        self.start_missing()
        if self.random.random() < 0.2:
            self.do(("log out", ""))
            self.start_missing()
        kinds, weights = zip(*DEEDS.items())
        for kind in self.random.choices(kinds, weights, k=DEEDS_A_DAY):
            self.do((kind, self.random.choice(NAMES)))
        self.judge()

    def judge(self) -> None:
        """Starts a visitor, which compares what it finds with the nodes that run."""
        known = {name: node.ask(("life", 0)) for name, node in self.living.items()}
        visitor = self.trial.fork(visit, known)
        wrong = visitor.expect()
        visitor.leave()
        visitor.kill()
        assert not wrong, wrong

    def compare(self) -> dict[str, int]:
        """Checks that nodes which have run for long hold no more than a new one. Returns what the new one holds."""
        self.start_missing()
        newcomer = self.start("newcomer")
        newcomer.expect()
        nodes = dict(self.living)
        for node in nodes.values():
            node.ask(("settle", 0))
        new = holds(newcomer.pid)
        # A node unmaps a removed file when it looks for the next message. On a busy machine that can take a while.
        end = time.monotonic() + PATIENCE
        for name, node in nodes.items():
            while more := [what for what in new if holds(node.pid)[what] > new[what] + SLACK[what]]:
                assert time.monotonic() < end, f"{name} has more {more}: {holds(node.pid)}, a new process {new}"
                node.ask(("settle", 0))
        wait(lambda: (kept := hidden()) >= 1 << 20 and f"{kept} bytes belong to removed files: {removed(nodes)}")
        return new

    def end(self) -> None:
        for name in list(self.living):
            node = self.living.pop(name)
            code = node.leave()
            node.kill()
            assert code == 0, f"{name} ended with {code}: {node.errors()}"
        left = [os.path.join(top, name) for top, _, names in os.walk(os.environ["SHOAL_DIR"]) for name in names]
        assert not left, f"left in shared memory: {left}"


# How much more a node may hold than a new process: Python opens some files by itself.
SLACK = {"descriptors": 4, "threads": 0, "mappings of the dead": 0}


def holds(pid: int) -> dict[str, int]:
    """Counts a process's descriptors, its threads, and its mappings of contexts whose files are removed."""
    living = {name.split(".")[0] for _, _, names in os.walk(os.environ["SHOAL_DIR"]) for name in names}
    with open(f"/proc/{pid}/maps") as f:
        mapped = [line.split()[5].split("/")[-1].split(".")[0] for line in f if "/shoal-" in line]
    dead = sum(context != "registry" and context not in living for context in mapped)
    descriptors = len(os.listdir(f"/proc/{pid}/fd"))
    return {"descriptors": descriptors, "threads": system.threads(pid), "mappings of the dead": dead}


def removed(nodes: dict[str, Process]) -> dict[str, list[str]]:
    """Lists the removed files that each node has mapped."""
    found = {}
    for name, node in nodes.items():
        with open(f"/proc/{node.pid}/maps") as f:
            found[name] = sorted({line.split()[5] for line in f if "/shoal-" in line and "(deleted)" in line})
    return found


def hidden() -> int:
    """Counts the bytes of files that were removed while a process still maps them."""
    space = os.statvfs(os.environ["SHOAL_DIR"])
    return (space.f_blocks - space.f_bfree) * space.f_frsize - system.used(os.environ["SHOAL_DIR"])[1]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--minutes", type=float, default=0, help="run for at least so many minutes")
    parser.add_argument("--days", type=int, default=0, help="run for at least so many days")


SUITE = Suite(limit=1200, add_options=add_options)


@case(shm="64m")
def soak(t: Trial) -> None:
    robot, end = Robot(t), time.monotonic() + t.options.minutes * 60
    print(f"seed {t.seed}", flush=True)
    try:
        while time.monotonic() < end or robot.days < t.options.days:
            robot.day()
            print(f"day {robot.days}: {len(robot.living)} of {robot.lives} nodes live", flush=True)
        holding = robot.compare()
        robot.end()
    except Exception:
        print(f"the last deeds, on day {robot.days}: {robot.deeds[-DEEDS_A_DAY:]}")
        raise
    done = ", ".join(f"{count} × {kind}" for kind, count in robot.counts.items())
    t.note(f"{robot.days} days, {robot.lives} nodes: {done}; each holds what a new one holds: {holding}")

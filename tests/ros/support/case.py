"""What a suite and a case are, and the verdict on a case."""
import argparse
import gc
import math
import os
import random
import shutil
import sys
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from . import rights, system
from .janitor import temporary_folder
from .process import Process
from .target import Target
from .timing import PATIENCE

#: Whether the cases have their full sizes, as with `cargo xtask test --long`.
IS_LONG = bool(os.environ.get("SHOAL_TEST_LONG"))

#: The factor for the numbers of rounds.
SCALE = float(os.environ.get("SHOAL_TEST_SCALE") or (1 if IS_LONG else 0.1))

#: For the suite `sim`: how often its example runs, beside how many busy loops, and the seeds of each stress program.
SIM_RUNS = int(os.environ.get("SHOAL_SIM_RUNS", 3))
SIM_BUSY_LOOPS = int(os.environ.get("SHOAL_SIM_BUSY_LOOPS", 0))
SIM_SEEDS = int(os.environ.get("SHOAL_SIM_SEEDS", 30))

#: The cores of a case that measures times. It runs beside no other test, and only in a long run.
ALONE = math.inf

#: The function of a case. It gets the trial of its suite.
Body = Callable[[Any], None]


class Skip(Exception):
    """This machine cannot show it."""


def need(*needed: str) -> None:
    """Skips the case unless it has these rights, by their names in tests/support/rights."""
    for right in needed:
        if refusal := rights.refusal(right):
            raise Skip(refusal)


class Trial:
    """One run of a case: its processes, its checks, its notes."""

    def __init__(self, work: str, options: argparse.Namespace) -> None:
        self.work = work
        self.options = options
        self.shm = os.environ["SHOAL_DIR"]
        self.seed = options.seed
        if self.seed is None:
            self.seed = int(os.environ.get("SHOAL_TEST_SEED") or random.getrandbits(32))
        self.random = random.Random(self.seed)
        self.wrong: list[str] = []
        self.notes: list[str] = []
        self.processes: list[Process] = []

    def perform(self, body: Body) -> None:
        body(self)

    def fork(self, role: Callable[..., Any], *arguments: Any, name: str = "", pid_namespace: bool = False) -> Process:
        """A process that runs role(me, *arguments)."""
        if pid_namespace:
            need("pid-namespaces")
        if not self.processes:
            from . import ros
            ros.warm()
            os.environ.setdefault("RCUTILS_LOGGING_BUFFERED_STREAM", "1")
            system.become_subreaper()
        # Some cases fork thousands of processes, and each would inherit the pipes of all earlier ones.
        for process in self.processes:
            if process.was_killed:
                process.close()
        log = self._log(name or role.__name__)
        process = Process.fork(lambda me: role(me, *arguments), log, PATIENCE * max(1.0, SCALE), pid_namespace)
        self.processes.append(process)
        return process

    def spawn(self, name: str, line: Sequence[str]) -> Process:
        """A process that runs a program."""
        self.processes.append(Process.start(line, os.environ, self._log(name)))
        return self.processes[-1]

    def check(self, holds: Any, otherwise: str) -> Any:
        if not holds:
            self.wrong.append(otherwise)
        return holds

    def equal(self, got: Any, want: Any, what: str) -> Any:
        return self.check(got == want, f"{what}: {brief(got)}, want {brief(want)}")

    def target(self, value: float, target: Target, figure: str) -> None:
        """Reports a duration, a rate or a chance. `figure` states the value in the unit of the target.

        Only a long run checks the limit, because a busy machine can push such a figure beyond any limit. Use `check`
        for what has to hold under every schedule."""
        self.note(self._judge(value, target, figure))

    def note(self, text: str) -> None:
        """Adds to the last line of a case that holds."""
        self.notes.append(text)

    def rounds(self, count: int, at_least: int = 1) -> Iterator[int]:
        """The numbers of the rounds, until the first fault. A long run has `count` rounds."""
        for number in range(scaled(count, at_least)):
            if self.wrong:
                return
            yield number

    def has_right(self, right: str) -> bool:
        """For a part of a case. Without the right, that part is reported as skipped."""
        if refusal := rights.refusal(right):
            print(f"skipped: {refusal}", flush=True)
        return not refusal

    def need_shared_memory(self, megabytes: int) -> None:
        """Skips a case with large messages where /dev/shm is small. Other tests may need as much at the same time."""
        if shutil.disk_usage(self.shm).total < 4 * megabytes << 20:
            raise Skip(f"it needs a /dev/shm of {4 * megabytes} MB: in Docker, use --shm-size")

    def close(self) -> None:
        for process in self.processes:
            process.close()

    def _judge(self, value: float, target: Target, figure: str) -> str:
        """Checks the limit in a long run, and returns the figure with its goal and its limit."""
        line = f"{figure} ({target.describe(value)})"
        if IS_LONG:
            self.check(target.allows(value), f"beyond its limit: {' '.join(line.split())}")
        return line

    def _log(self, name: str) -> Path:
        return Path(self.work, f"{len(self.processes)}-{name}")


class Suite(NamedTuple):
    """What the cases of a suite have in common."""
    #: The defaults for `case`.
    limit: float = 300
    cores: float = 1
    #: The package with the cases, unless they are in the module of the suite.
    folder: str = ""
    add_options: Callable[[argparse.ArgumentParser], object] = lambda parser: None
    #: What a case gets as its argument.
    trial: type[Trial] = Trial
    #: Whether each case gets a whole /dev/shm if this user may mount one. Otherwise it gets a folder there.
    mounts_shm: bool = False


class Case(NamedTuple):
    name: str
    body: Body
    limit: float | None
    cores: float | None
    shm: str | None
    marks: list[str]

    def row(self, suite: Suite) -> str:
        """The line of `--list`. xtask enforces the limit, and multiplies it by the slowdown."""
        limit = (self.limit or suite.limit) * max(1.0, SCALE)
        cores = self.cores or suite.cores
        return " ".join([self.name, f"{limit:.0f}", "alone" if cores == ALONE else f"{cores:g}", *self.marks])


TABLE: dict[str, Case] = {}


def case(name: str = "", *, limit: float | None = None, cores: float | None = None, shm: str | None = None,
         long: bool = False, timed: bool = False, interop: bool = False) -> Callable[[Body], Body]:
    """Puts a function into the table, by default under its own name.

    limit: the seconds after which the case counts as hung.
    cores: its CPU time divided by its wall time on an idle machine, or ALONE.
    shm: the size of a /dev/shm of its own, without which it is skipped. Such a case may also make namespaces.
    long: only a long run has it.
    timed: it calls `Trial.target`, so in a long run it runs alone.
    interop: it needs the Zenoh bridge, or the bag libraries from PyPI."""
    if timed and IS_LONG:
        cores = ALONE

    def put(body: Body) -> Body:
        marks = {"long": long or cores == ALONE, "interop": interop}
        new = Case(name or body.__name__, body, limit, cores, shm, [mark for mark in marks if marks[mark]])
        assert new.name not in TABLE, f"two cases have the name {new.name}"
        TABLE[new.name] = new
        return body
    return put


def scaled(count: int, at_least: int = 1) -> int:
    """The number of repetitions in this run, if a long run has `count`."""
    return max(at_least, round(count * SCALE))


def brief(value: Any, most: int = 200) -> str:
    text = repr(value)
    return text if len(text) <= most else f"{text[:most]}… ({len(value) if hasattr(value, '__len__') else '?'} of them)"


def run(suite: Suite, chosen: Case, options: argparse.Namespace) -> int:
    """Runs one case in this process, prints the verdict, and returns the exit status."""
    if chosen.shm:
        rights.gain()
    # The garbage collector of a forked process would otherwise copy the pages of all modules.
    gc.freeze()
    with temporary_folder("shoal-case-") as work:
        started = time.monotonic()
        try:
            surround(suite, chosen, work)
            trial = suite.trial(work, options)
            attempt(trial, chosen)
        except Skip as reason:
            print(reason)
            return 77
        return verdict(trial, time.monotonic() - started)


def surround(suite: Suite, chosen: Case, work: str) -> None:
    """Gives the case its own shared memory, domain and log folder. With a whole /dev/shm, nothing that any middleware
    leaves there outlives the case."""
    os.environ.update(ROS_DOMAIN_ID=str(1 + os.getpid() % 100), ROS_LOG_DIR=os.path.join(work, "log"))
    # What `shoal` sees of the machine: see `shoal.command`.
    os.environ.update(SHOAL_TEST_WORK=work, SHOAL_TEST_CASE_PID=str(os.getpid()))
    system.die_with_parent()
    if chosen.shm:
        need("mounts")
        assert system.own_shm(chosen.shm), "the same has just worked"
        os.environ["SHOAL_DIR"] = "/dev/shm"
    elif suite.mounts_shm and system.own_shm("4g"):
        os.environ["SHOAL_DIR"] = "/dev/shm"
    else:
        os.environ["SHOAL_DIR"] = f"/dev/shm/{os.path.basename(work)}"
        os.mkdir(os.environ["SHOAL_DIR"], 0o700)


def attempt(trial: Trial, chosen: Case) -> None:
    """A process that the case has forked may leave through here with SystemExit, and must not close the trial."""
    try:
        trial.perform(chosen.body)
    except Skip:
        trial.close()
        raise
    except Exception as error:
        traceback.print_exc()
        trial.wrong.append(f"{type(error).__name__}: {error}")
    trial.close()


def verdict(trial: Trial, seconds: float) -> int:
    sys.stderr.flush()
    if not trial.wrong:
        print("; ".join(trial.notes) or f"{seconds:.1f} s")
        return 0
    for process in trial.processes:
        if errors := process.errors():
            print(f"-- {process.label}:\n{errors[-2000:]}")
    print(f"seed {trial.seed}")
    for text in trial.wrong:
        print("wrong:", text)
    more = f" (+{len(trial.wrong) - 1} more)" if len(trial.wrong) > 1 else ""
    print(trial.wrong[0].replace("\n", " ")[:400] + more)
    return 1

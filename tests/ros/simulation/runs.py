"""Starts `shoal sim`, and reads what it reports."""
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support import system
from support.case import Trial

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def environment(t: Trial) -> dict[str, str]:
    """`shoal` and `python3` are those of the test, and files stay in its folder."""
    folders = [os.path.dirname(os.environ["SHOAL_PROGRAM"]), os.path.dirname(sys.executable), os.environ["PATH"]]
    return dict(os.environ, PATH=os.pathsep.join(folders), TMPDIR=t.work)


def start(t: Trial, *words: str | Path, prefix: Sequence[str] = (), **options: Any) -> "subprocess.Popen[str]":
    options = {"stdin": subprocess.DEVNULL, "env": environment(t), "preexec_fn": system.die_with_parent, **options}
    return subprocess.Popen([*prefix, "shoal", "sim", "--quiet", *words], cwd=t.work, text=True, stdout=subprocess.PIPE,
                            stderr=subprocess.PIPE, **options)


@dataclass
class Run:
    status: int
    output: str
    messages: str

    def __str__(self) -> str:
        return f"status {self.status}\n{self.output[-2000:]}{self.messages[-3000:]}"

    def find(self, pattern: str) -> str:
        found = re.search(pattern, self.messages)
        assert found, f"no {pattern!r} in: {self}"
        return found[1]

    @property
    def schedule(self) -> str:
        return self.find(r"schedule ([0-9a-f]{16})")

    @property
    def seconds(self) -> float:
        return float(self.find(r" after ([0-9.]+) s, schedule"))

    @property
    def cpu(self) -> tuple[float, float]:
        """The CPU time of the command, and that of the supervisor."""
        return float(self.find(r"CPU ([0-9.]+) s")), float(self.find(r"CPU [0-9.]+ s \+ ([0-9.]+) s"))

    def repeats(self) -> list[list[str]]:
        """The options of each command that repeats a failure."""
        return [shlex.split(line) for line in re.findall(r"repeat: shoal sim (.*)", self.messages)]


def finish(process: "subprocess.Popen[str]") -> Run:
    output, messages = process.communicate()
    return Run(process.returncode, output, messages)


def sim(t: Trial, *words: str | Path, **options: Any) -> Run:
    return finish(start(t, *words, **options))


def passes(t: Trial, *words: str | Path, **options: Any) -> Run:
    """A run that has to be repeatable, and to end with status 0."""
    run = sim(t, *words, **options)
    assert run.status == 0 and "NOT REPEATABLE" not in run.messages, f"{words}: {run}"
    return run


def role(script: str, name: str) -> str:
    """The shell command for a function of a script of this folder."""
    return shlex.join(["python3", str(HERE / script), name])


def script(*roles: str, then: str = "") -> list[str]:
    """Starts nodes. The run ends with the command `then`, or else with the last node."""
    return ["sh", "-c", " & ".join([*(role("nodes.py", name) for name in roles), *([then] if then else [])])]


def is_named(t: Trial, run: Run, cause: str) -> None:
    t.check(run.status == 0 and cause in run.messages and "NOT REPEATABLE" in run.messages, f"{cause}: {run}")


def compiled(t: Trial, source: str, *flags: str, name: str = "program", is_cpp: bool = False) -> str:
    result = os.path.join(t.work, name)
    compiler = ["g++", "-xc++"] if is_cpp else ["gcc", "-xc"]
    subprocess.run([*compiler, "-", "-o", result, *flags], input=source, text=True, check=True,
                   env=dict(os.environ, LD_PRELOAD=""))
    return result


def leftovers(t: Trial) -> list[str]:
    """The folders of runs in shared memory."""
    return [name for name in os.listdir(t.shm) if name.startswith("shoal-sim-")]

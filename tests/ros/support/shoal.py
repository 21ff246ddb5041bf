"""Runs the program `shoal`, and reads what it says first."""
import contextlib
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import system
from .case import Skip
from .timing import PATIENCE


def machine() -> str:
    """The root directory of a machine without systemd, limits or containers, on which only this case runs. Each
    call adds the new processes of the case."""
    processes = Path(os.environ["SHOAL_TEST_WORK"], "machine/proc")
    processes.mkdir(parents=True, exist_ok=True)
    for pid in system.family_of(int(os.environ["SHOAL_TEST_CASE_PID"])):
        with contextlib.suppress(FileExistsError):
            (processes / str(pid)).symlink_to(f"/proc/{pid}")
    return str(processes.parent)


def command(*arguments: str, **environment: str) -> tuple[list[str], dict[str, str]]:
    """The command line for `shoal`, and its environment. Unless SHOAL_TEST_MACHINE is set, `shoal` sees only the
    processes that the case has by now."""
    program = os.environ.get("SHOAL_PROGRAM")
    if not program:
        raise Skip("the program shoal was not built: SHOAL_PROGRAM is not set")
    variables = {"SHOAL_TEST_MACHINE": machine(), **os.environ, **environment}
    # As in a shell in which nodes run: the plugin is found by its name, and is not loaded into `shoal`.
    variables.pop("LD_PRELOAD", None)
    folders = [os.path.dirname(os.environ.get("RMW_LIB", "")), os.environ.get("LD_LIBRARY_PATH", "")]
    variables["LD_LIBRARY_PATH"] = ":".join(filter(None, folders))
    return [program, *arguments], variables


def run(*arguments: str, **environment: str) -> str:
    """Everything that `shoal` prints. Fails if it cannot answer."""
    line, variables = command(*arguments, **environment)
    done = subprocess.run(line, env=variables, capture_output=True, text=True, timeout=PATIENCE)
    # For the log of the case.
    print(f"$ shoal {' '.join(arguments)}\n{done.stdout}{done.stderr}", flush=True)
    assert done.returncode < 2, f"shoal {' '.join(arguments)}: {done.stderr}"
    return done.stdout


def start(*arguments: str) -> subprocess.Popen[str]:
    """`shoal` in a process of its own, with pipes for what it prints."""
    line, variables = command(*arguments)
    return subprocess.Popen(line, env=variables, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def opening(text: str) -> str:
    """The first finding and its cure, without line breaks. Whoever reads no further has to know what to do."""
    lines = text.splitlines()
    cure = next((i for i, line in enumerate(lines) if line.strip().startswith("->")), len(lines))
    more = next((i for i in range(cure + 1, len(lines)) if not lines[i].startswith("     ")), len(lines))
    return " ".join(line.strip() for line in lines[:more])


def check_opening(t: Any, arguments: list[str], words: list[str], **environment: str) -> str:
    """Checks that the first lines have all of these words, and returns these lines."""
    said = opening(run(*arguments, **environment))
    for word in words:
        t.check(word in said, f"`shoal {' '.join(arguments)}` does not begin with '{word}': {said}")
    return said


def check_doctor(t: Any, words: list[str]) -> str:
    """Checks that one finding of `shoal doctor` has all of these words, and returns that finding."""
    findings = [" ".join(finding.split()) for finding in re.split(r"\n(?=\S)", run("doctor", "-v"))]
    said = max(findings, key=lambda finding: sum(word in finding for word in words))
    for word in words:
        t.check(word in said, f"`shoal doctor` has no such finding with '{word}': {said}")
    return said


class Recorder:
    """`shoal record` in a process of its own."""

    def __init__(self, *arguments: str, prepare: Callable[[], None] | None = None) -> None:
        """`prepare` runs in the new process before `shoal` starts."""
        line, variables = command("record", *arguments)
        self.process = subprocess.Popen(line, env=variables, stderr=subprocess.PIPE, text=True, preexec_fn=prepare)
        self.heard: list[str] = []

    def hear(self, text: str, times: int = 1) -> str:
        """Reads what it prints, up to so many lines with this text, and returns the last line. The watchdog of the case
        ends a wait in vain."""
        assert self.process.stderr
        for line in self.process.stderr:
            print(line, end="", flush=True)
            self.heard.append(line)
            times -= text in line
            if times == 0:
                return line
        raise AssertionError(f"the recorder ended ({self.process.wait()}) before it said '{text}'")

    def kill(self) -> None:
        """Ends it so that it cannot close the bag."""
        self.process.kill()
        self.process.communicate()

    def stop(self, status: int = 0) -> None:
        """Has it close the bag. It has to end with this status."""
        self.process.terminate()
        _, said = self.process.communicate()
        print(said, flush=True)
        assert self.process.returncode == status, f"the recorder ended with {self.process.returncode}"

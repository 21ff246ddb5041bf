"""Runs the commands of docs/start/tutorial.md as a reader does, and compares what they print with the page.

The first line of an `sh` block names its terminal. A command in terminal 3 has to succeed before the next block starts.
Programs in the other terminals run until the text says "Ctrl-C". The lines of a `text` block have to appear in the
output of one terminal, where "..." matches any text. Their order is free: `shoal` lists endpoints by their random IDs.
`shoal top` and `shoal why` measure for a moment, in which a node may get no CPU. They run until they show the text.
"""
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

from support import shoal
from support.case import Trial, case
from support.timing import PATIENCE

from cases.waiting import PACKAGE, plugin_only

ROOT = Path(__file__).resolve().parents[3]
STEP = re.compile(r"^```(?P<kind>\w*)\n(?P<block>.*?)^```$|Ctrl-C", re.MULTILINE | re.DOTALL)
MEASURING_COMMAND = re.compile(r"^shoal (top|why) ", re.MULTILINE)
MEASURED = re.compile(r"\d[\d.,:-]*( ?(ns|µs|ms|s|B|K|M)\b)?")


class Command:
    """One block of the page, in a shell and a process group of its own."""

    def __init__(self, setup: str, block: str, log: Path, environment: dict[str, str]) -> None:
        self.block, self.log = block, log
        with log.open("w") as output:
            self.process = subprocess.Popen(
                ["bash", "-ec", setup + block], cwd=ROOT, env=environment, stdin=subprocess.DEVNULL, stdout=output,
                stderr=output, start_new_session=True,
            )

    def has_printed(self, lines: list[str]) -> bool:
        """The output of a command that has failed does not count."""
        if self.process.poll():
            return False
        printed = [self.comparable(line) for line in self.log.read_text(errors="replace").splitlines()]
        patterns = [re.escape(self.comparable(line)).replace(re.escape("..."), ".*") for line in lines]
        return all(any(re.fullmatch(pattern, line) for line in printed) for pattern in patterns)

    def comparable(self, line: str) -> str:
        """The line without its alignment. The numbers that `shoal` prints differ in each run, and are left out."""
        return " ".join((MEASURED.sub("#", line) if "\nshoal " in self.block else line).split())

    def send(self, number: signal.Signals) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, number)

    def succeed(self) -> None:
        status = self.process.wait(PATIENCE)
        print(self, flush=True)
        assert status == 0, f"status {status} of {self}"

    def __str__(self) -> str:
        return self.block + self.log.read_text(errors="replace")


class Reader:
    """Follows the page step by step."""

    def __init__(self, home: Path) -> None:
        self.home, self.setup, self.compared = home, "", 0
        self.terminals: dict[str, Command] = {}
        self.environment = as_installed(home)

    def run(self, block: str) -> None:
        if block.startswith("# Every terminal\n"):
            self.setup += block
            return
        named = re.match(r"# Terminal ([123])\b", block)
        assert named, f"this block does not name its terminal: {block}"
        terminal = named[1]
        assert terminal == "3" or terminal not in self.terminals, f"a program still runs in the terminal of {block}"
        shoal.machine()
        self.terminals[terminal] = Command(self.setup, block, self.home / f"{terminal}.log", self.environment)
        if MEASURING_COMMAND.search(block):
            self.terminals[terminal].process.wait(PATIENCE)
        elif terminal == "3":
            self.terminals[terminal].succeed()

    def expect(self, block: str) -> None:
        lines, end = [line for line in block.splitlines() if line not in ("", "...")], time.monotonic() + PATIENCE
        last = self.terminals.get("3")
        measurement = last.block if last and MEASURING_COMMAND.search(last.block) else None
        while not any(command.has_printed(lines) for command in self.terminals.values()):
            assert time.monotonic() < end, "\n".join([f"no terminal shows {lines}", *map(str, self.terminals.values())])
            time.sleep(0.02)
            if measurement:
                self.run(measurement)
        self.compared += 1

    def interrupt(self) -> None:
        for _, command in sorted(self.terminals.items(), reverse=True):
            command.send(signal.SIGINT)
            command.succeed()
        self.terminals.clear()


def as_installed(home: Path) -> dict[str, str]:
    """The environment after an installation: `shoal` and the Python package are found, and no RMW is selected yet."""
    [program], environment = shoal.command()
    # `shoal` itself must not have the plugin preloaded. With ROS 2 from wheels, Python must.
    python = home / "python3"
    python.write_text(f'#!/bin/sh\nLD_PRELOAD="{os.environ.get("LD_PRELOAD", "")}" exec "{sys.executable}" -u "$@"\n')
    python.chmod(0o755)
    del environment["RMW_IMPLEMENTATION"]
    return environment | {
        "HOME": str(home),
        "PATH": os.pathsep.join([str(home), os.path.dirname(program), environment["PATH"]]),
        "PYTHONPATH": os.pathsep.join([PACKAGE, environment.get("PYTHONPATH", "")]),
    }


@case(cores=0.2)
def the_commands_of_the_tutorial_print_what_it_shows(t: Trial) -> None:
    plugin_only()
    page, reader = (ROOT / "docs/start/tutorial.md").read_text(), Reader(Path(t.work))
    try:
        for step in STEP.finditer(page):
            if step["kind"] is None:
                reader.interrupt()
            else:
                {"sh": reader.run, "text": reader.expect}[step["kind"]](step["block"])
        t.equal(list(reader.terminals), [], "the terminals that are still in use at the end")
        t.check(reader.compared > 0, "the page shows no output")
    finally:
        for command in reader.terminals.values():
            command.send(signal.SIGKILL)

"""The processes of a combination as the test sees them, and how the test waits for them."""
import collections
import contextlib
import json
import os
import select
import signal
import socket
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

from support import system


class Fault(Exception):
    """The law is broken."""


def wait(missing: Callable[[], Any], patience: float) -> None:
    """Waits until the function names nothing that is missing."""
    end = time.monotonic() + patience
    pause = 0.004
    while what := missing():
        if time.monotonic() > end:
            raise Fault(f"after {patience:.0f} s: {what}")
        time.sleep(pause)
        pause = min(pause * 1.5, 0.5)


class Lines:
    """Reads the complete lines of a pipe or socket, without waiting."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor
        self.unread = b""
        self.has_ended = False

    def read(self) -> list[bytes]:
        os.set_blocking(self.descriptor, False)
        try:
            while more := os.read(self.descriptor, 1 << 16):
                self.unread += more
            self.has_ended = True
        except BlockingIOError:
            pass
        except ConnectionResetError:
            self.has_ended = True
        *lines, self.unread = self.unread.split(b"\n")
        return lines


class Process:
    def __init__(self, pid: int, log: Path, patience: float) -> None:
        self.pid = pid
        self.log = log
        self.patience = patience
        self.descriptor = os.pidfd_open(pid)
        self.was_killed = False

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def last_words(self) -> str:
        return f"{self.log.name} has ended: {''.join(self.output().splitlines()[-1:])}"

    def stop(self) -> None:
        signal.pidfd_send_signal(self.descriptor, signal.SIGSTOP)
        system.wait_for_state(self.pid, "T", self.patience)

    def resume(self) -> None:
        signal.pidfd_send_signal(self.descriptor, signal.SIGCONT)

    def kill(self) -> None:
        """Returns when the process is dead."""
        self.was_killed = True
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(self.descriptor, signal.SIGKILL)
        select.select([self.descriptor], [], [], self.patience)


class Program(Process):
    """A command. Its standard output is read as lines, and its standard error goes to its log."""

    def __init__(self, line: list[str], variables: dict[str, str], log: Path, patience: float) -> None:
        with log.open("ab") as errors:
            self.child = subprocess.Popen(line, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                          stderr=errors, bufsize=0, preexec_fn=system.die_with_parent)
        super().__init__(self.child.pid, log, patience)
        assert self.child.stdout
        self.lines = Lines(self.child.stdout.fileno())

    def check_runs(self) -> None:
        if self.child.poll() is not None and not self.was_killed:
            raise Fault(self.last_words())

    def ask(self, line: str) -> Any:
        """Sends a line, and returns the line of JSON that answers it."""
        def missing() -> str:
            self.check_runs()
            answers.extend(self.lines.read())
            return "" if answers else f"{self.log.name} does not answer '{line}'"

        answers: list[bytes] = []
        assert self.child.stdin
        self.check_runs()
        self.child.stdin.write(line.encode() + b"\n")
        wait(missing, self.patience)
        return json.loads(answers[0])

    def finish(self) -> tuple[int, str]:
        """Waits for the end, and returns the status and the unread standard output."""
        def missing() -> str:
            lines.extend(self.lines.read())
            return "" if self.child.poll() is not None else f"{self.log.name} does not end"

        lines: list[bytes] = []
        wait(missing, self.patience)
        return self.child.returncode, b"\n".join(lines + self.lines.read()).decode(errors="replace")


class Node(Process):
    """A role of `roles.py`, which a zygote has forked."""

    def __init__(self, zygote: Path, order: dict[str, Any], patience: float) -> None:
        self.connection = socket.socket(socket.AF_UNIX)
        self.connection.connect(str(zygote))
        self.lines = Lines(self.connection.fileno())
        self.reports: dict[str, list[Any]] = collections.defaultdict(list)
        self.log = Path(order["log"])
        self.patience = patience
        self.was_killed = False
        self._send(order)
        super().__init__(self.next("pid"), self.log, patience)
        self.next("returned")

    def reported(self, kind: str) -> list[Any]:
        """All reports of a kind so far."""
        for line in self.lines.read():
            reported, value = json.loads(line)
            self.reports[reported].append(value)
        if self.lines.has_ended and not self.was_killed:
            raise Fault(self.last_words())
        return self.reports[kind]

    def next(self, kind: str) -> Any:
        """Waits for a report of a kind, and removes it."""
        wait(lambda: not self.reported(kind) and f"{self.log.name} has not reported '{kind}'", self.patience)
        return self.reports[kind].pop(0)

    def call(self, method: str, *arguments: Any) -> Any:
        self._send([method, *arguments])
        return self.next("returned")

    def _send(self, value: Any) -> None:
        self.connection.sendall(json.dumps(value).encode() + b"\n")

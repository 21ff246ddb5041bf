"""A process of a test, and the lines in which the test talks with it.

A program talks in text or JSON, on its standard input and output. A role is a function role(me, *arguments) that runs
in a fork of the test, which has imported rclpy but made no call into it. It talks in any Python values, and what it
returns is its last answer. A role that waits in `me.hear()` makes no call into the middleware."""
import contextlib
import json
import os
import pickle
import select
import signal
import subprocess
import sys
import time
import traceback
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NoReturn

from . import system
from .timing import PATIENCE, wait


class ProcessError(Exception):
    """A role has raised, or a process has ended when something was still expected of it."""


def readable(descriptor: int, seconds: float | None) -> bool:
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    return bool(poll.poll(None if seconds is None else min(seconds * 1e3, 2**31 - 1)))


class Channel:
    """One end of a connection that carries a value in each line. It owns its two descriptors."""

    def __init__(self, reading: int, writing: int, pickles: bool = False) -> None:
        self.reader = open(reading, "rb", buffering=0)
        self.writer = open(writing, "wb", buffering=0)
        self.pickles = pickles
        self.unread = bytearray()

    def write_line(self, line: str) -> None:
        data = line.encode() + b"\n"
        while data:
            data = data[self.writer.write(data):]

    def read_line(self, seconds: float | None) -> str:
        """Raises TimeoutError after so many seconds, and EOFError when the other end is closed."""
        start = time.monotonic()
        while (length := self.unread.find(b"\n")) < 0:
            left = None if seconds is None else max(0.0, start + seconds - time.monotonic())
            if not readable(self.reader.fileno(), left):
                raise TimeoutError
            if not (more := self.reader.read(1 << 16)):
                raise EOFError
            self.unread += more
        line = self.unread[:length].decode(errors="replace")
        del self.unread[:length + 1]
        return line

    def encode(self, value: Any) -> str:
        return pickle.dumps(value).hex() if self.pickles else json.dumps(value)

    def decode(self, line: str) -> Any:
        return pickle.loads(bytes.fromhex(line)) if self.pickles else json.loads(line)


class Me(Channel):
    """A role's end of the connection."""

    def tell(self, value: Any) -> None:
        self.write_line(self.encode(value))

    def hear(self) -> Any:
        try:
            return self.decode(self.read_line(None))
        except EOFError:
            os._exit(0)

    def heard(self) -> bool:
        """Whether the test has sent something. Does not wait."""
        return bool(self.unread) or readable(self.reader.fileno(), 0)


class Process:
    """`poll` returns the exit status once the process has ended. `log` has its standard error."""

    def __init__(self, pid: int, poll: Callable[[], int | None], channel: Channel, log: Path, patience: float) -> None:
        self.pid = pid
        self.channel = channel
        self.log = log
        self.label = log.name
        # The process may wait in vain itself. It has the time to report what it has waited for.
        self.patience = 2 * patience
        self.was_killed = False
        self._poll = poll
        self._status: int | None = None

    @staticmethod
    def start(line: Sequence[str], variables: Mapping[str, str], log: Path, patience: float = PATIENCE,
              descriptors: Sequence[int] = ()) -> "Process":
        (its_input, writing), (reading, its_output) = os.pipe(), os.pipe()
        with log.open("ab") as errors:
            child = subprocess.Popen(line, env=variables, stdin=its_input, stdout=its_output, stderr=errors,
                                     pass_fds=descriptors, preexec_fn=system.die_with_parent)
        os.close(its_input)
        os.close(its_output)
        return Process(child.pid, child.poll, Channel(reading, writing), log, patience)

    @staticmethod
    def fork(role: Callable[[Me], Any], log: Path, patience: float, pid_namespace: bool) -> "Process":
        def poll() -> int | None:
            has_ended, status = os.waitpid(child, os.WNOHANG)
            return os.waitstatus_to_exitcode(status) if has_ended else None

        (its_input, writing), (reading, its_output) = os.pipe(), os.pipe()
        log.touch()
        sys.stdout.flush()
        child = os.fork()
        if child == 0:
            os.close(reading)
            os.close(writing)
            _play(role, Me(its_input, its_output, pickles=True), log, pid_namespace)
        os.close(its_input)
        os.close(its_output)
        pid = system.only_child(child) if pid_namespace else child
        return Process(pid, poll, Channel(reading, writing, pickles=True), log, patience)

    def tell(self, value: Any = None) -> None:
        self.write_line(self.channel.encode(value))

    def write_line(self, line: str) -> None:
        try:
            self.channel.write_line(line)
        except BrokenPipeError:
            raise ProcessError(self.last_words()) from None

    def line(self) -> str:
        try:
            return self.channel.read_line(self.patience)
        except TimeoutError:
            raise TimeoutError(f"{self.label} has not answered for {self.patience:g} s") from None
        except EOFError:
            raise ProcessError(self.last_words()) from None

    def lines(self) -> list[str]:
        """The unread lines. Does not wait."""
        lines = []
        with contextlib.suppress(TimeoutError, EOFError, ConnectionResetError):
            while True:
                lines.append(self.channel.read_line(0))
        return lines

    def expect(self) -> Any:
        """Its next value. Lines that are not JSON come from the middleware, and go to the log of the test."""
        while True:
            line = self.line()
            try:
                value = self.channel.decode(line)
            except json.JSONDecodeError:
                print(f"{self.label}: {line}")
                continue
            if isinstance(value, ProcessError):
                raise value
            return value

    result = expect

    def ask(self, value: Any = None) -> Any:
        self.tell(value)
        return self.expect()

    def errors(self) -> str:
        return self.log.read_text(errors="replace").strip()

    def last_words(self) -> str:
        return f"{self.label} has ended with {self.exit_code()}: {''.join(self.errors().splitlines()[-1:])}"

    def alive(self) -> bool:
        if self._status is None:
            self._status = self._poll()
        return self._status is None

    def check_runs(self) -> None:
        if not self.alive() and not self.was_killed:
            raise ProcessError(self.last_words())

    def exit_code(self, seconds: float | None = None) -> int | None:
        """Its exit status, or the negative number of a signal. None if it still runs after that time."""
        with contextlib.suppress(TimeoutError):
            wait(self.alive, self.patience if seconds is None else seconds)
        return self._status

    def signal(self, number: int) -> None:
        if self.alive():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def stop(self) -> None:
        """Sends SIGSTOP, and returns when the process has stopped."""
        self.signal(signal.SIGSTOP)
        system.wait_for_state(self.pid, "T")

    def resume(self) -> None:
        self.signal(signal.SIGCONT)

    def terminate(self) -> None:
        self.signal(signal.SIGTERM)

    def kill(self) -> None:
        """Returns when the process is dead. What it has sent can still be read."""
        self.was_killed = True
        self.signal(signal.SIGKILL)
        self.exit_code()

    def close(self) -> None:
        self.kill()
        self.channel.reader.close()
        self.channel.writer.close()

    def leave(self) -> int | None:
        """Lets a role that hears go to its end, and returns the exit status."""
        with contextlib.suppress(ProcessError):
            self.tell()
        return self.exit_code()

    def output(self) -> str:
        """Waits for the end of a program, and returns the rest of its output."""
        def missing() -> str:
            runs = self.alive()
            lines.extend(self.lines())
            return f"{self.label} does not end" if runs else ""

        lines: list[str] = []
        wait(missing, self.patience)
        return "\n".join([*lines, self.channel.unread.decode(errors="replace")])

    def finish(self) -> str:
        """Closes the input of a program, waits for a good end, and returns the rest of its output."""
        self.channel.writer.close()
        output = self.output()
        if self.exit_code() != 0:
            raise ProcessError(self.last_words())
        return output


def _play(role: Callable[[Me], Any], me: Me, log: Path, pid_namespace: bool) -> NoReturn:
    """The whole life of a forked process."""
    status = 0
    try:
        if pid_namespace:
            system.enter_pid_namespace()
        system.die_with_parent()
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(os.open(log, os.O_WRONLY | os.O_APPEND), 1)
        os.dup2(1, 2)
        me.tell(role(me))
    except BaseException as error:
        traceback.print_exc()
        status = 1
        with contextlib.suppress(OSError):
            me.tell(ProcessError(f"{log.name}: {type(error).__name__}: {error}"))
    try:
        from . import ros
        ros.finish()
    except BaseException:
        traceback.print_exc()
        status = status or 3
    sys.stderr.flush()
    os._exit(status)

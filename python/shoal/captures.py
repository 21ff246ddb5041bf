"""Recordings on disk, with the outcomes of the wait contract.

    with captures.Recorder("drive", ["/scan"]) as recorder:
        ...
        assert recorder.flush(timeout=5.0) == shoal.Outcome.READY  # the disk has everything that was recorded

    with captures.Follower("drive/drive_0.mcap") as follower:
        while (found := follower.next(timeout=5.0))[0] == shoal.Outcome.READY:
            print(found[1].topic)

The program `shoal` does the work in a process of its own, so it has to be in PATH. One thread at a time may use
a Recorder or Follower; a second one gets an Error, and so does a forked process."""
import contextlib
import dataclasses
import math
import os
import select
import struct
import subprocess
import threading
import time
import warnings
import weakref
from collections.abc import Iterable, Iterator
from typing import IO, TypeVar

from ._interrupt import Interrupt
from ._library import Error, library
from ._outcome import Outcome

#: RMW_RET_ERROR
_FAILED = 1

#: How often a wait checks for an interruption, and how often a follower polls its file, in seconds.
_POLL_PERIOD = 0.01

#: The longest flush that `shoal` takes: a year. The caller's timeout is kept in this process.
_FLUSH = "flush 31536000"

#: The start of a frame (its kind and length), and the start of the body of a message. See tools/cli/src/frames.rs.
_FRAME = struct.Struct("<cQ")
_MESSAGE = struct.Struct("<QQI")

_Own = TypeVar("_Own", bound="_Program")


@dataclasses.dataclass(frozen=True)
class Message:
    """A message of a bag."""

    topic: str
    #: For example "std_msgs/msg/String".
    type: str
    #: When it was received and sent, in nanoseconds since 1970.
    log_time: int
    publish_time: int
    #: The publisher's number for it, modulo 2**32.
    sequence: int
    #: As it was sent; rclpy.serialization.deserialize_message() reads it.
    data: bytes


def _has_plugin() -> bool:
    try:
        library("librmw_shoal.so")
    except ImportError:
        return False
    return True


def _end_of(timeout: float | None) -> float:
    return math.inf if timeout is None else time.monotonic() + timeout


class _Program:
    """`shoal` as a child process. The child reads commands as lines, and answers in frames."""

    def __init__(self, command: str, *arguments: str | os.PathLike[str]) -> None:
        self._parent = os.getpid()
        self._turn = threading.Lock()
        self._unread = bytearray()
        #: The kind and text of the child's last frame. The kind is empty if the child has ended without that frame.
        self._last: tuple[bytes, str] | None = None
        self._has_plugin = _has_plugin()
        # The child must not load the plugin that this process has preloaded.
        variables = {name: value for name, value in os.environ.items() if name != "LD_PRELOAD"}
        try:
            # In a session of its own the child gets no Ctrl-C, whose meaning the caller decides.
            self._process = subprocess.Popen(["shoal", command, "--frames=2", *arguments], stdin=subprocess.PIPE,
                                             stdout=subprocess.PIPE, env=variables, bufsize=0, start_new_session=True)
        except FileNotFoundError:
            text = "the program shoal is not in PATH: install rmw_shoal, or source its workspace"
            raise Error(_FAILED, text) from None

    def __enter__(self: _Own) -> _Own:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends the process."""
        with self._alone():
            self._process.kill()
            self._process.communicate()

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        """Keeps other threads and forked processes from taking this thread's answers."""
        if os.getpid() != self._parent:
            raise Error(_FAILED, f"this object belongs to process {self._parent}; make another one after fork()")
        if not self._turn.acquire(blocking=False):
            raise Error(_FAILED, "another thread uses this object; let the threads take turns")
        try:
            yield
        finally:
            self._turn.release()

    def _is_interrupted(self) -> bool:
        if not self._has_plugin:
            return False
        with Interrupt() as interrupt:
            return bool(interrupt.interrupted())

    def _commands(self) -> IO[bytes]:
        if not self._process.stdin or self._process.stdin.closed:
            raise Error(_FAILED, f"this {type(self).__name__} was closed; make another one")
        return self._process.stdin

    def _send(self, command: str) -> None:
        # If the child has ended, reading the answer reports the reason.
        with contextlib.suppress(BrokenPipeError):
            self._commands().write(f"{command}\n".encode())

    def _wait(self, end: float) -> Outcome:
        """Waits until a whole frame is there or the child has ended (Outcome.READY), at most until `end`."""
        while not self._is_interrupted():
            if self._last or self._frame_size():
                return Outcome.READY
            left = max(0.0, end - time.monotonic())
            if not self._read(min(left, _POLL_PERIOD)) and left == 0:
                return Outcome.TIMED_OUT
        return Outcome.INTERRUPTED

    def _read(self, timeout: float | None) -> bool:
        """Reads the bytes that have come. False: nothing came in time."""
        output = self._process.stdout
        assert output
        poll = select.poll()
        poll.register(output, select.POLLIN)
        if not poll.poll(None if timeout is None else timeout * 1000):
            return False
        part = os.read(output.fileno(), 1 << 20)
        self._unread += part
        if not part:
            # A program that ignores SIGCHLD finds the status 0 however its child ends.
            status = self._process.wait()
            self._last = b"", f"shoal has ended with {status}" if status else "shoal has ended early"
        return True

    def _frame_size(self) -> int:
        """The size of the next frame, or 0 if not all of that frame has come."""
        size = _FRAME.size + (_FRAME.unpack_from(self._unread)[1] if len(self._unread) >= _FRAME.size else 0)
        return size if len(self._unread) >= size else 0

    def _frame(self) -> tuple[bytes, bytes]:
        """The kind and body of the next frame, however long that takes. Raises Error if the child has ended."""
        while not self._last and not self._frame_size():
            self._read(None)
        if not self._last:
            size = self._frame_size()
            kind, body = bytes(self._unread[:1]), bytes(self._unread[_FRAME.size:size])
            del self._unread[:size]
            if kind not in (b"c", b"f"):
                return kind, body
            self._last = kind, body.decode(errors="replace")
            self._process.wait()
        raise Error(_FAILED, "shoal has ended, and takes no more commands" if self._last[0] == b"c" else self._last[1])


def _outcome(kind: bytes, body: bytes) -> Outcome | Error:
    """Reads the frame that ends an answer."""
    text = body.decode(errors="replace")
    return Outcome[text.upper()] if kind == b"o" else Error(_FAILED, text)


def _names(topics: Iterable[str]) -> list[str]:
    """A string alone is one topic, not its letters."""
    return [topics] if isinstance(topics, str) else list(topics)


class Follower(_Program):
    """Reads a file or a bag from its beginning on, also while it is written. If the file cannot be opened, next()
    raises Error; the constructor does not."""

    def __init__(self, path: str | os.PathLike[str], topics: Iterable[str] = ()) -> None:
        wanted = [f"--topic={topic}" for topic in _names(topics)]
        super().__init__("tail", *wanted, "--", path)
        # The module subprocess keeps the input of a running process open, also when this object is gone.
        weakref.finalize(self, self._process.kill)
        self._ended: Outcome | Error | None = None

    def next(self, timeout: float | None = None) -> tuple[Outcome, Message | None]:
        """The next message, with Outcome.READY. Waits for it at most `timeout` seconds; None waits for ever.

        Without a message, the outcome is TIMED_OUT or INTERRUPTED; or END_OF_STREAM when the file is closed and
        everything was read; or BROKEN when its recorder has gone without closing it. The last two stay. Raises Error if
        the file cannot be read.

        The time that `shoal` takes to start and to read counts, too. So a short timeout may end although the file has
        more messages; a later call gets them."""
        with self._alone():
            self._commands()
            end = _end_of(timeout)
            while self._ended is None:
                if (outcome := self._wait(end)) != Outcome.READY:
                    return outcome, None
                kind, body = self._frame()
                if kind == b"m":
                    topic, type_name, data = body[_MESSAGE.size:].split(b"\0", 2)
                    log_time, publish_time, sequence = _MESSAGE.unpack_from(body)
                    return outcome, Message(topic.decode(), type_name.decode(), log_time, publish_time, sequence, data)
                answer = _outcome(kind, body)
                if answer not in (Outcome.READY, Outcome.TIMED_OUT):
                    self._ended = answer
                    break
                if answer == Outcome.TIMED_OUT:
                    time.sleep(max(0.0, min(end - time.monotonic(), _POLL_PERIOD)))
                self._send("next")
                if answer == Outcome.TIMED_OUT and time.monotonic() >= end:
                    return Outcome.TIMED_OUT, None
            if self._is_interrupted():
                return Outcome.INTERRUPTED, None
            if isinstance(self._ended, Error):
                raise self._ended
            return self._ended, None


class Recorder(_Program):
    """Records topics to a bag in the folder `output`, all of them if none are chosen, until close() or the end of this
    process. `options` are further ones of `shoal record`. It begins with what is sent after it was made."""

    def __init__(self, output: str | os.PathLike[str], topics: Iterable[str] = (), options: Iterable[str] = ()) -> None:
        # The names come first, because an option such as --exclude-topics takes all names after it.
        wanted = _names(topics) or ["--all-by-default"]
        super().__init__("record", "--commands", "--quiet", f"--output={os.fspath(output)}", *wanted, *options)
        self._is_asked = False
        self._tell("join")

    def flush(self, timeout: float | None = None) -> Outcome:
        """Waits until the disk has everything that was sent before this call, at most `timeout` seconds.

        Outcome.READY: it has. TIMED_OUT and INTERRUPTED: not yet. Raises Error if the disk refuses, or the recording
        has ended. The timeout must cover a whole flush: each call needs one of its own, so polling does not work.

        A flush is ready also without the messages that a pause left out, that wait for a snapshot, that their publisher
        dropped, or whose topic the recorder could not join or read. close() fails for the last two kinds."""
        with self._alone():
            self._commands()
            end = _end_of(timeout)
            if self._is_asked and (outcome := self._wait(end)) != Outcome.READY:
                return outcome
            self._ask(_FLUSH)
            outcome = self._wait(end)
            return self._result() if outcome == Outcome.READY else outcome

    def pause(self) -> None:
        """Leaves out the messages that are sent after this call."""
        self._tell("pause")

    def resume(self) -> None:
        """Goes on after a pause. The recorder first writes the latched messages that came meanwhile."""
        self._tell("resume")

    def snapshot(self) -> None:
        """Writes the newest messages to the next file of the bag. Needs the option --snapshot."""
        self._tell("snapshot")

    def split(self) -> None:
        """Closes the file, and begins the next one with the latched messages."""
        self._tell("split")

    def _tell(self, command: str) -> None:
        with self._alone():
            self._ask(command)
            self._result()

    def _ask(self, command: str) -> None:
        self._commands()
        if self._is_asked:
            # The caller has stopped waiting for this answer. The next flush repeats an error of the disk.
            self._frame()
        self._send(command)
        self._is_asked = True

    def _result(self) -> Outcome:
        answer, self._is_asked = _outcome(*self._frame()), False
        if isinstance(answer, Error):
            raise answer
        return answer

    def close(self) -> None:
        """Writes the messages that are left, and closes the bag. Raises Error if messages were lost, or if the
        recording or any flush has failed. Gives a RuntimeWarning if a topic had no publisher."""
        with self._alone():
            if self._process.stdin and not self._process.stdin.closed:
                self._process.stdin.close()
                # The input does not end while a forked process has a copy of the pipe.
                self._process.terminate()
                with contextlib.suppress(Error):
                    while True:
                        self._frame()
                kind, text = self._last or (b"", "")
                if kind != b"c":
                    raise Error(_FAILED, text)
                if text:
                    warnings.warn(text, RuntimeWarning, stacklevel=2)

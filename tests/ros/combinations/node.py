"""The test's side of a role of `roles.py`."""
import collections
import ctypes
import json
import os
import socket
from pathlib import Path
from typing import Any

from support.process import Channel, Process, readable
from support.timing import wait

#: The number of the system call, on x86-64 and on arm64.
PIDFD_OPEN = 434


def pidfd_open(pid: int) -> int:
    """A Python that was built for old kernels lacks `os.pidfd_open`."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), f"cannot watch process {pid}")
    return descriptor


class Node(Process):
    """A process that a zygote has forked. It sends reports of several kinds, at any time."""

    def __init__(self, zygote: Path, order: dict[str, Any], patience: float) -> None:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(zygote))
            channel = Channel(os.dup(connection.fileno()), os.dup(connection.fileno()))
        channel.write_line(json.dumps(order))
        _, pid = json.loads(channel.read_line(patience))
        # Only the zygote could learn the exit status. A node never ends by itself unless it fails.
        ended = pidfd_open(pid)
        super().__init__(pid, lambda: 1 if readable(ended, 0) else None, channel, Path(order["log"]), patience)
        self.reports: dict[str, list[Any]] = collections.defaultdict(list)
        self.next("returned")

    def reported(self, kind: str) -> list[Any]:
        """All reports of a kind so far."""
        for reported, value in map(json.loads, self.lines()):
            self.reports[reported].append(value)
        self.check_runs()
        return self.reports[kind]

    def next(self, kind: str) -> Any:
        """Waits for a report of a kind, and removes it."""
        wait(lambda: not self.reported(kind) and f"{self.label} has not reported '{kind}'", self.patience)
        return self.reports[kind].pop(0)

    def call(self, method: str, *arguments: Any) -> Any:
        self.tell([method, *arguments])
        return self.next("returned")

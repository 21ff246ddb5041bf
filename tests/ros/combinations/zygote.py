"""Starts nodes by forking a process that has imported rclpy, which takes a tenth of the CPU time of a new Python.

There is one such process for each RMW: `python -m combinations.zygote`. Its standard input is a listening socket.
It forks for each connection. The first line there is an order, and the rest belongs to the node."""
import ctypes
import json
import os
import signal
import socket
import sys
import traceback
from typing import Any

from support import system

from . import roles


def enter(host: int) -> None:
    for kind in ("net", "ipc", "mnt"):
        with open(f"/proc/{host}/ns/{kind}") as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter the {kind} namespace of process {host}")


def become_node(connection: socket.socket) -> None:
    system.die_with_parent()
    lines = connection.makefile("r")
    order: dict[str, Any] = json.loads(lines.readline())
    enter(order["host"])
    with open(order["log"], "ab") as log:
        os.dup2(log.fileno(), 1)
        os.dup2(log.fileno(), 2)
    os.environ.update(order["variables"])
    roles.serve(order["role"], order["name"], order["settings"], lines, connection)


def main() -> None:
    listener = socket.socket(fileno=sys.stdin.fileno())
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    roles.load_types()
    while True:
        connection, _ = listener.accept()
        if os.fork() == 0:
            try:
                become_node(connection)
            except BaseException:
                traceback.print_exc()
            os._exit(1)
        connection.close()


if __name__ == "__main__":
    main()

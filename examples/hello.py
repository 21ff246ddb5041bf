#!/usr/bin/env python3
"""Runs `rclpy_talker.py` and `rclpy_listener.py` in two processes, until the listener has heard three messages."""
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path


def start(name: str, output: int | None, running: ExitStack) -> "subprocess.Popen[str]":
    program = Path(__file__).with_name(f"rclpy_{name}.py")
    node = running.enter_context(subprocess.Popen([sys.executable, program], stdout=output, text=True))
    running.callback(node.wait)
    running.callback(node.terminate)
    return node


def main() -> None:
    with ExitStack() as running:
        listener = start("listener", subprocess.PIPE, running)
        heard = 0
        for line in listener.stdout or ():
            print(line, end="", flush=True)
            if line.startswith("listening"):
                start("talker", subprocess.DEVNULL, running)
            heard += line.startswith("heard")
            if heard == 3:
                return
    sys.exit("the listener has ended: see the lines above")


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        main()

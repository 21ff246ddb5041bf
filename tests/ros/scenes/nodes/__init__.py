"""The rclpy nodes of the scenes, and their side of the talk with the scene (see support/process.py)."""
import json
import os
import sys
from typing import Any, Callable

from support import ros
from support.process import readable


def tell(value: Any) -> None:
    print(json.dumps(value), flush=True)


def hear(seconds: float | None = None) -> Any:
    """What the scene asks, or None if it asks nothing in this time. The node ends when the scene closes the pipe."""
    if not readable(0, seconds):
        return None
    if not (line := sys.stdin.readline()):
        sys.exit(0)
    return json.loads(line)


def patience() -> float:
    return float(os.environ["PATIENCE"])


def spin_until(ready: Callable[[], Any], what: str) -> None:
    if not ros.spin_until(ready, patience()):
        raise TimeoutError(f"waited in vain for {what}")

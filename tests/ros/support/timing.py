"""How long the tests wait. On a slow or emulated machine, SHOAL_TEST_SLOWDOWN names a factor for all time limits."""
import contextlib
import os
import sys
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


def slowed(seconds: float | str) -> float:
    """A time limit for this machine."""
    text = os.environ.get("SHOAL_TEST_SLOWDOWN") or "1"
    factor = 0.0
    with contextlib.suppress(ValueError):
        factor = float(text)
    if not 1 <= factor <= 1000:
        sys.exit(f"SHOAL_TEST_SLOWDOWN is '{text}': set it to a factor from 1 to 1000, or unset it")
    return float(seconds) * factor


#: The seconds for every wait that has to succeed.
PATIENCE = slowed(60)


def wait(missing: Callable[[], object], patience: float = PATIENCE,
         pauses: tuple[float, float] = (0.0005, 0.02)) -> float:
    """Waits until the function names nothing that is missing, and returns the seconds that this took.

    The pause between two calls grows from the first of `pauses` to the second."""
    start = time.monotonic()
    pause, longest_pause = pauses
    while what := missing():
        if time.monotonic() - start >= patience:
            raise TimeoutError(f"after {patience:g} s: {what}")
        time.sleep(pause)
        pause = min(1.5 * pause, longest_pause)
    return time.monotonic() - start


def poll(read: Callable[[], T], is_wanted: Callable[[T], object]) -> T:
    """Returns the first wanted result of `read`, which should block for a while, as a measurement does."""
    start = time.monotonic()
    while not is_wanted(result := read()):
        if time.monotonic() - start >= PATIENCE:
            raise TimeoutError(f"after {PATIENCE:g} s, the result is still {result!r}")
    return result

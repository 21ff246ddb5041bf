"""Whether a case has the rights that it needs. The script tests/support/rights decides, also for the Rust tests."""
import os
import subprocess
import sys
from pathlib import Path

SCRIPT = str(Path(__file__).resolve().parents[2] / "support/rights")

#: Set in a program that `gain` has started.
HAS_TRIED = "SHOAL_TEST_HAS_TRIED_RIGHTS"


def refusal(right: str) -> str:
    """Why this process lacks the right, or an empty text."""
    answer = subprocess.run([SCRIPT, right], capture_output=True, text=True)
    assert answer.returncode in (0, 77), f"the trial of {right} has failed: {answer.stderr}"
    return answer.stdout.strip()


def gain() -> None:
    """Restarts this program in a user namespace, if only that lets it mount and make other namespaces."""
    if not os.environ.pop(HAS_TRIED, "") and refusal("mounts"):
        os.execve(SCRIPT, [SCRIPT, "--gain", sys.executable, *sys.orig_argv[1:]], os.environ | {HAS_TRIED: "1"})

"""The reference of `shoal`, from its own help texts."""
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .markdown import code, heading

# The bridges are separate programs, which the site does not need to be built.
BRIDGES = ("See the options of the [Zenoh bridge](zenoh-bridge-semantics.md#options) "
           "and of the [DDS bridge](../deploy/dds-bridge.md#options).")


def help_text(shoal: Path, *command: str) -> str:
    # The help shows the values of environment variables, so the program gets none.
    return subprocess.check_output([shoal, *command, "--help"], env={}, encoding="utf-8")


def reference(shoal: Path) -> Iterator[str]:
    overview = help_text(shoal)
    yield code("text", overview)
    listing = overview.split("Commands:\n")[1].split("\n\n")[0]
    for command in re.findall(r"^  (?!help\b)(\S+)", listing, re.MULTILINE):
        yield heading(2, f"shoal {command}")
        yield BRIDGES if command == "bridge" else code("text", help_text(shoal, command))

"""The reference of `shoal`, from its own help texts."""
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .markdown import code, heading

PAGE = "docs/reference/command-line.md"

# The bridges are separate programs, which take long to build. So their options are read from these structs.
BRIDGE_OPTIONS = {"tools/bridges/core/src/program.rs": "Cli", "tools/bridges/core/src/settings.rs": "Settings"}
OPTION = re.compile(r"(?P<help>(?: +/// .*\n)+)(?P<attributes>(?: +#\[.*\n)+) +(?:pub )?(?P<field>\w+):")


def help_text(shoal: Path, *command: str) -> str:
    # The help shows the values of environment variables, so the program gets none.
    return subprocess.check_output([shoal, *command, "--help"], env={}, encoding="utf-8")


def bridge_options(root: Path) -> Iterator[str]:
    """The lines that list the options of both bridges."""
    for file, struct in BRIDGE_OPTIONS.items():
        fields = (root / file).read_text("utf-8").split(f"struct {struct} {{\n")[1].split("\n}\n")[0]
        for option in OPTION.finditer(fields):
            values = re.findall(r'value_name = "(.+?)"', option["attributes"])
            yield " ".join(["--" + option["field"].replace("_", "-"), *(f"<{value}>" for value in values)])
            yield from (line.replace("/// ", "") for line in option["help"].splitlines())


def names(shoal: Path) -> list[str]:
    listing = help_text(shoal).split("Commands:\n")[1].split("\n\n")[0]
    return re.findall(r"^  (?!help\b)(\S+)", listing, re.MULTILINE)


def unlisted(shoal: Path, root: Path) -> list[str]:
    """A line for each command that only the program or only the manual's table of commands has."""
    rows = re.findall(r"^\| \[`shoal (\w+)", (root / PAGE).read_text("utf-8"), re.MULTILINE)
    return [f"only `shoal --help` or only {PAGE} lists `shoal {name}`" for name in sorted({*rows} ^ {*names(shoal)})]


def reference(shoal: Path, root: Path) -> Iterator[str]:
    yield code("text", help_text(shoal))
    for command in names(shoal):
        yield heading(2, f"shoal {command}")
        yield code("text", "\n".join(bridge_options(root)) if command == "bridge" else help_text(shoal, command))

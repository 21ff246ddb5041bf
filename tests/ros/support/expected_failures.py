"""Applies `.ci/expected-failures.txt`, the list of the product's known faults. That file explains its format."""
import configparser
import functools
import re
from collections.abc import Callable
from pathlib import Path

PATH = Path(__file__).resolve().parents[3] / ".ci/expected-failures.txt"

KEYS = {"case", "failure", "fault"}


@functools.cache
def print_once(title: str) -> None:
    """xtask counts these lines. Several processes may print at once, so the line is written in one piece."""
    print(f"expected failure: {title}\n", end="", flush=True)


class ExpectedFailures:
    """`report` gets the title of each entry whose fault has occurred."""

    def __init__(self, text: str, report: Callable[[str], None] = print_once) -> None:
        parser = configparser.ConfigParser(interpolation=None)
        parser.read_string(text, PATH.name)
        self.entries = {title: parser[title] for title in parser.sections()}
        self.report = report
        for title, entry in self.entries.items():
            if set(entry) != KEYS:
                raise ValueError(f"[{title}] in {PATH.name} needs exactly these keys: {', '.join(sorted(KEYS))}")

    def judge(self, case: str, failures: list[str]) -> list[str]:
        """Returns the failures of a case that are not listed, and one for each listed failure that is absent."""
        for title, entry in self.entries.items():
            if entry["case"] != case:
                continue
            others = [failure for failure in failures if not re.fullmatch(entry["failure"], failure)]
            if others == failures:
                others.append(f"[{title}] has not occurred. If that fault is fixed, remove it from .ci/{PATH.name}")
            else:
                self.report(title)
            failures = others
        return failures


EXPECTED_FAILURES = ExpectedFailures(PATH.read_text(encoding="utf-8"))

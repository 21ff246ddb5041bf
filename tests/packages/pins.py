"""Checks that the pinned tools of this virtual environment allow the Python of every supported distribution."""
import sys
from importlib import metadata

from packaging.specifiers import SpecifierSet

PYTHONS = {"humble": "3.10", "jazzy and kilted": "3.12", "lyrical": "3.14"}

with open(f"{sys.prefix}/pins.txt") as pins:
    names = [line.partition("==")[0] for line in pins if "==" in line]
assert names, "nothing is pinned"
for name in names:
    allowed = SpecifierSet(",".join(metadata.metadata(name).get_all("Requires-Python", [])))
    for distribution, python in PYTHONS.items():
        assert python in allowed, f"{name} needs Python {allowed}, so packages cannot be built on {distribution}"

"""Hooks of hatchling for the wheels rmw-shoal and rmw-shoal-bridge. They have cargo build the plugin and the programs.

The plugin is for the ROS 2 of the Python that runs the hooks. pip runs them with the Python that it installs into."""
from __future__ import annotations

import importlib.metadata
import json
import os
import platform
import re
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from hatchling.builders.hooks.plugin.interface import BuildHookInterface
from hatchling.metadata.plugin.interface import MetadataHookInterface

ROOT = Path(__file__).resolve().parents[2]
BRIDGE_WHEEL = "rmw-shoal-bridge"

# What ROS 2 finds in share/ament_index/resource_index.
TYPESUPPORT = {language: f"rosidl_typesupport_{language};rosidl_typesupport_introspection_{language}"
               for language in ("c", "cpp")}
INDEX = {
    "packages": "",
    "package_run_dependencies": "rcutils;rmw;rosidl_runtime_c",
    "rmw_typesupport": ";".join(TYPESUPPORT.values()),
    "rmw_typesupport_c": TYPESUPPORT["c"],
    "rmw_typesupport_cpp": TYPESUPPORT["cpp"],
}

# Where the built files go that do not belong in bin. rmw_shoal.py starts the DDS bridge.
OUTSIDE_BIN = {"librmw_shoal.so": "lib/librmw_shoal.so", "shoal-bridge-dds": "lib/rmw_shoal/shoal-bridge-dds"}

# With their dependencies, these wheels have all headers of ROS 2 that the build reads.
HEADERS = ("ros-rmw", "ros-rosidl-typesupport-introspection-cpp", "ros-rosidl-typesupport-fastrtps-cpp")
# The extra `ros`. rclpy is linked to Fast DDS, and cannot be imported without it.
RUNTIME = ("rclpy", "rmw-fastrtps-cpp", "std-msgs", "std-srvs", "geometry-msgs", "sensor-msgs")
LIBCLANG = "libclang==18.1.1"
USE_COLCON = "build rmw_shoal with colcon, as docs/start/installing.md describes"


class Ros(NamedTuple):
    """The ROS 2 that the wheel is for."""
    distro: str
    prefix: Path | None  # None unless it is installed with all headers.

    def pinned(self, package: str) -> str:
        return f"{package}=={pins()[self.distro][package]}"


class Metadata(MetadataHookInterface):
    """Binds the wheel of the plugin to its ROS 2: the plugin has the layouts of one distribution."""

    def update(self, metadata: dict[str, Any]) -> None:
        metadata["version"] = manifest_value(ROOT, "version")
        if metadata["name"] == BRIDGE_WHEEL:
            return
        ros = find_ros()
        metadata["version"] += f"+{ros.distro}"
        metadata["dependencies"] = [f"ros-rmw=={rmw_series(ros.distro)}.*"]
        metadata["optional-dependencies"] = {
            "ros": [*(ros.pinned(f"ros-{ros.distro}-{name}") for name in RUNTIME), "numpy"]}


class Files(BuildHookInterface[Any]):
    """Adds the files that are not in the checkout."""

    def dependencies(self) -> list[str]:
        """What pip has to fetch for the build. pip asks this first, so this also reports what the machine lacks."""
        if self.metadata.name == BRIDGE_WHEEL:
            find_cargo("bridge")
            return []
        find_cargo("wheel")
        ros = find_ros()
        return ([] if ros.prefix else [ros.pinned(name) for name in HEADERS]) + ([] if has_libclang() else [LIBCLANG])

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        # It is removed when Python ends.
        self.folder = tempfile.TemporaryDirectory()
        folder = Path(self.folder.name)
        prebuilt = prebuilt_bridge()
        is_bridge = self.metadata.name == BRIDGE_WHEEL
        files = {} if is_bridge else build_plugin()
        if is_bridge or os.environ.get("SHOAL_WITH_BRIDGE") != "OFF":
            files["shoal-bridge"] = prebuilt or build_bridge()
        stripped = [strip(file, folder / name) for name, file in files.items()]
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{platform_tag(stripped)}"
        for file in stripped:
            kind = "shared_data" if file.name in OUTSIDE_BIN else "shared_scripts"
            build_data[kind][str(file)] = OUTSIDE_BIN.get(file.name, file.name)
        if not is_bridge:
            subprocess.run([files["shoal"], "write-pages", folder / "share"], check=True)
            build_data["shared_data"][str(write_index(folder / "share"))] = "share"


def write_index(share: Path) -> Path:
    for kind, text in INDEX.items():
        entry = share / "ament_index/resource_index" / kind / "rmw_shoal"
        entry.parent.mkdir(parents=True)
        entry.write_text(text)
    return share


def pins() -> dict[str, dict[str, str]]:
    """The versions of the wheels that the tests run on, for each distribution."""
    lists = {file.stem: dict(re.findall(r"^(\S+)==(\S+)", file.read_text(), re.M))
             for file in sorted((ROOT / "xtask/pins").glob("*.txt"))}
    return {distro: versions for distro, versions in lists.items() if "ros-rmw" in versions}


def rmw_series(distro: str) -> str:
    """The version of the package rmw without its last number, which identifies the distribution."""
    return pins()[distro]["ros-rmw"].rpartition(".")[0]


def fetched(wheel: str, name: str) -> Path | None:
    """Finds a file of a wheel that pip has fetched for this build."""
    try:
        files = importlib.metadata.files(wheel) or []
    except importlib.metadata.PackageNotFoundError:
        return None
    return next((Path(file.locate()).resolve() for file in files if file.name == name), None)


def find_ros() -> Ros:
    """Finds the ROS 2 of this Python, or that of ROS_PREFIX. Otherwise the wheel is for ROS_DISTRO, or for Jazzy."""
    own = Path(sys.prefix)
    if (own / "lib/librmw.so").exists() and not any(own.glob("lib/python3*/site-packages/ros_rmw-*.dist-info")):
        sys.exit(f"rmw-shoal: the ROS 2 in {own} is not from PyPI, and pip would replace parts of it: {USE_COLCON}")
    for prefix in (Path(sys.prefix), Path(os.environ.get("ROS_PREFIX", "/nowhere"))):
        if (prefix / "include/rmw").is_dir() and (prefix / "lib/librmw.so").exists():
            text = (prefix / "share/rmw/package.xml").read_text()
            has_headers = all((prefix / "include" / name[4:].replace("-", "_")).is_dir() for name in HEADERS)
            for distro in pins():
                if f"<version>{rmw_series(distro)}." in text:
                    return Ros(distro, prefix if has_headers else None)
            sys.exit(f"rmw-shoal: the ROS 2 in {prefix} is none of {', '.join(pins())}: install one of these there")
    distro = os.environ.get("ROS_DISTRO", "jazzy")
    if distro not in pins():
        sys.exit(f"rmw-shoal: PyPI has no ROS 2 {distro}: set ROS_DISTRO to one of {', '.join(pins())}, or "
                 f"{USE_COLCON}")
    return Ros(distro, None)


def build_plugin() -> dict[str, Path]:
    """Builds the plugin, `shoal` and the DDS bridge in one run of cargo. Returns their paths by their names."""
    ros = find_ros()
    library = fetched("ros-rmw", "librmw.so")
    prefix = ros.prefix or library and library.parents[1]
    if not prefix:
        sys.exit(f"rmw-shoal: the headers of ROS 2 are missing: pip install {' '.join(map(ros.pinned, HEADERS))}")
    variables = {"ROS_PREFIX": str(prefix), "ROS_DISTRO": ros.distro}
    if not has_libclang() and (libclang := fetched("libclang", "libclang.so")):
        variables["LIBCLANG_PATH"] = str(libclang.parent)
    packages = [f"--package={name}" for name in ("rmw_shoal", "shoal-cli", "shoal-bridge-dds")]
    built = build(find_cargo("wheel"), [*packages, "--lib", "--bin=shoal", "--bin=shoal-bridge-dds"], variables)
    return {name: built[name] for name in ("librmw_shoal.so", "shoal", "shoal-bridge-dds")}


def build_bridge() -> Path:
    return build(find_cargo("bridge"), ["--package=shoal-bridge", "--bin=shoal-bridge"], {})["shoal-bridge"]


def prebuilt_bridge() -> Path | None:
    """The program that SHOAL_WITH_BRIDGE names, if it names one."""
    value = os.environ.get("SHOAL_WITH_BRIDGE", "")
    if value in ("", "ON", "OFF"):
        return None
    if not (Path(value).is_absolute() and Path(value).is_file()):
        sys.exit(f"rmw-shoal: SHOAL_WITH_BRIDGE is '{value}': set it to ON, to OFF, or to the absolute path of a "
                 "shoal-bridge that is built already")
    return Path(value)


def build(cargo: Path, arguments: list[str], variables: dict[str, str]) -> dict[str, Path]:
    """Runs cargo, and returns the files that it reports by their names. Cargo's settings decide where they are."""
    environment = dict(os.environ, PATH=f"{cargo.parent}:{os.environ['PATH']}", CARGO=str(cargo), **variables)
    command = [str(cargo), "build", "--release", "--color=never", *arguments,
               "--message-format=json-render-diagnostics"]
    with tempfile.TemporaryFile("w+") as messages:
        with subprocess.Popen(command, cwd=ROOT, env=environment, stdout=messages, stderr=subprocess.PIPE,
                              text=True) as process:
            crates = 0
            for line in process.stderr or ():
                print(line, end="", file=sys.stderr, flush=True)
                if line.lstrip().startswith("Compiling"):
                    crates += 1
                    show(f"rmw-shoal: compiling crate {crates}, {line.split()[1]}")
        if process.returncode != 0:
            sys.exit("rmw-shoal: cargo has failed: see the lines above")
        messages.seek(0)
        reports = [json.loads(line) for line in messages if line.startswith("{")]
    files = {Path(file) for report in reports for file in report.get("filenames", ())}
    products = [file for file in files if file.parent.name == "release"]
    if len({file.parent for file in products}) != 1:
        sys.exit("rmw-shoal: cargo has built for several targets: set build.target in its configuration to one target")
    return {file.name: file for file in products}


def show(progress: str) -> None:
    """Replaces the last line of the user's terminal, if there is one. pip hides what a build prints."""
    with suppress(OSError), open("/dev/tty", "w") as terminal:
        terminal.write(f"\r\x1b[K  {progress} ...  ")


def check(way: str) -> subprocess.CompletedProcess[str]:
    command = ["sh", str(ROOT / "packaging/check"), "--print-cargo", f"--python={sys.executable}", way]
    return subprocess.run(command, capture_output=True, text=True)


def has_libclang() -> bool:
    return check("libclang").returncode == 0


def find_cargo(way: str) -> Path:
    """Returns the cargo to build with, or exits with one message that lists all that is missing."""
    checked = check(way)
    if checked.returncode != 0:
        sys.exit(checked.stderr)
    return Path(checked.stdout.strip())


def manifest_value(folder: Path, key: str) -> str:
    return str(re.findall(rf'^{key} = "(.+)"', (folder / "Cargo.toml").read_text(), re.M)[0])


def strip(file: Path, copy: Path) -> Path:
    """Copies a library or program without its symbols for debuggers, which are most of it."""
    subprocess.run(["strip", "-o", str(copy), str(file)], check=True)
    return copy


def platform_tag(files: list[Path]) -> str:
    """Names the oldest glibc with all functions that these files call. Where glibc is older, pip refuses the wheel."""
    versions = {int(minor) for file in files for minor in re.findall(rb"GLIBC_2\.(\d+)", file.read_bytes())}
    return f"manylinux_2_{max(versions)}_{platform.machine()}"

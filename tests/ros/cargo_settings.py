"""Checks that pip and CMake pack what cargo has just built, wherever cargo's settings put it.

usage: cargo_settings.py CMAKE

The packaging is the real one. A crate of one line stands in for the bridge, and prints which build it is."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]

PROJECT = """cmake_minimum_required(VERSION 3.25)
include(packaging/cargo.cmake)
check_requirements(cargo)
project(stand_in C)
prepare_cargo()
add_bridge()
"""

# make names its job server in both variables, but does not pass the server on. Some versions of cargo warn about that.
NO_JOB_SERVER = 'const _: () = assert!(option_env!("MAKEFLAGS").is_none() && option_env!("MFLAGS").is_none());\n'


def run(command: list[str], folder: Path, variables: dict[str, str]) -> str:
    usual = {name: value for name, value in os.environ.items()
             if not name.startswith(("CARGO_BUILD_", "CARGO_TARGET_", "SHOAL_WITH_", "LD_PRELOAD"))}
    done = subprocess.run(command, cwd=folder, env=usual | variables, text=True, capture_output=True)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}\n{' '.join(command)} has failed with {variables}")
    return done.stdout


def lay_out(work: Path) -> None:
    shutil.copytree(SOURCE / "packaging", work / "packaging")
    shutil.copy(SOURCE / "LICENSE", work)
    (work / "CMakeLists.txt").write_text(PROJECT)
    versions = re.findall(r"^(?:rust-)?version = .*\n", (SOURCE / "Cargo.toml").read_text(), re.M)[:2]
    (work / "Cargo.toml").write_text('[workspace]\nresolver = "2"\nmembers = ["tools/bridges/zenoh"]\n'
                                     + "[workspace.package]\n" + "".join(versions))
    (work / ".cargo").mkdir()
    (work / "rclrs/src").mkdir(parents=True)
    (work / "rclrs/src/lib.rs").touch()
    (work / "rclrs/Cargo.toml").write_text('[package]\nname = "rclrs"\nedition = "2021"\n')
    crate = work / "tools/bridges/zenoh"
    (crate / "src").mkdir(parents=True)
    (crate / "src/main.rs").touch()
    (crate / "Cargo.toml").write_text('[package]\nname = "shoal-bridge"\nedition = "2021"\n' + "".join(versions))
    run([os.environ.get("CARGO", "cargo"), "generate-lockfile", "--offline"], work, {})


def with_cmake(work: Path, variables: dict[str, str]) -> Path:
    cmake = sys.argv[1]
    run([cmake, "-S", ".", "-B", "build", f"-DCMAKE_INSTALL_PREFIX={work}/install"], work, variables)
    run([cmake, "--build", "build", "--target", "install"], work, variables)
    # CMake does not replace an installed file of the same second.
    return (work / "install/bin/shoal-bridge").rename(work / "program")


def with_pip(work: Path, variables: dict[str, str]) -> Path:
    run([sys.executable, "-m", "pip", "wheel", "--no-deps", "-w", "wheels", "./packaging/bridge"], work, variables)
    (wheel,) = (work / "wheels").glob("*.whl")
    with zipfile.ZipFile(wheel) as archive:
        (name,) = (name for name in archive.namelist() if name.endswith("/shoal-bridge"))
        (work / "program").write_bytes(archive.read(name))
    (work / "program").chmod(0o755)
    return work / "program"


def main() -> None:
    host = re.findall(r"^host: (.*)", run([os.environ.get("CARGO", "cargo"), "-vV"], SOURCE, {}), re.M)[0]
    # The first build leaves a program in the usual folder, which is outdated for all later ones.
    settings: list[tuple[dict[str, str], str]] = [
        ({}, ""),
        ({"CARGO_BUILD_TARGET": host}, ""),
        ({}, f'[build]\ntarget = "{host}"\ntarget-dir = "configured"\n'),
        ({"CARGO_TARGET_DIR": "relative folder"}, ""),
        # As colcon-ros-cargo writes it for the Rust packages of a workspace.
        ({}, '[patch.crates-io.rclrs]\npath = "rclrs"\n'),
    ]
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        lay_out(work)
        for number, (variables, configuration) in enumerate(settings):
            (work / ".cargo/config.toml").write_text(configuration)
            program = f'fn main() {{ print!("{number}") }}\n{NO_JOB_SERVER}'
            (work / "tools/bridges/zenoh/src/main.rs").write_text(program)
            for build in (with_cmake, with_pip):
                packed = run([str(build(work, variables))], work, {})
                if packed != str(number):
                    sys.exit(f"{build.__name__} has packed build {packed} with {settings[number]}")
    print(f"pip and CMake pack the current build under {len(settings)} settings of cargo")


if __name__ == "__main__":
    main()

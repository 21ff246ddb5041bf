"""Rearranges the ROS 2 from PyPI so that it has the traits of a robot's ROS 2, and writes FOLDER/setup.sh.

usage: crowded.py ROS FOLDER, with the Python of the build tools"""
import shlex
import shutil
import sys
from pathlib import Path

TOOLS = Path(sys.prefix)

FILES = {
    # Cyclone DDS has headers with the names of the C library's.
    "include/dds/features.h": "#error this is not the header of the C library",
    "include/idl/string.h": "#error this is not the header of the C library",
    "include/rcutils/rcutils/allocator.h": "#error an overlay replaces this package",
    # image_transport finds rclcpp, which finds the selected RMW. No plugin is compiled for this version.
    "share/image_transport/cmake/image_transportConfig.cmake":
        "find_package(rmw_implementation_cmake REQUIRED)\n"
        "get_default_rmw_implementation(selected)\n"
        "set(image_transport_VERSION 6.3)",
    "share/rmw_other/cmake/rmw_otherConfig.cmake": "",
    "share/ament_index/resource_index/rmw_typesupport/rmw_other": "",
    # A prefix of conda has a Python, although it is not made of wheels.
    "bin/python": "",
}


def link(source: Path, prefix: Path, *patterns: str) -> None:
    """Links the matching entries of one prefix into another, unless that has them already."""
    for entry in (entry for pattern in patterns for entry in source.glob(pattern)):
        place = prefix / entry.relative_to(source)
        place.parent.mkdir(parents=True, exist_ok=True)
        if not place.exists():
            place.symlink_to(entry)


def lay_out(ros: Path, folder: Path) -> dict[str, str]:
    """Makes the prefixes, and returns the variables of a shell that has sourced them."""
    base, overlay, fastcdr = folder / "base", folder / "overlay", folder / "fastcdr"
    for name, text in FILES.items():
        (base / name).parent.mkdir(parents=True, exist_ok=True)
        (base / name).write_text(text + "\n")
    for number in range(1000):
        package = f"package_{number}"
        (base / "include" / package / package).mkdir(parents=True)
    link(ros, base, "include/*", "lib/*.so*", "share/*")
    link(TOOLS, base, "share/ament_*")
    link(ros, overlay, "include/rcutils", "lib/librcutils.so", "share/rcutils")
    # Fast CDR is no ament package, so a build from source lists its prefix only for CMake.
    link(ros, fastcdr, "include/fastcdr")
    (base / "include/fastcdr").unlink()
    return {"AMENT_PREFIX_PATH": f"{overlay}:{base}", "CMAKE_PREFIX_PATH": f"{overlay}:{fastcdr}:{base}"}


def main(ros: Path, folder: Path) -> None:
    setup = folder / "setup.sh"
    inputs = (Path(__file__), ros / "include", TOOLS / "share")
    # New folders would make cargo compile the plugin again.
    if setup.exists() and all(path.stat().st_mtime < setup.stat().st_mtime for path in inputs):
        return
    shutil.rmtree(folder, ignore_errors=True)
    exports = [f"export {name}={shlex.quote(value)}\n" for name, value in lay_out(ros, folder).items()]
    setup.write_text("".join(exports) + f'export PATH={shlex.quote(str(TOOLS / "bin"))}:"$PATH"\n')


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]))

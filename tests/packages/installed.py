"""Checks an installed rmw_shoal, outside of its checkout, with the setup file of the installation sourced.

usage: installed.py PREFIX true|false: the folder that the plugin is installed in, and whether it has the bridge"""
import os
import subprocess
import sys

import rclpy
import shoal
from ament_index_python import get_package_prefix, get_resources

FILES = (
    "include/rmw_shoal/shoal.h",
    "include/rmw_shoal/shoal.hpp",
    "include/rmw_shoal/shoal_captures.h",
    "include/rmw_shoal/shoal_captures.hpp",
    "include/rmw_shoal/shoal_rclcpp.hpp",
    "include/rmw_shoal/shoal_zero_copy.hpp",
    "lib/libshoal_extensions.a",
    "share/bash-completion/completions/shoal",
    "share/man/man1/shoal.1",
    "share/rmw_shoal/package.xml",
)


def main(prefix: str, has_bridge: bool) -> None:
    assert get_package_prefix("rmw_shoal") == prefix, get_package_prefix("rmw_shoal")
    assert "rmw_shoal" in get_resources("rmw_typesupport")
    missing = [name for name in FILES if not os.path.isfile(os.path.join(prefix, name))]
    assert not missing, missing
    assert {"py.typed", "_wait.pyi"} <= set(os.listdir(os.path.dirname(shoal.__file__)))
    subprocess.run(["shoal", "ls"], check=True)
    assert os.path.exists(os.path.join(prefix, "bin/shoal-bridge")) == has_bridge
    assert b"--humble" in subprocess.check_output(["shoal", "bridge", "--dds", "--help"])
    if has_bridge:
        assert subprocess.check_output(["shoal", "bridge", "--version"]).startswith(b"shoal bridge ")
    rclpy.init()
    with shoal.Interrupt():
        assert rclpy.get_rmw_implementation_identifier() == "rmw_shoal"
    with open("/proc/self/maps") as maps:
        plugins = {line.split()[-1] for line in maps if "librmw_shoal" in line}
    assert plugins == {os.path.join(prefix, "lib/librmw_shoal.so")}, plugins
    rclpy.shutdown()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2] == "true")

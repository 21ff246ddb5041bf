"""Runs mypy's stubtest on the package `shoal`, for `cargo xtask lint`. The arguments are further options of stubtest.

stubtest imports the package, and ROS 2 is not installed beside the tools. So each name of ROS 2 is a new class."""
import os
import sys
import types
from importlib.machinery import ModuleSpec

from mypy import stubtest

ROS = ("message_filters", "rclpy", "rclpy.duration", "rclpy.impl.implementation_singleton", "rclpy.node",
       "rclpy.publisher", "rclpy.qos", "rclpy.serialization", "rclpy.subscription", "rclpy.type_hash",
       "rclpy.type_support", "rosidl_parser.definition")


class Absent(types.ModuleType):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.__spec__ = ModuleSpec(name, None)

    def __getattr__(self, name: str) -> type:
        if name.startswith("__"):
            raise AttributeError(name)
        return type(name, (), {"__module__": self.__name__})


if __name__ == "__main__":
    folder = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../python")
    sys.modules.update({name: Absent(name) for name in ROS})
    sys.path.insert(0, folder)
    sys.dont_write_bytecode = True
    os.environ["MYPYPATH"] = folder
    sys.exit(stubtest.test_stubs(stubtest.parse_options(["shoal", *sys.argv[1:]])))

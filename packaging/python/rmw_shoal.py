"""Loads the plugin for the ROS 2 packages of PyPI, and starts the DDS bridge with them.

These are linked to Fast DDS, and do not look for another RMW. But where the functions of the plugin are loaded first,
they take the place of those of Fast DDS. shoal.pth has Python call find_spec() when a program imports rclpy.
"""
import ctypes
import functools
import os
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any


def find_spec(name: str, path: Sequence[str] | None) -> ModuleSpec | None:
    """The import hook for the modules rclpy and rclpy.context."""
    if name == "rclpy":
        if os.getenv("RMW_IMPLEMENTATION") == "rmw_shoal":
            load()
        return None
    spec = PathFinder.find_spec(name, path)
    if spec and isinstance(spec.loader, SourceFileLoader):
        spec.loader = ContextLoader(name, spec.loader.path)
    return spec


class ContextLoader(SourceFileLoader):
    """Loads rclpy.context, and makes each context check the RMW before it starts."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        init = module.Context.init

        @functools.wraps(init)
        def checked_init(*arguments: Any, **options: Any) -> Any:
            refuse_late_choice()
            return init(*arguments, **options)

        module.Context.init = checked_init


def refuse_late_choice() -> None:
    """Raises RuntimeError if RMW_IMPLEMENTATION has changed to or from rmw_shoal since rclpy has bound its RMW."""
    from rclpy.utilities import get_rmw_implementation_identifier
    asked, loaded = os.getenv("RMW_IMPLEMENTATION"), get_rmw_implementation_identifier()
    if asked and asked != loaded and "rmw_shoal" in (asked, loaded):
        raise RuntimeError(f"RMW_IMPLEMENTATION is {asked}, but rclpy has loaded {loaded} already. Set the variable "
                           "before `import rclpy`. In a notebook, restart the kernel first")


def load() -> None:
    """Loads the plugin for all libraries that are loaded later. If that fails, raises ImportError."""
    try:
        ctypes.CDLL("librmw_shoal.so", mode=ctypes.RTLD_GLOBAL)
    except OSError as reason:
        raise ImportError(
            f"RMW_IMPLEMENTATION is rmw_shoal, but the plugin cannot be loaded: {reason}. Install rmw-shoal again in "
            f"{sys.prefix}, or unset RMW_IMPLEMENTATION to run on Fast DDS") from None


def run_dds_bridge() -> None:
    """The command shoal-bridge-dds. The program loads Fast DDS, whose libraries are spread over many wheels. A
    start-up hook of these wheels adds their folders to LD_LIBRARY_PATH, but only in Python and its children."""
    prefix = os.path.dirname(os.path.dirname(os.path.realpath(sys.argv[0])))
    program = os.path.join(prefix, "lib/rmw_shoal/shoal-bridge-dds")
    os.execv(program, [program, *sys.argv[1:]])

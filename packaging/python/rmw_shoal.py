"""Loads the plugin for the ROS 2 packages of PyPI, and starts the DDS bridge with them.

These are linked to Fast DDS, and do not look for another RMW. But where the functions of the plugin are loaded first,
they take the place of those of Fast DDS. shoal.pth has Python call load() right before a program imports rclpy.
"""
import ctypes
import os
import sys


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

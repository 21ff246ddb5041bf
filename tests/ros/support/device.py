"""The device of tests/c/test_device.c, which stands for a GPU."""
import array
import contextlib
import ctypes
import itertools
import os
import struct
import subprocess
from pathlib import Path
from typing import Iterator

from . import system

SOURCE = Path(__file__).resolve().parents[2] / "c/test_device.c"
LIBRARY = "test_device.so"


def build(folder: str) -> None:
    """Compiles the device into a folder, which will also hold its blocks."""
    prefixes = [Path(prefix) for prefix in os.environ["AMENT_PREFIX_PATH"].split(os.pathsep)]
    paths = system.include_flags()
    paths += [f"-L{prefix}/lib" for prefix in prefixes]
    line = ["gcc", "-Wall", "-Werror", "-shared", "-fPIC", *paths, str(SOURCE), "-o", f"{folder}/{LIBRARY}",
            "-lbuiltin_interfaces__rosidl_typesupport_c", "-lrosidl_runtime_c"]
    subprocess.run(line, env=os.environ | {"LD_PRELOAD": ""}, check=True)


class Device:
    """Create it before the first node. Only processes whose devices have the same name can share buffers."""

    def __init__(self, folder: str, accepted: str = "any", name: str = "first") -> None:
        os.environ.update(TEST_DEVICE_FOLDER=folder, TEST_DEVICE_ACCEPTED=accepted, TEST_DEVICE_NAME=name)
        self.folder = Path(folder)
        self.library = ctypes.CDLL(f"{folder}/{LIBRARY}", ctypes.RTLD_GLOBAL)
        self.blocks = itertools.count()

    @contextlib.contextmanager
    def buffer(self, data: bytes) -> Iterator["array.array[int]"]:
        """Puts bytes on the device, and yields the value for a uint8[]."""
        block = next(self.blocks)
        (self.folder / f"block.{os.getpid()}.{block}").write_bytes(data)
        self.library.device_hold(block)
        try:
            yield array.array("B", struct.pack("<8sII", b"ondevice", block, len(data)))
        finally:
            self.library.device_release(block)

    def variable(self, name: str) -> ctypes.c_int:
        return ctypes.c_int.in_dll(self.library, f"device_{name}")

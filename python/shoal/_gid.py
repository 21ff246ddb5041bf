"""GIDs, which identify endpoints."""
import ctypes
import importlib.util

#: RMW_GID_STORAGE_SIZE. GIDs became shorter in the release that added type hashes, so only Humble has 24 bytes.
GID_SIZE = 16 if importlib.util.find_spec("rclpy.type_hash") else 24

#: A GID in the structs and arguments of shoal.h.
Gid = ctypes.c_uint8 * GID_SIZE

"""Messages of any type, filled with values at random."""
import importlib
import os
import random
import struct
from typing import Any

from rosidl_parser import definition as idl

# How many bits a value may have. A `char` of a .msg file is a uint8, too, but some readers take it for signed, as they
# do with a `byte`.
SIZES = {"int8": 8, "uint8": 7, "int16": 16, "uint16": 16, "int32": 32, "uint32": 32, "int64": 64, "uint64": 64}

# A robot's ROS 2 has more types than the 256 that one process can take zero-copy, and some cannot be imported.
PACKAGES = ["action_msgs", "builtin_interfaces", "geometry_msgs", "lifecycle_msgs", "rcl_interfaces", "rmw_dds_common",
            "rosgraph_msgs", "sensor_msgs", "service_msgs", "std_msgs", "test_msgs", "type_description_interfaces",
            "unique_identifier_msgs"]


def types() -> dict[str, Any]:
    """Every message type of the PACKAGES, by its name."""
    found = {}
    for prefix in os.environ["AMENT_PREFIX_PATH"].split(":"):
        share = os.path.join(prefix, "share")
        for package in PACKAGES:
            folder = os.path.join(share, package, "msg")
            names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
            for name in (name[:-4] for name in names if name.endswith(".msg")):
                found[f"{package}/msg/{name}"] = getattr(importlib.import_module(f"{package}.msg"), name)
    return found


def fill(kind: Any, chance: random.Random) -> Any:
    """A message of a type with other values than the defaults."""
    message = kind()
    for name, slot in zip(kind.get_fields_and_field_types(), kind.SLOT_TYPES):
        setattr(message, name, value(slot, chance))
    return message


def value(slot: Any, chance: random.Random) -> Any:
    if isinstance(slot, idl.Array):
        return [value(slot.value_type, chance) for _ in range(slot.size)]
    if isinstance(slot, idl.AbstractSequence):
        most = min(getattr(slot, "maximum_size", 3), 3)
        return [value(slot.value_type, chance) for _ in range(chance.randint(1, most))]
    if isinstance(slot, idl.NamespacedType):
        # The parts of an action, such as Fibonacci_Feedback, are only in the module of that action.
        owner = getattr(importlib.import_module(".".join(slot.namespaces)), slot.name.partition("_")[0])
        return fill(getattr(importlib.import_module(owner.__module__), slot.name), chance)
    if isinstance(slot, idl.AbstractGenericString):
        letters = "abcxyz /_09" + ("" if getattr(slot, "maximum_size", None) else "äπ")
        return "".join(chance.choice(letters) for _ in range(chance.randint(1, 9)))
    return basic(slot.typename, chance)


def basic(name: str, chance: random.Random) -> Any:
    if name == "boolean":
        return chance.random() < 0.5
    if name == "double":
        return chance.uniform(-1e9, 1e9)
    if name == "float":
        return struct.unpack("f", struct.pack("f", chance.uniform(-1e9, 1e9)))[0]
    if name == "octet":
        return bytes([chance.randrange(128)])
    bits = SIZES[name]
    low = -(1 << (bits - 1)) if name.startswith("int") else 0
    return chance.randrange(low, low + (1 << bits))


def plain(message: Any) -> Any:
    """A message as JSON has it."""
    if isinstance(message, bytes):
        return message[0]
    if hasattr(message, "get_fields_and_field_types"):
        return {name: plain(getattr(message, name)) for name in message.get_fields_and_field_types()}
    if isinstance(message, (str, bool, int, float)):
        return message
    return message.tolist() if hasattr(message, "tolist") else [plain(one) for one in message]

"""Runs a node. The first argument is `module.function`, the second the function's arguments as JSON."""
import importlib
import json
import os
import sys

from support import ros

module, function = sys.argv[1].split(".")
assert ros.identifier() == os.environ["RMW_IMPLEMENTATION"], f"this node runs on {ros.identifier()}"
try:
    getattr(importlib.import_module(f"scenes.nodes.{module}"), function)(*json.loads(sys.argv[2]))
finally:
    ros.finish()

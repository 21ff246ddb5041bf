"""Topics with keys, which need Kilted or newer: the same results as on Fast DDS, also across bridges and in bags."""
import json
import os
import signal
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from support.case import Skip, case
from support.process import Process

from . import dds
from .network import Host
from .stage import Stage

Pairs = list[list[int]]

#: A rare key, a frequent one, and five more that come in turn.
MESSAGES = [[0, 0], *([1, value] for value in range(1, 40)), *([2 + value % 5, value] for value in range(40, 60))]

#: The key of the messages that only show how far a topic has come.
MARKER = 7


class Agent(dds.Agent):
    def __init__(self, stage: Stage, host: Host, name: str) -> None:
        self.stage, self.host, self.name = stage, host, name
        self.program = stage.node(host, "keys.obey", name)

    def take_until(self, name: str, pair: list[int]) -> Pairs:
        self.until(lambda taken: pair in taken, "take", name)
        taken: Pairs = self.do("take", name)
        return taken


def latched(depth: int) -> dict[str, Any]:
    return {"depth": depth, "latched": True}


def by_key(pairs: Pairs, depth: int = 1000) -> dict[int, list[int]]:
    """The newest values of each key. DDS defines no order between keys."""
    keys = {key for key, _ in pairs} - {MARKER}
    return {key: [value for other, value in pairs if other == key][-depth:] for key in sorted(keys)}


@dataclass
class Trial:
    """Each publisher sends `MESSAGES`, with its own values. A latched subscription joins afterwards."""
    topic: str
    offered: dict[str, Any]
    requested: dict[str, Any]
    publishers: int
    expected: dict[int, list[int]]


def shifted(number: int) -> Pairs:
    return [[key, value + 100 * number] for key, value in MESSAGES]


TRIALS = [
    Trial("/string/history", latched(1), latched(10), 1, by_key(MESSAGES, 1)),
    Trial("/long/shallow", latched(3), latched(2), 1, by_key(MESSAGES, 2)),
    Trial("/nested/history", latched(2), latched(2), 1, by_key(MESSAGES, 2)),
    Trial("/string/all", latched(2), {"keep_all": True, "latched": True}, 1, by_key(MESSAGES, 2)),
    Trial("/long/queue", {"depth": 100}, {"depth": 2}, 1, by_key(MESSAGES, 2)),
    Trial("/string/shared", {"depth": 100}, {"depth": 1}, 2, by_key(shifted(1), 1)),
    Trial("/unkeyed/history", latched(3), latched(10), 1, by_key(MESSAGES[-3:])),
]


def on_one_host(trial: Trial, talker: Agent, listener: Agent) -> dict[int, list[int]]:
    names = [f"{trial.topic} {number}" for number in range(trial.publishers)]
    is_late = bool(trial.requested.get("latched"))

    def join() -> None:
        listener.do("subscribe", trial.topic, trial.topic, trial.requested)
        listener.expect(trial.publishers, "sources", trial.topic)
        for name in names:
            talker.expect(1, "matched", name)

    for name in names:
        talker.do("advertise", name, trial.topic, trial.offered)
    if not is_late:
        join()
    for number, name in enumerate(names):
        talker.do("publish", name, shifted(number))
        talker.expect(True, "acknowledged", name)
    if is_late:
        join()
        talker.expect(True, "acknowledged", names[0])
    return by_key(listener.do("take", trial.topic))


def histories_cross(stage: Stage, talker: Agent, listener: Agent) -> None:
    """Two late joiners in turn get the history of each key, and then a live message."""
    for kind, depth in (("string", 1), ("long", 2), ("nested", 1)):
        topic = f"/{kind}/from_{talker.host.name}_to_{listener.host.name}"
        talker.do("advertise", topic, topic, latched(depth))
        talker.do("publish", topic, MESSAGES)
        expected = by_key(MESSAGES, depth)
        for number in range(2):
            name = f"{topic} {number}"
            listener.do("subscribe", name, topic, latched(depth))
            listener.until(lambda taken: by_key(taken, depth) == expected, "take", name)
            talker.do("publish", topic, [[MARKER, number]])
            taken = by_key(listener.take_until(name, [MARKER, number]))
            stage.check(taken == expected, f"late joiner {number} of {topic} has got {taken}")
            if not listener.host.foreign:
                stage.check(listener.do("lost", name) == 0, f"late joiner {number} of {topic} reports losses")


def queues_cross(stage: Stage, talker: Agent, listener: Agent) -> None:
    """A subscription of depth 1 that does not take meanwhile gets the newest message of each key."""
    topic = f"/long/queue_from_{talker.host.name}_to_{listener.host.name}"
    talker.do("advertise", topic, topic, {"depth": 1})
    listener.do("subscribe", topic, topic, {"depth": 1})

    def mark_until_taken(name: str, number: int) -> None:
        def is_missing() -> str:
            talker.do("publish", topic, [[MARKER, number]])
            return "" if [MARKER, number] in listener.do("take", name) else f"{name} gets nothing"
        stage.wait(is_missing)

    mark_until_taken(topic, 0)
    listener.do("subscribe", f"{topic} witness", topic, {"depth": 1})
    talker.do("publish", topic, MESSAGES)
    mark_until_taken(f"{topic} witness", 1)
    taken = by_key(listener.take_until(topic, [MARKER, 1]), 1)
    stage.check(taken == by_key(MESSAGES, 1), f"the queue of {topic} has {taken}")


def keys_are_those_of_dds(stage: Stage, local: Agent, native: Agent, listener: Agent) -> None:
    """On DDS, a message through the bridge replaces a message of a native publisher that has the same key."""
    for kind in ("string", "long", "nested"):
        topic = f"/{kind}/of_both"
        for talker in (local, native):
            talker.do("advertise", topic, topic, {"depth": 1})
        listener.do("subscribe", topic, topic, {"depth": 1})
        listener.do("subscribe", f"{topic} witness", topic, {"depth": 100})
        values = iter(range(0, 10_000, 2))

        def is_not_replaced() -> str:
            value, before = next(values), len(listener.do("take", topic))
            native.do("publish", topic, [[3, value]])
            native.expect(True, "acknowledged", topic)
            local.do("publish", topic, [[3, value + 1]])
            witnessed = listener.take_until(f"{topic} witness", [3, value + 1])
            taken = listener.do("take", topic)[before:]
            return "" if [3, value] in witnessed and taken == [[3, value + 1]] else f"{topic} has {taken}"

        for talker in (local, native):
            talker.expect(2, "matched", topic)
        listener.expect(2, "sources", f"{topic} witness")
        stage.wait(is_not_replaced)


def why(stage: Stage, host: Host, topic: str, variables: dict[str, str]) -> str:
    line = host.inside(os.environ["SHOAL_PROGRAM"], "why", topic, "--json")
    environment = stage.variables(host) | variables
    done = subprocess.run(line, env=environment, capture_output=True, timeout=stage.options.patience)
    return json.dumps(json.loads(done.stdout))


def start_bare_bridge(stage: Stage, host: Host) -> Process:
    """A DDS bridge without installed definitions, which can learn keys only from the nodes."""
    variables = {"AMENT_PREFIX_PATH": stage.options.logs}
    stage.bridges.append(stage.start(host, "dds-bridge", [stage.options.dds_bridge], variables))
    return stage.bridges[-1]


def a_missing_definition_is_reported(stage: Stage, robot: Host, native: Agent) -> None:
    """No node of the robot uses the type, and its recorder and its bridge have no definitions."""
    topic = "/long/undefined"
    native.do("advertise", topic, topic, latched(1))
    native.do("publish", topic, MESSAGES)
    bag = os.path.join(stage.options.logs, "undefined")
    bare = {"AMENT_PREFIX_PATH": stage.options.logs}
    recorder = stage.start(robot, "record", [os.environ["SHOAL_PROGRAM"], "record", topic, "-o", bag], bare)
    bridge = start_bare_bridge(stage, robot)
    stage.wait(lambda: "has a key on DDS" not in (said := why(stage, robot, topic, bare)) and f"`why` says {said}")
    recorder.kill()
    stage.bridges.remove(bridge)
    bridge.terminate()
    bridge.finish()


def bags_keep_keys(stage: Stage, talker: Agent, listener: Agent) -> None:
    """The recorder gets the history of each key, and the player's messages do not replace those of other keys."""
    topic, program = "/string/recorded", os.environ["SHOAL_PROGRAM"]
    bag = Path(stage.options.logs, "bag")
    talker.do("advertise", topic, topic, latched(1))
    talker.do("publish", topic, MESSAGES)
    recorder = stage.start(talker.host, "record", [program, "record", topic, "-o", str(bag)])
    talker.expect(1, "matched", topic)
    live = [[1, value] for value in range(60, 90)]
    talker.do("publish", topic, live)
    recorder.signal(signal.SIGINT)
    recorder.finish()
    stage.check(any(b"@key string key" in file.read_bytes() for file in bag.glob("*.mcap")), "the bag has no @key")
    for name, depth in (("all", 100), ("newest", 1)):
        listener.do("subscribe", name, "/string/played", {"depth": depth})
    line = [program, "play", str(bag), "--remap", f"{topic}:=/string/played"]
    stage.start(talker.host, "play", line, {"AMENT_PREFIX_PATH": ""}).finish()
    recorded = by_key(MESSAGES, 1) | {1: [39, *(value for _, value in live)]}
    for name, expected in (("all", recorded), ("newest", by_key(MESSAGES + live, 1))):
        taken = by_key(listener.do("take", name))
        stage.check(taken == expected, f"the subscription '{name}' has got {taken} of the bag")


def require_keys() -> None:
    if os.environ["ROS_DISTRO"] in ("humble", "jazzy"):
        raise Skip("keys need Kilted or newer: `cargo xtask test kilted` runs this scene")


@case("dds-keys")
def as_on_fast_dds(stage: Stage) -> None:
    """Topics with keys give the same results on rmw_shoal as on Fast DDS, and cross in both directions."""
    require_keys()
    robot, laptop, _ = dds.robot_and_laptop(stage)
    talker, listener = Agent(stage, robot, "talker"), Agent(stage, robot, "listener")
    dds_talker, dds_listener = Agent(stage, laptop, "dds_talker"), Agent(stage, laptop, "dds_listener")
    for trial in TRIALS:
        for rmw, agents in (("rmw_shoal", (talker, listener)), ("Fast DDS", (dds_talker, dds_listener))):
            taken = on_one_host(trial, *agents)
            stage.check(taken == trial.expected, f"{trial.topic} on {rmw}: {taken}, not {trial.expected}")
    stage.note(f"{len(TRIALS)} topics as on Fast DDS")
    bags_keep_keys(stage, talker, listener)
    stage.note("a bag")
    for agent in (talker, listener, dds_talker, dds_listener):
        agent.program.finish()

    dds_talker, dds_listener = Agent(stage, laptop, "dds_talker"), Agent(stage, laptop, "dds_listener")
    a_missing_definition_is_reported(stage, robot, dds_talker)
    start_bare_bridge(stage, robot)
    local = Agent(stage, robot, "local")
    for ends in ((local, dds_listener), (dds_talker, local)):
        histories_cross(stage, *ends)
        queues_cross(stage, *ends)
    keys_are_those_of_dds(stage, local, dds_talker, dds_listener)
    stage.note("both directions of the DDS bridge")


@case("keys")
def across_zenoh(stage: Stage) -> None:
    """Late joiners and a slow subscription on another host get the newest messages of each key."""
    require_keys()
    robot, console = stage.host("robot"), stage.host("console")
    stage.join(stage.link(robot, console))
    talker, listener = Agent(stage, robot, "talker"), Agent(stage, console, "listener")
    histories_cross(stage, talker, listener)
    queues_cross(stage, talker, listener)
    stage.note("histories and a queue")

"""The sources of a topic. Each sends bursts of numbered messages, and tells which of them it has published."""
import contextlib
import dataclasses
from typing import Callable, Iterator

from support.process import Process

from .node import Node
from .readers import TOPIC, qos_of
from .world import World

#: The nodes that run freely beside a lock-step run.
LEFT_OUT = ["bystander*", "victim", "visitor"]


@dataclasses.dataclass
class Burst:
    published: list[int]
    #: Why a player has failed or warned. Some of its messages may not have been published then.
    complaint: str = ""


class Source:
    """`members` are the nodes that a lock-step run waits for."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.combination = world.combination
        self.members: list[str] = []
        #: Counts the publishers. Only messages of one publisher have an order.
        self.publisher = 0
        self.restart()

    def restart(self) -> None:
        """Starts the node. A player uses it only to find out whether a path exists."""
        variables = {}
        if self.combination.source == "journal":
            config = self.world.folder / "shoal.toml"
            config.write_text(f'[topics."{TOPIC}"]\njournal = "{self.world.folder}/journal"\n')
            variables["SHOAL_CONFIG"] = str(config)
        else:
            self.publisher += 1
        style = self.combination.source if self.combination.has_lasting_publisher else "short-lived"
        qos = qos_of(self.combination, self.combination.durability != "volatile")
        self.node: Node = self.world.node(self.world.source_host, "Talker", "source", variables, topic=TOPIC, qos=qos,
                                          style=style)

    @contextlib.contextmanager
    def lasting_publisher(self) -> Iterator[None]:
        """Makes sure that one publisher lives during the block."""
        if self.combination.has_lasting_publisher:
            yield
            return
        self.publisher += 1
        self.node.call("open")
        yield
        self.node.call("close")

    def begin(self, numbers: list[int], size: int) -> Callable[[], Burst]:
        """Begins a burst, and returns the function that waits for its end."""
        if not self.combination.has_lasting_publisher:
            self.publisher += 1
        if self.combination.is_player:
            player = self._play(TOPIC, numbers, size)
            return lambda: Burst(numbers, complaint_of(player))
        if self.combination.source == "lock-step-node":
            self.node.call("send_when_triggered", numbers, size)
            player = self._play("/trigger", [0], 8)
            return lambda: self._triggered_burst(player)
        burst = Burst(self.node.call("send", numbers, size))
        return lambda: burst

    def _triggered_burst(self, player: Process) -> Burst:
        complaint = complaint_of(player)
        if complaint and not self.node.reported("sent"):
            return Burst([], complaint)
        return Burst(self.node.next("sent"), complaint)

    def _play(self, topic: str, numbers: list[int], size: int) -> Process:
        combination = self.combination
        bag = self.world.folder / "played.mcap"
        self.world.stock_library("write", str(bag), topic, size, numbers)
        options = []
        if topic == TOPIC:
            overrides = self.world.folder / "qos.yaml"
            history = "keep_all" if combination.depth == "all" else f"keep_last, depth: {combination.depth}"
            durability = "volatile" if combination.durability == "volatile" else "transient_local"
            reliability = combination.reliability.replace("-", "_")
            qos = f"history: {history}, durability: {durability}, reliability: {reliability}"
            overrides.write_text(f"{TOPIC}: {{{qos}}}")
            options += [f"--qos-profile-overrides-path={overrides}"]
        if combination.source != "play":
            members = self.members + (["source"] if topic != TOPIC else [])
            options += ["--lock-step", f"--step-timeout={self.world.options.patience}", "--leave-out", *LEFT_OUT]
            options += ["--wait-for", *members] if members else []
        return self.world.shoal(self.world.robot, "play", str(bag), *options)


def complaint_of(player: Process) -> str:
    player.output()
    return player.last_words() if player.exit_code() != 0 else ""

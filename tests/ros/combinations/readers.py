"""The readers of a topic. Each tells what has arrived, and how many losses its user can see."""
import json
import re
import signal
from typing import Any

from support.process import Process

from . import payload
from .choices import BOUND, BYTES, Combination
from .model import Fault
from .world import World

TOPIC = "/data"

#: The number of a message, and whether it was intact.
Arrival = tuple[int, bool]


def qos_of(combination: Combination, latched: bool) -> dict[str, Any]:
    return {"depth": combination.depth, "reliable": combination.reliability == "reliable", "latched": latched}


class Reader:
    process: Process
    name: str

    def arrivals(self) -> list[Arrival]:
        raise NotImplementedError

    def lost(self) -> int:
        raise NotImplementedError

    def join(self) -> bool:
        """Returns whether the reader is now matched with every publisher of its own host."""
        return True

    def drain(self) -> None:
        """Lets a node take all that has reached its host, also the messages that were not promised."""

    def close(self) -> None:
        """Afterwards, `arrivals` and `lost` give the final result."""


class Subscription(Reader):
    def __init__(self, world: World, name: str, style: str, latched: bool, bounds: str = "unbounded") -> None:
        self.name = name
        variables = {}
        if bounds != "unbounded":
            config = world.folder / "bounds.toml"
            config.write_text(f'[topics."{TOPIC}"]\nmessages = {BOUND}\nwhen-behind = "{bounds}"\n')
            variables["SHOAL_CONFIG"] = str(config)
        self.node = world.node(world.reader_host, "Listener", name, variables, topic=TOPIC, style=style,
                               qos=qos_of(world.combination, latched))
        self.process = self.node

    def arrivals(self) -> list[Arrival]:
        if raised := self.node.reported("raised"):
            raise Fault(f"spinning has raised in the node {self.name}: {raised[0]}")
        return self.node.reported("arrived")

    def lost(self) -> int:
        return max(self.node.reported("lost"), default=0)

    def drain(self) -> None:
        self.node.call("drain")

    def close(self) -> None:
        if changed := self.node.call("changed_in_workers"):
            raise Fault(f"messages {changed} have changed in the forked workers that held them")


class Echo(Reader):
    name = "output of echo"

    def __init__(self, world: World) -> None:
        self.process = world.shoal(world.reader_host, "echo", TOPIC, "--json", f"--truncate-length={payload.SMALLEST}")
        self.printed: list[Arrival] = []

    def arrivals(self) -> list[Arrival]:
        self.process.check_runs()
        for line in self.process.lines():
            message = json.loads(line)
            number = message["layout"]["data_offset"]
            self.printed.append((number, payload.has_intact_head(number, bytes(message["data"][:payload.SMALLEST]))))
        return self.printed

    def lost(self) -> int:
        return sum(map(int, re.findall(r"(\d+) messages? (?:\w+ )?(?:skipped|lost)", self.process.errors())))

    def join(self) -> bool:
        return False


class Recorder(Reader):
    name = "recorder"

    def __init__(self, world: World) -> None:
        combination = world.combination
        self.world = world
        self.bag = world.folder / "bag"
        self.takes_snapshots = combination.reader == "record-snapshot"
        options = ["--commands", f"--output={self.bag}", "--min-free=1M"]
        if self.takes_snapshots:
            options += ["--snapshot=3600"]
        else:
            options += ["--flush-interval=0.05"]
        if combination.reader == "record-split":
            options += [f"--max-size={3 * max(BYTES[combination.size], 4096)}"]
        if combination.trouble == "clock-reset":
            options += ["--use-sim-time"]
        self.process = world.shoal(world.reader_host, "record", TOPIC, *options)
        self.is_closed = False
        self.join()

    def join(self) -> bool:
        self._command("join")
        return True

    def arrivals(self) -> list[Arrival]:
        if not self.is_closed:
            self.process.check_runs()
            if self.takes_snapshots:
                self._command("snapshot")
        arrivals: list[Arrival] = []
        for file in self.world.stock_library("read", str(self.bag), TOPIC, self.is_closed):
            # A file may begin with messages of earlier files: latched ones, or all that an earlier snapshot had.
            earlier = {number for number, _ in arrivals}
            repeated = len(file["messages"]) if self.takes_snapshots else file["repeated"]
            for index, (number, is_intact) in enumerate(file["messages"]):
                if index < repeated and number in earlier and is_intact:
                    earlier.remove(number)
                else:
                    arrivals.append((number, is_intact))
        return arrivals

    def lost(self) -> int:
        """The count in the bag. The recorder's output has to agree with it in the end."""
        if not self.is_closed:
            return self._command("join").get("dropped", {}).get(TOPIC, 0)
        in_bag = re.findall(rf"dropped {TOPIC}['\"]?: ['\"]?(\d+)", (self.bag / "metadata.yaml").read_text())
        lost = sum(map(int, in_bag))
        if lost and not re.search(rf"{lost} messages?.*{TOPIC}|{TOPIC}.* {lost} messages?", self.process.errors()):
            raise Fault(f"the bag counts {lost} lost messages, but the recorder's output does not")
        return lost

    def close(self) -> None:
        if self.takes_snapshots:
            self._command("snapshot")
        self.process.signal(signal.SIGINT)
        status = self.process.exit_code()
        self.is_closed = True
        if status not in (0, 1) or status != self._has_stored_a_loss():
            raise Fault(f"the recorder's status is {status}: {self.process.last_words()}")

    def _has_stored_a_loss(self) -> bool:
        return bool(self.lost() or re.search(r"\bincomplete['\"]?: ", (self.bag / "metadata.yaml").read_text()))

    def _command(self, command: str) -> Any:
        self.process.write_line(command)
        answer = self.process.expect()
        if "error" in answer:
            raise Fault(f"the recorder answers '{command}' with: {answer['error']}")
        return answer


def start(world: World) -> Reader:
    combination = world.combination
    if combination.is_recorder:
        return Recorder(world)
    if combination.reader == "echo":
        return Echo(world)
    return Subscription(world, "reader", combination.reader, combination.durability == "latched", combination.bounds)

"""Both bridges on random networks, each compared with plain Fast DDS on an equal network at the same time.

A laptop drives a robot, and gets its odometry and its camera."""
import math
import random
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

from support.case import ALONE, case
from support.expected_failures import EXPECTED_FAILURES
from support.process import Process
from support.target import at_most

from .dds import DOMAIN, start_bridge
from .network import Link
from .router import Conditions
from .stage import Stage

#: For how long each network is measured, and how long the last messages may take.
SECONDS = 12
LAST_MESSAGES = 1.5

#: The goals for a bridge in each network, compared with plain Fast DDS.
EXTRA_GAP = 0.3
IMAGES_FACTOR = 0.9
BYTES_FACTOR = 1.5

CONTROL = "Fast DDS"
BRIDGES = ("DDS bridge", "Zenoh bridge")

#: The share of the networks in which a bridge may miss a goal.
ALLOWED_SHARE = 0.1

#: While this fault is listed, the Zenoh bridge may miss a goal in the share of networks that it is known for.
KNOWN_FAULT = "the Zenoh bridge is worse than Fast DDS in more than a tenth of the networks"
KNOWN_SHARE = 0.25


class Stream(NamedTuple):
    topic: str
    size: int
    rate: float
    depth: int
    is_reliable: bool


class Network(NamedTuple):
    conditions: Conditions
    #: The bottleneck is the robot's own radio, and not behind a router.
    has_own_radio: bool
    #: In seconds, from the third second on.
    dropout: float
    has_download: bool
    #: A second, slower network connects the same two computers.
    has_second_path: bool
    camera: Stream
    commands: Stream

    @staticmethod
    def draw(number: int) -> "Network":
        generator = random.Random(number)
        megabits = generator.choice([3, 5, 10, 20, 30])
        queue_bytes = int(megabits * 125_000 * generator.choice([0.03, 0.1, 0.3]))
        round_trip = generator.choice([0.002, 0.01, 0.03, 0.06])
        loss = generator.choice([0, 0, 0.001, 0.005, 0.02])
        rate = generator.choice([10, 15, 30])
        size = int(megabits * 125_000 * generator.choice([0.1, 0.3, 0.6, 1.3]) / rate)
        return Network(Conditions(megabits, queue_bytes, round_trip, loss),
                       has_own_radio=generator.random() < 0.25,
                       dropout=generator.choice([0, 0, 0, 1, 3]),
                       has_download=generator.random() < 0.25,
                       has_second_path=generator.random() < 0.1,
                       camera=Stream("image", size, rate, generator.choice([1, 5, 10]), generator.random() < 0.5),
                       commands=Stream("cmd_vel", 48, 20, generator.choice([1, 10]), generator.random() < 0.7))


class Result(NamedTuple):
    #: The longest time without a command, in either direction.
    gap: float
    images: int
    #: What the robot has sent, without the download.
    sent_bytes: int

    def misses(self, control: "Result") -> list[str]:
        goals = {
            "gap": self.gap <= control.gap + EXTRA_GAP,
            "images": self.images >= IMAGES_FACTOR * control.images,
            "bytes": self.sent_bytes * control.images <= BYTES_FACTOR * control.sent_bytes * self.images,
        }
        return [name for name, is_met in goals.items() if not is_met]

    def __str__(self) -> str:
        return f"{self.gap:.2f} s, {self.images} images, {self.sent_bytes / 1e6:.1f} MB"


class Setup:
    """A robot and a laptop, with plain Fast DDS or with a bridge. The nodes start while the network has only its
    delay."""

    def __init__(self, stage: Stage, kind: str, network: Network) -> None:
        self.stage = stage
        self.network = network
        self.robot = stage.host("robot", foreign=kind == CONTROL)
        self.laptop = stage.host("laptop", foreign=kind != "Zenoh bridge")
        self.link = stage.link(self.robot, self.laptop, Conditions(round_trip=network.conditions.round_trip))
        self.second: Link | None = None
        if network.has_second_path:
            self.second = stage.link(self.robot, self.laptop, Conditions(megabits=2, round_trip=0.1))
        if kind == "DDS bridge":
            start_bridge(stage, self.robot)
        elif kind == "Zenoh bridge":
            stage.join(self.link)
        camera, commands = network.camera._asdict(), network.commands._asdict()
        odometry = commands | {"topic": "odom", "size": 700}
        # In one process, the camera of the control would block its other topics.
        self.camera = stage.node(self.robot, "teleop.run", "camera", [camera], [])
        self.base = stage.node(self.robot, "teleop.run", "base", [odometry], [commands])
        self.viewer = stage.node(self.laptop, "teleop.run", "viewer", [commands], [odometry, camera])

    def wait_for_messages(self) -> None:
        for node in (self.camera, self.base, self.viewer):
            node.expect()

    def impair(self) -> None:
        conditions = self.network.conditions
        if self.network.has_own_radio:
            self.link.limit(int(conditions.megabits), f"limit {max(conditions.queue_bytes, 32_768)}")
        self.set_loss(conditions.loss)
        if self.network.has_download:
            line = [sys.executable, "-m", "scenes.download"]
            arguments = [self.link.address(self.robot), str(2 * SECONDS)]
            self.stage.start(self.robot, "serve", [*line, "serve", *arguments]).expect()
            self.stage.start(self.laptop, "fetch", [*line, "fetch", *arguments])

    def set_loss(self, loss: float) -> None:
        conditions = self.network.conditions._replace(loss=loss)
        self.link.set_conditions(conditions._replace(megabits=0) if self.network.has_own_radio else conditions)

    def result(self, begin: float, end: float, sent_bytes: int) -> Result:
        def longest_gap(node: Process, topic: str) -> float:
            times = [begin, *(arrived for _, arrived in node.ask(True)[topic] if begin < arrived < end), end]
            return max(later - earlier for earlier, later in zip(times, times[1:]))

        gap = max(longest_gap(self.base, "cmd_vel"), longest_gap(self.viewer, "odom"))
        return Result(gap, sum(begin <= sent < end for sent, _ in self.viewer.ask(True)["image"]), sent_bytes)


def measure(stage: Stage, network: Network, bridges: Sequence[str] = BRIDGES) -> dict[str, Result]:
    setups = {kind: Setup(stage, kind, network) for kind in (CONTROL, *bridges)}
    for setup in setups.values():
        setup.wait_for_messages()
    for setup in setups.values():
        setup.impair()
    for setup in setups.values():
        setup.robot.count_sent_bytes()
    begin = time.monotonic()
    if network.dropout:
        for loss, seconds in ((1, 3), (network.conditions.loss, network.dropout)):
            time.sleep(seconds)
            for setup in setups.values():
                setup.set_loss(loss)
    time.sleep(begin + SECONDS - time.monotonic())
    sent = {kind: setup.robot.sent_bytes() for kind, setup in setups.items()}
    time.sleep(LAST_MESSAGES)
    results = {kind: setup.result(begin, begin + SECONDS, sent[kind]) for kind, setup in setups.items()}
    stage.stop_bridges()
    stage.close()
    return results


@case("lossy-network", cores=0.5)
def lossy_network(stage: Stage) -> None:
    """A camera that needs a quarter of a link with 2 % loss and a round trip of 60 ms, through the Zenoh bridge."""
    stage.options.rmw = stage.options.dds_rmw
    stage.domain = DOMAIN
    network = Network(Conditions(20, 250_000, 0.06, 0.02), has_own_radio=False, dropout=0, has_download=False,
                      has_second_path=False, camera=Stream("image", 20_000, 30, 1, False),
                      commands=Stream("cmd_vel", 48, 20, 1, True))
    results = measure(stage, network, ["Zenoh bridge"])
    own, control = results["Zenoh bridge"], results[CONTROL]
    figures = f"Zenoh bridge: {own.images} images, and {control.images} with {CONTROL}"
    stage.check("images" not in own.misses(control), figures)
    stage.note(figures)
    stage.wrong = EXPECTED_FAILURES.judge("hosts lossy-network", stage.wrong)


@case("networks", cores=ALONE)
def random_networks(stage: Stage) -> None:
    """Teleoperation with a camera on random networks.

    A network has 3 to 30 Mbit/s behind a router or on the robot, a queue of 30 to 300 ms, a round trip of 2 to 60 ms
    and up to 2 % loss. It may have dropouts, a competing download and a second path. The longest gap in the commands
    may be 0.3 s longer than on plain Fast DDS. At least 0.9 times its images should arrive, in at most 1.5 times its
    bytes for each. The scene fails if a bridge misses these goals in more than a tenth of the networks.
    """
    stage.options.rmw = stage.options.dds_rmw
    stage.domain = DOMAIN
    numbers = range(stage.options.first_network, stage.options.first_network + stage.options.networks)
    missed: dict[str, list[int]] = {bridge: [] for bridge in BRIDGES}
    for number in numbers:
        network = Network.draw(number)
        stage.say(f"{number}: {network}")
        results = measure(stage, network)
        stage.say(f"{number}: {CONTROL}: {results[CONTROL]}")
        for bridge in BRIDGES:
            misses = results[bridge].misses(results[CONTROL])
            stage.say(f"{number}: {bridge}: {results[bridge]}" + "".join(f", MISSED {name}" for name in misses))
            if misses:
                missed[bridge].append(number)
    for bridge, misses_of_bridge in missed.items():
        count = len(misses_of_bridge)
        limit = math.ceil(ALLOWED_SHARE * len(numbers))
        if count > limit and bridge == "Zenoh bridge" and EXPECTED_FAILURES.excuse(KNOWN_FAULT):
            limit = math.ceil(KNOWN_SHARE * len(numbers))
        target = at_most(0, limit)
        stage.report_target(count, target, f"{bridge}: worse than {CONTROL} in {count} networks {misses_of_bridge}")

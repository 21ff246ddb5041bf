"""A random network, and the traffic on it. A laptop drives a robot, and gets its odometry and its camera."""
import math
import random
from typing import NamedTuple

from ..router import Conditions

#: What may happen to a network, from the third second of a run on.
NOTHING = "nothing"
SHORT_DROPOUT = "a dropout of 1 s"
LONG_DROPOUT = "a dropout of 3 s"
LONGER_ROUTE = "the route gets longer"
PULLED_CABLE = "a cable beside the radio is pulled"
REBOOT = "the robot reboots"
KILLED_VIEWER = "one more viewer is killed"
EVENTS = [SHORT_DROPOUT, LONG_DROPOUT, LONGER_ROUTE, PULLED_CABLE, REBOOT, KILLED_VIEWER]

UDP_PACKETS = 100


class Stream(NamedTuple):
    topic: str
    size: int
    rate: float
    #: Zero: KEEP_ALL.
    depth: int
    is_reliable: bool


class Network(NamedTuple):
    conditions: Conditions
    camera: Stream
    commands: Stream
    #: Whether each viewer on the laptop is reliable. Each has its own process.
    viewers: tuple[bool, ...]
    event: str = NOTHING
    #: The bottleneck is the robot's own radio, and not behind a router.
    has_own_radio: bool = False
    has_download: bool = False
    #: A second, slower network connects the same two computers.
    has_second_path: bool = False
    #: The Zenoh bridges meet at a third one. DDS needs no hub.
    has_hub: bool = False
    #: A viewer runs on the robot's computer. Beside the DDS bridge, it runs on DDS.
    has_local_viewer: bool = False
    #: The link is as fast as this computer, so the viewer's socket is the bottleneck.
    has_only_cable: bool = False
    #: The network passes only `UDP_PACKETS` of the robot's UDP packets in a second, and all of TCP.
    has_udp_limit: bool = False

    @staticmethod
    def draw(number: int) -> "Network":
        generator = random.Random(number)
        network = Network.draw_routed(generator)
        kind = generator.random()
        if kind < 0.1:
            camera = Stream("image", generator.choice([307_200, 921_600]), generator.choice([10, 15]), 5, False)
            return Network(Conditions(1000), camera, network.commands, (False,), has_only_cable=True)
        if kind < 0.17:
            conditions = network.conditions._replace(loss=0, jitter=0)
            scans = Stream("image", 6000, 30, 5, False)
            return Network(conditions, scans, network.commands, (False,), has_udp_limit=True)
        if kind < 0.35 and network.event != REBOOT:
            return network._replace(commands=network.commands._replace(depth=0, is_reliable=True))
        return network

    @staticmethod
    def draw_routed(generator: random.Random) -> "Network":
        megabits = generator.choice([3, 5, 10, 20, 30])
        conditions = Conditions(megabits,
                                queue_bytes=int(megabits * 125_000 * generator.choice([0.03, 0.1, 0.3])),
                                round_trip=generator.choice([0.002, 0.01, 0.03, 0.06]),
                                loss=generator.choice([0, 0, 0.001, 0.005, 0.02]),
                                jitter=generator.choice([0, 0, 0, 0.01, 0.03]))
        rate = generator.choice([10, 15, 30])
        is_reliable = generator.random() < 0.5
        viewers = tuple(is_reliable and generator.random() < 0.7 for _ in range(generator.choice([1, 1, 2, 3])))
        # DDS sends a copy to each viewer.
        load = generator.choice([0.1, 0.3, 0.6, 1.3, 2]) / len(viewers)
        size = int(megabits * 125_000 * load / rate)
        event = generator.choice([NOTHING] * 4 + EVENTS)
        return Network(conditions,
                       camera=Stream("image", size, rate, generator.choice([1, 5, 10]), is_reliable),
                       commands=Stream("cmd_vel", 48, 20, generator.choice([1, 10]), generator.random() < 0.7),
                       viewers=viewers,
                       event=event,
                       has_own_radio=generator.random() < 0.3,
                       has_download=generator.random() < 0.2 and event != REBOOT,
                       has_second_path=generator.random() < 0.1 and event != PULLED_CABLE,
                       has_hub=generator.random() < 0.15 and event != PULLED_CABLE,
                       has_local_viewer=generator.random() < 0.15)

    @property
    def odometry(self) -> Stream:
        return self.commands._replace(topic="odom", size=700)

    @property
    def load(self) -> float:
        """The share of the link that the images take with a copy for each viewer."""
        copies = len(self.viewers) + (self.event == KILLED_VIEWER)
        return self.camera.size * self.camera.rate * copies / (self.conditions.megabits * 125_000)

    @property
    def is_too_lossy_for_tcp(self) -> bool:
        """Whether TCP's window is too small for the images after a loss has halved it."""
        link = self.conditions
        if not link.loss:
            return False
        round_trip = link.round_trip + link.jitter + 0.1 * (self.event == LONGER_ROUTE)
        # The window grows by a segment in each round trip, from this size to twice as much.
        window = 1448 * math.sqrt(2 / (3 * link.loss))
        return window / round_trip < min(self.camera.size * self.camera.rate, link.megabits * 125_000)

    def __str__(self) -> str:
        link, camera = self.conditions, self.camera
        extras = [name.removeprefix("has_") for name in self._fields if name.startswith("has_") and getattr(self, name)]
        viewers = ", ".join("reliable" if is_reliable else "best effort" for is_reliable in self.viewers)
        commands = "reliable" if self.commands.is_reliable else "best-effort"
        return (f"{link.megabits} Mbit/s, queue {link.queue_bytes // 1000} kB, RTT {link.round_trip * 1e3:g} ms, "
                f"jitter {link.jitter * 1e3:g} ms, loss {link.loss * 100:g} %; images of {camera.size // 1000} kB at "
                f"{camera.rate} Hz, depth {camera.depth}, load {self.load:.1f}, for {viewers}; "
                f"{commands} commands of depth {self.commands.depth or 'all'}; {', '.join([self.event, *extras])}")

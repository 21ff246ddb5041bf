"""A robot and a laptop on a network, with plain Fast DDS or with a bridge."""
import sys
import time
from collections.abc import Sequence
from typing import Any

from support.process import Process

from ..dds import running_link, start_bridge
from ..keep_all import ROBOT_SHM
from ..network import Host, Link
from ..router import Conditions
from ..stage import Stage
from .network import KILLED_VIEWER, PULLED_CABLE, REBOOT, UDP_PACKETS, Network, Stream
from .record import Reader, Record, Reports

CONTROL = "Fast DDS"
DDS_BRIDGE = "DDS bridge"
ZENOH_BRIDGE = "Zenoh bridge"

#: The download outlasts any run.
DOWNLOAD_SECONDS = 30


class Node:
    """The scene's side of a node from nodes/teleop.py. It is created at `boot`, and gets its endpoints at `launch`."""

    def __init__(self, stage: Stage, host: Host, name: str, sent: Sequence[Stream], received: Sequence[Stream],
                 is_foreign: bool = False) -> None:
        self.host = host
        self.received = received
        self.is_running = False
        self.was_killed = False
        self.answer: Any = {"sent": {}, "matched": {}, "arrivals": {}, "lost": {}}
        streams = [[stream._asdict() for stream in streams] for streams in (sent, received)]
        self.process = stage.node(host.with_foreign_nodes() if is_foreign else host, "teleop.run", name, *streams)

    def boot(self) -> None:
        self.process.ask("boot")

    def launch(self) -> None:
        self.process.ask("launch")
        self.is_running = True

    def read_record(self) -> None:
        if self.is_running:
            self.answer = self.process.ask("record")

    def kill(self) -> None:
        self.process.ask("stop")
        self.read_record()
        self.process.kill()
        self.is_running = False
        self.was_killed = True

    def readers(self) -> list[Reader]:
        arrivals, lost = self.answer["arrivals"], self.answer["lost"]
        return [Reader(self.host.name, stream.topic, stream.is_reliable, stream.depth, arrivals[stream.topic],
                       lost.get(stream.topic, 0), self.was_killed) for stream in self.received]


class Setup:
    """The nodes start while the network has only its delay."""

    def __init__(self, stage: Stage, kind: str, network: Network) -> None:
        self.stage = stage
        self.kind = kind
        self.network = network
        shm_size = ROBOT_SHM if network.has_only_cable else "4g"
        self.robot = stage.host("robot", kind == CONTROL, shm_size)
        self.laptop = stage.host("laptop", kind != ZENOH_BRIDGE, shm_size)
        self.peer = stage.host("hub") if network.has_hub and kind == ZENOH_BRIDGE else self.laptop
        self.cable = stage.link(self.robot, self.peer) if network.event == PULLED_CABLE else None
        if network.has_only_cable:
            self.link = running_link(stage, self.robot, self.peer)
        else:
            self.link = stage.link(self.robot, self.peer, Conditions(round_trip=network.conditions.round_trip))
        if network.has_second_path:
            stage.link(self.robot, self.peer, Conditions(megabits=2, round_trip=0.1))
        self.bridges: dict[str, Process] = {}
        self.boot_time = 0.0
        self.questions: dict[str, tuple[Process, float]] = {}
        self.start_robot_bridge()
        if kind == ZENOH_BRIDGE:
            self.start_other_bridges()
        self.robot_nodes = self.make_robot_nodes()
        #: The nodes after a reboot. Their processes have loaded Python by then.
        self.spare_nodes = self.make_robot_nodes() if network.event == REBOOT else []
        self.viewers = self.make_viewers()

    def begin(self) -> None:
        for node in self.running_nodes():
            node.boot()
        for node in self.running_nodes():
            node.launch()

    def running_nodes(self) -> list[Node]:
        return [node for node in self.robot_nodes + self.viewers if not node.was_killed]

    def direct_links(self) -> list[Link]:
        return [link for link in (self.cable, self.link) if link]

    def start_robot_bridge(self) -> None:
        if self.kind == DDS_BRIDGE:
            self.bridges["robot"] = start_bridge(self.stage, self.robot)
        elif self.kind == ZENOH_BRIDGE:
            flags = [f"--listen={self.stage.address(link, self.robot)}" for link in self.direct_links()]
            self.bridges["robot"] = self.stage.bridge(self.robot, flags=flags)

    def start_other_bridges(self) -> None:
        flags = [f"--connect={self.stage.address(link, self.robot)}" for link in self.direct_links()]
        if self.peer is self.laptop:
            self.bridges["laptop"] = self.stage.bridge(self.laptop, flags=flags)
            return
        office = self.stage.link(self.peer, self.laptop)
        self.stage.bridge(self.peer, listen=office, flags=flags)
        self.bridges["laptop"] = self.stage.bridge(self.laptop, connect=office)

    def make_robot_nodes(self) -> list[Node]:
        network = self.network
        # In one process, the camera of the control would block its other topics.
        nodes = [Node(self.stage, self.robot, "camera", [network.camera], []),
                 Node(self.stage, self.robot, "base", [network.odometry], [network.commands])]
        if network.has_local_viewer:
            nodes.append(Node(self.stage, self.robot, "detector", [], [network.camera], self.kind == DDS_BRIDGE))
        return nodes

    def make_viewers(self) -> list[Node]:
        """The first one also drives the robot."""
        network = self.network
        first, *others = [network.camera._replace(is_reliable=is_reliable) for is_reliable in network.viewers]
        if network.event == KILLED_VIEWER:
            others.append(network.camera)
        viewers = [Node(self.stage, self.laptop, "teleop", [network.commands], [network.odometry, first])]
        return viewers + [Node(self.stage, self.laptop, f"viewer{n}", [], [it]) for n, it in enumerate(others)]

    def wait_for_messages(self) -> None:
        for node in self.running_nodes():
            node.process.ask("wait")

    def impair(self) -> None:
        conditions = self.network.conditions
        if self.network.has_own_radio:
            self.link.limit(int(conditions.megabits), f"limit {max(conditions.queue_bytes, 32_768)}")
        if not self.network.has_only_cable:
            self.set_conditions(conditions)
        if self.network.has_udp_limit:
            self.link.limit_udp(self.peer, UDP_PACKETS)
        if self.network.has_download:
            line = [sys.executable, "-m", "scenes.download"]
            arguments = [self.link.address(self.robot), str(DOWNLOAD_SECONDS)]
            self.stage.start(self.robot, "serve", [*line, "serve", *arguments]).expect()
            self.stage.start(self.peer, "fetch", [*line, "fetch", *arguments])

    def set_conditions(self, conditions: Conditions) -> None:
        self.link.set_conditions(conditions._replace(megabits=0) if self.network.has_own_radio else conditions)

    def pull_cable(self) -> None:
        assert self.cable
        for host in self.cable.ends:
            host.configure(f"ip link set dev {self.cable.device} down")

    def switch_off(self) -> None:
        """No packet tells the laptop of it."""
        self.set_conditions(self.network.conditions._replace(loss=1))
        for node in self.robot_nodes:
            node.kill()
        if self.kind != CONTROL:
            self.stage.kill_bridge(self.bridges["robot"])

    def boot(self) -> None:
        self.robot.configure("find /dev/shm -mindepth 1 -delete")
        self.set_conditions(self.network.conditions)
        self.boot_time = time.monotonic()
        self.start_robot_bridge()
        # Plain Fast DDS gets as much time as a bridge to find its peers.
        for node in self.spare_nodes:
            node.boot()

    def launch(self) -> None:
        self.robot_nodes += self.spare_nodes
        for node in self.spare_nodes:
            node.launch()

    def hosts_with_bridges(self) -> list[Host]:
        return [host for host in (self.robot, self.laptop) if host.name in self.bridges]

    def ask_why(self) -> None:
        for host in self.hosts_with_bridges():
            line = [self.stage.variables(host)["SHOAL_PROGRAM"], "why", "/image"]
            self.questions[host.name] = self.stage.start(host, "why", line), time.monotonic()

    def stop_sending(self) -> None:
        for node in self.running_nodes():
            node.process.ask("stop")

    def reports(self, host: Host, written_after: float) -> Reports:
        while (status := self.stage.status(host)[0])["time"] < written_after:
            assert time.time() < written_after + self.stage.options.patience, "the bridge writes no status"
            time.sleep(max(0.1, status["time"] + 1 - time.time()))
        question, asked = self.questions[host.name]
        answer = " ".join(question.output().split())
        since = self.boot_time if host is self.robot else 0
        written = status["time"] - time.time() + time.monotonic()
        return Reports(host.name, self.bridges[host.name].errors(), status, written, answer, asked, since)

    def record(self, begin: float, end: float, sent_bytes: int, settled_at: float) -> Record:
        """The statuses are newer than the wall time `settled_at`, and the nodes are read after them."""
        reports = [self.reports(host, settled_at) for host in self.hosts_with_bridges()]
        nodes = self.robot_nodes + self.viewers
        sent: dict[str, list[float]] = {}
        for node in nodes:
            node.read_record()
            for topic, times in node.answer["sent"].items():
                sent.setdefault(topic, []).extend(times)
        readers = [reader for node in nodes for reader in node.readers()]
        # DDS matches each side on its own, and the domain shows a DDS reader only after its node is announced.
        matched: dict[str, float] = {}
        for node in nodes:
            for topic, since in node.answer["matched"].items():
                matched[topic] = min(since, matched.get(topic, since))
        return Record(begin, end, sent, matched, readers, sent_bytes, reports)

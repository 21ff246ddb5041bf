"""The hosts, links and bridges of one combination: a robot, and perhaps a device with the source and a laptop with the
reader."""
import argparse
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

from scenes.network import Host, Link
from support import device
from support.process import Process
from support.timing import wait

from .choices import Combination
from .model import Fault
from .node import Node

#: The quota that the size `over-quota` exceeds.
QUOTA = "message=200K"

#: During an outage, a Zenoh bridge counts its link as lost after this many seconds.
LINK_TIMEOUT = 2

ZENOH_PORT = 7447

#: Makes a program reuse the memory of large messages, which saves most of its page faults.
KEEP_HEAP = "GLIBC_TUNABLES=glibc.malloc.mmap_threshold=33554432:glibc.malloc.trim_threshold=268435456"


class World:
    def __init__(self, combination: Combination, options: argparse.Namespace, folder: Path,
                 checks_verdicts: bool) -> None:
        self.combination = combination
        self.options = options
        self.folder = folder
        #: Whether the combination takes the time to ask `shoal why` at each step.
        self.checks_verdicts = checks_verdicts
        self.hosts: list[Host] = []
        self.links: list[Link] = []
        self.processes: list[Process] = []
        #: The faults that do not end the combination.
        self.faults: list[str] = []
        self.bag_tool: Process | None = None
        #: Each running bridge, with its host and its command line.
        self.bridges: dict[Process, tuple[Host, list[str]]] = {}

    def open(self) -> None:
        combination = self.combination
        if combination.source == "gpu":
            device.build(str(self.folder))
        self.robot = self._host("robot", on_dds=False)
        self.source_host = self.robot
        self.reader_host = self.robot
        if combination.source in ("dds", "zenoh"):
            self.source_host = self._host("device", on_dds=combination.source == "dds")
            self._connect(self.source_host)
        if combination.place != "robot":
            self.reader_host = self._host("laptop", on_dds=combination.reader_is_on_dds)
            self._connect(self.reader_host)
        if "zenoh" in combination.bridges:
            self._bridge(self.robot, [self.options.bridge, f"--listen=0.0.0.0:{ZENOH_PORT}", *self._link_timeout()])
        for link in self.links:
            self._start_bridges_of(link)

    def close(self) -> None:
        for process in self.processes:
            process.kill()
        for host in self.hosts:
            host.holder.kill()
            host.close()

    def shoal_hosts(self) -> list[Host]:
        return [host for host in self.hosts if not host.foreign]

    def wait(self, missing: Callable[[], Any]) -> None:
        def missing_with_bridges() -> Any:
            for bridge in self.bridges:
                bridge.check_runs()
            return missing()

        wait(missing_with_bridges, self.options.patience, pauses=(0.004, 0.5))

    def repeat(self, attempt: Callable[[], None], has_worked: Callable[[], Any], failure: str) -> None:
        """Makes attempts at growing intervals until one has worked."""
        interval = 0.1
        due = 0.0

        def missing() -> str:
            nonlocal interval, due
            if has_worked():
                return ""
            if time.monotonic() > due:
                attempt()
                interval *= 1.3
                due = time.monotonic() + interval
            return failure

        self.wait(missing)

    def node(self, host: Host, role: str, name: str, variables: dict[str, str] | None = None, **settings: Any) -> Node:
        if self.combination.source == "gpu":
            variables = {"TEST_DEVICE_FOLDER": str(self.folder)} | (variables or {})
        order = {"host": host.pid, "role": role, "name": name, "settings": settings, "log": str(self._log(name)),
                 "variables": self._variables(host) | (variables or {})}
        zygote = self.options.zygotes / ("dds" if host.foreign else "shoal")
        node = Node(zygote, order, self.options.patience)
        self.processes.append(node)
        return node

    def start(self, host: Host, name: str, line: list[str]) -> Process:
        variables = os.environ | self._variables(host)
        program = Process.start(host.inside(*line), variables, self._log(name), self.options.patience)
        self.processes.append(program)
        return program

    def shoal(self, host: Host, command: str, *arguments: str) -> Process:
        return self.start(host, command, [self.options.shoal, command, *arguments])

    def stock_library(self, function: str, *arguments: Any) -> Any:
        """Calls a function of `bags.py`, which has the stock MCAP library."""
        if not self.bag_tool:
            line = ["env", "-C", str(Path(__file__).parents[1]), KEEP_HEAP, self.options.readers]
            self.bag_tool = self.start(self.robot, "mcap", [*line, "-m", "combinations.bags"])
        return self.bag_tool.ask([function, *arguments])

    def kill_bridge(self) -> Callable[[], None]:
        """Kills the bridge that is next to the reader, and returns the function that starts it again."""
        bridge = list(self.bridges)[-1]
        host, line = self.bridges.pop(bridge)
        bridge.kill()
        return lambda: self._start_bridge(host, line)

    def losses_of_bridges(self, name: str) -> list[tuple[int, int]]:
        """The range of lost messages of a topic, as the status of each of the robot's bridges shows it."""
        topics = [topic for status in self._statuses(self.robot) for topic in status["topics"]]
        return [(it["dropped"], it["dropped"] + it["unknown"]) for it in topics if it["name"] == name]

    def dds_workers(self, host: Host) -> list[int]:
        """The processes that do the work of a host's DDS bridges."""
        workers = [status["worker_pid"] for status in self._statuses(host)]
        return [pid for pid in workers if os.path.samefile(f"/proc/{pid}/exe", self.options.dds_bridge)]

    def is_logged(self, name: str, words: str, host: Host | None = None) -> bool:
        """Whether a bridge has logged these words about a name: on this host, or by default on any."""
        logs = [bridge.errors() for bridge, (its_host, _) in self.bridges.items() if host in (None, its_host)]
        return any(name in line and words in line for log in logs for line in log.splitlines())

    def check_bridges(self) -> None:
        for bridge in self.bridges:
            bridge.check_runs()
            if "starts again" in bridge.errors():
                raise Fault(f"the worker of {bridge.label} was replaced")

    def _statuses(self, host: Host) -> Any:
        line = host.inside(self.options.dds_bridge, "--status", "--json")
        done = subprocess.run(line, env=os.environ | self._variables(host), stdout=subprocess.PIPE, check=False)
        return json.loads(done.stdout or "[]")

    def _log(self, name: str) -> Path:
        return self.folder / f"{len(self.processes):02}-{name}.log"

    def _variables(self, host: Host) -> dict[str, str]:
        # An empty SHOAL_DIR counts as unset.
        root = "" if self.combination.memory == "docker" else "/dev/shm"
        # Between hosts, Fast DDS must not try its own shared memory.
        return {"SHOAL_DIR": root, "ROS_DOMAIN_ID": str(self.hosts.index(host) if host.foreign else 0),
                "ROS_LOG_DIR": str(self.folder / "ros"), "FASTDDS_BUILTIN_TRANSPORTS": "UDPv4"}

    def _host(self, name: str, on_dds: bool) -> Host:
        size = "2g" if self.combination.memory == "ample" else "64m"
        self.hosts.append(Host(name, on_dds, size))
        return self.hosts[-1]

    def _connect(self, host: Host) -> None:
        link = Link(self.hosts.index(host), self.robot, host)
        self.links.append(link)
        if self.combination.has_router:
            link.plug_router(self._start_router)
            return
        link.plug()
        # Fast DDS uses only the devices that are up when it starts, and the kernel takes up to a second for that.
        for end in link.ends:
            show = end.inside("ip", "link", "show", link.device)
            self.wait(lambda: b"state UP" not in subprocess.check_output(show) and f"{link.device} is not up")

    def _start_router(self, line: list[str], descriptors: list[int]) -> Process:
        self.processes.append(Process.start(line, os.environ, self._log("router"), self.options.patience, descriptors))
        return self.processes[-1]

    def _link_timeout(self) -> list[str]:
        return [f"--link-timeout={LINK_TIMEOUT}"] if self.combination.trouble == "outage" else []

    def _start_bridges_of(self, link: Link) -> None:
        remote = link.ends[1]
        kind = self.combination.source if remote is self.source_host else self.combination.place
        if kind == "zenoh":
            address = f"{link.address(self.robot)}:{ZENOH_PORT}"
            self._bridge(remote, [self.options.bridge, f"--connect={address}", *self._link_timeout()])
            return
        # Each link is a DDS domain of its own.
        line = [self.options.dds_bridge, f"--network-domain={link.number}"]
        self._bridge(self.robot, line + (["--forward"] if len(self.links) > 1 else []))
        if not remote.foreign:
            self._bridge(remote, line)

    def _bridge(self, host: Host, line: list[str]) -> None:
        quota = [f"--quota={QUOTA}"] if self.combination.size == "over-quota" else []
        self._start_bridge(host, [*line, f"--name={host.name}{len(self.bridges)}", *quota])

    def _start_bridge(self, host: Host, line: list[str]) -> None:
        # The test does not read a bridge's output, so that goes to the log.
        bridge = self.start(host, f"bridge-{host.name}", ["sh", "-c", 'exec "$@" >&2', "sh", *line])
        self.bridges[bridge] = (host, line)

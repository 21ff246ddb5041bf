"""What a scene works with: it makes hosts and links, starts programs there, and collects what was wrong."""
import argparse
import contextlib
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, Callable, Sequence

from support.case import Trial
from support.process import Process
from support.target import Target
from support.timing import PATIENCE, wait

from . import network
from .network import Host, Link
from .router import Conditions

#: Where a bridge or a router listens. Nodes of rmw_zenoh_cpp look for their router there.
PORT = 7447

STOCK_LINUX = Path(__file__).with_name("stock_linux.c")


class Stage(Trial):
    def __init__(self, work: str, options: argparse.Namespace) -> None:
        super().__init__(work, options)
        self.start_time = time.monotonic()
        self.hosts: list[Host] = []
        self.bridges: list[Process] = []
        self.links = 0
        self.domain = 0
        # Only nodes get an RMW preloaded, and only those of a prefix that is made from wheels.
        self.preloads = bool(os.environ.pop("LD_PRELOAD", None))
        self.shim = "" if options.tuned else os.path.join(work, "stock_linux.so")

    def perform(self, body: Callable[[Any], None]) -> None:
        print(f"seed {self.seed}; the output of each process is in {self.options.logs}")
        shutil.rmtree(self.options.logs, ignore_errors=True)
        os.makedirs(self.options.logs)
        if not self.options.tuned:
            subprocess.run(["cc", "-Wall", "-Werror", "-shared", "-fPIC", STOCK_LINUX, "-o", self.shim], check=True)
        network.isolate()
        try:
            body(self)
            self.stop_bridges()
        except Exception:
            self.log_statuses()
            raise

    def close(self) -> None:
        """Ends all programs and hosts. The scene may make new ones afterwards."""
        super().close()
        while self.hosts:
            self.hosts.pop().close()
        self.bridges.clear()
        self.links = 0

    def say(self, text: str) -> None:
        print(f"{time.monotonic() - self.start_time:7.1f} s  {text}")

    def note(self, text: str) -> None:
        """Adds to the last line of a scene that holds."""
        self.say(text)
        self.notes.append(text)

    def report(self, line: str) -> None:
        """Adds a line to the table that `cargo xtask hosts` prints after the scene."""
        self.say(line)
        with open(os.path.join(self.options.logs, "table.txt"), "a", encoding="utf-8") as table:
            print(line, file=table)

    def check(self, holds: Any, otherwise: str) -> Any:
        if not holds:
            self.say(f"wrong: {otherwise}")
        return super().check(holds, otherwise)

    def report_target(self, value: float, target: Target, figure: str) -> None:
        """Like `target`, but the result goes into the table."""
        self.report(self._judge(value, target, figure))

    def wait(self, missing: Callable[[], Any]) -> float:
        """Waits until the function names nothing that is missing, and returns the seconds that this took."""
        def missing_with_bridges() -> Any:
            for bridge in self.bridges:
                bridge.check_runs()
            return missing()

        return wait(missing_with_bridges, self.options.patience, pauses=(0.1, 0.1))

    def host(self, name: str, foreign: bool = False, shm_size: str = "4g") -> Host:
        self.hosts.append(Host(name, foreign, shm_size))
        return self.hosts[-1]

    def link(self, one: Host, other: Host, conditions: Conditions | None = None) -> Link:
        """A cable, or with `conditions` a link through a router."""
        self.links += 1
        link = Link(self.links, one, other)
        if conditions is None:
            link.plug()
        else:
            link.plug_router(lambda line, descriptors: self.start(one, "router", line, descriptors=descriptors))
            link.set_conditions(conditions)
        return link

    def library(self, host: Host) -> str:
        """The RMW of the host's nodes."""
        return self.options.rmw if host.foreign else os.environ["RMW_LIB"]

    def variables(self, host: Host) -> dict[str, str]:
        library = Path(self.library(host))
        variables = {name: value for name, value in os.environ.items() if not name.startswith("ZENOH_")}
        variables.update(SHOAL_DIR="/dev/shm", ROS_DOMAIN_ID=str(self.domain),
                         ROS_LOG_DIR=os.path.join(self.options.logs, "ros"),
                         RMW_IMPLEMENTATION=library.stem.removeprefix("lib"), PATIENCE=str(self.options.patience))
        folders = [("PYTHONPATH", Path(__file__).parents[3] / "python"), ("PYTHONPATH", Path(__file__).parents[1])]
        if host.foreign:
            folders += [("LD_LIBRARY_PATH", library.parent), ("AMENT_PREFIX_PATH", library.parents[1])]
        for name, folder in folders:
            variables[name] = ":".join(filter(None, [variables.get(name), str(folder)]))
        return variables

    def start(self, host: Host, name: str, line: list[str], more: dict[str, str] | None = None,
              descriptors: Sequence[int] = ()) -> Process:
        log = Path(self.options.logs, f"{len(self.processes):03}-{host.name}-{name}")
        variables = self.variables(host) | {"LD_PRELOAD": self.shim} | (more or {})
        self.processes.append(Process.start(host.inside(*line), variables, log, self.options.patience, descriptors))
        return self.processes[-1]

    def start_on_rmw(self, host: Host, name: str, line: list[str], more: dict[str, str] | None = None) -> Process:
        preload = ["env", f"LD_PRELOAD={self.library(host)} {self.shim}"] if self.preloads else []
        return self.start(host, name, preload + line, more)

    def node(self, host: Host, role: str, *arguments: Any, more: dict[str, str] | None = None) -> Process:
        """Calls a function of scenes/nodes, such as `load.talk`, in a new process."""
        line = [sys.executable, "-m", "scenes.nodes", role, json.dumps(arguments)]
        return self.start_on_rmw(host, role, line, more)

    def address(self, link: Link, host: Host) -> str:
        """Where the bridge or router of a host listens."""
        return f"{link.address(host)}:{PORT}"

    def bridge(self, host: Host, listen: Link | None = None, connect: Link | None = None,
               flags: Sequence[str] = ()) -> Process:
        """Starts a bridge, or on a foreign host the router, which listens on all links of its host."""
        peers = [self.address(connect, end) for end in connect.ends if end is not host] if connect else []
        if host.foreign:
            return self._router(host, peers)
        line = [self.options.bridge, *flags, *(f"--connect={peer}" for peer in peers)]
        line += [f"--listen={self.address(listen, host)}"] if listen else []
        self.bridges.append(self.start(host, "bridge", line))
        return self.bridges[-1]

    def _router(self, host: Host, peers: list[str]) -> Process:
        setting = "connect/endpoints=" + json.dumps([f"tcp/{peer}" for peer in peers])
        # The test does not read its output, so that goes to its log.
        line = ["sh", "-c", 'exec "$0" >&2', self.options.router]
        router = self.start(host, "router", line, {"ZENOH_CONFIG_OVERRIDE": setting})
        sockets = host.inside("ss", "--no-header", "--listening", "--tcp", f"sport = {PORT}")
        self.wait(lambda: not subprocess.check_output(sockets, timeout=PATIENCE) and f"{router.log} does not listen")
        return router

    def join(self, link: Link, flags: Sequence[str] = ()) -> list[Process]:
        """Starts a bridge or router at each end. The second one connects to the first."""
        one, other = link.ends
        return [self.bridge(one, listen=link, flags=flags), self.bridge(other, connect=link, flags=flags)]

    def kill_bridge(self, bridge: Process) -> None:
        bridge.check_runs()
        self.bridges.remove(bridge)
        bridge.kill()

    def stop_bridges(self) -> None:
        """Each bridge has to run until now, and to end well at SIGTERM."""
        for bridge in self.bridges:
            bridge.check_runs()
            assert "starts again" not in bridge.errors(), f"{bridge.log} was replaced"
            bridge.terminate()
        while self.bridges:
            self.bridges.pop().finish()

    def status(self, host: Host) -> Any:
        """What the bridges that run on the host say of themselves."""
        line = host.inside(self.options.bridge, "--status", "--json")
        said = json.loads(subprocess.check_output(line, env=self.variables(host), timeout=self.options.patience))
        return [status for status in said if any(status["pid"] == bridge.pid for bridge in self.bridges)]

    def workers(self) -> list[int]:
        """The processes that do the work of the bridges."""
        return [status["worker_pid"] for host in self.hosts if not host.foreign for status in self.status(host)]

    def log_statuses(self) -> None:
        """Shows after a failure how far the messages have come."""
        for host in self.hosts:
            with contextlib.suppress(OSError, subprocess.SubprocessError):
                self.say(f"the bridges of {host.name}: {json.dumps(self.status(host))}")

    def wait_for_links(self, host: Host, counts: list[int]) -> None:
        """Waits until the bridges of the host have so many links, one number for each bridge."""
        def missing() -> str:
            found = [len(status["links"]) for status in self.status(host)]
            return "" if found == counts else f"the bridges of {host.name} have {found} links, not {counts}"
        self.wait(missing)


def own_memory(pid: int) -> int:
    """The resident bytes of a process, without its program file and shared memory."""
    return resident_memory(pid, "RssAnon")


def resident_memory(pid: int, field: str) -> int:
    with open(f"/proc/{pid}/status") as status:
        return next(int(line.split()[1]) * 1024 for line in status if line.startswith(f"{field}:"))

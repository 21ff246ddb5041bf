"""Starts the processes of a generated robot, plants a fault in them, and asks `shoal` about them."""
import json
import math
import os
import signal
import subprocess
import time
from collections.abc import Mapping

from cases.bridge import free_port
from support import shoal, system
from support.case import Skip, Trial
from support.process import Process
from support.timing import PATIENCE, poll, wait

from . import nodes
from .judge import Judge, Said
from .plan import STARTUP_FAULTS, STREAM_SECONDS, Node, Robot
from .times import SECOND, Span


class RunningRobot:
    def __init__(self, t: Trial, seed: int, robot: Robot, variables: Mapping[str, str] | None = None) -> None:
        """Returns when the robot works, or has its fault. Robots with the same seed use the same folders."""
        self.t = t
        self.robot = robot
        self.variables = variables or {}
        self.folder = os.path.join(t.shm, f"robot-{seed}")
        self.remote_folder = f"{self.folder}-remote"
        for folder in (self.folder, self.remote_folder):
            os.makedirs(folder, exist_ok=True)
        self.record = nodes.new_record(list(robot.nodes.values()))
        self.processes = {name: self.fork(plan, self.record) for name, plan in robot.nodes.items()}
        for process in self.processes.values():
            process.expect()
        if robot.link:
            self.start_bridges()
        self.judge = Judge(robot, self.record, time.monotonic_ns())
        for name in robot.nodes:
            self.processes[name].tell()
        if robot.is_loaded:
            self.processes["load"] = t.fork(nodes.keep_a_core_busy)
        wait(self.not_yet_running)
        self.send_signals()

    def fork(self, plan: Node, record: nodes.Record) -> Process:
        variables = {"SHOAL_DIR": self.remote_folder if plan.is_remote else self.folder, **self.variables}
        return self.t.fork(nodes.run, plan, record, variables, name=plan.name)

    def start_bridges(self) -> None:
        """Returns when each computer has the endpoints of the other."""
        if not (program := os.environ.get("SHOAL_BRIDGE")):
            raise Skip("the program shoal-bridge was not built: SHOAL_BRIDGE is not set")
        address = f"127.0.0.1:{free_port()}"
        for name, folder, way in (("remote bridge", self.remote_folder, "--listen"),
                                  ("bridge", self.folder, "--connect")):
            line = ["env", "-u", "LD_PRELOAD", f"SHOAL_DIR={folder}", program, "--quiet", way, address]
            self.processes[name] = self.t.spawn(name, line)
        for folder in (self.folder, self.remote_folder):
            poll(lambda: json.loads(self.ask("why", "/fix", "--json", folder=folder).text),
                 lambda answer: len(answer["endpoints"]) == 2)

    def not_yet_running(self) -> list[tuple[str, str, str]]:
        """The endpoints that have yet to do what the plan takes for granted."""
        robot, counts = self.robot, {}
        for plan in robot.nodes.values():
            node = f"/{plan.name}"
            for output in plan.outputs:
                count = 1 if plan.life == "runs once" else math.ceil(STREAM_SECONDS * output.hertz)
                counts[node, "publisher", output.topic] = min(count, output.limit)
            counts |= {(node, "request", name): 1 for name, hertz in plan.calls.items() if hertz}
            if not robot.fault:
                working = [end for end in plan.inputs if end.topic in robot.working and not end.is_mistake]
                counts |= {(node, "subscription", end.topic): 1 for end in working}
                counts |= {(node, "response", name): 1 for name in plan.calls if name in robot.working}
        missing = [key for key, count in counts.items() if len(self.record[key].all()) < count]
        filtered = ("/filter", "publisher", "/scan_filtered")
        if robot.nodes["lidar"].life == "is killed" and self.record[filtered].stream_time() < STREAM_SECONDS * SECOND:
            missing.append(filtered)
        return missing

    def send_signals(self) -> None:
        for name, plan in self.robot.nodes.items():
            if plan.life == "is killed":
                self.processes[name].kill()
            elif plan.life == "is stopped":
                self.processes[name].stop()
        if self.robot.link == "is lost":
            worker = system.only_child(self.processes["remote bridge"].pid)
            self.processes["remote bridge"].stop()
            os.kill(worker, signal.SIGSTOP)

    def change_to(self, faulty: Robot, respawn_delay: float) -> None:
        """Plants a fault in the running nodes, or respawns a node with the fault after so many seconds."""
        assert faulty.fault
        changed = [plan for name, plan in faulty.nodes.items() if plan != self.robot.nodes[name]]
        self.robot = faulty
        for plan in changed:
            if faulty.fault.name in STARTUP_FAULTS:
                self.processes[plan.name].kill()
                time.sleep(respawn_delay)
                self.processes[plan.name] = self.fork(plan, nodes.new_record([plan]))
                self.processes[plan.name].expect()
            self.processes[plan.name].tell(plan)
        self.send_signals()

    def command(self, *arguments: str, folder: str = "") -> tuple[list[str], dict[str, str]]:
        return shoal.command(*arguments, SHOAL_DIR=folder or self.folder)

    def ask(self, *arguments: str, folder: str = "") -> Said:
        line, environment = self.command(*arguments, folder=folder)
        begin = time.monotonic_ns()
        done = subprocess.run(line, env=environment, capture_output=True, text=True, timeout=2 * PATIENCE)
        assert done.returncode < 2, f"shoal {' '.join(arguments)}: {done.stderr}"
        return Said(arguments, done.stdout, done.returncode, Span(begin, time.monotonic_ns()))

    def kill(self) -> None:
        for process in self.processes.values():
            process.kill()

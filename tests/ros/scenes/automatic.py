"""Bridges that nodes start, because SHOAL_NETWORK or the peers of DDS ask for a network."""
import contextlib
import json
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from support.case import case
from support.timing import PATIENCE

from . import answers
from .dds import Agent, repeat_until_received, robot_and_laptop, running_link, start_bridge
from .limited import LOCALHOST, exchange, member
from .mistakes import ask, computers
from .network import Host
from .stage import PORT, Stage

NETWORK = "SHOAL_NETWORK"


def asking(stage: Stage, **variables: str) -> dict[str, str]:
    """The variables of a node that finds `shoal` and both bridges, as in an installation."""
    folder = Path(stage.work, "bin")
    if not folder.exists():
        folder.mkdir()
        programs = os.environ["SHOAL_PROGRAM"], stage.options.bridge, stage.options.dds_bridge
        for program in map(Path, programs):
            (folder / program.name).symlink_to(program)
    return {NETWORK: ""} | variables | {"PATH": f"{folder}:{os.environ['PATH']}"}


def with_file(stage: Stage, name: str, text: str) -> dict[str, str]:
    Path(stage.work, name).write_text(text, encoding="utf-8")
    return asking(stage, **{NETWORK: f"{stage.work}/{name}"})


def automatic_processes(host: Host) -> list[int]:
    """The supervisors and workers on a host, from the moment at which a node starts them."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            is_on_host = (process / "ns/net").readlink() == Path(f"/proc/{host.pid}/ns/net").readlink()
            if is_on_host and b"--automatic" in (process / "cmdline").read_bytes().split(b"\0"):
                found.append(int(process.name))
    return found


def statuses(stage: Stage, host: Host) -> Any:
    line = host.inside(stage.options.dds_bridge, "--status", "--json")
    return json.loads(subprocess.check_output(line, env=stage.variables(host), timeout=PATIENCE))


def wait_for_one_bridge(stage: Stage, host: Host) -> Any:
    """Returns its status, once no other process of an automatic bridge is left."""
    found: list[Any] = []

    def wrong() -> str:
        found[:] = statuses(stage, host)
        processes = sorted(automatic_processes(host))
        is_right = len(found) == 1 and processes == sorted([found[0]["pid"], found[0]["worker_pid"]])
        return "" if is_right else f"the {host.name} has the processes {processes}, and {len(found)} bridges"
    stage.wait(wrong)
    return found[0]


def wait_for_no_bridge(stage: Stage, *hosts: Host) -> None:
    stage.wait(lambda: [f"the process {pid} is left" for host in hosts for pid in automatic_processes(host)])


def wait_for_log(node: Agent, words: str) -> None:
    node.stage.wait(lambda: words not in node.program.errors() and f"{node.name} has not logged '{words}'")


def wait_for_refusal(stage: Stage, host: Host, topic: str) -> None:
    stage.wait(lambda: f'"topic:{topic}"' not in json.dumps(statuses(stage, host)) and f"no rule refuses {topic}")


@case("dds-automatic")
def only_the_variable(stage: Stage) -> None:
    """Without a setting no packet leaves. With one, a stock laptop gets the answers that the robot's own nodes get."""
    robot, laptop, _ = robot_and_laptop(stage)
    robot.count_sent_bytes()
    quiet = [member(stage, robot, "quiet", asking(stage)),
             member(stage, robot, "off", asking(stage, **{NETWORK: "off", "ROS_STATIC_PEERS": "10.77.1.2"})),
             member(stage, robot, "typo", asking(stage, **{NETWORK: "dss"})),
             member(stage, robot, "refused", asking(stage, **{NETWORK: "dds", "CYCLONEDDS_URI": "a.xml"}))]
    wait_for_log(quiet[2], "SHOAL_NETWORK=dss is not dds")
    wait_for_log(quiet[3], "other computers: shoal bridge: CYCLONEDDS_URI is set")
    wait_for_no_bridge(stage, robot)
    stage.equal(robot.sent_bytes(), 0, "the bytes that have left the robot")
    for node in quiet:
        node.program.kill()

    starter = member(stage, robot, "starter", asking(stage, **{NETWORK: "dds"}))
    status = wait_for_one_bridge(stage, robot)
    files = {link.readlink() for link in Path(f"/proc/{status['pid']}/fd").iterdir()}
    inherited = files & {Path(f"/proc/{starter.program.pid}/fd/{number}").readlink() for number in range(3)}
    stage.equal(inherited - {Path(os.devnull)}, set(), "the node's files that the bridge holds")
    stage.equal(os.getsid(status["pid"]), status["pid"], "the session of the bridge")
    stage.check("is connected" in Path(status["log"]).read_text(encoding="utf-8"), "the log has no line")
    for command in ("bridge --status", "doctor"):
        said = ask(stage, robot, *command.split())
        stage.check(Path(status["log"]).name in said, f"`shoal {command}` names no log: {said}")

    server = stage.node(robot, "robot.serve", "/on_robot", answers.MAP, more=asking(stage, **{NETWORK: "dds"}))
    server.expect()
    starter.program.kill()
    got = answers.visit(stage, server, robot, laptop, 1 << 20)
    for name, expected in (answers.EXPECTED | {"long reply": 1 << 20}).items():
        stage.equal(got.get(name), expected, name)
    stage.equal(wait_for_one_bridge(stage, robot)["pid"], status["pid"], "the bridge after its node has ended")
    server.kill()
    wait_for_no_bridge(stage, robot)


@case("dds-automatic-rules")
def peers_and_rules(stage: Stage) -> None:
    """Static peers start a bridge. A manual one replaces it for good, so that the rules hold while that one is down."""
    robot, laptop, link = robot_and_laptop(stage)
    with_peer = asking(stage, **LOCALHOST, ROS_STATIC_PEERS=link.address(laptop))
    local, remote = member(stage, robot, "local", with_peer), member(stage, laptop, "remote")
    exchange(local, remote, "/cmd_vel", 10)
    remote.expect(["/local", "/remote"], "nodes")
    stage.check("ignored" not in local.program.errors(), f"the node logs {local.program.errors()}")
    other = member(stage, robot, "other", with_file(stage, "rules.toml", "deny = ['/cmd_vel']"))
    wait_for_log(other, "another node has started the bridge")

    start_bridge(stage, robot, ["--deny=/cmd_vel"], with_peer)
    wait_for_no_bridge(stage, robot)
    stage.stop_bridges()
    late = member(stage, robot, "late", with_peer)
    wait_for_log(late, "started by hand has ended")
    stage.equal(automatic_processes(robot), [], "the bridges after the manual one has ended")
    for node in (local, other, late):
        node.program.kill()

    local = member(stage, robot, "ruled", with_file(stage, "rules.toml", "allow = ['/scan']"))
    local.do("advertise", "/scan", {})
    remote.do("subscribe", "/scan", {})
    repeat_until_received(local, remote, "/scan", 20)
    wait_for_refusal(stage, robot, "/cmd_vel")
    with_file(stage, "rules.toml", "deny = ['/scan']")
    wait_for_refusal(stage, robot, "/scan")
    local.program.kill()
    wait_for_no_bridge(stage, robot)


@case("dds-automatic-repairs")
def repairs(stage: Stage) -> None:
    """The bridge starts once a fault has passed, and returns after a logout has emptied /dev/shm."""
    robot, laptop, _ = robot_and_laptop(stage)
    local = member(stage, robot, "local", with_file(stage, "rules.toml", "nonsense = 1"))
    wait_for_log(local, "cannot start the bridge")
    with_file(stage, "rules.toml", "allow = ['/cmd_vel']")
    remote = member(stage, laptop, "remote")
    exchange(local, remote, "/cmd_vel", 10)
    before = set(automatic_processes(robot))
    robot.configure("find /dev/shm -mindepth 1 -delete")
    stage.wait(lambda: before & set(automatic_processes(robot)) and "the first bridge still runs")
    exchange(local, remote, "/cmd_vel", 20)
    local.program.kill()
    wait_for_no_bridge(stage, robot)


@case("automatic-zenoh")
def zenoh(stage: Stage) -> None:
    """A file with an address starts the Zenoh bridge. Static peers add no DDS, and a manual bridge gets the port."""
    robot, laptop = computers(stage, is_on_dds=False)
    link = running_link(stage, robot, laptop)
    listening = with_file(stage, "robot.toml", f"listen = ['0.0.0.0:{PORT}']")
    connecting = with_file(stage, "laptop.toml", f"connect = ['{stage.address(link, robot)}']")
    ends = [member(stage, robot, "robot", listening), member(stage, laptop, "laptop", connecting),
            member(stage, robot, "old", asking(stage, ROS_STATIC_PEERS=link.address(laptop)))]
    exchange(ends[2], ends[1], "/cmd_vel", 10)
    stage.equal("dds" in wait_for_one_bridge(stage, robot), False, "whether the robot's bridge is on DDS")
    stage.bridge(robot, listen=link)
    wait_for_no_bridge(stage, robot)
    exchange(ends[0], ends[1], "/cmd_vel", 20)
    for end in ends:
        end.program.kill()
    wait_for_no_bridge(stage, robot, laptop)


@case("dds-automatic-races")
def races(stage: Stage) -> None:
    """Nodes start and are killed, and so are the processes of the bridge. One bridge remains, and none at the end."""
    robot, laptop, _ = robot_and_laptop(stage)
    variables = asking(stage, **{NETWORK: "dds"})
    remote = member(stage, laptop, "remote")
    echo = [os.environ["SHOAL_PROGRAM"], "echo", "/nothing"]
    running = [stage.start(robot, "echo", echo, variables)]
    kills = 0
    for step in range(1, stage.options.races + 1):
        action = stage.random.choice(["start", "start", "kill a node", "kill a node", "kill a bridge"])
        if action == "kill a bridge" and (processes := automatic_processes(robot)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(stage.random.choice(processes), stage.random.choice([signal.SIGKILL, signal.SIGTERM]))
                kills += 1
        elif action == "kill a node" and running:
            running.pop(stage.random.randrange(len(running))).kill()
        else:
            running.append(stage.start(robot, "echo", echo, variables))
        time.sleep(stage.random.uniform(0, 0.05))
        if step % 50 == 0 and running:
            wait_for_one_bridge(stage, robot)
    last = Agent(stage, robot, "last", variables)
    last.do("advertise", "/cmd_vel", {})
    repeat_until_received(last, remote, "/cmd_vel", 1)
    wait_for_one_bridge(stage, robot)
    for process in (*running, last.program):
        process.kill()
    wait_for_no_bridge(stage, robot)
    stage.note(f"{stage.options.races} steps, of which {kills} have killed a process of a bridge")

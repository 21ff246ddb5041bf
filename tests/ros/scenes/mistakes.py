"""Mistakes in the set-up of two computers. The scene knows each mistake, and judges what the commands report."""
import json
import subprocess
from typing import Any, NamedTuple

from support.case import case
from support.process import Process
from support.timing import PATIENCE

from .dds import DOMAIN, Agent, running_link
from .ended_publishers import stalled_bridge
from .network import Host
from .stage import PORT, Stage

DEPTH = 7


class Side(NamedTuple):
    """The bridge of a computer. In `flags`, ROBOT is the robot's address. The reports have to name `cause`."""
    flags: str
    variables: dict[str, str] | None = None
    cause: str = ""


class Mistake(NamedTuple):
    """Without `laptop`, the laptop runs on DDS. `answers`: the bridges reach each other in spite of the mistake."""
    robot: Side
    laptop: Side | None = None
    is_cut: bool = False
    answers: bool = False


LISTEN, CONNECT = f"--listen=0.0.0.0:{PORT}", f"--connect=ROBOT:{PORT}"
RANGE = "ROS_AUTOMATIC_DISCOVERY_RANGE"
LOOPBACK, REFUSED, SILENT, OTHER_DOMAIN = "listens only on", "Connection refused", "does not answer", "--network-domain"

MISTAKES = [
    Mistake(Side(f"--listen=127.0.0.1:{PORT}", cause=LOOPBACK), Side(CONNECT, cause=REFUSED)),
    Mistake(Side(f"--listen=localhost:{PORT}", cause=LOOPBACK), Side(f"--listen=[::1]:{PORT}", cause=LOOPBACK)),
    Mistake(Side(LISTEN), Side(LISTEN)),
    Mistake(Side(LISTEN), Side(f"--connect=ROBOT:{PORT + 1}", cause=REFUSED)),
    Mistake(Side(f"--listen=10.77.9.9:{PORT}", cause="does not have that address"), Side(CONNECT, cause=REFUSED)),
    Mistake(Side(LISTEN), Side(CONNECT, cause=SILENT), is_cut=True),
    Mistake(Side(LISTEN, cause=OTHER_DOMAIN), Side(f"{CONNECT} --network-domain=7", cause=OTHER_DOMAIN), answers=True),
    Mistake(Side("--dds", {RANGE: "LOCALHOST"}, f"{RANGE}=LOCALHOST")),
    Mistake(Side("--dds", {RANGE: "OFF"}, f"{RANGE}=OFF")),
    Mistake(Side("--dds", {"ROS_LOCALHOST_ONLY": "1"}, "ROS_LOCALHOST_ONLY")),
    Mistake(Side("--dds", {"ROS_DISCOVERY_SERVER": "127.0.0.1:11811"}, "ROS_DISCOVERY_SERVER")),
    Mistake(Side("--dds --network-domain=102", cause="DDS domain 102")),
    Mistake(Side("--dds"), is_cut=True),
]

CAUSES = {side.cause for it in MISTAKES for side in (it.robot, it.laptop) if side and side.cause}


def ask(stage: Stage, host: Host, *words: str) -> str:
    """The output of `shoal`, in one line."""
    variables = stage.variables(host)
    line = host.inside(variables["SHOAL_PROGRAM"], *words)
    done = subprocess.run(line, env=variables, capture_output=True, timeout=PATIENCE, text=True, check=False)
    return " ".join(done.stdout.split())


def start(stage: Stage, host: Host, flags: str, variables: dict[str, str] | None = None) -> Process:
    program = stage.options.dds_bridge if "--dds" in flags else stage.options.bridge
    stage.bridges.append(stage.start(host, "bridge", [program, *flags.split()], variables))
    stage.wait(lambda: not stage.status(host) and f"the bridge of the {host.name} has no status")
    return stage.bridges[-1]


def computers(stage: Stage, is_on_dds: bool) -> tuple[Host, Host]:
    stage.options.rmw, stage.domain = stage.options.dds_rmw, DOMAIN
    return stage.host("robot"), stage.host("laptop", foreign=is_on_dds)


def judge(stage: Stage, host: Host, side: Side, answers: bool) -> None:
    """Each command names the true cause and no other, and calls the bridge connected only if a peer answers."""
    stage.wait(lambda: side.cause not in (said := ask(stage, host, "bridge", "--status")) and f"the status is {said}")
    if answers:
        stage.wait_for_links(host, [1])
    for command in ("bridge --status", "why /scan", "doctor"):
        said = ask(stage, host, *command.split())
        named = {cause for cause in CAUSES if cause in said}
        state = {words for words in ("connected with", "not connected") if words in said}
        is_right = named == {side.cause} - {""} and state == {"connected with" if answers else "not connected"}
        is_right = is_right and "another middleware" not in said
        stage.check(is_right, f"`shoal {command}` on the {host.name} with {side}: {said}")


@case("mistakes")
def mistakes(stage: Stage) -> None:
    """`why`, `doctor` and the status name what keeps two computers apart, and nothing else."""
    for is_on_dds in (False, True):
        robot, laptop = computers(stage, is_on_dds)
        link = running_link(stage, robot, laptop)
        Agent(stage, robot, "lidar").do("advertise", "/scan", {})
        Agent(stage, laptop, "viewer").do("subscribe", "/scan", {})
        for mistake in (it for it in MISTAKES if (it.laptop is None) == is_on_dds):
            sides = [(robot, mistake.robot), *([(laptop, mistake.laptop)] if mistake.laptop else [])]
            if mistake.is_cut:
                link.cut()
            for host, side in sides:
                start(stage, host, side.flags.replace("ROBOT", link.address(robot)), side.variables)
            for host, side in sides:
                judge(stage, host, side, mistake.answers)
            stage.stop_bridges()
            if mistake.is_cut:
                link.mend()
        stage.close()
    stage.note(f"{len(MISTAKES)} mistakes")


@case("mistakes-fixed")
def fixed(stage: Stage) -> None:
    """A cause is no longer reported once it is gone."""
    robot, laptop = computers(stage, is_on_dds=False)
    link = running_link(stage, robot, laptop)
    start(stage, laptop, CONNECT.replace("ROBOT", link.address(robot)))
    for flags, cause in [(f"--listen=0.0.0.0:{PORT + 1}", REFUSED), (f"{LISTEN} --network-domain=7", OTHER_DOMAIN),
                         (LISTEN, "")]:
        bridge = start(stage, robot, flags)

        def wrong(cause: str = cause) -> str:
            said = ask(stage, laptop, "bridge", "--status")
            is_right = {it for it in CAUSES if it in said} == {cause} - {""} and (cause or "connected with" in said)
            return "" if is_right else f"the status is {said}"
        stage.wait(wrong)
        stage.bridges.pop().terminate()
        bridge.finish()


@case("mistakes-container")
def container(stage: Stage) -> None:
    """A node with only the network of its host warns, also if the host runs nothing but a bridge."""
    robot, _ = computers(stage, is_on_dds=True)
    default = {"SHOAL_DIR": ""}
    stage.bridges.append(stage.start(robot, "bridge", [stage.variables(robot)["SHOAL_PROGRAM"], "bridge", "--dds"],
                                     default))
    stage.wait(lambda: "the DDS domain" not in stage.bridges[-1].errors() and "the bridge has not started")
    script = 'mount -t tmpfs tmpfs /dev/shm && exec "$0" "$@"'
    line = ["unshare", "--mount", "--ipc", "sh", "-c", script, stage.options.dds_bridge, "--status"]
    inside = stage.start(robot, "container", line, default)
    inside.finish()
    stage.check("have another /dev/shm" in inside.errors(), f"the container logs only: {inside.errors()}")


@case("dds-full-buffer")
def full_buffer(stage: Stage) -> None:
    """`why` names the bridge's receive buffer if that has lost the messages, and not if the link has."""
    robot, laptop = computers(stage, is_on_dds=True)
    link = running_link(stage, robot, laptop)
    start(stage, robot, "--dds")
    camera, user = Agent(stage, laptop, "camera"), Agent(stage, robot, "user")
    user.do("watch", "/image", {"reliable": False})

    def send_until(words: str) -> str:
        def missing() -> str:
            camera.do("publish_bytes", "/image", 100)
            said = ask(stage, robot, "why", "/image", "-v")
            return "" if words in said else f"`shoal why` says {said}"
        stage.wait(missing)
        return ask(stage, robot, "why", "/image", "-v")

    send_until("the last one")
    link.cut()
    camera.do("publish_bytes", "/image", 100)
    link.mend()
    said = send_until("lost messages")
    stage.check("kernel" not in said, f"the link has lost a message, but `shoal why` says {said}")
    with stalled_bridge(stage, robot):
        for _ in range(20):
            camera.do("publish_bytes", "/image", 500_000)
    said = send_until("The kernel has dropped")
    stage.check(("rmem_max" in said or stage.options.tuned) and "loses packets" not in said, f"`shoal why` says {said}")


def check_descriptions(stage: Stage, robot: Host, depth: int | None) -> None:
    for command in ("ls", "graph"):
        [node] = [it for it in json.loads(ask(stage, robot, command, "--json"))["nodes"] if it["name"] == "/viewer"]
        stage.equal(node["pid"], None, f"the PID of a remote node in `shoal {command}`")
    endpoints = json.loads(ask(stage, robot, "why", "/scan", "--json"))["endpoints"]
    [end] = [it for it in endpoints if it["node"] == "/viewer"]
    described: list[Any] = [end["pid"], end["cpu_percent"], end["qos"]["depth"]]
    stage.equal(described, [None, None, depth], "the PID, CPU time and depth of a remote subscription")
    for command in ("ls", "why /scan -v", "why /viewer"):
        said = ask(stage, robot, *command.split())
        is_right = "remote" in said and "shoal-bridge" not in said and "last(100)" not in said.lower()
        stage.check(is_right, f"`shoal {command}` prints {said}")


@case("remote-nodes")
def remote_nodes(stage: Stage) -> None:
    """The commands report of a remote node only what is known, and `--namespace` keeps other nodes out."""
    for flags in (LISTEN, "--dds", "--dds --forward"):
        robot, laptop = computers(stage, "--dds" in flags)
        link = running_link(stage, robot, laptop)
        if not laptop.foreign:
            stage.bridge(laptop, connect=link)
        bridge = start(stage, robot, f"{flags} --namespace=/r1 --topic=/fast,rate=2")
        stranger, lidar = Agent(stage, laptop, "stranger"), Agent(stage, robot, "lidar")
        stranger.do("subscribe", "/r2/scan", {})
        viewer = Agent(stage, laptop, "viewer")
        for topic in ("/scan", "/fast"):
            lidar.do("advertise", topic, {"depth": DEPTH})
            viewer.do("subscribe", f"/r1{topic}", {"depth": DEPTH})
            lidar.expect(1, "matched", topic)
        lidar.do("publish", "/fast", *range(100))
        viewer.until(lambda received: 99 in received[0], "received", "/r1/fast")
        stage.equal(lidar.do("nodes"), ["/lidar", "/viewer"], f"with {flags}, the nodes of the robot")
        check_descriptions(stage, robot, None if laptop.foreign else DEPTH)
        said = ask(stage, robot, "why", "/fast")
        stage.check(not said.startswith("Yes:") and "dropped" in said, f"of a limited topic, `shoal why` says {said}")
        stage.kill_bridge(bridge)
        lidar.expect(["/lidar"], "nodes")
        for command in ("why /scan", "why /viewer", "doctor"):
            said = ask(stage, robot, *command.split())
            stage.check("/viewer ended" not in said, f"the viewer runs, but `shoal {command}` says {said}")
        stage.stop_bridges()
        stage.close()

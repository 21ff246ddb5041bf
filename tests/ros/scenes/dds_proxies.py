"""When and how often the DDS bridge shows a new DDS endpoint in the domain."""
import json
import os
import signal
import subprocess
from typing import Any, Sequence

from support import system
from support.case import case
from support.timing import PATIENCE

from .dds import LATCHED, Agent, connect, crossed, robot_and_laptop, start_bridge
from .network import Host
from .stage import Stage

#: Drops the messages in which ROS announces the node of an endpoint. The discovery of DDS itself uses even ports, and
#: acknowledgements are shorter.
DROP_ANNOUNCEMENTS = "udp dport & 1 == 1 udp length > 200 drop"

#: The bridge waits two seconds for an announcement. On a busy machine, a round may take longer.
ROUNDS = 5


def endpoints(local: Agent, name: str, kind: str, command: Sequence[str] = ("ls",)) -> list[Any]:
    """What a command of `shoal` lists on the agent's host."""
    variables = local.stage.variables(local.host)
    line = local.host.inside(variables["SHOAL_PROGRAM"], *command, "--json")
    done = subprocess.run(line, env=variables, stdout=subprocess.PIPE, timeout=PATIENCE, check=False)
    listed = json.loads(done.stdout)["endpoints"]
    return [endpoint for endpoint in listed if endpoint["name"] == name and endpoint["kind"] == kind]


def drop_announcements(host: Host) -> None:
    chain = f"chain input {{ type filter hook input priority 0 ; {DROP_ANNOUNCEMENTS} ; }}"
    host.configure(f"nft table ip announcements {{ {chain} ; }}")


@case("dds-late-announcement")
def late_announcement(stage: Stage) -> None:
    """The messages that wait for a DDS reader stay when its proxy moves to the node that was announced late."""
    def nodes() -> list[str]:
        return [endpoint["node"] for endpoint in endpoints(local, "/plan", "subscription")]

    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot, ["--topic", "/plan,rate=10,congestion=block"])
    local, remote = Agent(stage, robot, "local"), Agent(stage, laptop, "remote")
    connect(local, remote, "/ready", {})
    drop_announcements(robot)
    connect(local, remote, "/plan", {})
    stage.equal(nodes(), ["/_CREATED_BY_BARE_DDS_APP_"], "the node of a reader without an announcement")
    numbers = list(range(95))
    local.do("publish", "/plan", *numbers)
    # By then, the bridge reads the publisher only through the reader's proxy.
    remote.until(lambda received: len(received[0]) >= 35, "received", "/plan")
    robot.configure("nft delete table ip announcements")
    stage.wait(lambda: nodes() != ["/remote"] and "the reader's node is not announced")
    stage.check(len(remote.do("received", "/plan")[0]) < len(numbers), "no message has waited for the announcement")
    remote.expect([numbers], "received", "/plan")


@case("dds-new-reader")
def new_reader(stage: Stage) -> None:
    """A DDS reader that has got a history also gets the next publisher's message, if its node is announced late."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local, remote = Agent(stage, robot, "local"), Agent(stage, laptop, "remote")
    connect(local, remote, "/ready", {})
    stage.wait(lambda: not stage.workers() and "the bridge has no status")
    [worker] = stage.workers()
    drop_announcements(robot)
    was_early = any(check_next_message(local, remote, f"/state{number}", worker) for number in range(ROUNDS))
    stage.check(was_early, "the bridge reads for a new reader only after the domain shows that reader")


def check_next_message(local: Agent, remote: Agent, topic: str, worker: int) -> bool:
    """Returns whether the next publisher has ended before the domain showed the reader."""
    def publish_and_end(number: int) -> None:
        """The bridge is stopped meanwhile, so it never sees the publisher alive."""
        os.kill(worker, signal.SIGSTOP)
        system.wait_for_state(worker, "T")
        local.do("advertise", topic, LATCHED)
        local.do("publish", topic, number)
        local.do("unadvertise", topic)
        os.kill(worker, signal.SIGCONT)

    def is_reader_unknown() -> str:
        """The status counts messages only once the bridge has found a reader in the DDS graph."""
        local.do("publish", topic, 1)
        return "" if topic in crossed(local.stage, local.host) else "the bridge does not know the reader"

    local.do("advertise", topic, LATCHED)
    local.do("publish", topic, 1)
    remote.do("subscribe", topic, LATCHED | {"depth": 10})
    remote.expect([[1]], "received", topic)
    local.stage.wait(is_reader_unknown)
    local.do("unadvertise", topic)
    publish_and_end(2)
    is_early = not endpoints(local, topic, "subscription")
    remote.until(lambda received: 2 in received[0], "received", topic)
    return is_early


@case("dds-service-once")
def service_once(stage: Stage) -> None:
    """A DDS service that is there before its first client stays one endpoint in the domain."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local, remote = Agent(stage, robot, "local"), Agent(stage, laptop, "remote")
    remote.do("serve", "/double")
    local.expect(1, "servers", "/double")
    shown = endpoints(local, "/double", "service")
    local.expect(8, "call", "/double", 4, 5)
    shown += endpoints(local, "/double", "service")
    count = len({endpoint["gid"] for endpoint in shown})
    first = "without" if shown[0]["hash"].startswith("RIHS00") else "with"
    stage.check(count == 1, f"the domain has shown the service {count} times, first {first} a type hash")

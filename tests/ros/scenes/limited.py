"""Nodes whose discovery is limited, on a robot with a bridge."""
from support.case import case

from .dds import Agent, repeat_until_received, running_link, start_bridge
from .mistakes import RANGE, ask, computers
from .network import Host
from .stage import Stage

LOCALHOST = {RANGE: "LOCALHOST"}


def exchange(one: Agent, other: Agent, topic: str, number: int) -> None:
    """Waits until each of two nodes has got a message of the other."""
    repeat_until_received(one, other, topic, number)
    repeat_until_received(other, one, topic, number + 1)


def member(stage: Stage, host: Host, name: str, variables: dict[str, str] | None = None) -> Agent:
    """A node that publishes and subscribes to /cmd_vel, and has a service of its name."""
    agent = Agent(stage, host, name, variables)
    agent.do("advertise", "/cmd_vel", {})
    agent.do("subscribe", "/cmd_vel", {})
    agent.do("serve", f"/{name}")
    return agent


@case("limited-nodes")
def limited_nodes(stage: Stage) -> None:
    """Neither bridge carries a node that is limited to this computer, and `shoal` explains that."""
    for is_on_dds in (True, False):
        robot, laptop = computers(stage, is_on_dds)
        link = running_link(stage, robot, laptop)
        bridge = start_bridge(stage, robot) if is_on_dds else stage.join(link)[0]
        limited = member(stage, robot, "limited", LOCALHOST)
        plain, remote = member(stage, robot, "plain"), member(stage, laptop, "remote")
        exchange(plain, remote, "/cmd_vel", 10)
        repeat_until_received(limited, plain, "/cmd_vel", 20)
        # These messages take the same ways, so the earlier ones would have arrived before them.
        exchange(plain, remote, "/cmd_vel", 30)
        repeat_until_received(plain, limited, "/cmd_vel", 40)
        stage.equal({20} & set(remote.do("received", "/cmd_vel")[0]), set(), "what has left the robot")
        stage.equal({11, 31} & set(limited.do("received", "/cmd_vel")[0]), set(), "what has reached the limited node")
        remote.until(lambda nodes: "/plain" in nodes, "nodes")
        stage.equal(remote.do("nodes"), ["/plain", "/remote"], "the nodes that the laptop sees")
        stage.equal(limited.do("nodes"), ["/limited", "/plain"], "the nodes that the limited node sees")
        stage.equal([remote.do("servers", "/limited"), limited.do("servers", "/remote")], [0, 0], "the servers")
        said = ask(stage, robot, "why", "/cmd_vel")
        stage.check("/limited is limited to this computer" in said, f"`shoal why` says {said}")
        stage.check("does not carry nodes such as /limited" in bridge.errors(), f"the bridge logs {bridge.errors()}")
        stage.stop_bridges()
        stage.close()


@case("dds-limited-bridge")
def limited_bridge(stage: Stage) -> None:
    """A DDS bridge with the limit of a node carries that node as far as DDS would."""
    robot, laptop = computers(stage, is_on_dds=True)
    link = running_link(stage, robot, laptop)
    with_peer = LOCALHOST | {"ROS_STATIC_PEERS": link.address(laptop)}
    for variables, host in ((LOCALHOST, robot.with_foreign_nodes()), (with_peer, laptop)):
        start_bridge(stage, robot, variables=variables)
        ends = member(stage, robot, "limited", variables), member(stage, host, "other")
        exchange(*ends, "/cmd_vel", 10)
        for end in ends:
            end.program.kill()
        stage.stop_bridges()

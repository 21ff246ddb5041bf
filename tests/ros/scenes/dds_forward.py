"""`shoal bridge --dds --forward` connects DDS with the network of a Zenoh bridge."""
import itertools

from support.case import case

from .dds import LATCHED, Agent, connect, robot_and_laptop, running_link, send, start_bridge, why
from .stage import Stage


@case("dds-forward")
def forward(stage: Stage) -> None:
    """With --forward, the robot connects the laptop on DDS with a console that it reaches over Zenoh.

    Latched messages and calls cross. No message returns to DDS, and no late joiner gets an outdated value.
    """
    robot, laptop, _ = robot_and_laptop(stage)
    console = stage.host("console")
    stage.join(stage.link(robot, console))
    start_bridge(stage, robot, ["--forward"])
    agents = [Agent(stage, host, host.name) for host in (laptop, console)]
    for one, other in (agents, agents[::-1]):
        one.do("serve", f"/{one.name}/double")
        one.do("advertise", f"/{one.name}/state", LATCHED)
        one.do("publish", f"/{one.name}/state", 1, 2)
        other.do("subscribe", f"/{one.name}/state", LATCHED | {"depth": 10})
        other.expect([[2]], "received", f"/{one.name}/state")
        send(one, other, f"/{one.name}/state", 3)
        other.expect(8, "call", f"/{one.name}/double", 4, 5)
        other.expect(["/console", "/laptop"], "nodes")
    local = Agent(stage, robot, "robot")
    check_no_echo(local, agents[0])
    check_no_claim_about_the_network(local, agents[0])
    check_no_outdated_value(local, agents[0])
    stage.note("topics, latched messages, calls and nodes cross both bridges, and nothing returns")


def check_no_echo(local: Agent, remote: Agent) -> None:
    """The bridge does not return the messages of DDS publishers that leave before it has seen them."""
    connect(local, remote, "/brief", {})
    local.do("subscribe", "/brief", {})
    numbers = itertools.count()

    def have_some_crossed(got: list[list[int]]) -> bool:
        remote.do("flash", "/brief", *itertools.islice(numbers, 20))
        return len(got[0]) >= 20
    local.until(have_some_crossed, "received", "/brief")
    local.do("publish", "/brief", -1)
    remote.until(lambda got: -1 in got[0], "received", "/brief")
    (got,) = remote.do("received", "/brief")
    local.stage.check(len(got) == len(set(got)), f"the laptop has received {len(got) - len(set(got))} messages twice")


def check_no_claim_about_the_network(local: Agent, remote: Agent) -> None:
    """Two endpoints behind one bridge reach each other directly or not at all, so `why` cannot judge them."""
    connect(remote, local, "/own", {})
    remote.do("subscribe", "/own", {})
    local.do("advertise", "/own_probe", {})
    remote.do("subscribe", "/own_probe", {})
    local.expect(1, "matched", "/own_probe")
    send(remote, local, "/own", 1)
    local.stage.check("/laptop has taken" not in (said := why(local, "/own")), f"`why` says {said}")


def check_no_outdated_value(local: Agent, remote: Agent) -> None:
    """A late joiner does not get the latched value from the time when the topic last had a subscription."""
    connect(remote, local, "/mode", LATCHED)
    send(remote, local, "/mode", 1)
    local.do("unsubscribe_oldest", "/mode")
    remote.expect(0, "matched", "/mode")
    remote.do("publish", "/mode", 2)
    # The bridge has finished with the old subscription when a later one works.
    connect(remote, local, "/later", {})
    local.do("subscribe", "/mode", LATCHED | {"depth": 10})
    local.until(lambda got: 2 in got[0], "received", "/mode")
    local.stage.check(local.do("received", "/mode") == [[2]], "a late joiner has got an outdated value")


@case("dds-forward-twice")
def forward_twice(stage: Stage) -> None:
    """Two bridges that forward one node to the same DDS network say so."""
    robots, console = [stage.host("one"), stage.host("other")], stage.host("console")
    running_link(stage, *robots)
    links = [stage.link(robot, console) for robot in robots]
    stage.bridge(console, flags=[f"--listen={stage.address(link, console)}" for link in links])
    for robot, link in zip(robots, links):
        stage.bridge(robot, connect=link)
    bridges = [start_bridge(stage, robot, ["--forward"]) for robot in robots]
    Agent(stage, console, "console")
    for bridge in bridges:
        stage.wait(lambda: "its messages arrive twice" not in bridge.errors() and f"{bridge.log} has no warning")

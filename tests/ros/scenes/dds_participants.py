"""`shoal bridge --dds` spreads many nodes over several participants, and replaces participants while it runs."""
import time
from pathlib import Path

from support.case import Skip, case

from .dds import (
    LATCHED,
    Agent,
    connect,
    repeat_until_received,
    robot_and_laptop,
    running_link,
    send,
    start_bridge,
    wait_until_running,
)
from .stage import Stage

#: With the agent, these are enough nodes for three participants.
CROWD = 40

SERVER_PORT = 11811

#: Fast DDS resolves these names only when it creates a participant.
INTERFACES = """<profiles xmlns="http://www.eprosima.com/XMLSchemas/fastRTPS_Profiles">
<transport_descriptors><transport_descriptor><transport_id>listed</transport_id><type>UDPv4</type>
<interfaceWhiteList><interface>link1</interface><interface>link2</interface></interfaceWhiteList>
</transport_descriptor></transport_descriptors>
<participant profile_name="listed" is_default_profile="true"><rtps><useBuiltinTransports>false</useBuiltinTransports>
<userTransports><transport_id>listed</transport_id></userTransports></rtps></participant></profiles>"""


@case("dds-participants")
def several_and_replaced(stage: Stage) -> None:
    """42 nodes are in three participants, and each appears once.

    The participants are replaced for a new interface without a restart of the bridge. Topics and calls work again, and
    no old latched message reaches a volatile subscription.
    """
    robot, base_host, _ = robot_and_laptop(stage)
    profile = Path(stage.options.logs, "interfaces.xml")
    profile.write_text(INTERFACES)
    start_bridge(stage, robot, variables={"FASTRTPS_DEFAULT_PROFILES_FILE": str(profile)})
    first, base = Agent(stage, robot, "first"), Agent(stage, base_host, "base")
    connect(first, base, "/early", {})
    stage.node(robot, "crowd.stand", "robot", "nowhere", list(range(CROWD))).expect()
    stage.wait(lambda: (found := own_participants(base)) != 3 and f"the bridge has {found} participants")
    workers = stage.workers()

    last = Agent(stage, robot, "last")
    last.do("advertise", "/arm", LATCHED)
    last.do("publish", "/arm", -1)
    last.do("serve", "/double")
    base.expect(2, "call", "/double", 1, 1)
    base.do("subscribe", "/arm", {})
    last.expect(1, "matched", "/arm")
    send(last, base, "/arm", 1)
    # Both ends of this topic are local, and it is on DDS too.
    last.do("subscribe", "/early", {})
    first.expect(2, "matched", "/early")
    send(first, base, "/early", 1, 2)
    names = sorted(["/base", "/first", "/last", *(f"/robot/node_{number}" for number in range(CROWD))])
    base.expect(names, "nodes")

    laptop_host = stage.host("laptop", foreign=True)
    running_link(stage, robot, laptop_host)
    laptop = Agent(stage, laptop_host, "laptop")
    laptop.do("subscribe", "/arm", LATCHED)
    laptop.expect([[1]], "received", "/arm")
    repeat_until_received(last, base, "/arm", 2)
    repeat_until_received(first, base, "/early", 3)
    for remote in (base, laptop):
        remote.expect(4, "call", "/double", 2, 1)
    base.expect(names, "nodes")
    (commands,), (early,) = base.do("received", "/arm"), last.do("received", "/early")
    stage.check(commands[:2] == [1, 2], f"the volatile subscription has received {commands}")
    stage.check(early[:3] == [1, 2, 3], f"the local subscription has received {early}")
    stage.check(stage.workers() == workers, "the bridge has restarted")
    stage.note("three participants show each node once, and their replacements use a new interface")


def own_participants(remote: Agent) -> int:
    """Each participant of the bridge has a hidden node."""
    return sum(name.startswith("_shoal_bridge_dds") for name in remote.do("hidden_nodes"))


@case("dds-server")
def discovery_server(stage: Stage) -> None:
    """A discovery server is killed and started again, twice. New nodes meet each time, and old ones stay connected."""
    robot, laptop, link = robot_and_laptop(stage)
    program = Path(stage.options.dds_rmw).parents[1] / "bin/fast-discovery-server"
    if not program.exists():
        raise Skip(f"{program} is missing")
    address = link.address(laptop)
    variables = {"ROS_DISCOVERY_SERVER": f"{address}:{SERVER_PORT}"}
    line = ["sh", "-c", 'exec "$@" >&2', "sh", str(program), "-i", "0", "-l", address, "-p", str(SERVER_PORT)]
    bridge = start_bridge(stage, robot, variables=variables)
    routes: list[tuple[Agent, Agent, str]] = []
    for run in range(3):
        # The bridge shows this node before it can know of the restart.
        local = Agent(stage, robot, f"local{run}")
        local.do("advertise", "/early", {})
        server = stage.start(laptop, "server", line)
        stage.wait(lambda: (count := bridge.errors().count("discovery server")) < run and f"{count} warnings")
        old_routes = list(routes)
        remote = Agent(stage, laptop, f"remote{run}", variables)
        for publisher, subscriber in ((local, remote), (remote, local)):
            topic = f"/{publisher.name}/{subscriber.name}"
            connect(publisher, subscriber, topic, {})
            repeat_until_received(publisher, subscriber, topic, run)
            routes.append((publisher, subscriber, topic))
        for route in old_routes:
            repeat_until_received(*route, run)
        server.kill()
    stage.note("after two restarts of the server, new nodes meet and old ones stay connected")


@case("dds-replugged")
def replugged_adapter(stage: Stage) -> None:
    """The robot's network adapter goes, and returns with its address. A new DDS node has to find the robot."""
    robot, laptop, link = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local = Agent(stage, robot, "local")
    connect(local, Agent(stage, laptop, "before"), "/before", {})
    robot.configure(f"ip link delete dev {link.device}")
    # The bridge looks at its interfaces before it writes a status.
    unplugged = time.time()
    stage.wait(lambda: stage.status(robot)[0]["time"] < unplugged + 1 and "the status is old")
    link.plug()
    wait_until_running(stage, link)
    after = Agent(stage, laptop, "after")
    connect(local, after, "/after", {})
    repeat_until_received(local, after, "/after", 1)

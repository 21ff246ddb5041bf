"""Endpoints come and go while `shoal bridge --dds` serves others of the same name."""
import time
from pathlib import Path

from support.case import case

from .dds import LATCHED, Agent, connect, repeat_until_received, robot_and_laptop, send, start_bridge
from .network import Link
from .stage import Stage

MAP = 2_000_000

#: The age limit of commands, in seconds.
MAX_AGE = 0.5

SHORT_LEASE = """<profiles xmlns="http://www.eprosima.com/XMLSchemas/fastRTPS_Profiles">
<participant profile_name="short" is_default_profile="true"><rtps><builtin><discovery_config>
<leaseDuration><sec>6</sec></leaseDuration><leaseAnnouncement><sec>1</sec></leaseAnnouncement>
</discovery_config></builtin></rtps></participant></profiles>"""


@case("dds-changes")
def endpoints_come_and_go(stage: Stage) -> None:
    """A respawned server answers a call, and a topic changes its type.

    A map crosses once for three subscriptions, a deep subscription loses nothing next to a shallow one, and `max-age`
    holds for latched messages.
    """
    robot, laptop, link = robot_and_laptop(stage)
    start_bridge(stage, robot, ["--topic", f"/command,max-age={MAX_AGE}"])
    local, remote = Agent(stage, robot, "robot"), Agent(stage, laptop, "laptop")
    check_respawned_server(local, remote)
    check_respawned_server(remote, local)
    check_changed_type(local, remote)
    check_map_crosses_once(local, remote, link)
    check_shallow_neighbour(local, remote, link)
    check_old_command(local, remote)
    check_filter(local, remote)
    check_filter(remote, local)
    stage.note("a respawned server, a changed type, a map for three subscriptions, two depths, an old command, filters")


@case("dds-last-message")
def last_message(stage: Stage) -> None:
    """The bridge logs the last message of an ended publisher as lost if its reader's lease ends before it arrives."""
    robot, laptop, link = robot_and_laptop(stage)
    profile = Path(stage.options.logs, "lease.xml")
    profile.write_text(SHORT_LEASE)
    bridge = start_bridge(stage, robot)
    local = Agent(stage, robot, "robot")
    remote = Agent(stage, laptop, "laptop", {"FASTRTPS_DEFAULT_PROFILES_FILE": str(profile)})
    for topic in ("/delivered", "/lost"):
        connect(local, remote, topic, {})
        send(local, remote, topic, 1)
    local.expect(True, "is_flushed", "/delivered")
    link.cut()
    local.do("publish", "/lost", 2)
    for topic in ("/delivered", "/lost"):
        local.do("unadvertise", topic)
    stage.wait(lambda: '"/lost": the last messages' not in bridge.errors() and "the bridge does not log the loss")
    stage.check("/delivered" not in bridge.errors(), "the bridge has logged a topic that lost nothing")


def check_respawned_server(server: Agent, client: Agent) -> None:
    """A call gets its response although the server's predecessor leaves the graph meanwhile."""
    name = f"/{server.name}/slow"
    for count in (1, 2):
        server.do("offer", name)
        client.expect(count, "servers", name)
    client.expect(True, "begin_call", name)
    server.expect(True, "hold_request", name)
    server.do("withdraw_oldest", name)
    client.expect(1, "servers", name)
    server.do("respond", name, 5)
    client.expect(5, "response", name)


def check_changed_type(local: Agent, remote: Agent) -> None:
    """A publisher crosses, with its history, as soon as the publisher of another type has left its topic."""
    local.do("publish_bytes", "/changed", 100)
    remote.until(lambda topics: "/changed" in topics, "topics")
    successor = Agent(local.stage, local.host, "successor")
    successor.do("advertise", "/changed", LATCHED)
    remote.do("subscribe", "/changed", LATCHED | {"depth": 10})
    successor.expect(1, "matched", "/changed")
    successor.do("publish", "/changed", 1, 2)
    # The bridge has handled the successor's first publisher when a later one crosses.
    connect(successor, remote, "/later", {})
    send(successor, remote, "/later", 1)
    local.do("unadvertise", "/changed")
    remote.expect([[2]], "received", "/changed")
    send(successor, remote, "/changed", 3)


def check_map_crosses_once(local: Agent, remote: Agent, link: Link) -> None:
    """Late joiners get a large latched message from the bridge, and still get new ones without the first joiner."""
    remote.do("publish_bytes", "/map", MAP, LATCHED)
    local.do("watch", "/map", LATCHED)
    local.expect([[MAP]], "received", "/map")
    remote.expect(True, "is_acknowledged", "/map")
    before = link.carried()
    for count, depth in ((2, 1), (3, 5)):
        local.do("watch", "/map", LATCHED | {"depth": depth})
        local.expect([[MAP]] * count, "received", "/map")
        remote.expect(count, "matched", "/map")
    remote.expect(True, "is_acknowledged", "/map")
    copies = (link.carried() - before) / MAP
    local.stage.check(copies < 0.5, f"the map has crossed {copies:.1f} more times for two late joiners")
    local.do("unsubscribe_oldest", "/map")
    remote.until(lambda count: count < 3, "matched", "/map")
    remote.do("publish_bytes", "/map", 100)
    local.expect([[MAP, 100]] * 2, "received", "/map")


def check_shallow_neighbour(local: Agent, remote: Agent, link: Link) -> None:
    """A deep subscription gets the messages that DDS sends again, although an older subscription has a depth of 1."""
    remote.do("advertise", "/depths", {})
    for count, depth in ((1, 1), (2, 1000)):
        local.do("subscribe", "/depths", {"depth": depth})
        remote.expect(count, "matched", "/depths")
    remote.do("publish", "/depths", 0)
    local.expect([[0], [0]], "received", "/depths")
    link.cut()
    remote.do("publish", "/depths", *range(1, 10))
    link.mend()
    remote.do("publish", "/depths", *range(10, 20))
    local.until(lambda got: 19 in got[1], "received", "/depths")
    got = local.do("received", "/depths")[1]
    local.stage.check(got == list(range(20)), f"the deep subscription has received {got}")


def check_old_command(local: Agent, remote: Agent) -> None:
    """Neither the first subscription nor a later one gets a latched command that is older than `max-age`."""
    remote.do("advertise", "/command", {"latched": True})
    remote.do("publish", "/command", 0)
    for count in (1, 2):
        time.sleep(2 * MAX_AGE)
        local.do("subscribe", "/command", {"latched": True})

        def has_new_command(got: list[list[int]], number: int = count) -> bool:
            if remote.do("matched", "/command") == number and remote.do("is_acknowledged", "/command"):
                remote.do("publish", "/command", number)
            return number in got[-1]
        local.until(has_new_command, "received", "/command")
        got = local.do("received", "/command")[-1]
        local.stage.check(set(got) == {count}, f"subscription {count} has received the commands {got}")


def check_filter(publisher: Agent, subscriber: Agent) -> None:
    """A subscription of depth 1 gets the one message of each burst that its filter accepts."""
    for reliable in (True, False):
        topic = f"/{publisher.name}/orders_{reliable}"
        subscriber.do("subscribe", topic, {"depth": 1, "reliable": reliable})
        if not subscriber.do("set_filter", topic, "data >= 100"):
            return
        publisher.do("advertise", topic, {"depth": 30})
        repeat_until_received(publisher, subscriber, topic, 100)
        for order in range(101, 106):
            publisher.do("publish", topic, order, *range(29))

            def has_order(got: list[list[int]], number: int = order) -> bool:
                return got[0][-1] == number
            subscriber.until(has_order, "received", topic)

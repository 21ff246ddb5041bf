"""`shoal bridge --dds` behind a router with a slow or lossy link, which the robot's sockets do not show."""
from typing import Any

from support.case import case

from .dds import DOMAIN, LATCHED, Agent, connect, running_link, send, start_bridge, why
from .network import Host, Link
from .router import Conditions
from .stage import Stage

MAP = 4_000_000
IMAGE = 100_000
CAMERA = {"depth": 5}


@case("dds-router")
def behind_a_router(stage: Stage) -> None:
    """Best-effort commands do not wait for a reliable logger, and a map passes a short queue without a flood.

    Unacknowledged messages do not count as delivered, and `shoal why` reports them. Images arrive from a camera that is
    too fast. The status names TCP and shared memory.
    """
    stage.options.rmw = stage.options.dds_rmw
    stage.domain = DOMAIN
    robot, laptop = stage.host("robot"), stage.host("laptop", foreign=True)
    link = stage.link(robot, laptop, Conditions())
    # Fast DDS also sends to this address of the laptop, as to that of a Docker network.
    running_link(stage, laptop, stage.host("container"))
    start_bridge(stage, robot)
    local, remote = Agent(stage, robot, "robot"), Agent(stage, laptop, "laptop")
    check_logger(local, remote, link)
    check_best_effort_viewer(local, remote)
    check_map(local, remote, link)
    check_blind_viewer(local, remote, link)
    check_overload(local, remote, link)
    check_caveats(stage)
    stage.note("commands beside a logger, a map, a viewer that gets nothing, a camera that is too fast, caveats")


def most_losses(stage: Stage, host: Host, topic: str) -> int:
    counts = [it for status in stage.status(host) for it in status["topics"] if it["name"] == topic]
    return sum(it["dropped"] + it["unknown"] for it in counts)


def check_best_effort_viewer(local: Agent, remote: Agent) -> None:
    """`shoal why` says that it cannot see what a best-effort reader loses."""
    remote.do("watch", "/scan", {"reliable": False})
    wait_for_images(local, remote, "/scan", 100, 1)

    def missing() -> str:
        local.do("publish_bytes", "/scan", 100, CAMERA)
        answer = why(local, "/scan")
        return "" if "does not confirm best-effort messages" in answer else f"`shoal why` answers {answer}"
    local.stage.wait(missing)


def check_logger(local: Agent, remote: Agent, link: Link) -> None:
    """A best-effort subscription does not wait for the message that a reliable one lacks."""
    remote.do("advertise", "/cmd_vel", {})
    for reliable in (False, True):
        local.do("subscribe", "/cmd_vel", {"reliable": reliable})
    remote.expect(2, "matched", "/cmd_vel")

    def have_both_received(received: list[list[int]]) -> bool:
        remote.do("publish", "/cmd_vel", 0)
        return all(received)
    local.until(have_both_received, "received", "/cmd_vel")
    # The robot's requests for message 1 do not arrive either.
    link.cut()
    remote.do("publish", "/cmd_vel", 1)
    # The router answers after it has passed on what it had got.
    link.set_conditions(Conditions())
    link.mend([local.host])
    remote.do("publish", "/cmd_vel", 2)
    local.until(lambda received: received[0][-1] == 2, "received", "/cmd_vel")
    link.mend([remote.host])
    remote.do("publish", "/cmd_vel", 3)
    local.until(lambda received: all(got[-1] == 3 for got in received), "received", "/cmd_vel")
    commands = [[number for number in got if number] for got in local.do("received", "/cmd_vel")]
    local.stage.equal(commands, [[2, 3], [1, 2, 3]], "the commands of the base and of the logger")


def check_map(local: Agent, remote: Agent, link: Link) -> None:
    """A map passes a short queue, and its retransmissions do not flood the router."""
    link.set_conditions(Conditions(megabits=20, queue_bytes=60_000))
    local.do("publish_bytes", "/map", MAP, LATCHED)
    local.host.count_sent_bytes()
    remote.do("watch", "/map", LATCHED)
    remote.expect([[MAP]], "received", "/map")
    copies = local.host.sent_bytes() / MAP
    local.stage.check(copies < 20, f"the robot has sent the map {copies:.0f} times")


def check_blind_viewer(local: Agent, remote: Agent, link: Link) -> None:
    """A message that a reliable reader has not acknowledged is not delivered."""
    stage = local.stage
    connect(local, remote, "/state", {})
    send(local, remote, "/state", 1)
    local.expect(True, "is_flushed", "/state")
    link.cut()
    local.do("publish", "/state", 2)
    stage.check(not local.do("is_flushed", "/state"), "a message counts as acknowledged while the link is cut")
    link.mend()
    local.expect(True, "is_flushed", "/state")
    stage.equal(most_losses(stage, local.host, "/state"), 0, "the lost messages of a topic that is complete")

    remote.do("watch", "/depth", CAMERA)
    wait_for_images(local, remote, "/depth", 100, 1)
    # No fragment fits into this queue.
    link.set_conditions(Conditions(megabits=20, queue_bytes=1000))

    def missing() -> str:
        local.do("publish_bytes", "/depth", 20_000)
        answer = why(local, "/depth")
        return "" if "lost messages" in answer and not answer.startswith("Yes") else f"`shoal why` answers {answer}"
    for _ in range(10):
        local.do("publish_bytes", "/depth", 20_000)
    stage.wait(missing)
    stage.wait(lambda: not most_losses(stage, local.host, "/depth") and "the status counts no lost image")
    remote.do("unsubscribe_oldest", "/depth")


def wait_for_images(local: Agent, remote: Agent, topic: str, size: int, count: int) -> None:
    """Keeps publishing three images for each step of the wait."""
    def have_arrived(received: list[list[int]]) -> bool:
        for _ in range(3):
            local.do("publish_bytes", topic, size, CAMERA)
        return received[0].count(size) >= count
    remote.until(have_arrived, "received", topic)


def check_overload(local: Agent, remote: Agent, link: Link) -> None:
    """Images arrive although the camera is several times too fast, and each of them overflows the queue."""
    link.set_conditions(Conditions())
    remote.do("watch", "/image", CAMERA)
    wait_for_images(local, remote, "/image", 100, 1)
    link.set_conditions(Conditions(megabits=5, queue_bytes=60_000))
    wait_for_images(local, remote, "/image", IMAGE, 5)


def check_caveats(stage: Stage) -> None:
    """The bridge names the transports that bypass its queues, and then protects peers of ROS 2 Humble."""
    def caveats(transports: str, *flags: str) -> Any:
        host = stage.host(transports)
        bridge = start_bridge(stage, host, flags, {"FASTDDS_BUILTIN_TRANSPORTS": transports})
        stage.wait(lambda: not stage.status(host) and "the bridge has no status")
        status = stage.status(host)[0]["dds"]
        named = status.get("caveats", [])
        stage.equal(status["humble"], bool(transports) and not flags, f"Humble's form with {transports} {flags}")
        stage.check(all(caveat in bridge.errors() for caveat in named), f"the log lacks one of {named}")
        return [word for word in ("TCP", "shared memory", "not tested") if any(word in caveat for caveat in named)]

    found = [caveats(transports) for transports in ("", "DEFAULT", "LARGE_DATA")]
    stage.equal(found, [[], ["shared memory"], ["TCP", "shared memory"]], "the caveats of three transports")
    caveats("DEFAULT", "--humble=false")

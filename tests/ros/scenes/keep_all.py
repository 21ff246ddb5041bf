"""Reliable KEEP_ALL loses nothing through a bridge: the publisher waits, as on DDS."""
from support.case import case

from .dds import DOMAIN, running_link, start_bridge
from .network import Host, Link
from .stage import Stage

#: More than the robot's memory, a DDS reader and a DDS writer hold together.
COUNT = 13_000
SIZE = 16_000
ROBOT_SHM = "64m"


def flood(stage: Stage, topic: str, source: Host, sink: Host, outage: Link | None = None) -> None:
    """The subscriber takes nothing, and the link `outage` is down, until the publisher has to wait."""
    sender, receiver = stage.node(source, "flood.send", topic, SIZE), stage.node(sink, "flood.receive", topic)
    receiver.expect()
    if outage:
        outage.cut()
    before_wait = sender.ask(COUNT)
    if outage:
        outage.mend()
    arrived = receiver.ask(COUNT)
    stage.say(f"{topic}: the publisher has waited after {before_wait} messages, and {arrived} have arrived in order")
    stage.check(before_wait < COUNT or arrived < COUNT, f"{topic}: the publisher never had to wait")
    if stage.check(arrived == COUNT, f"{topic}: of {COUNT} messages of the {source.name}, number {arrived} is lost"):
        stage.check(sender.expect(), f"{topic}: the messages are not acknowledged")
    sender.kill()
    receiver.kill()


def flood_both_ways(stage: Stage, robot: Host, laptop: Host, link: Link) -> None:
    flood(stage, "log", robot, laptop, link)
    flood(stage, "orders", laptop, robot)


@case("dds-keep-all")
def through_dds(stage: Stage) -> None:
    """Both directions, with an outage and with a subscriber that pauses."""
    stage.options.rmw, stage.domain = stage.options.dds_rmw, DOMAIN
    robot, laptop = stage.host("robot", shm_size=ROBOT_SHM), stage.host("laptop", foreign=True)
    link = running_link(stage, robot, laptop)
    start_bridge(stage, robot)
    flood_both_ways(stage, robot, laptop, link)


@case("zenoh-keep-all")
def through_zenoh(stage: Stage) -> None:
    """The same between two Zenoh bridges."""
    robot, laptop = stage.host("robot", shm_size=ROBOT_SHM), stage.host("laptop", shm_size=ROBOT_SHM)
    link = running_link(stage, robot, laptop)
    stage.join(link)
    flood_both_ways(stage, robot, laptop, link)

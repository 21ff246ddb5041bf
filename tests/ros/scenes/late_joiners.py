"""What a late joiner behind a bridge counts as lost."""
from pathlib import Path

from support.case import case

from .dds import LATCHED, Agent, robot_and_laptop, start_bridge
from .network import Host
from .stage import Stage


def check_bounded_joiner(stage: Stage, publishing: Host, subscribing: Host) -> None:
    config = Path(stage.work, "bounds.toml")
    config.write_text('[topics."/log"]\nmessages = 5\nwhen-behind = "shed"\n')
    talker = Agent(stage, publishing, "talker")
    joiner = Agent(stage, subscribing, "joiner", {"SHOAL_CONFIG": str(config)})
    qos = LATCHED | {"depth": 200}
    talker.do("advertise", "/log", qos)
    talker.do("publish", "/log", *range(200))
    joiner.expect(1, "publishers_of", "/log")
    joiner.do("subscribe", "/log", qos)
    joiner.until(lambda received: 199 in received[0], "received", "/log")
    lost = joiner.do("lost", "/log")
    stage.check(not lost, f"the late joiner counts {lost} messages of the history as lost")


@case("bounded-joiner")
def bounded_joiner(stage: Stage) -> None:
    """A late joiner behind a Zenoh bridge counts no loss for the history beyond its bounds."""
    robot, laptop = stage.host("robot"), stage.host("laptop")
    stage.join(stage.link(robot, laptop))
    check_bounded_joiner(stage, robot, laptop)


@case("dds-bounded-joiner")
def dds_bounded_joiner(stage: Stage) -> None:
    """A late joiner behind a DDS bridge counts no loss for the history beyond its bounds."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    check_bounded_joiner(stage, laptop, robot)


@case("dds-forwarded-joiners")
def forwarded_joiners(stage: Stage) -> None:
    """A forwarding bridge keeps 100 of 150 latched messages. Each late joiner counts the others once.

    The late joiners are on the bridge's computer, and behind a Zenoh bridge.
    """
    robot, laptop, _ = robot_and_laptop(stage)
    console = stage.host("console")
    stage.join(stage.link(robot, console))
    start_bridge(stage, robot, ["--forward"])
    talker = Agent(stage, laptop, "talker")
    qos = LATCHED | {"depth": 150}
    talker.do("advertise", "/log", qos)
    talker.do("publish", "/log", *range(150))
    joiners = []
    for index, host in enumerate([robot] * 3 + [console] * 3):
        joiner = Agent(stage, host, f"joiner{index}")
        joiner.do("subscribe", "/log", qos)
        joiner.until(lambda received: 149 in received[0], "received", "/log")
        missed = 150 - len(joiner.do("received", "/log")[0])
        joiner.until(missed.__le__, "lost", "/log")
        joiners.append((joiner, missed))
    # A count that is too high may come later than the right one, but not later than the next message.
    talker.do("publish", "/log", 150)
    for joiner, missed in joiners:
        joiner.until(lambda received: 150 in received[0], "received", "/log")
        lost = joiner.do("lost", "/log")
        stage.check(lost == missed, f"{joiner.name} has missed {missed} messages, but counts {lost} as lost")

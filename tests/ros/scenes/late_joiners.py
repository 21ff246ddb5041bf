"""What a late joiner behind a bridge counts as lost. Each scene shows an expected failure."""
import time
from pathlib import Path

from support.case import case
from support.expected_failures import EXPECTED_FAILURES

from .dds import LATCHED, Agent, robot_and_laptop, start_bridge
from .stage import Stage


@case("bounded-joiner")
def bounded_joiner(stage: Stage) -> None:
    """A late joiner counts no loss for the history beyond its bounds."""
    robot, laptop = stage.host("robot"), stage.host("laptop")
    stage.join(stage.link(robot, laptop))
    config = Path(stage.work, "bounds.toml")
    config.write_text('[topics."/log"]\nmessages = 5\nwhen-behind = "shed"\n')
    talker, joiner = Agent(stage, robot, "talker"), Agent(stage, laptop, "joiner", {"SHOAL_CONFIG": str(config)})
    qos = LATCHED | {"depth": 200}
    talker.do("advertise", "/log", qos)
    talker.do("publish", "/log", *range(200))
    joiner.expect(1, "publishers_of", "/log")
    joiner.do("subscribe", "/log", qos)
    joiner.until(lambda received: 199 in received[0], "received", "/log")
    lost = joiner.do("lost", "/log")
    stage.check(not lost, f"the late joiner counts {lost} messages of the history as lost")
    stage.wrong = EXPECTED_FAILURES.judge("hosts bounded-joiner", stage.wrong)


@case("dds-forwarded-joiners")
def forwarded_joiners(stage: Stage) -> None:
    """A forwarding bridge keeps 100 of 150 latched messages. Each late joiner counts the other 50 once."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot, ["--forward"])
    talker, joiner = Agent(stage, laptop, "talker"), Agent(stage, robot, "joiner")
    qos = LATCHED | {"depth": 150}
    talker.do("advertise", "/log", qos)
    talker.do("publish", "/log", *range(150))
    for _ in range(3):
        joiner.do("subscribe", "/log", qos)
        joiner.until(lambda received: 149 in received[-1], "received", "/log")
        missed = 150 - len(joiner.do("received", "/log")[-1])
        joiner.until(missed.__le__, "lost", "/log")
    # A count that is too high may come later than the right one.
    time.sleep(2)
    lost = joiner.do("lost", "/log")
    stage.check(lost == missed, f"the third late joiner has missed {missed} messages, but counts {lost} as lost")
    stage.wrong = EXPECTED_FAILURES.judge("hosts dds-forwarded-joiners", stage.wrong)

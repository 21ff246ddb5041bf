"""The messages of the DDS bridge arrive, and their acknowledgements are late."""
from support.case import case

from .dds import Agent, connect, robot_and_laptop, send, start_bridge, why
from .stage import Stage

MESSAGES = 6


@case("dds-late-acks")
def late_acknowledgements(stage: Stage) -> None:
    """Without acknowledgements, the bridge counts no message as lost, and the publisher's wait for them times out."""
    def count(key: str) -> int:
        topics = [topic for status in stage.status(robot) for topic in status["topics"]]
        return sum(topic[key] for topic in topics if topic["name"] == "/pose")

    robot, laptop, link = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local, remote = Agent(stage, robot, "local"), Agent(stage, laptop, "remote")
    connect(local, remote, "/pose", {"depth": 2})
    send(local, remote, "/pose", 1)
    local.expect(True, "is_flushed", "/pose")
    link.cut([robot])
    for number in range(2, MESSAGES):
        send(local, remote, "/pose", number)
    stage.wait(lambda: not count("unknown") and "the bridge does not report the unacknowledged messages")
    stage.check(not local.do("is_acknowledged", "/pose"), "wait_for_all_acked succeeds without acknowledgements")
    link.mend([robot])
    send(local, remote, "/pose", MESSAGES)
    local.expect(True, "is_acknowledged", "/pose")
    stage.wait(lambda: count("messages") < MESSAGES and "the status lacks some messages")
    dropped = count("dropped")
    stage.check(not dropped, f"every message has arrived, but the bridge counts {dropped} as lost")


@case("dds-departed-reader")
def departed_reader(stage: Stage) -> None:
    """`why` reports the possible losses of a viewer that hangs, but only until that viewer has left."""
    def is_reported() -> bool:
        return "possibly lost" in why(local, "/pose")

    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    local, logger, viewer = Agent(stage, robot, "local"), Agent(stage, laptop, "logger"), Agent(stage, laptop, "viewer")
    connect(local, logger, "/pose", {"depth": 2})
    viewer.do("subscribe", "/pose", {"depth": 2})
    local.expect(2, "matched", "/pose")
    send(local, viewer, "/pose", 1)
    logger.expect([[1]], "received", "/pose")
    viewer.program.stop()
    for number in range(2, MESSAGES):
        send(local, logger, "/pose", number)
    stage.wait(lambda: not is_reported() and "`why` does not report the viewer that hangs")
    viewer.program.kill()
    stage.wait(lambda: is_reported() and "`why` still reports the viewer that has left")

"""The messages of the DDS bridge arrive, and their acknowledgements are late."""
import contextlib

from support.case import case
from support.expected_failures import EXPECTED_FAILURES
from support.timing import wait

from .dds import Agent, connect, robot_and_laptop, send, start_bridge
from .stage import Stage

MESSAGES = 6

#: The acknowledgements are dropped for at most this many seconds, which is half of a DDS lease.
LONGEST_OUTAGE = 10


@case("dds-late-acks")
def late_acknowledgements(stage: Stage) -> None:
    """The bridge counts no message as lost that its reader has received."""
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
    with contextlib.suppress(TimeoutError):
        wait(lambda: not count("dropped"), LONGEST_OUTAGE, pauses=(0.2, 0.2))
    link.mend([robot])
    send(local, remote, "/pose", MESSAGES)
    stage.wait(lambda: count("messages") < MESSAGES and "the status lacks some messages")
    dropped = count("dropped")
    stage.check(not dropped, f"every message has arrived, but the bridge counts {dropped} as lost")
    stage.wrong = EXPECTED_FAILURES.judge("hosts dds-late-acks", stage.wrong)

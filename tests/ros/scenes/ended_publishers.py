"""Ended publishers in a small /dev/shm. The container test and the combinations meet these cases only by chance."""
import contextlib
import os
import shutil
import signal
from collections.abc import Iterator

from support import system
from support.case import case
from support.timing import wait

from .dds import LATCHED, Agent, connect, robot_and_laptop, send, start_bridge, why
from .network import Host
from .stage import Stage, resident_memory

MAP = 40_000_000


@case("ended-publishers", cores=1)
def ended_publishers(stage: Stage) -> None:
    """A subscription counts exactly the messages that it has missed, also if it has read from dropped publishers."""
    # This size has room for 100 ended publishers.
    host = Host("robot", foreign=False, shm_size="16m")
    stage.hosts.append(host)
    missed, lost = stage.node(host, "ended.miss_messages", 40, 200).expect()
    stage.check(missed > 40, f"only {missed} messages were dropped")
    stage.check(lost >= missed, f"the subscription has missed {missed} messages, but counts only {lost} as lost")
    stage.check(lost <= missed, f"the subscription counts {lost - missed} more messages as lost than it has missed")
    stage.note(f"{missed} messages missed, {lost} counted as lost")


@contextlib.contextmanager
def stalled_bridge(stage: Stage, host: Host) -> Iterator[None]:
    """The bridge of the host gets no CPU time. Neither does its supervisor, which would replace it after 6 s."""
    [status] = stage.status(host)
    processes = [status["pid"], status["worker_pid"]]
    for pid in processes:
        os.kill(pid, signal.SIGSTOP)
        system.wait_for_state(pid, "T")
    yield
    for pid in reversed(processes):
        os.kill(pid, signal.SIGCONT)


@case("ended-behind-bridge", cores=1)
def ended_behind_bridge(stage: Stage) -> None:
    """A bridge, `why` and the remote subscription count the messages of publishers that the bridge never read."""
    end_publishers_during_stall(stage, stalled="robot")


@case("ended-before-answer", cores=1)
def ended_before_answer(stage: Stage) -> None:
    """The same holds for publishers that the bridge has seen, and that are dropped before the other bridge answers."""
    end_publishers_during_stall(stage, stalled="laptop")


def end_publishers_during_stall(stage: Stage, stalled: str) -> None:
    def dropped() -> int:
        return sum(topic["dropped"] for topic in stage.status(robot)[0]["topics"] if topic["name"] == "/events")

    robot = Host("robot", foreign=False, shm_size="16m")
    stage.hosts.append(robot)
    laptop = stage.host("laptop")
    stage.join(stage.link(robot, laptop))
    talker, listener = Agent(stage, robot, "talker"), Agent(stage, laptop, "listener")
    listener.do("subscribe", "/events", {})
    talker.do("advertise", "/events", {})
    talker.expect(1, "matched", "/events")
    send(talker, listener, "/events", 0)
    numbers = range(1, 201)
    with stalled_bridge(stage, robot if stalled == "robot" else laptop):
        for number in numbers:
            talker.do("flash", "/events", number)
    listener.until(lambda received: numbers[-1] in received[0], "received", "/events")
    # The bridge has caught up when the proxies of the ended publishers are gone.
    listener.expect(1, "publishers_of", "/events")
    talker.do("publish", "/events", -1)
    listener.until(lambda received: -1 in received[0], "received", "/events")
    missed = len(set(numbers) - set(listener.do("received", "/events")[0]))
    stage.check(missed > 0, "no publisher was dropped")
    stage.wait(lambda: dropped() < missed and f"{missed} messages are missing, but the bridge counts {dropped()}")
    stage.equal(dropped(), missed, "the messages that the bridge counts as dropped")
    lost = listener.do("lost", "/events")
    stage.check(lost >= missed, f"the remote subscription has missed {missed} messages, but counts only {lost} as lost")
    stage.check(lost <= missed, f"the remote subscription counts {lost - missed} more messages than it has missed")
    answer = why(talker, "/events")
    expected = f"lost messages (at least {missed} so far): too many of their publishers have ended"
    stage.check(expected in answer, f"after {missed} losses, why answers {answer}")


@case("dds-ended-while-waiting", cores=1)
def ended_while_waiting(stage: Stage) -> None:
    """The DDS bridge names the cause if publishers are dropped while their messages wait for a rate limit."""
    robot, laptop, _ = robot_and_laptop(stage)
    robot.configure("mount -o remount,size=16m /dev/shm")
    start_bridge(stage, robot, ["--topic", "/events,rate=2,congestion=block"])
    talker, listener = Agent(stage, robot, "talker"), Agent(stage, laptop, "listener")
    connect(talker, listener, "/events", {})
    for number in range(200):
        talker.do("flash", "/events", number)

    def missing() -> str:
        answer = why(talker, "/events")
        return "" if "too many of their publishers have ended" in answer else f"`shoal why` answers {answer}"
    stage.wait(missing)


@case("ended-stream")
def ended_stream(stage: Stage) -> None:
    """`shoal why` answers No if a publisher has ended after a stream, also if its subscription is remote."""
    def crossed() -> int:
        return sum(topic["messages"] for topic in stage.status(robot)[0]["topics"] if topic["name"] == "/events")

    robot, laptop = stage.host("robot"), stage.host("laptop")
    stage.join(stage.link(robot, laptop))
    talker, listener = Agent(stage, robot, "talker"), Agent(stage, laptop, "listener")
    connect(talker, listener, "/events", {})
    send(talker, listener, "/events", 0)
    talker.expect(True, "is_flushed", "/events")
    listener.program.stop()
    with stalled_bridge(stage, robot):
        talker.do("publish", "/events", *range(1, 12))
        talker.program.finish()
    stage.wait(lambda: crossed() < 12 and "the messages have not crossed")
    listener.program.resume()
    listener.expect([list(range(12))], "received", "/events")
    answer = why(talker, "/events")
    stage.check(answer.startswith("No"), f"after 12 messages, `shoal why` answers {answer}")


class FullRobot:
    """A robot with a DDS bridge and 64 MB of /dev/shm, in which a map server is killed while a lidar publishes."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.host, laptop, _ = robot_and_laptop(stage)
        self.host.configure("mount -o remount,size=64m /dev/shm")
        start_bridge(stage, self.host)
        self.server, self.lidar, self.mapper = (Agent(stage, self.host, name) for name in ("server", "lidar", "mapper"))
        self.mapper.do("watch", "/scan", {"depth": 10})
        self.lidar.do("publish_bytes", "/scan", 100, {"depth": 1})
        self.mapper.expect([[100]], "received", "/scan")
        self.server.do("publish_bytes", "/map", 100, LATCHED)
        # A viewer that comes and goes shows that the bridge has found the map.
        viewer = Agent(stage, laptop, "viewer")
        viewer.do("watch", "/map", LATCHED)
        viewer.expect([[100]], "received", "/map")
        viewer.do("unsubscribe_oldest", "/map")
        self.server.expect(0, "matched", "/map")

    def scan_beside_dead_map(self) -> int:
        """Returns how many scans were dropped. The subscription has to count them."""
        folder = f"/proc/{self.host.pid}/root/dev/shm"
        with open(f"{folder}/other-program", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(folder).free - 500_000)
        self.server.program.kill()
        self.mapper.program.stop()
        for _ in range(10):
            self.lidar.do("publish_bytes", "/scan", 150_000)
        self.mapper.program.resume()
        dropped = 10 - self.mapper.do("received", "/scan")[0].count(150_000)
        os.remove(f"{folder}/other-program")
        self.stage.equal(self.mapper.do("lost", "/scan"), dropped, "the messages that are counted as lost")
        return dropped


@case("dds-dead-map")
def dead_map(stage: Stage) -> None:
    """In a full /dev/shm, the map of a killed node that no node subscribes to gives way before live messages."""
    robot = FullRobot(stage)
    with stalled_bridge(stage, robot.host):
        robot.server.do("publish_bytes", "/map", MAP)
        stage.equal(robot.scan_beside_dead_map(), 0, "the live messages that were dropped for the map of a killed node")


@case("dds-half-copied-map")
def half_copied_map(stage: Stage) -> None:
    """No process evicts a map that a stopped bridge is reading (law 7). The resulting losses are counted exactly."""
    is_copying = False
    while not is_copying:
        stage.close()
        robot = FullRobot(stage)
        [worker] = stage.workers()
        with stalled_bridge(stage, robot.host):
            before = resident_memory(worker, "RssShmem")
            robot.server.do("publish_bytes", "/map", MAP)
            os.kill(worker, signal.SIGCONT)
            wait(lambda: resident_memory(worker, "RssShmem") < before + MAP / 20 and "the bridge does not read the map",
                 pauses=(0.0005, 0.0005))
            os.kill(worker, signal.SIGSTOP)
            for thread in os.listdir(f"/proc/{worker}/task"):
                system.wait_for_state(int(thread), "T")
            is_copying = MAP / 20 <= resident_memory(worker, "RssShmem") - before < 0.9 * MAP
            if is_copying:
                stage.check(robot.scan_beside_dead_map() > 0, "the memory was not full")

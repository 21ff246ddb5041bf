"""Ended publishers in a small /dev/shm. The container test and the combinations meet these cases only by chance."""
import contextlib
import os
import shutil
import signal
from collections.abc import Iterator

from support import system
from support.case import case
from support.expected_failures import EXPECTED_FAILURES

from .dds import LATCHED, Agent, robot_and_laptop, send, start_bridge
from .network import Host
from .stage import Stage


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
    """The bridge of the host gets no CPU time."""
    [status] = stage.status(host)
    os.kill(status["worker_pid"], signal.SIGSTOP)
    system.wait_for_state(status["worker_pid"], "T")
    yield
    os.kill(status["worker_pid"], signal.SIGCONT)


@case("ended-behind-bridge", cores=1)
def ended_behind_bridge(stage: Stage) -> None:
    """A remote subscription counts the messages of publishers that were dropped before a bridge read them."""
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
    with stalled_bridge(stage, robot):
        talker.do("flash", "/events", *numbers)
    listener.until(lambda received: numbers[-1] in received[0], "received", "/events")
    # The bridge has caught up when the proxies of the ended publishers are gone.
    listener.expect(1, "publishers_of", "/events")
    talker.do("publish", "/events", -1)
    listener.until(lambda received: -1 in received[0], "received", "/events")
    missed, lost = len(set(numbers) - set(listener.do("received", "/events")[0])), listener.do("lost", "/events")
    stage.check(missed > 0, "no publisher was dropped")
    stage.check(lost >= missed, f"the remote subscription has missed {missed} messages, but counts only {lost} as lost")
    stage.check(lost <= missed, f"the remote subscription counts {lost - missed} more messages than it has missed")
    stage.note(f"{missed} messages missed, {lost} counted as lost")
    stage.wrong = EXPECTED_FAILURES.judge("hosts ended-behind-bridge", stage.wrong)


@case("dds-dead-map")
def dead_map(stage: Stage) -> None:
    """In a full /dev/shm, the map of a killed node that no node subscribes to gives way before live messages."""
    robot, laptop, _ = robot_and_laptop(stage)
    robot.configure("mount -o remount,size=64m /dev/shm")
    start_bridge(stage, robot)
    server, lidar, mapper = (Agent(stage, robot, name) for name in ("server", "lidar", "mapper"))
    mapper.do("watch", "/scan", {"depth": 10})
    lidar.do("publish_bytes", "/scan", 100, {"depth": 1})
    mapper.expect([[100]], "received", "/scan")
    server.do("publish_bytes", "/map", 100, LATCHED)
    # A viewer that comes and goes shows that the bridge has found the map.
    viewer = Agent(stage, laptop, "viewer")
    viewer.do("watch", "/map", LATCHED)
    viewer.expect([[100]], "received", "/map")
    viewer.do("unsubscribe_oldest", "/map")
    server.expect(0, "matched", "/map")
    with stalled_bridge(stage, robot):
        server.do("publish_bytes", "/map", 40_000_000)
        folder = f"/proc/{robot.pid}/root/dev/shm"
        with open(f"{folder}/other-program", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(folder).free - 500_000)
        server.program.kill()
        for _ in range(10):
            lidar.do("publish_bytes", "/scan", 150_000)
        dropped = 10 - mapper.do("received", "/scan")[0].count(150_000)
        os.remove(f"{folder}/other-program")
    stage.check(not dropped, f"{dropped} of 10 live messages were dropped, and the map of a killed node was kept")

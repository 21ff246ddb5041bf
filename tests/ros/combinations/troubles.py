"""The troubles that do not depend on the kind of source and reader."""
import contextlib
import errno
import os
import shutil
import subprocess
import time
from typing import Iterator

from scenes.router import Conditions
from scenes.stage import resident_memory

from .bystander import Bystander
from .model import Fault
from .node import Node
from .world import LINK_TIMEOUT, World

#: An outage is long enough for a Zenoh bridge to give up its connection.
OUTAGE_SECONDS = LINK_TIMEOUT + 1.5

#: A bridge gets this long to run into a full file system.
FULL_SECONDS = 1.0

#: A slow link needs this long for a burst, but has at least 1 Mbit/s.
SLOW_SECONDS = 2

MAP_SIZE = 40_000_000

FRAME_SIZE = 1_000_000

#: How many frames are more than a publisher keeps for a reliable KEEP_ALL subscription, by the size of /dev/shm.
TOO_MANY_FRAMES = {"64MB": 70, "docker": 300, "ample": 300}

#: The messages of a deep history have this many bytes in all, and one of these sizes.
HISTORY_BYTES = 70_000_000
KEYFRAME_SIZES = [3000, 20_000]


@contextlib.contextmanager
def around_burst(world: World, bystander: Bystander, burst_bytes: int) -> Iterator[None]:
    """Makes the trouble of the combination last while a burst is sent, and checks the unrelated topics."""
    trouble = world.combination.trouble
    if trouble == "outage":
        world.links[-1].cut()
        yield
        bystander.talk()
        time.sleep(OUTAGE_SECONDS)
        world.links[-1].mend()
    elif trouble == "restarted-bridge":
        restart = world.kill_bridge()
        yield
        bystander.talk()
        restart()
    elif trouble == "full-memory":
        with full_memory(world):
            yield
            time.sleep(FULL_SECONDS if world.links else 0)
    elif trouble == "dead-map":
        server = start_map_server(world)
        with full_memory(world):
            # The test makes no graph query before the burst has been sent. A query would free the map.
            server.kill()
            yield
            bystander.talk()
    elif trouble == "slow-link":
        with slow_link(world, 1 + burst_bytes * 8 // SLOW_SECONDS // 1_000_000):
            yield
            bystander.talk()
    else:
        if trouble == "clock-reset":
            bystander.set_clock(1)
        elif trouble == "shut-down-reader":
            outlast_logger(world)
        elif trouble == "deep-history":
            fill_history(world)
        yield
        bystander.talk()


@contextlib.contextmanager
def slow_link(world: World, megabits: int) -> Iterator[None]:
    link = world.links[-1]
    # A Fast DDS node sends a whole socket buffer at once, and barely gets through a shorter queue.
    is_plain_sender = world.combination.source == "dds" and world.combination.place == "robot"
    if not world.combination.has_router:
        link.limit(megabits, "limit 1m" if is_plain_sender else "latency 50ms")
        yield
        return
    conditions = Conditions(megabits, queue_bytes=20_000_000 if is_plain_sender else 100_000, round_trip=0.02)
    link.set_conditions(conditions._replace(loss=0.005))
    yield
    link.set_conditions(conditions._replace(queue_bytes=20_000_000))


def start_map_server(world: World) -> Node:
    """Returns when no process reads the map. A DDS bridge copies it, and what a thread reads is not evicted (law 7)."""
    host = world.shoal_hosts()[-1]
    server = world.node(host, "Talker", "bystander_map", topic="/map", qos={"depth": "1", "latched": True},
                        style="serialized")
    workers = world.dds_workers(host) if "dds" in world.combination.bridges else []
    with_map = {pid: resident_memory(pid, "RssShmem") + 0.99 * MAP_SIZE for pid in workers}
    if not server.call("send", [1], MAP_SIZE):
        raise Fault(f"the map cannot be published: see {server.label}")
    world.wait(lambda: any(resident_memory(pid, "RssShmem") < size for pid, size in with_map.items())
               and "a DDS bridge does not copy the map")
    return server


def outlast_logger(world: World) -> None:
    """A KEEP_ALL logger shuts down and lives on. Its KEEP_ALL camera has to go on publishing."""
    host = world.shoal_hosts()[-1]
    qos = {"depth": "all"}
    logger = world.node(host, "Listener", "bystander_logger", topic="/frames", qos=qos, style="plain")
    camera = world.node(host, "Talker", "bystander_frames", topic="/frames", qos=qos, style="serialized")
    camera.call("send", [1], FRAME_SIZE)
    logger.next("arrived")
    logger.call("shut_down")
    for number in range(2, TOO_MANY_FRAMES[world.combination.memory]):
        if not camera.call("send", [number], FRAME_SIZE):
            raise Fault(f"a logger that has shut down makes its camera fail at frame {number}")
    camera.kill()


def fill_history(world: World) -> None:
    """A mapper latches more small messages than /dev/shm can hold, and is idle afterwards."""
    size = KEYFRAME_SIZES[world.combination.lot(len(KEYFRAME_SIZES))]
    numbers = list(range(1, HISTORY_BYTES // size))
    mapper = world.node(world.shoal_hosts()[-1], "Talker", "bystander_mapper", topic="/keyframes",
                        qos={"depth": str(len(numbers)), "latched": True}, style="serialized")
    if mapper.call("send", numbers, size) != numbers:
        raise Fault(f"the mapper cannot publish: see {mapper.label}")


@contextlib.contextmanager
def full_memory(world: World) -> Iterator[None]:
    """Another program leaves only 64 kB of /dev/shm, on the last host with rmw_shoal."""
    host = world.shoal_hosts()[-1]
    if world.combination.memory != "ample":
        path = f"/proc/{host.pid}/root/dev/shm/other-program"
        with open(path, "wb") as file:
            _fill(file.fileno())
        yield
        os.remove(path)
    else:
        # A smaller limit has the same effect as gigabytes of files.
        folder = f"/proc/{host.pid}/root/dev/shm"
        total = shutil.disk_usage(folder).total

        def shrink() -> int:
            """Fails if a node takes memory between the two steps."""
            size = shutil.disk_usage(folder).used + 65536
            return subprocess.call(host.inside("mount", "-o", f"remount,size={size}", "/dev/shm"))

        world.wait(lambda: shrink() and "/dev/shm cannot be made smaller")
        yield
        host.configure(f"mount -o remount,size={total} /dev/shm")


def _fill(descriptor: int) -> None:
    """Nodes take memory meanwhile, so the file grows in steps, each of half the free memory."""
    size = 0
    while True:
        usage = os.statvfs(descriptor)
        spare = usage.f_bavail * usage.f_frsize - 65536
        if spare <= 0:
            return
        step = max(4096, spare // 2)
        try:
            os.posix_fallocate(descriptor, size, step)
            size += step
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise

"""Processes that have hardly any file descriptors left."""
import contextlib
import os
import resource
from typing import Any

import rclpy
from support import ros, system
from support.case import Trial, case
from support.process import Me
from support.ros import Int32

from cases.waiting import plugin_only


def use_up_descriptors(spare: int) -> list[int]:
    """Leaves only `spare` descriptors free, and returns those that it has taken."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
    taken = []
    with contextlib.suppress(OSError):
        while True:
            taken.append(os.dup(2))
    for descriptor in taken[:spare]:
        os.close(descriptor)
    return taken[spare:]


@case()
def a_process_short_of_descriptors_is_told_so_at_every_step_of_its_start(t: Trial) -> None:
    plugin_only()

    def starter(me: Me, spare: int) -> str:
        use_up_descriptors(spare)
        try:
            rclpy.Context().init(initialize_logging=False)
        except Exception as error:
            return "told" if "ulimit -n" in str(error) else str(error)
        return "started"
    t.equal({t.fork(starter, spare).result() for spare in range(16)}, {"told", "started"}, "what happened")


@case()
def a_process_short_of_descriptors_takes_no_living_publisher_for_dead(t: Trial) -> None:
    plugin_only()

    def talker(me: Me) -> None:
        # To ask whether a later context lives, others have to open a second lock file.
        contexts = [rclpy.Context() for _ in range(64)]
        for context in contexts:
            context.init(initialize_logging=False)
        ros.start("talker")
        ros.publisher(Int32, "map", ros.latched(1)).publish(Int32(data=7))
        me.tell("sent")
        me.hear()

    def joiner(me: Me, spare: int) -> Any:
        ros.start("joiner")
        taken = use_up_descriptors(spare)
        inbox = ros.Inbox(Int32, "map", ros.latched(1))
        for descriptor in taken:
            os.close(descriptor)
        ros.spin_until(lambda: bool(inbox.got))
        return inbox.got
    t.fork(talker).expect()
    t.equal([t.fork(joiner, spare).result() for spare in range(1, 4)], [[7]] * 3, "the history")


@case()
def a_process_short_of_descriptors_leaves_the_files_of_the_dead_to_the_next_reaper(t: Trial) -> None:
    plugin_only()

    def victim(me: Me) -> None:
        ros.start("victim")
        ros.publisher(Int32, "map").publish(Int32(data=7))
        me.tell("sent")
        me.hear()

    def survivor(me: Me) -> bool:
        node = ros.start("survivor")
        files = system.used(t.shm)[0]
        taken = use_up_descriptors(1)
        me.tell("short")
        me.hear()
        assert ros.until(lambda: node.get_node_names() == ["survivor"])
        for descriptor in taken:
            os.close(descriptor)
        return bool(ros.until(lambda: node.get_node_names() and system.used(t.shm)[0] == files))
    reaper = t.fork(survivor)
    reaper.expect()
    killed = t.fork(victim)
    killed.expect()
    killed.kill()
    t.check(reaper.ask(), "the files of the killed process have stayed")

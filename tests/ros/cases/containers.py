"""Nodes in the namespaces that container runtimes make."""
import ctypes
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable
from typing import Any

import rclpy
from rclpy.duration import Duration
from support import ros, shoal, system
from support.case import Skip, Trial, case, need
from support.process import Me, ProcessError
from support.ros import Inbox, Int32
from support.timing import PATIENCE

from cases.waiting import plugin_only

USER, OTHER, NOBODY = 65011, 65012, 65534
CLONE_NEWTIME, CLONE_NEWIPC, CLONE_NEWUSER, CLONE_NEWNET = 0x80, 0x8000000, 0x10000000, 0x40000000
PR_SET_DUMPABLE = 4
MNT_DETACH = 2

libc = ctypes.CDLL(None, use_errno=True)

#: What a process does before it starts its node.
Setting = Callable[[], None]


def unshare(flags: int) -> None:
    if libc.unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), "unshare")


def user(uid: int, *inside: int, group: int | None = None) -> Setting:
    """Becomes a user, and enters nested user namespaces in which that user and its group have the numbers `inside`."""
    def become() -> None:
        os.environ["ROS_LOG_DIR"] = "/dev/shm"
        if group is not None:
            os.environ["SHOAL_GROUP"] = str(group)
        os.setgroups([])
        os.setresgid(uid, uid, uid)
        os.setresuid(uid, uid, uid)
        # After a change of the user, only root could write the maps, and the process would outlive the case.
        libc.prctl(PR_SET_DUMPABLE, 1, 0, 0, 0)
        for outer, inner in zip((uid, *inside), inside):
            unshare(CLONE_NEWUSER)
            mapping = f"{inner} {outer} 1"
            for name, text in (("setgroups", "deny"), ("uid_map", mapping), ("gid_map", mapping)):
                pathlib.Path("/proc/self", name).write_text(text)
        system.die_with_parent()
    return become


def load_as_root() -> None:
    """Python loads modules late, and another user may not read them. So a first node starts as this user. It has
    neither a log nor signal handlers, because a process with their threads cannot enter a user namespace."""
    os.environ["ROS_AUTOMATIC_DISCOVERY_RANGE"] = "OFF"
    context = rclpy.Context()
    context.init(initialize_logging=False)
    node = ros.make_node("warm", context=context, enable_rosout=False)
    ros.numbers("warm", node=node)(0)
    Inbox(Int32, "warm", node=node).take()
    node.destroy_node()
    context.shutdown()
    del os.environ["ROS_AUTOMATIC_DISCOVERY_RANGE"]


def member(me: Me, number: int, setting: Setting) -> None:
    """Latches its number. Whenever it is asked, it tells the numbers that it has received."""
    load_as_root()
    me.tell("loaded")
    me.hear()
    setting()
    ros.start(f"member{number}")
    ros.numbers("members", ros.latched())(number)
    inbox, got = Inbox(Int32, "members", ros.latched(100)), []
    me.tell("up")
    while True:
        me.hear()
        got += inbox.take_all()
        me.tell(sorted(got))


def members(t: Trial, *settings: Setting, at_once: bool = False) -> list[Any]:
    """Starts a member for each setting, with the numbers from 0."""
    actors = [t.fork(member, number, setting) for number, setting in enumerate(settings)]
    for actor in actors:
        actor.expect()
    for actor in actors:
        actor.tell()
        if not at_once:
            actor.expect()
    for actor in actors if at_once else []:
        actor.expect()
    return actors


def heard(actors: list[Any]) -> list[list[int]]:
    """What each member has received. Ends them."""
    answers = [actor.ask() for actor in actors]
    for actor in actors:
        actor.kill()
    return answers


def shoal_as(setting: Setting, *arguments: str) -> str:
    """What `shoal` prints in this setting, without line breaks."""
    (path, *_), variables = shoal.command()
    # Another user may not enter the folder of the program.
    with open(path, "rb") as program:
        line = [f"/proc/self/fd/{program.fileno()}", *arguments]
        done = subprocess.run(line, env=variables, pass_fds=[program.fileno()], preexec_fn=setting, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=PATIENCE)
    return " ".join(done.stdout.split())


@case()
def a_rootless_container_meets_its_own_user_and_blocks_nobody(t: Trial) -> None:
    plugin_only()
    need("rootless-containers", "mounts")
    # Root inside; the host; Podman's keep-id, which has two namespaces; another user's container; the real root; and a
    # container in which the other users' directories seem to be its own.
    actors = members(t, user(USER, 0), user(USER), user(USER, 0, USER), user(OTHER, 0), user(0), user(OTHER, NOBODY))
    t.check("outside of this container's user namespace" in actors[3].errors(), f"the log: {actors[3].errors()}")
    t.check(f"user {USER} " in actors[4].errors(), f"the log of root: {actors[4].errors()}")
    t.equal(actors[1].errors() + actors[2].errors(), "", "the logs of nodes that meet")
    said = shoal_as(user(USER, 0), "ls")
    t.equal([n for n in range(6) if f"/member{n}" in said], [0, 1, 2], f"the nodes in the container's list {said}")
    t.equal(heard(actors), [[0, 1, 2]] * 3 + [[3, 5], [4], [3, 5]], "who hears whom")
    t.equal(heard(members(t, user(0), user(USER), user(USER, 0))), [[0], [1, 2], [1, 2]], "after all were killed")


@case()
def rootless_containers_and_the_host_agree_on_a_directory_when_they_start_at_once(t: Trial) -> None:
    plugin_only()
    need("rootless-containers", "mounts")
    # What processes leave that are killed between creating their directories and agreeing on one.
    for name in (f"shoal-{USER}", "shoal-ns0"):
        os.mkdir(os.path.join(t.shm, name), 0o700)
        os.chown(os.path.join(t.shm, name), USER, USER)
    actors = members(t, *[user(USER), user(USER, 0), user(USER, 0, 1000)] * 2, at_once=True)
    t.equal(heard(actors), [list(range(6))] * 6, "who hears whom")


@case()
def a_rootless_container_names_a_group_by_its_number_inside(t: Trial) -> None:
    plugin_only()
    need("rootless-containers", "mounts")
    actors = members(t, user(USER, 0, group=0), user(USER, group=USER), user(0, group=USER), user(0, group=0))
    t.equal(heard(actors), [[0, 1, 2]] * 3 + [[3]], "who hears whom")
    for unmapped in (USER, NOBODY):
        try:
            members(t, user(USER, 0, group=unmapped))
            t.check(False, f"group {unmapped} is accepted, although it is not mapped")
        except ProcessError as error:
            t.check(f"SHOAL_GROUP={unmapped} names no group" in str(error), str(error))


def with_clock(me: Me, offset: int) -> None:
    """Latches a message with a lifespan, and then tells the time stamps of all that it receives."""
    unshare(CLONE_NEWTIME)
    pathlib.Path("/proc/self/timens_offsets").write_text(f"monotonic {offset} 0")
    with open("/proc/self/ns/time_for_children") as namespace:
        assert libc.setns(namespace.fileno(), CLONE_NEWTIME) == 0
    ros.start("clock")
    profile = ros.latched(10)
    profile.lifespan = Duration(seconds=3600)
    ros.numbers("lives", profile)(0)
    subscription = Inbox(Int32, "lives", ros.latched(10)).subscription
    me.tell("up")
    me.hear()
    taken = iter(lambda: subscription.handle.take_message(Int32, False), None)
    stamps = [info["source_timestamp"] for _, info in taken]
    # A time-out that was given to the kernel by the host's clock would not end.
    ros.spin(0.02)
    me.tell(stamps)
    me.hear()


@case(shm="4g")
def lifespans_and_time_stamps_hold_across_time_namespaces(t: Trial) -> None:
    plugin_only()
    need("time-namespaces")
    begin = time.time_ns()
    actors = [t.fork(with_clock, offset) for offset in (0, 86400, 1 - int(time.monotonic()))]
    for actor in actors:
        actor.expect()
    end = time.time_ns()
    for actor in actors:
        stamps = actor.ask()
        t.check(len(stamps) == 3 and all(begin <= stamp <= end for stamp in stamps),
                f"{actor.label} got messages of {stamps}, want three from {begin} to {end}")


def container(*, ipc: bool, shm: bool, **environment: str) -> Setting:
    """Makes a new IPC namespace, or a new /dev/shm, or both."""
    def enter() -> None:
        os.environ.update(environment)
        unshare(CLONE_NEWIPC if ipc else 0)
        assert not shm or system.own_shm("64m")
    return enter


@case(cores=0.2, shm="4g")
def a_container_on_the_same_network_with_its_own_shm_is_reported(t: Trial) -> None:
    plugin_only()
    need("network-namespaces")
    unshare(CLONE_NEWNET)
    del os.environ["SHOAL_DIR"]
    try:
        host, = members(t, container(ipc=False, shm=False))
        for what, setting, warnings in (
            ("a container that shares /dev/shm", container(ipc=True, shm=False), 0),
            ("a test that only mounts its own /dev/shm", container(ipc=False, shm=True), 0),
            ("a container that sets SHOAL_DIR", container(ipc=True, shm=True, SHOAL_DIR="/dev/shm"), 0),
            ("a container in another domain", container(ipc=True, shm=True, ROS_DOMAIN_ID="177"), 0),
            ("a container with its own /dev/shm", container(ipc=True, shm=True), 1),
        ):
            guest, = members(t, setting)
            t.equal(guest.errors().count("--ipc=host"), warnings, f"the warnings of {what}")
            if warnings:
                shoal.check_opening(t, ["why", "/scan"], ["No: ", "have another /dev/shm", "--ipc=host"])
            guest.kill()
        t.check("another /dev/shm" not in shoal_as(lambda: None, "why", "/scan"), "a killed container is reported")
        host.kill()
        members(t, container(ipc=False, shm=False))
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev/shm"], check=True)
        try:
            guest, = members(t, container(ipc=False, shm=False))
            t.equal(guest.errors().count("a new file system was mounted"), 1, "the warnings after a mount")
        finally:
            # The program umount refuses this in a user namespace of Debian 12.
            assert libc.umount2(b"/dev/shm", MNT_DETACH) == 0
    finally:
        os.environ["SHOAL_DIR"] = t.shm


def in_own_network(setting: Setting = lambda: None, **environment: str) -> Setting:
    def enter() -> None:
        setting()
        os.environ.update(environment)
        unshare(CLONE_NEWNET)
    return enter


@case(cores=0.2, shm="4g")
def a_network_namespace_keeps_its_nodes_apart_unless_it_is_a_container_or_shoal_dir_is_set(t: Trial) -> None:
    plugin_only()
    need("network-namespaces", "pid-namespaces", "rootless-containers")
    del os.environ["SHOAL_DIR"]
    try:
        inside, = members(t, in_own_network())
        shoal.check_opening(t, ["why", "/members"], ["another network namespace"])
        outside, = members(t, lambda: None)
        t.check("removed" not in outside.errors(), "the first node outside warns of removed files")
        inside.kill()
        advice = shoal_as(in_own_network(), "why", "/members")
        t.check("SHOAL_DIR=/dev/shm" in advice, f"the advice in a namespace is {advice}")
        outside.kill()
        actors = members(t, lambda: None, in_own_network(), in_own_network(), in_own_network(SHOAL_DIR="/dev/shm"),
                         user(USER), in_own_network(user(USER, 0)))
        t.equal(["SHOAL_DIR=/dev/shm" in actor.errors() for actor in actors], [False, True, True, False, False, True],
                "which nodes log that they are apart")

        def listed(*wrapper: str) -> list[int]:
            line, variables = shoal.command("ls")
            said = subprocess.check_output([*wrapper, *line], env=variables, text=True, timeout=PATIENCE)
            return [number for number in range(len(actors)) if f"/member{number}" in said]
        t.equal(listed("nsenter", f"--net=/proc/{actors[1].pid}/ns/net"), [1], "what `shoal` lists in the namespace")
        t.equal(listed("unshare", "--net", "--pid", "--fork", "--mount-proc"), [0, 3], "what it lists in a container")
        t.equal(heard(actors), [[0, 3], [1], [2], [0, 3], [4], [5]], "who hears whom")
        members(t, in_own_network())
        left = [name for name in os.listdir("/dev/shm/shoal-0") if ".net-" in name]
        t.equal(len(left), 1, f"the domains of network namespaces after the next start, {left}")
    finally:
        os.environ["SHOAL_DIR"] = t.shm


@case(cores=0.2, shm="4g")
def the_directory_of_the_systemd_units_connects_only_the_networks_of_services(t: Trial) -> None:
    plugin_only()
    need("network-namespaces")

    def as_service() -> None:
        os.environ["SYSTEMD_EXEC_PID"] = str(os.getpid())
    subprocess.run(["sh", "-ec", "mount -t tmpfs tmpfs /run; mkdir /run/shoal"], check=True)
    os.environ.update(SHOAL_DIR="/run/shoal", SYSTEMD_EXEC_PID=str(os.getpid()))
    try:
        actors = members(t, lambda: None, in_own_network(as_service), in_own_network())
        t.equal(heard(actors), [[0, 1], [0, 1], [2]], "who hears whom, of a shell, a service and a test")
    finally:
        os.environ["SHOAL_DIR"] = t.shm
        del os.environ["SYSTEMD_EXEC_PID"]
        assert libc.umount2(b"/run", MNT_DETACH) == 0


def as_by_an_engine(*, shm: str, has_network: bool, **environment: str) -> Setting:
    """Makes a container as Podman does. `shm` is the name of the file system on /dev/shm."""
    def enter() -> None:
        del os.environ["SHOAL_DIR"]
        os.environ.update(environment)
        unshare(CLONE_NEWNET)
        assert system.own_shm("64m")
        script = f"mount -t tmpfs {shm} /dev/shm; mount -t tmpfs tmpfs /run; touch /run/.containerenv"
        if has_network:
            script += "; ip link set lo up; ip route add default dev lo"
        subprocess.run(["sh", "-ec", script], check=True)
    return enter


@case(cores=0.2, shm="4g")
def a_container_with_its_own_network_and_shm_is_reported(t: Trial) -> None:
    plugin_only()
    need("network-namespaces")
    if not shutil.which("ip"):
        raise Skip("the program ip is missing")
    for what, setting, notes in (
        ("a container on a Docker network", as_by_an_engine(shm="shm", has_network=True), 1),
        ("a container with the host's /dev/shm", as_by_an_engine(shm="tmpfs", has_network=True), 0),
        ("a container without a network", as_by_an_engine(shm="shm", has_network=False), 0),
        ("a container that sets SHOAL_DIR", as_by_an_engine(shm="shm", has_network=True, SHOAL_DIR="/dev/shm"), 0),
    ):
        guest, = members(t, setting)
        levels = [line.split()[0] for line in guest.errors().splitlines() if "--ipc=host" in line]
        t.equal(levels, ["[INFO]"] * notes, f"the levels of the lines of {what}")

"""What has to hold for a user who is logged in on a stock desktop. These cases see the real machine."""
import ctypes
import errno
import os
import subprocess

from support import old_kernel, ros, shoal
from support.case import Suite, Trial, case
from support.process import Me
from support.ros import Inbox, Int32
from support.timing import PATIENCE

SUITE = Suite(cores=0.3)


def node(me: Me, name: str, other: str) -> None:
    """Exchanges one message with another node. With a stream, `doctor` would report a node that waits for a CPU."""
    ros.start(name)
    ros.numbers(f"/{name}", ros.latched())(1)
    inbox = Inbox(Int32, f"/{other}", ros.latched())
    assert ros.spin_until(lambda: inbox.got), f"{other} is silent"
    me.tell("up")
    ros.spin_for_ever()


def doctor(t: Trial, *arguments: str) -> str:
    line, variables = shoal.command("doctor", *arguments, SHOAL_TEST_MACHINE="/")
    done = subprocess.run(line, env=variables, capture_output=True, text=True, timeout=PATIENCE)
    t.equal(done.returncode, 0, f"the status of `shoal doctor` after {done.stdout}{done.stderr}")
    return " ".join(done.stdout.split())


@case()
def doctor_finds_no_problem_with_and_without_nodes(t: Trial) -> None:
    del os.environ["SHOAL_DIR"]
    t.check("note logind removes" in doctor(t, "-v"), "logind does not have its default")
    for actor in [t.fork(node, "left", "right"), t.fork(node, "right", "left")]:
        actor.expect()
    t.check(" has 2 nodes" in doctor(t), "the nodes are missing")


@case()
def the_stand_in_is_as_strict_as_ubuntu(t: Trial) -> None:
    t.check(os.geteuid() >= 1000, "this is no ordinary user")
    sessions = subprocess.run(["loginctl", "list-sessions"], capture_output=True, text=True).stdout
    t.check(str(os.geteuid()) in sessions, f"the user is not logged in: {sessions}")
    t.equal(subprocess.call(["unshare", "--user", "true"]), 0, "the status after making a user namespace")
    mapped = subprocess.run(["unshare", "--map-root-user", "true"], capture_output=True, text=True)
    t.check("/proc/self/" in mapped.stderr, f"the user has capabilities in a user namespace: {mapped}")
    ctypes.CDLL(None, use_errno=True).syscall(old_kernel.FIRST_NEW_CALL, 0, 0, 0, 0, 0)
    t.equal(ctypes.get_errno(), errno.ENOSYS, "the error of futex_waitv")
    t.check(not old_kernel.reports_exit_status(), "the kernel reports how a process has ended")
    t.check("on rmw_fastrtps_cpp" in doctor(t, "-d", "0"), "no DDS node runs in domain 0")

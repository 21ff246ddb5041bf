"""Runs a command as the user who is logged in on a desktop of `desktop.py`: as_desktop_user.py PID UID COMMAND...

PID is a process of the user's session. This starts once for each test, so it imports little."""
import ctypes
import os
import resource
import signal
import sys

from support import old_kernel

#: The mount, cgroup, UTS, IPC, PID and network namespaces.
NAMESPACES = 0x0002_0000 | 0x0200_0000 | 0x0400_0000 | 0x0800_0000 | 0x2000_0000 | 0x4000_0000

#: The soft limits after a login on Ubuntu.
LIMITS = {resource.RLIMIT_NOFILE: 1024, resource.RLIMIT_MEMLOCK: 8 << 20, resource.RLIMIT_RTPRIO: 0,
          resource.RLIMIT_NICE: 0, resource.RLIMIT_CORE: 0}


def join_session(pid: int) -> None:
    """Afterwards, only the children of this process are in the PID namespace."""
    with open("/proc/mounts") as mounts, open(f"/proc/{pid}/cgroup") as groups:
        top = next(mount.split()[1] for mount in mounts if mount.split()[2] == "cgroup2")
        group = groups.read().rpartition("0::")[2].strip()
    with open(f"{top}{group}/cgroup.procs", "w") as members:
        members.write("0")
    folder = os.getcwd()
    if ctypes.CDLL(None, use_errno=True).setns(os.pidfd_open(pid), NAMESPACES) != 0:
        raise OSError(ctypes.get_errno(), "setns")
    os.chdir(folder)


def become(uid: int) -> None:
    for limit, soft in LIMITS.items():
        hard = resource.getrlimit(limit)[1] if limit == resource.RLIMIT_NOFILE else soft
        resource.setrlimit(limit, (soft, hard))
    os.umask(0o002)
    os.setgroups([])
    os.setresgid(uid, uid, uid)
    os.setresuid(uid, uid, uid)
    os.environ.update(HOME="/home/user", USER="user", LOGNAME="user", XDG_RUNTIME_DIR=f"/run/user/{uid}")
    os.environ.pop("TMPDIR", None)
    old_kernel.pretend()


def main(pid: int, uid: int, command: list[str]) -> int:
    join_session(pid)
    # Python has changed what these signals do.
    for number in (signal.SIGINT, signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    child = os.fork()
    if child == 0:
        become(uid)
        os.execvp(command[0], command)
    # The command gets the same signals as a member of this process group, and may need time to clean up.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    return status if status >= 0 else 128 - status


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))

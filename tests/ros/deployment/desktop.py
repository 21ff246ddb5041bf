"""A stand-in for a stock Ubuntu desktop, on which the gate runs the default tests.

It has systemd with its defaults, and a user who is logged in and runs a Fast DDS node in domain 0. That user has the
system calls of Linux 5.15, and no capabilities in a user namespace. Its network has only loopback.

    python -m deployment.desktop UID FOLDER...

shares the folders with the desktop, prints the words that run a command as its user, and ends with its standard input.
Exit status 77 says that this machine cannot boot it."""
import contextlib
import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from support.case import Skip
from support.system import family_of

from .machine import HERE, Machine, boot, until

#: Ubuntu's /dev/shm has half of the memory.
SET_UP = """mount -o remount,size=50% /dev/shm
groupadd --gid {uid} user
useradd --create-home --uid {uid} --gid {uid} user
echo /usr/local/lib/apparmor.so > /etc/ld.so.preload
systemd-run --unit=login --uid=user --property=PAMName=session {dds_node}"""

DDS_NODE = """import pathlib, rclpy
rclpy.init()
node = rclpy.create_node("dds_node")
pathlib.Path("/home/user/dds_node").touch()
rclpy.spin(node)"""

#: The variables with which a node finds ROS 2.
ROS_VARIABLES = ("AMENT_PREFIX_PATH", "LD_LIBRARY_PATH", "PYTHONPATH", "_ROS_WHEELS_BOOTSTRAP_COMPLETE")


def dds_node() -> str:
    variables = [f"{name}={os.environ[name]}" for name in ROS_VARIABLES if name in os.environ]
    return shlex.join(["env", *variables, "RMW_IMPLEMENTATION=rmw_fastrtps_cpp", sys.executable, "-c", DDS_NODE])


def tools() -> list[str]:
    """The folders of Python and Rust, which may be in root's home."""
    folders = [sys.base_prefix, *(os.environ.get(name, "") for name in ("CARGO_HOME", "RUSTUP_HOME"))]
    return [folder for folder in folders if folder and not Path(folder).is_relative_to("/usr")]


@contextlib.contextmanager
def desktop(uid: int, shared: list[str]) -> Iterator[Machine]:
    with tempfile.TemporaryDirectory() as folder:
        # A desktop has /tmp on its disk.
        temporary, library = Path(folder, "tmp"), Path(folder, "apparmor.so")
        temporary.mkdir()
        temporary.chmod(0o1777)
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, HERE / "apparmor.c"], check=True)
        mounts = {"/tmp": temporary, "/usr/local/lib/apparmor.so": library}
        mounts |= {path: Path(path) for path in sorted(tools() + shared)}
        # The user runs git in a clone of root.
        with boot({"/etc/gitconfig": "[safe]\ndirectory = *\n"}, mounts, writable=["/tmp", *shared]) as machine:
            machine.run(SET_UP.format(uid=uid, dds_node=dds_node()))
            until("the DDS node runs", lambda: has_dds_node(machine))
            yield machine


def has_dds_node(machine: Machine) -> bool:
    assert machine.attempt("systemctl is-active login").returncode == 0, machine.run("journalctl --lines=30")
    return machine.path("/home/user/dds_node").exists()


def session_process(machine: Machine) -> int:
    """A process of the user's session, by its PID outside the desktop."""
    def is_in_session(pid: int) -> bool:
        with contextlib.suppress(OSError):
            return "/session-" in Path(f"/proc/{pid}/cgroup").read_text()
        return False
    return next(filter(is_in_session, family_of(machine.pid)))


def main(uid: int, shared: list[str]) -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    # xtask starts this with the low priority of its builds. Only root may raise that, and only root can boot.
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, 0)
    try:
        with desktop(uid, shared) as machine:
            entry = [sys.executable, "-S", "-E", "-B", str(HERE.parent / "as_desktop_user.py")]
            print(json.dumps([*entry, str(session_process(machine)), str(uid)]), flush=True)
            sys.stdin.read()
    except Skip as reason:
        print(reason)
        return 77
    return 0


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2:]))

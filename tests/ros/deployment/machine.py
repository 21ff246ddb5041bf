"""A container with a real systemd as PID 1."""
import contextlib
import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Container, Iterator
from pathlib import Path

from support.case import Skip, need
from support.system import children_of
from support.timing import PATIENCE, wait

HERE = Path(__file__).resolve().parent
TOOLS = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
# How long anything may take on a busy machine, in seconds.
LIMIT = 2 * PATIENCE

#: What starts logind, and lets a unit with `PAMName=session` log a user in.
LOGIND = {
    "/etc/systemd/system/robot.target": "[Unit]\nWants=systemd-journald.service dbus.socket\n"
                                        "Wants=systemd-logind.service\nAfter=systemd-logind.service\n",
    "/etc/pam.d/session": "auth required pam_permit.so\naccount required pam_permit.so\n"
                          "session required pam_systemd.so\n",
}


def until(what: str, is_true: Callable[[], object]) -> None:
    wait(lambda: not is_true() and f"waited in vain until {what}", LIMIT)


class Machine:
    def __init__(self, pid: int) -> None:
        self.pid = pid

    def path(self, inside: str) -> Path:
        return Path(f"/proc/{self.pid}/root{inside}")

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        command = ["nsenter", f"--target={self.pid}", "--all", "bash", "-ec", script]
        return subprocess.run(command, env=TOOLS, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=LIMIT)

    def run(self, script: str) -> str:
        """Runs a script as root. It has to succeed."""
        done = self.attempt(script)
        assert done.returncode == 0, f"`{script}` has failed: {done.stdout}"
        return done.stdout.strip()


@contextlib.contextmanager
def control_group() -> Iterator[Path]:
    """A new control group below that of this process."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    top = next((mount[1] for mount in mounts if mount[2] == "cgroup2"), None)
    if top is None:
        raise Skip("no cgroup2 is mounted")
    own = Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip()
    try:
        group = Path(tempfile.mkdtemp(prefix="shoal-test-", dir=top + own))
    except OSError as error:
        raise Skip("no control group can be created") from error
    try:
        yield group
    finally:
        until("the container has ended", lambda: "populated 0" in (group / "cgroup.events").read_text())
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)


@contextlib.contextmanager
def boot(files: dict[str, str], mounts: dict[str, Path], writable: Container[str] = ()) -> Iterator[Machine]:
    """Boots robot.target. `files` has the text of each new file, and `mounts` what is mounted at each path. The mounts
    are read-only, except the `writable` ones."""
    namespaces = ["unshare", "--mount", "--pid", "--net", "--ipc", "--uts", "--cgroup", "--kill-child"]
    need("other-users", "mounts", "pid-namespaces", "network-namespaces")
    if not Path("/usr/lib/systemd/systemd").exists():
        raise Skip("systemd is not installed")
    os.umask(0o022)
    with tempfile.TemporaryDirectory() as folder, control_group() as group:
        (Path(folder) / "layers").mkdir()
        for name, text in (LOGIND | files).items():
            file = Path(f"{folder}/files{name}")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        command = ["setpriv", "--pdeathsig=KILL", "sh", "-c", 'echo $$ > "$0/cgroup.procs" && exec "$@"', str(group),
                   *namespaces, "sh", str(HERE / "boot.sh"), folder]
        for inside, outside in mounts.items():
            command += [str(outside), inside, "rw" if inside in writable else "ro"]
        with subprocess.Popen(command, env=TOOLS, stdin=subprocess.DEVNULL) as outer:
            try:
                yield wait_for_systemd(outer)
            finally:
                outer.send_signal(signal.SIGKILL)


def wait_for_systemd(outer: subprocess.Popen[bytes]) -> Machine:
    def children() -> list[int]:
        assert outer.poll() is None, "the container has not booted"
        return children_of(outer.pid)

    until("the container exists", children)
    machine = Machine(children()[0])
    # Before that, the new process still has the root of this machine.
    until("systemd runs", lambda: children() and Path(f"/proc/{machine.pid}/comm").read_text() == "systemd\n")
    is_booted = "systemctl is-active robot.target"
    until("systemd has booted", lambda: children() and machine.attempt(is_booted).returncode == 0)
    return machine

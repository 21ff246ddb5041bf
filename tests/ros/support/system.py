"""Linux: namespaces, /proc accounting, /dev/shm."""
import contextlib
import ctypes
import mmap
import os
import resource
import signal
from pathlib import Path

from .timing import wait

_libc = ctypes.CDLL(None, use_errno=True)
_CLONE_NEWNS, _CLONE_NEWPID = 0x00020000, 0x20000000
_MS_REMOUNT, _MS_REC, _MS_PRIVATE = 32, 16384, 1 << 18
# futex and futex_waitv, as /proc/PID/syscall numbers them.
_FUTEX_WAITS = {"x86_64": ("202", "449"), "aarch64": ("98", "449")}
_PR_SET_PDEATHSIG, _PR_SET_CHILD_SUBREAPER = 1, 36


def become_subreaper():
    """Orphans of our children become our children, so that none outlives the case."""
    _libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def die_with_parent():
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)


def shared_numbers(count: int) -> memoryview:
    """Integers that this process shares with those that it forks."""
    return memoryview(mmap.mmap(-1, 8 * count)).cast("q")


def _mount(target, kind, flags=0, data=None):
    raw = [None if x is None else x.encode() for x in (kind, target, kind, data)]
    if _libc.mount(raw[0], raw[1], raw[2], ctypes.c_ulong(flags), raw[3]) != 0:
        raise OSError(ctypes.get_errno(), f"mount {kind} on {target}")


def own_shm(size):
    """An empty /dev/shm of that size (e.g. '64m') for this process and its children. False without the right to."""
    if _libc.unshare(_CLONE_NEWNS) != 0:
        return False
    try:
        _mount("/", None, _MS_REC | _MS_PRIVATE)
        _mount("/dev/shm", "tmpfs", 0, f"size={size},mode=1777")
    except OSError:
        return False
    return True


def resize_shm(size):
    _mount("/dev/shm", None, _MS_REMOUNT, f"size={size}")


def enter_pid_namespace():
    """Goes on as PID 1 of a PID namespace of its own with a /proc of its own; the caller stays behind and waits for it."""
    if _libc.unshare(_CLONE_NEWPID | _CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "unshare")
    child = os.fork()
    if child:
        os.closerange(3, 256)
        die_with_parent()
        _, status = os.waitpid(child, 0)
        code = os.waitstatus_to_exitcode(status)
        os._exit(code if code >= 0 else 128 - code)
    _mount("/", None, _MS_REC | _MS_PRIVATE)
    _mount("/proc", "proc")


def parents() -> dict[int, int]:
    """The parent of each process. Some kernels, such as a Jetson's, lack the file `children` in /proc."""
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as stat:
            found[int(pid)] = int(stat.read().rsplit(b") ", 1)[1].split()[1])
    return found


def children_of(parent: int) -> list[int]:
    return [pid for pid, its_parent in parents().items() if its_parent == parent]


def family_of(ancestor: int) -> list[int]:
    """A process and all that descend from it."""
    known, family = parents(), [ancestor]
    for parent in family:
        family += [pid for pid, its_parent in known.items() if its_parent == parent]
    return family


def only_child(pid):
    """The PID (as seen here) of a process's one child."""
    wait(lambda: not children_of(pid) and f"process {pid} has no child")
    return children_of(pid)[0]


def state_of(pid: int) -> str:
    """The letter in /proc/PID/stat: 'T' stopped, 'S' asleep. 'Z' also for a process that is gone."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0]
    except OSError:
        return "Z"


def is_running(pid: int) -> bool:
    return state_of(pid) != "Z"


def wait_for_state(pid, state):
    wait(lambda: state_of(pid) != state and f"process {pid} is not in state {state}")


def cost(pid):
    """(CPU seconds, voluntary context switches) of all threads of a process so far."""
    with open(f"/proc/{pid}/stat") as f:
        fields = f.read().rsplit(")", 1)[1].split()
    cpu = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    switches = 0
    for task in os.listdir(f"/proc/{pid}/task"):
        try:
            with open(f"/proc/{pid}/task/{task}/status") as f:
                switches += sum(int(line.split()[1]) for line in f if line.startswith("voluntary_ctxt"))
        except OSError:
            pass
    return cpu, switches


def sleeps():
    """How often the calling thread has gone to sleep so far."""
    return resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw


def until_asleep(pid):
    """Until the main thread of the process sleeps on a futex, as a wait does that finds nothing."""
    def is_waiting() -> bool:
        return state_of(pid) == "S" and Path(f"/proc/{pid}/syscall").read_text().split()[0] in _FUTEX_WAITS[os.uname().machine]
    wait(lambda: not is_waiting() and f"process {pid} does not wait")


def descriptors(pid):
    return len(os.listdir(f"/proc/{pid}/fd"))


def threads(pid):
    return len(os.listdir(f"/proc/{pid}/task"))


def mappings(pid):
    with open(f"/proc/{pid}/maps") as f:
        return sum(1 for _ in f)


def used(folder):
    """(files, bytes on disk) below a folder."""
    files = size = 0
    for top, _, names in os.walk(folder):
        for name in names:
            try:
                size += os.lstat(os.path.join(top, name)).st_blocks * 512
                files += 1
            except OSError:
                pass
    return files, size


def fill(path):
    """A file that takes the last byte of its file system."""
    with open(path, "wb", buffering=0) as f:
        for step in (1 << 20, 1 << 12, 1 << 8):
            try:
                while True:
                    if f.write(bytes(step)) < step:
                        break
            except OSError:
                pass


def include_flags():
    """The compiler flags for the headers of ROS 2. Other folders, such as Cyclone's include/dds, would hide glibc's."""
    prefixes = os.pathsep.join(os.environ.get(name, "") for name in ("RCLCPP_PREFIX", "AMENT_PREFIX_PATH"))
    folders = []
    for prefix in filter(None, prefixes.split(os.pathsep)):
        include = Path(prefix, "include")
        folders += [package for package in include.glob("*") if (package / package.name).is_dir()]
        if prefix != "/usr":
            folders.append(include)
    return [f"-isystem{folder}" for folder in folders]

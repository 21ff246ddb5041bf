"""Takes away what Linux has got since 5.15, the kernel of Ubuntu 22.04 and of a Jetson."""
import ctypes
import errno
import fcntl
import os
import struct
from typing import NamedTuple

#: The numbers of the calls whose arguments matter. The calls since Linux 5.1 have one number on all CPUs.
CALLS = {
    "x86_64": {"ioctl": 16, "madvise": 28, "setsockopt": 54, "getsockopt": 55, "prctl": 157, "memfd_create": 319},
    "aarch64": {"ioctl": 29, "madvise": 233, "setsockopt": 208, "getsockopt": 209, "prctl": 167, "memfd_create": 279},
}
PIDFD_OPEN = 434
FIRST_NEW_CALL = 449

PIDFD_GET_INFO, PIDFD_INFO_EXIT = 0xC040FF0B, 8
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2

# The instructions of classic BPF, and the results of a seccomp filter.
LOAD, AND, IF_EQUAL, IF_AT_LEAST, IF_ANY_BIT, RETURN = 0x20, 0x54, 0x15, 0x35, 0x45, 0x06
FAIL, ALLOW = 0x0005_0000, 0x7FFF_0000


class Condition(NamedTuple):
    #: Which argument is compared. None: the number of the call.
    argument: int | None
    comparison: int
    value: int
    mask: int = 0xFFFF_FFFF


def refusals() -> list[tuple[list[Condition], int]]:
    """The conditions under which Linux 5.15 refuses a call, each with its error."""
    calls = {name: Condition(None, IF_EQUAL, number) for name, number in CALLS[os.uname().machine].items()}
    found = [
        ([Condition(None, IF_AT_LEAST, FIRST_NEW_CALL)], errno.ENOSYS),
        # All requests of a pidfd.
        ([calls["ioctl"], Condition(1, IF_EQUAL, 0xFF00, mask=0xFF00)], errno.ENOTTY),
        # PIDFD_THREAD.
        ([Condition(None, IF_EQUAL, PIDFD_OPEN), Condition(1, IF_ANY_BIT, os.O_EXCL)], errno.EINVAL),
        # From MADV_DONTNEED_LOCKED on.
        ([calls["madvise"], Condition(2, IF_AT_LEAST, 24)], errno.EINVAL),
        # MFD_NOEXEC_SEAL and MFD_EXEC.
        ([calls["memfd_create"], Condition(1, IF_ANY_BIT, 0x18)], errno.EINVAL),
    ]
    # From SO_RESERVE_MEM on, and from TCP_AO_ADD_KEY on.
    for call in ("setsockopt", "getsockopt"):
        for level, first in ((1, 73), (6, 38)):
            conditions = [calls[call], Condition(1, IF_EQUAL, level), Condition(2, IF_AT_LEAST, first)]
            found.append((conditions, errno.ENOPROTOOPT))
    # From PR_SME_SET_VL on, except the options that are numbered by letters, such as Yama's.
    found.append(([calls["prctl"], Condition(0, IF_AT_LEAST, 63), Condition(0, IF_EQUAL, 0, ~0xFF)], errno.EINVAL))
    return found


def program() -> list[tuple[int, int, int, int]]:
    """A condition that does not hold jumps to the next refusal."""
    steps = []
    for conditions, error in refusals():
        for index, condition in enumerate(conditions):
            offset = 0 if condition.argument is None else 16 + 8 * condition.argument
            to_next_refusal = 3 * (len(conditions) - 1 - index) + 1
            steps += [(LOAD, 0, 0, offset), (AND, 0, 0, condition.mask & 0xFFFF_FFFF),
                      (condition.comparison, 0, to_next_refusal, condition.value)]
        steps.append((RETURN, 0, 0, FAIL | error))
    return [*steps, (RETURN, 0, 0, ALLOW)]


def pretend() -> None:
    """Applies to the calling thread, and to all that it starts."""
    steps = program()
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    libc = ctypes.CDLL(None, use_errno=True)
    # Without root, the kernel takes a filter only after this.
    libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    if libc.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, struct.pack("HP", len(steps), ctypes.addressof(code)), 0, 0):
        raise OSError(ctypes.get_errno(), "seccomp")


def reports_exit_status() -> bool:
    """Whether this process can ask the kernel how another process has ended."""
    child = os.posix_spawn("/bin/sh", ["sh", "-c", "exit"], {})
    process = os.pidfd_open(child)
    os.waitpid(child, 0)
    try:
        answer = fcntl.ioctl(process, PIDFD_GET_INFO, struct.pack("Q56x", PIDFD_INFO_EXIT))
    except OSError:
        return False
    finally:
        os.close(process)
    return bool(struct.unpack_from("Q", answer)[0] & PIDFD_INFO_EXIT)

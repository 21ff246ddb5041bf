"""Uses what `shoal sim` models, without ROS. It checks the virtual times, and prints what a seed decides.

With an argument it only prints."""
import asyncio
import ctypes
import fcntl
import multiprocessing
import os
import random
import select
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress

LIBC = ctypes.CDLL(None)


@contextmanager
def takes(seconds: float) -> Iterator[None]:
    start = time.monotonic()
    yield
    taken = time.monotonic() - start
    assert seconds <= taken < seconds + 0.2, f"{taken} s of virtual time instead of {seconds}"


def timeouts() -> None:
    with takes(3600):
        time.sleep(3600)
    with takes(100):
        assert not threading.Event().wait(100)
    with takes(100):
        assert select.select([os.pipe()[0]], [], [], 100) == ([], [], [])
    with takes(100):
        asyncio.run(asyncio.sleep(100))
    with takes(100):
        assert signal.sigtimedwait([signal.SIGUSR2], 100) is None
    with takes(5):
        end = time.time() + 5
        while time.time() < end:
            pass


def timers() -> None:
    rings = []
    signal.signal(signal.SIGALRM, lambda *_: rings.append(time.monotonic()))
    with takes(7):
        signal.alarm(7)
        signal.pause()
    with takes(10.5):
        signal.setitimer(signal.ITIMER_REAL, 1, 1)
        time.sleep(10.5)
    assert signal.setitimer(signal.ITIMER_REAL, 0)[1] == 1 and len(rings) == 11, rings
    # `select` is repeated with the same sets after a signal.
    reader, writer = os.pipe()
    signal.signal(signal.SIGALRM, lambda *_: os.write(writer, b"!"))
    with takes(3):
        signal.alarm(3)
        assert select.select([reader], [], [], 60)[0] == [reader]
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    os.kill(os.getpid(), signal.SIGUSR1)
    assert signal.sigpending() == {signal.SIGUSR1} and signal.sigwait([signal.SIGUSR1]) == signal.SIGUSR1
    timer = LIBC.timerfd_create(time.CLOCK_MONOTONIC, 0)
    with takes(2):
        assert LIBC.timerfd_settime(timer, 0, (ctypes.c_long * 4)(2, 0, 2, 0), None) == 0
        assert int.from_bytes(os.read(timer, 8), "little") == 1
    time.sleep(7)
    assert int.from_bytes(os.read(timer, 8), "little") == 3
    os.close(timer)


def children() -> None:
    with takes(50):
        assert os.system("sleep 50; exit 3") == 3 << 8
    with takes(20):
        assert subprocess.run(["timeout", "20", "sleep", "1000"]).returncode == 124
    with takes(30):
        subprocess.run(["/bin/sleep", "30"], env={}, check=True)
    data = bytes(1_000_000)
    assert subprocess.run("cat | cat", shell=True, input=data, capture_output=True).stdout == data
    with multiprocessing.get_context("fork").Pool(2) as pool, takes(20):
        pool.map(time.sleep, [10] * 4, 1)
    with takes(10):
        assert subprocess.run(["sh", "-c", "sleep 10; kill -SEGV $$"]).returncode == -signal.SIGSEGV
    child = os.posix_spawnp("sleep", ["sleep", "5"], os.environ)
    time.sleep(1)
    assert {int(name) for name in os.listdir("/proc") if name.isdigit()} == {os.getpid(), child}
    with suppress(FileNotFoundError), open(f"/proc/self/task/{os.getpid()}/stat"):
        raise AssertionError("the state of a thread is visible")
    with takes(55):
        os.kill(child, signal.SIGSTOP)
        assert os.WIFSTOPPED(os.waitpid(child, os.WUNTRACED)[1])
        time.sleep(55)
        os.kill(child, signal.SIGCONT)
        assert os.waitpid(child, 0)[1] == 0


def sockets_and_locks() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, takes(9):
        client = socket.create_connection(server.getsockname())
        threading.Timer(9, client.sendall, [b"late"]).start()
        assert server.accept()[0].recv(10) == b"late"
    with tempfile.NamedTemporaryFile() as first, open(first.name) as second, takes(4):
        fcntl.flock(first, fcntl.LOCK_EX)
        threading.Timer(4, fcntl.flock, [first, fcntl.LOCK_UN]).start()
        fcntl.flock(second, fcntl.LOCK_EX)
    with tempfile.NamedTemporaryFile() as file, takes(6):
        fcntl.flock(file, fcntl.LOCK_EX)
        assert subprocess.run(["flock", "-w", "6", file.name, "true"]).returncode == 1


def uuid_from(function: str) -> uuid.UUID:
    """Finds the function as a program does that is linked with libuuid."""
    ctypes.CDLL("libuuid.so.1", ctypes.RTLD_GLOBAL)
    buffer = ctypes.create_string_buffer(16)
    LIBC[function](buffer)
    result = uuid.UUID(bytes=buffer.raw)
    assert result.version == 4, result
    return result


def print_chances() -> None:
    print(uuid_from("uuid_generate"), uuid_from("uuid_generate_random"), end=" ")
    with open("/dev/urandom", "rb") as device:
        print(random.random(), os.urandom(4).hex(), device.read(4).hex(), hash("text"))
    print(id(object()), os.cpu_count(), time.time_ns(), LIBC.rand())


if __name__ == "__main__":
    if len(sys.argv) == 1:
        timeouts()
        timers()
        children()
        sockets_and_locks()
    print_chances()

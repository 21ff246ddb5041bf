"""Temporary folders that disappear with this process, however it ends."""
import contextlib
import os
import secrets
import subprocess
import tempfile
from collections.abc import Iterator

# After a line, or at the end of the pipe, it removes the folders. In the second case the process has died, and the
# shell first kills its process group. It tries again because a child that is being killed may still create a file.
SCRIPT = 'read -r _ || kill -s KILL -- "$1"; shift; for _ in 1 2 3 4 5; do rm -rf "$@" && break; sleep 0.1; done'


@contextlib.contextmanager
def temporary_folder(prefix: str) -> Iterator[str]:
    """Creates a folder on disk. At the end it is removed, and so is a folder of the same name in /dev/shm.

    No Python code runs after SIGKILL, so a shell does that. It has a session of its own, so Ctrl-C does not end it."""
    name = prefix + secrets.token_hex(4)
    folder = os.path.join(tempfile.gettempdir(), name)
    owner = os.getpid()
    group = f"-{owner}" if os.getpgrp() == owner else ""
    janitor = subprocess.Popen(["/bin/sh", "-c", SCRIPT, "janitor", group, folder, f"/dev/shm/{name}"],
                               env={"PATH": os.defpath}, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        os.mkdir(folder, 0o700)
        yield folder
    finally:
        if os.getpid() == owner:
            janitor.communicate(b"\n")

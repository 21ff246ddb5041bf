"""A process of a scene. It talks with the scene in lines of JSON, on its standard input and output."""
import json
import os
import subprocess
import time
from typing import Any, Sequence

from support import system
from support.actor import readable


class Program:
    def __init__(self, line: list[str], variables: dict[str, str], log: str, patience: float,
                 descriptors: Sequence[int] = ()) -> None:
        self.log, self.patience, self.unread = log, patience, b""
        with open(log, "wb") as errors:
            self.process = subprocess.Popen(line, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            stderr=errors, bufsize=0, pass_fds=descriptors,
                                            preexec_fn=system.die_with_parent)
        self.pid = self.process.pid

    def tell(self, value: Any = None) -> None:
        assert self.process.stdin and self.process.poll() is None, self.last_words()
        self.process.stdin.write(json.dumps(value).encode() + b"\n")

    def line(self) -> str:
        assert self.process.stdout
        # A node waits for `patience` itself, and then says what it has waited for.
        output, end = self.process.stdout.fileno(), time.monotonic() + 2 * self.patience
        while b"\n" not in self.unread:
            if not readable(output, max(0.0, end - time.monotonic())):
                raise TimeoutError(f"{os.path.basename(self.log)} does not answer")
            if not (more := os.read(output, 1 << 16)):
                raise EOFError(self.last_words())
            self.unread += more
        line, self.unread = self.unread.split(b"\n", 1)
        return line.decode(errors="replace")

    def answer(self) -> Any:
        """Its next line of JSON. Other lines come from the middleware, and go to the log of the scene."""
        while True:
            line = self.line()
            try:
                return json.loads(line)
            except ValueError:
                print(f"{os.path.basename(self.log)}: {line}")

    def ask(self, value: Any = None) -> Any:
        self.tell(value)
        return self.answer()

    def last_words(self) -> str:
        status = self.process.wait(self.patience)
        with open(self.log, errors="replace") as log:
            return f"{os.path.basename(self.log)} has ended with {status}: {''.join(log.readlines()[-1:]).strip()}"

    def finish(self) -> str:
        """Closes its input, waits for a good end, and returns the rest of its output."""
        output, _ = self.process.communicate(timeout=self.patience)
        assert self.process.returncode == 0, self.last_words()
        return (self.unread + output).decode(errors="replace")

    def close_pipes(self) -> None:
        for pipe in (self.process.stdin, self.process.stdout):
            if pipe:
                pipe.close()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

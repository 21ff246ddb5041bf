"""Runs `shoal`, and measures how many bytes it reads and writes."""
import json
import os
import random
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

#: How often a recorder that "splits" is told to.
SPLITS = 400


class Ended(NamedTuple):
    status: int
    #: The last line of the standard output, if that is JSON.
    answer: dict[str, Any]
    #: All that the process has printed, except the answers to commands.
    text: str
    bytes_read: int
    bytes_written: int


class Shoal:
    """A running `shoal`. The watchdog of the case ends a wait in vain."""

    def __init__(self, *arguments: object) -> None:
        self.errors = tempfile.TemporaryFile("w+")
        self.process = subprocess.Popen([os.environ["SHOAL_PROGRAM"], *map(str, arguments)], text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors)

    def ask(self, command: str) -> None:
        """Returns when a recorder has obeyed."""
        assert self.process.stdin and self.process.stdout
        print(command, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        assert "outcome" in answer, f"{command}: {answer}{self.end().text}"

    def end(self) -> Ended:
        """Closes the input, which ends a recorder, and waits."""
        assert self.process.stdin and self.process.stdout
        self.process.stdin.close()
        with self.process.stdout, self.errors:
            output = self.process.stdout.read()
            # The counters are gone once the process has been waited for.
            os.waitid(os.P_PID, self.process.pid, os.WEXITED | os.WNOWAIT)
            counters = dict(line.split(": ") for line in Path(f"/proc/{self.process.pid}/io").read_text().splitlines())
            self.errors.seek(0)
            text = output + self.errors.read()
        answer = json.loads(output.splitlines()[-1]) if output.startswith("{") else {}
        return Ended(self.process.wait(), answer, text, int(counters["rchar"]), int(counters["wchar"]))


def run(*arguments: object) -> Ended:
    return Shoal(*arguments).end()


class Playback(NamedTuple):
    player: Ended
    recorder: Ended
    #: Wall-clock times in ns: the player started after `began`, and the recorder was absent at most during `absence`.
    began: int
    absence: tuple[int, int] | None


def play_and_record(play: list[object], record: list[object], behaviour: str, draw: random.Random,
                    while_idle: Callable[[], None] = lambda: None) -> Playback:
    """The pauses choose a moment of the playback. The judge accepts any moment.

    `while_idle` is called if the recorder runs before the player does."""
    def start_recorder() -> Shoal:
        recorder = Shoal("record", "--all", "--commands", "--json", "--flush-interval=0.02", *record)
        recorder.ask("join")
        return recorder

    def let_it_play() -> None:
        time.sleep(draw.uniform(0.02, 0.12))

    absence = None
    if behaviour != "late":
        recorder = start_recorder()
        while_idle()
    began = time.time_ns()
    player = Shoal("play", "--json", *play)
    if behaviour == "late":
        let_it_play()
        recorder = start_recorder()
        absence = (0, time.time_ns())
    elif behaviour == "pauses":
        let_it_play()
        paused = time.time_ns()
        recorder.ask("pause")
        let_it_play()
        recorder.ask("resume")
        absence = (paused, time.time_ns())
    elif behaviour == "stalls":
        let_it_play()
        recorder.process.send_signal(signal.SIGSTOP)
    elif behaviour == "splits":
        for _ in range(SPLITS):
            recorder.ask("split")
    played = player.end()
    recorder.process.send_signal(signal.SIGCONT)
    return Playback(played, recorder.end(), began, absence)

"""Runs each program on Fast DDS and on the plugin, and reports the differences that repeat and are not listed.

Only Fast DDS may answer differently when a program is repeated."""
import collections
import functools
import itertools
import multiprocessing.connection
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from support import system
from support.case import Skip, Trial
from support.timing import slowed

from . import listed, programs, running
from .listed import Difference
from .programs import Answer, Program

#: A difference counts if it occurs at each of these paces. Slower runs give Fast DDS more time for each step.
PACES = (1, 2, 2)

#: A program that is late even at this pace counts as hung.
SLOWEST_PACE = 32


class Verdict(NamedTuple):
    seed: int
    #: What is wrong, or "".
    fault: str = ""
    #: The rows of the listed differences that have occurred.
    rows: frozenset[str] = frozenset()
    #: Whether an unlisted difference has disappeared because Fast DDS answered differently in a later run.
    is_unsteady: bool = False


def run_in_time(interpreter: Path, program: Program, rmw: str, pace: int) -> list[Answer]:
    while pace <= SLOWEST_PACE:
        try:
            return running.run(program, rmw, interpreter, pace)
        except running.Late:
            pace *= 2
    raise TimeoutError(f"a round is late on {rmw}, even at pace {SLOWEST_PACE}")


def compare(seed: int, program: Program, run: Callable[[Program, str, int], list[Answer]]) -> Verdict:
    """`run` gets a program, an RMW and a pace."""
    unlisted: list[Difference] = []
    first: list[Answer] = []
    for attempt, pace in enumerate(PACES):
        dds = listed.with_default_reliability(program, run(listed.for_fast_dds(program), running.FAST_DDS, pace))
        plugin = run(program, running.PLUGIN, pace)
        first = first or plugin
        if changes := listed.differences(program, first, plugin):
            return Verdict(seed, f"the plugin disagrees with itself\n{listing(program, changes, 'first', 'then')}")
        found = listed.differences(program, dds, plugin)
        listed.check_rules_are_narrow(found)
        rows = [listed.row_of(one) for one in found]
        earlier = {(one.index, one.field) for one in unlisted}
        unlisted = [one for one, row in zip(found, rows)
                    if not row and (attempt == 0 or (one.index, one.field) in earlier)]
        if not unlisted:
            return Verdict(seed, "", frozenset(filter(None, rows)), is_unsteady=attempt > 0)
    return Verdict(seed, f"it differs in {len(PACES)} of {len(PACES)} runs\n{listing(program, unlisted)}")


def judge(seed: int, interpreter: Path, delay: float, report: multiprocessing.connection.Connection) -> None:
    system.die_with_parent()
    time.sleep(delay)
    try:
        report.send(compare(seed, programs.draw(seed), functools.partial(run_in_time, interpreter)))
    except Exception as error:
        report.send(Verdict(seed, f"{type(error).__name__}: {error}\n{listing(programs.draw(seed), [])}"))


def judge_all(seeds: range, interpreter: Path, jobs: int) -> Iterator[Verdict]:
    """Each program gets a process of its own, with which its namespaces end."""
    context = multiprocessing.get_context("fork")
    # Programs that start together would compete for the CPU in each round.
    spacing = slowed(running.UNIT) * programs.ROUND * programs.ROUNDS / jobs
    waiting = collections.deque(enumerate(seeds))
    processes: dict[Any, Any] = {}
    while waiting or processes:
        while waiting and len(processes) < jobs:
            index, seed = waiting.popleft()
            reading, writing = context.Pipe(duplex=False)
            delay = index * spacing if index < jobs else 0.0
            processes[reading] = context.Process(target=judge, args=(seed, interpreter, delay, writing))
            processes[reading].start()
            writing.close()
        ended: Any
        for ended in multiprocessing.connection.wait(list(processes)):
            yield ended.recv()
            ended.close()
            processes.pop(ended).join()


def listing(program: Program, differences: list[Difference], left: str = "Fast DDS", right: str = "plugin") -> str:
    """The program, with both results below each step that differs."""
    lines = [f"  process {name} uses test_msgs/{type_name}" for name, type_name in program.types.items()]
    for index, step in enumerate(program.steps):
        lines.append(f"  at {step.round * programs.ROUND:2}, in {step.process}: {step}")
        lines += [f"      DIFFERS {one.field}: {left} {shorten(one.dds)}, {right} {shorten(one.plugin)}"
                  for one in differences if one.index == index]
    return "\n".join(lines)


def shorten(value: str | None) -> str:
    """Writes consecutive message numbers as a range."""
    words = (value or "nothing").split(",")
    if not all(word.isdigit() for word in words):
        return ",".join(words)
    runs = [[word for _, word in run]
            for _, run in itertools.groupby(enumerate(words), lambda item: int(item[1]) - item[0])]
    return ",".join(run[0] if len(run) == 1 else f"{run[0]}-{run[-1]}" for run in runs)


def compare_all(t: Trial, seeds: range, jobs: int, is_verbose: bool) -> None:
    listed.check_page()
    if os.environ.get("ROS_DISTRO") != "jazzy":
        raise Skip("the listed differences are those of Jazzy's Fast DDS")
    running.isolate()
    interpreter = running.compile_interpreter(Path(t.work))
    verdicts = []
    for verdict in judge_all(seeds, interpreter, jobs):
        verdicts.append(verdict)
        if verdict.fault:
            print(f"FAIL program {verdict.seed}: {verdict.fault}\n"
                  f"  cargo xtask combinations --compare --seed {verdict.seed}")
        elif is_verbose:
            print(f"ok   program {verdict.seed}{', after a repetition' if verdict.is_unsteady else ''}")
    counts = collections.Counter(row for verdict in verdicts for row in verdict.rows)
    for row in listed.RULES:
        print(f"listed, in {counts[row]} programs: {row}")
    failed = sum(bool(verdict.fault) for verdict in verdicts)
    summary = (f"{len(seeds) - failed} of {len(seeds)} programs show no unlisted difference; seeds {seeds[0]} to "
               f"{seeds[-1]}, of which {sum(verdict.is_unsteady for verdict in verdicts)} varied on Fast DDS")
    t.check(not failed, summary)
    t.note(summary)

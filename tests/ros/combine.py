"""Checks law 8 of DESIGN.md on combinations of a source, a reader, QoS and trouble, with real processes.

Without --count and --seed, it runs combinations in which every pair of choices occurs. --seed names the first
random combination (default: 1). `cargo xtask combinations` builds the programs and runs this suite.

The case `comparison` runs programs on Fast DDS and on the plugin instead: `cargo xtask combinations --compare`. It
takes --sample, --count, --seed, --jobs and --verbose."""
import argparse
import multiprocessing.connection
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path
from typing import Any

from combinations import choices, planted
from combinations.calls import CallRun
from combinations.choices import Combination
from combinations.comparison import judging
from combinations.topics import TopicRun
from combinations.world import World
from scenes import network
from support import system
from support.case import IS_LONG, Suite, Trial, case
from support.expected_failures import EXPECTED_FAILURES
from support.timing import slowed

HERE = Path(__file__).resolve().parent

#: In about one of five runs on a busy machine, a reader of the DDS bridge gets a GAP for a partly received message.
GAP_RACE = ("source=dds,trouble=killed-reader,reader=filtered,size=over-quota,place=zenoh,durability=mixed,depth=all,"
            "reliability=reliable,joins=early,memory=64MB,bounds=unbounded")

#: Only these choices together let messages travel as descriptors alone, which no pair ensures.
ON_GPU = ("source=gpu,place=robot,reader=plain,durability=volatile,depth=10|1,size=100kB,bounds=unbounded,"
          "trouble=stopped-source|killed-source|killed-reader|full-memory")

#: A restarted bridge gets a history again whose losses the reader has counted. No pair ensures that either.
LOST_HISTORY = ("place=robot,reader=plain|echo,trouble=restarted-bridge,size=over-quota,"
                "durability=latched,depth=all,reliability=reliable,joins=late,bounds=unbounded")

#: A link ends while the bridge is in the middle of sending a long message.
CUT_SEND = ("source=lock-step-node,trouble=restarted-bridge,reader=echo,size=8MB,place=zenoh,durability=volatile,"
            "depth=all,reliability=best-effort,joins=early,memory=64MB,bounds=unbounded")

#: Combinations that force one situation, by their names. They always ask `shoal why`, and can be expected failures.
FORCED = {
    "forwarded-loss": "source=dds,place=zenoh,size=over-quota,reliability=reliable",
    "best-effort-quota": "source=zenoh,place=robot,size=over-quota,reliability=best-effort",
    "long-burst": "source=plain,place=robot,size=2kB,reliability=reliable,depth=all",
    "recorded-long-burst": "source=plain,place=robot,size=2kB,reliability=reliable,depth=all,reader=record",
    "large-history-again": ("source=dds,place=robot,size=8MB,reliability=reliable,durability=mixed,joins=late,"
                            "reader=filtered,bounds=shed,trouble=stopped-source"),
    "forwarded-lost-history": ("source=dds,place=zenoh,size=over-quota,reliability=reliable,durability=mixed,"
                               "joins=late,depth=1,bounds=keep-last,trouble=restarted-bridge"),
    "forwarded-latched-loss": ("source=dds,place=zenoh,size=over-quota,reliability=reliable,durability=latched,"
                               "trouble=restarted-bridge"),
    "forwarded-call": "source=dds,place=dds,size=2kB,reliability=reliable,reader=service",
    "dropped-history": ("source=lock-step-node,place=zenoh,size=8MB,reliability=reliable,durability=latched,joins=late,"
                        "memory=64MB,bounds=shed,trouble=restarted-bridge"),
    "forked-workers": "source=plain,place=robot,size=100kB,reliability=reliable,reader=forking",
    "reused-message": "source=plain,place=robot,size=8MB,reliability=reliable,reader=reusing",
}

#: The other choices of those combinations.
FORCED_DEFAULTS = "trouble=none,reader=plain,durability=volatile,depth=10,joins=early,memory=ample,bounds=unbounded"

#: A combination waits most of the time, so this many share one core.
JOBS_PER_CORE = 3

#: The sizes of --sample.
SAMPLED_COMBINATIONS = 20
SAMPLED_PROGRAMS = 15

#: One in so many of the combinations that cover the pairs checks the verdicts of `shoal why`.
ASKING_PAIRS = 5

#: The number of programs that the comparison runs without --count and --seed.
PROGRAMS = 1000 if IS_LONG else 40

#: The name of a combination, and the combination.
Task = tuple[str, Combination]


def add_options(parser: argparse.ArgumentParser) -> None:
    names = "; ".join(f"{name}: {', '.join(values)}" for name, values in choices.CHOICES.items())
    parser.epilog = f"The choices are {names}."
    parser.add_argument("--count", type=int, help="run this many random combinations")
    parser.add_argument("--only", default="", help="fix some choices: source=dds,size=8B|2kB")
    parser.add_argument("--sample", action="store_true", help="run a small, fixed sample without bridges")
    parser.add_argument("--jobs", type=int, help="how many run at a time")
    parser.add_argument("--patience", type=slowed, default="60", help="the seconds after which a message is missing")
    parser.add_argument("--verbose", action="store_true", help="print a line for each combination")
    parser.add_argument("--logs", type=Path, help="where the logs of failed combinations are kept")
    for program in ("shoal", "bridge", "dds-bridge", "readers"):
        parser.add_argument(f"--{program}", help=argparse.SUPPRESS)


SUITE = Suite(limit=7200 if IS_LONG else 1800, cores=1, add_options=add_options)


def is_chosen_by_user(options: argparse.Namespace) -> bool:
    is_chosen = bool(options.count or options.seed is not None or options.only)
    if is_chosen and options.sample:
        sys.exit("--sample is a fixed choice: leave out --count, --seed and --only")
    return is_chosen


def chosen_seeds(options: argparse.Namespace) -> range:
    first = 1 if options.seed is None else options.seed
    return range(first, first + (options.count or 1))


def choose(options: argparse.Namespace) -> tuple[list[Task], str]:
    """The combinations to run, and a remark on how they were chosen."""
    if is_chosen_by_user(options):
        seeds, only = chosen_seeds(options), choices.parse(options.only)
        return [(f"seed-{seed}", choices.draw(seed, only)) for seed in seeds], f"seeds {seeds[0]} to {seeds[-1]}"
    tasks = [(name, choices.draw(1, choices.parse(f"{FORCED_DEFAULTS},{fixed}"))) for name, fixed in FORCED.items()]
    if options.sample:
        tasks = [(name, one) for name, one in tasks if not one.depends_on_timing]
        tasks += [(f"sample-{index}", one) for index, one in enumerate(choices.sample(SAMPLED_COMBINATIONS), 1)]
        return tasks, "they cover every value that needs no bridge"
    tasks += [(f"pairs-{index}", one) for index, one in enumerate(choices.cover_pairs(), 1)]
    tasks += [(f"gap-{index}", choices.draw(index, choices.parse(GAP_RACE))) for index in range(8)]
    tasks += [(f"gpu-{index}", choices.draw(index, choices.parse(ON_GPU))) for index in range(1, 5)]
    tasks += [(f"cut-send-{index}", choices.draw(index, choices.parse(CUT_SEND))) for index in range(1, 5)]
    for source in ("dds", "zenoh"):
        tasks.append((f"lost-history-{source}", choices.draw(1, choices.parse(f"source={source},{LOST_HISTORY}"))))
    if IS_LONG:
        tasks += [(f"seed-{seed}", choices.draw(seed, {})) for seed in range(1, 1001)]
    # A forced combination runs only under its own name, which may be that of an expected failure.
    forced = [one for name, one in tasks if name in FORCED]
    tasks = [(name, one) for name, one in tasks if name in FORCED or one not in forced]
    return tasks, "they cover every pair of choices"


def start_zygotes(folder: Path) -> list[subprocess.Popen[bytes]]:
    preload = os.environ.pop("LD_PRELOAD", "")
    shared = os.environ | {"PYTHONPATH": f"{HERE.parents[1]}/python:{os.environ.get('PYTHONPATH', '')}",
                           "OPENBLAS_NUM_THREADS": "1", "PYTHONUNBUFFERED": "1"}
    zygotes = []
    for name, variables in [("shoal", {"LD_PRELOAD": preload}), ("dds", {"RMW_IMPLEMENTATION": "rmw_fastrtps_cpp"})]:
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(str(folder / name))
            listener.listen(1024)
            zygotes.append(subprocess.Popen([sys.executable, "-m", "combinations.zygote"], env=shared | variables,
                                            cwd=HERE, stdin=listener.fileno(), preexec_fn=system.die_with_parent))
    return zygotes


def run(task: Task, options: argparse.Namespace) -> str:
    """Runs one combination in a folder in memory, which disappears with this process. Returns the fault."""
    name, combination = task
    network.isolate()
    folder = Path(tempfile.mkdtemp(dir=options.zygotes))
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=700", "tmpfs", folder], check=True)
    # Each question takes a second, so a run of all pairs asks only in some of them.
    always_asks = IS_LONG or options.sample or is_chosen_by_user(options) or name in FORCED
    world = World(combination, options, folder, always_asks or combination.lot(ASKING_PAIRS) == 0)
    try:
        world.open()
        if combination.is_call:
            CallRun(world).run()
        else:
            TopicRun(world).run()
        world.check_bridges()
    except Exception as error:
        world.faults.append(f"{type(error).__name__}: {error}")
        (folder / "fault.log").write_text(f"{combination}\n{traceback.format_exc()}")
    finally:
        world.close()
    faults = EXPECTED_FAILURES.judge(f"combinations {name}", world.faults)
    if faults:
        (options.logs / name).mkdir(parents=True, exist_ok=True)
        for log in folder.glob("*.log"):
            shutil.copy(log, options.logs / name)
    return "; ".join(faults)


def run_and_report(task: Task, options: argparse.Namespace) -> None:
    system.die_with_parent()
    name, combination = task
    start = time.monotonic()
    try:
        fault = run(task, options)
    except Exception:
        fault = traceback.format_exc()
    if fault:
        print(f"FAIL {name}: {fault}\n  cargo xtask combinations --only {combination}\n  logs: {options.logs / name}")
    elif options.verbose:
        print(f"ok   {name} {time.monotonic() - start:.1f} s {combination}")
    sys.exit(1 if fault else 0)


def run_all(tasks: list[Task], options: argparse.Namespace) -> int:
    """Runs each task in a process of its own, and returns how many have failed."""
    context = multiprocessing.get_context("fork")
    # The fixed sets run beside other tests, and keep to the core that the suite declares.
    cores = len(os.sched_getaffinity(0)) if is_chosen_by_user(options) else SUITE.cores
    waiting = list(reversed(tasks))
    running: dict[Any, Any] = {}
    failed = 0
    while waiting or running:
        while waiting and len(running) < (options.jobs or JOBS_PER_CORE * cores):
            process = context.Process(target=run_and_report, args=(waiting.pop(), options))
            process.start()
            running[process.sentinel] = process
        for sentinel in multiprocessing.connection.wait(list(running)):
            process = running.pop(sentinel)
            process.join()
            failed += process.exitcode != 0
    return failed


@case("combinations")
def the_law_holds(t: Trial) -> None:
    planted.check_the_checker()
    planted.check_expected_failures()
    planted.check_listed_cases_exist(list(FORCED))
    options = t.options
    try:
        tasks, remark = choose(options)
    except ValueError as error:
        sys.exit(str(error))
    network.isolate()
    shutil.rmtree(options.logs, ignore_errors=True)
    options.zygotes = Path(t.work)
    zygotes = start_zygotes(options.zygotes)
    failed = run_all(tasks, options)
    for zygote in zygotes:
        zygote.kill()
        zygote.wait()
    summary = f"the law holds in {len(tasks) - failed} of {len(tasks)} combinations; {remark}"
    t.check(not failed, summary)
    t.note(summary)


@case("comparison", cores=0.5)
def programs_behave_as_on_fast_dds(t: Trial) -> None:
    options = t.options
    if options.only:
        sys.exit("--only chooses combinations: choose programs with --seed and --count")
    planted.check_the_comparison()
    count = SAMPLED_PROGRAMS if options.sample else PROGRAMS
    seeds = chosen_seeds(options) if is_chosen_by_user(options) else range(1, count + 1)
    # A program sleeps nearly all the time.
    judging.compare_all(t, seeds, options.jobs or 40, options.verbose)

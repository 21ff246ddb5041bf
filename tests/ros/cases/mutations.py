"""The written check fails for each mutation that changes what a node receives, and holds again afterwards."""
import collections
import concurrent.futures
import itertools
import json
import os
import random
import time
from collections.abc import Callable, Collection
from pathlib import Path
from typing import TypeVar

from robots import nodes
from robots.judge import Said
from robots.mutations import Mutation, draw_wired_robot, mutations, renamed
from robots.plan import VIEWERS, Node
from robots.receipts import LATE, VARIABLE, Receipts
from robots.running import RunningRobot
from robots.times import SECOND
from support.case import IS_LONG, Trial, case
from support.timing import poll, wait

A = TypeVar("A")
T = TypeVar("T")

#: So many robots run at the same time.
BATCH = 4 if IS_LONG else 1

#: A run tries at most so many of a robot's mutations. A robot has up to about 450, and each takes seven seconds.
SAMPLE = int(os.environ.get("SHOAL_TEST_MUTATIONS", 60 if IS_LONG else 5))

#: The seconds after a start in which the slowest stream has had its first message. A window begins with that message.
SETTLING = 1.0

#: The limits of a file are too loose if a node was delayed for so many seconds while the file was written.
MAX_DELAY_IN_DRAFT = 0.3

#: A long run waits for a file without such a delay. After so many files, a short run tries only the mutations that no
#: limit is needed for, so that a busy machine cannot fail it.
DRAFTS = 3
OF_WIRING = ("removes", "renames")

#: A mutation is missed if the check passes it so often. A delay of the machine also changes what the nodes receive.
ATTEMPTS = 3

#: What a viewer receives does not count, whatever its name is.
ALL_VIEWERS = VIEWERS | {renamed(name) for name in VIEWERS}


class MutatedRobot:
    def __init__(self, t: Trial, seed: int, has_remote_computer: bool) -> None:
        self.t = t
        self.seed = seed
        self.log = Path(t.work, f"receipts-{seed}")
        robot = draw_wired_robot(seed, has_remote_computer)
        self.running = RunningRobot(t, seed, robot, {VARIABLE: str(self.log)})
        # No computer sees the messages between two nodes of another one, so each has its own file.
        folders = [self.running.folder, self.running.remote_folder] if robot.link else [self.running.folder]
        self.files = {folder: Path(t.work, f"{Path(folder).name}.toml") for folder in folders}
        self.left = self.sample(list(mutations(robot)))
        self.misses = 0
        self.healthy_endpoints = 0

    def sample(self, every: list[Mutation]) -> collections.deque[Mutation]:
        return collections.deque(random.Random(self.seed).sample(every, min(SAMPLE, len(every))))

    def endpoints(self) -> int:
        return sum(len(json.loads(self.running.ask("ls", "--json", folder=it).text)["endpoints"]) for it in self.files)

    def receipts(self, said: Said) -> Receipts:
        return Receipts.read(self.log, said.run.begin / SECOND, said.run.end / SECOND, ALL_VIEWERS)

    def has_tight_limits(self, draft: Said) -> bool:
        return self.receipts(draft).longest_delay < MAX_DELAY_IN_DRAFT

    def draft(self, folder: str) -> Said:
        attempts = itertools.count(1)
        return poll(lambda: self.running.ask("doctor", "--write-expectations", "4", folder=folder),
                    lambda said: self.has_tight_limits(said) or (not IS_LONG and next(attempts) >= DRAFTS))

    def write_file(self) -> None:
        for folder, file in self.files.items():
            said = self.draft(folder)
            if not self.has_tight_limits(said):
                self.t.note("the machine was too busy for mutations of rates and stamps")
                self.left = self.sample([it for it in mutations(self.running.robot) if it.name.startswith(OF_WIRING)])
            print(f"robot {self.seed}:\n{said.text}", flush=True)
            file.write_text(said.text, encoding="utf-8")
        self.healthy_endpoints = self.endpoints()

    def replace(self, name: str, plans: list[Node]) -> None:
        """Starts these plans in place of a node, or of its mutation."""
        processes = self.running.processes
        for old in [key for key in processes if key.partition("#")[0] == name]:
            processes[old].kill()
            processes.pop(old).close()
        self.log.write_bytes(b"")
        for number, plan in enumerate(plans):
            process = processes[f"{name}#{number}"] = self.running.fork(plan, nodes.new_record([plan]))
            process.expect()
            process.tell()

    def check(self) -> tuple[Said, Receipts]:
        time.sleep(SETTLING)
        answers = at_once(lambda it: self.running.ask("doctor", "--expect", str(self.files[it]), folder=it), self.files)
        said = max(answers, key=lambda answer: answer.status)
        return said, self.receipts(said)

    def check_healthy(self) -> tuple[Receipts, int]:
        """Returns when the check holds, with the receipts of that check and the number of the failed ones."""
        def check_again() -> Said:
            results.append(self.check())
            return results[-1][0]
        # A bridge needs some time to show a restarted node.
        wait(lambda: self.endpoints() != self.healthy_endpoints and f"robot {self.seed} has other endpoints")
        results: list[tuple[Said, Receipts]] = []
        poll(check_again, lambda said: said.status == 0)
        records = Receipts.read(self.log, 0, time.monotonic(), ALL_VIEWERS)
        for said, _ in results[:-1]:
            was_delayed = records.longest_delay >= LATE or records.complete_at > said.run.begin / SECOND - LATE
            self.t.check(was_delayed, f"robot {self.seed} is healthy again, and fails: {said.words()}")
        return results[-1][1], len(results) - 1

    def judge(self, mutation: Mutation, said: Said, mutated: Receipts, healthy: Receipts) -> str:
        """Returns the outcome, or an empty text if the mutation has to be repeated."""
        changes = mutated.changes(healthy)
        subject = f"robot {self.seed}, /{mutation.node}: a mutation {mutation.name}"
        print(f"{subject}: {len(changes)} changes, {said.words()[:200]}", flush=True)
        self.misses = self.misses + 1 if changes and not said.status else 0
        if 0 < self.misses < ATTEMPTS:
            self.left.appendleft(mutation)
            return ""
        if self.misses:
            self.misses = 0
            self.t.check(False, f"{subject}, and the check holds although these have changed: {changes}")
            return "missed"
        return "found" if changes else "without an effect"


def at_once(work: Callable[[A], T], arguments: Collection[A]) -> list[T]:
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(work, arguments))


def mutate_each(robots: list[MutatedRobot], counts: collections.Counter[str]) -> None:
    """Tries the next mutation of each robot. Only the checks run in threads, because a thread must not fork."""
    chosen = [robot.left.popleft() for robot in robots]
    for robot, mutation in zip(robots, chosen):
        robot.replace(mutation.node, mutation.plans)
    results = at_once(MutatedRobot.check, robots)
    for robot, mutation in zip(robots, chosen):
        robot.replace(mutation.node, [robot.running.robot.nodes[mutation.node]])
    restored = at_once(MutatedRobot.check_healthy, robots)
    for robot, mutation, (said, mutated), (healthy, failures) in zip(robots, chosen, results, restored):
        counts[robot.judge(mutation, said, mutated, healthy) or "repeated"] += 1
        counts["failed checks of a delayed healthy robot"] += failures


def mutate_robots(t: Trial, count: int, has_remote_computer: bool) -> None:
    """The seed is that of the first robot. Unless one is given, each short run tries the same mutations."""
    first = t.seed if IS_LONG or "SHOAL_TEST_SEED" in os.environ else 1
    counts: collections.Counter[str] = collections.Counter()
    for batch in t.rounds(count // BATCH) if IS_LONG else [0]:
        seeds = range(first + batch * BATCH, first + (batch + 1) * BATCH)
        robots = [MutatedRobot(t, seed, has_remote_computer) for seed in seeds]
        at_once(MutatedRobot.write_file, robots)
        while active := [robot for robot in robots if robot.left]:
            mutate_each(active, counts)
        for robot in robots:
            robot.running.kill()
    t.note(", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items())))


@case(cores=0.4 * BATCH, limit=3 * 3600 if IS_LONG else 600)
def the_written_check_fails_for_each_mutation_that_changes_what_a_node_receives(t: Trial) -> None:
    mutate_robots(t, 40, has_remote_computer=False)


@case(cores=0.4 * BATCH, limit=3600 if IS_LONG else 600, interop=True)
def the_written_check_fails_for_the_mutations_of_a_robot_with_a_remote_computer(t: Trial) -> None:
    mutate_robots(t, 12, has_remote_computer=True)

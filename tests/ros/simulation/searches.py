"""A search ends, and reports only what is true. Each case knows the truth by another way than the search."""
import itertools
import os
import re
import shlex
import signal
import sys
from pathlib import Path

from support.case import Trial, case

from .host import private_network
from .races import SUITE, shrunk, source_file
from .runs import Run, compiled, finish, passes, sim, start

#: `program FATE USUAL`. Its first random number decides: with one in four, but never with that of seed 0, it meets
#: FATE. Otherwise it meets USUAL. It takes SIGINT for a clean end. Without arguments it prints the number.
FATES = """
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>
#define IF(name) if (!strcmp(fate, name))
void leave(int number) { _exit(0); }
int main(int count, char ** words) {
  unsigned char number;
  if (getrandom(&number, 1, 0) != 1) return 2;
  if (count == 1) return !printf("%d", number);
  signal(SIGINT, leave);
  const char * fate = words[number % 4 == UNLUCKY ? 1 : 2];
  sleep(1);
  IF("fails") return 1;
  IF("is-slow") sleep(100);
  IF("starts-programs") for (int i = 0; i < 300; i++) if (system("exit")) return 2;
  IF("polls") for (;;) usleep(250000);
  IF("waits") pause();
  IF("computes") for (;;) { for (volatile int i = 0; i < 10000000; i++) {} sched_yield(); }
}
"""
SEEDS = range(1, 13)


def fateful_program(t: Trial) -> tuple[str, set[int]]:
    """The program of `FATES`, and the seeds with which it meets its fate."""
    teller = compiled(t, FATES, "-DUNLUCKY=0")
    remainders = {seed: int(passes(t, f"--random-seed={seed}", teller).output) % 4 for seed in [0, *SEEDS]}
    unlucky = next(remainder for remainder in remainders.values() if remainder != remainders[0])
    return compiled(t, FATES, f"-DUNLUCKY={unlucky}"), {seed for seed in SEEDS if remainders[seed] == unlucky}


def failed_seeds(search: Run) -> set[int]:
    return {int(seed) for seed in re.findall(r"seed (\d+) FAILED", search.messages)}


@case()
def exactly_the_seeds_that_hang_or_fail_are_reported_and_their_commands_fail(t: Trial) -> None:
    program, unlucky = fateful_program(t)
    ending = itertools.product([[], ["--duration=20s"], ["--duration=1h"]], ["fails", "is-slow", "polls", "waits"])
    scenes = [(options, fate, "ends", fate != "is-slow") for options, fate in ending]
    # These are meant to run until the end of --duration.
    for fate, usual in ("polls", "polls"), ("ends", "polls"), ("waits", "waits"), ("polls", "waits"):
        scenes.append((["--duration=5min"], fate, usual, False))
    scenes.append((["--duration=5min"], "waits", "polls", True))
    for options, fate, usual, is_bad in scenes:
        search = sim(t, f"--seeds={len(SEEDS)}", *options, program, fate, usual)
        expected = (1, unlucky) if is_bad else (0, set())
        t.equal((search.status, failed_seeds(search)), expected, f"{options}, {fate} in place of {usual}: {search}")
        for words in search.repeats()[:1]:
            again = sim(t, *words)
            t.equal((again.status, again.schedule), (1 if fate == "fails" else 124, search.schedule), f"{words}")
            passes(t, *words[:-2], usual, usual)


@case()
def a_program_that_the_end_of_the_duration_kills_passes_a_search(t: Trial) -> None:
    command = ["--duration=5s", "python3", "-S", "-c", "import time\nwhile True: time.sleep(1)"]
    passes(t, "--seeds=2", *command)
    t.equal(sim(t, *command).status, 130, "the status of a single run")
    t.check("seed 1 does not fail" in sim(t, "--shrink", "--seed=1", *command).messages, "--shrink finds a failure")
    search = sim(t, "--seeds=1", "--duration=5s", "sh", "-c", "kill -INT $$")
    t.equal(failed_seeds(search), {1}, f"another SIGINT: {search}")


@case()
def the_delays_of_a_seed_do_not_count_against_its_deadline(t: Trial) -> None:
    command = [compiled(t, FATES, "-DUNLUCKY=0"), "starts-programs", "starts-programs"]
    deadline = 5 * passes(t, *command).seconds + 120
    seed = next(seed for seed in SEEDS if passes(t, f"--seed={seed}", *command).seconds > deadline)
    passes(t, f"--seed={seed}", "--seeds=1", *command)


@case(limit=1200)
def a_seed_that_computes_for_ever_is_ended_by_its_cpu_time(t: Trial) -> None:
    program, unlucky = fateful_program(t)
    search = sim(t, f"--seed={min(unlucky)}", "--seeds=1", program, "computes", "ends")
    t.check(failed_seeds(search) == {min(unlucky)} and "--cpu-timeout=" in " ".join(search.repeats()[0]), f"{search}")


@case()
def the_limit_of_cpu_time_includes_that_of_the_supervisor(t: Trial) -> None:
    run = sim(t, "--cpu-timeout=1s", compiled(t, FATES, "-DUNLUCKY=0"), "polls", "polls")
    of_command, of_supervisor = run.cpu
    t.check(run.status == 124 and of_command < 0.99 <= of_command + of_supervisor, f"{run}")


@case()
def a_search_reports_that_the_command_fails_without_a_seed(t: Trial) -> None:
    """Each seed fails in another way than the undisturbed run."""
    script = "import os; raise SystemExit(os.urandom(4).hex().translate(str.maketrans('0123456789', 'ghijklmnop')))"
    command = ["python3", "-S", "-c", script]
    cause = sim(t, *command).messages.splitlines()[0]
    search = sim(t, "--seeds=2", *command)
    t.check(f"without a seed, has failed: status 1\n    {cause}" in search.messages, f"no {cause!r} in {search}")


@case()
def a_command_that_hangs_without_a_seed_ends_the_search(t: Trial) -> None:
    search = sim(t, "--seeds=5", "sh", "-c", "echo >> runs; printf unfinished; while :; do sleep 10000; done")
    t.equal(Path(t.work, "runs").read_text(), "\n\n", "a line for the undisturbed run, and one for its repetition")
    t.check("status 124\n    hang: the command has not ended" in search.messages, f"the cause in {search}")
    t.check(search.status == 1 and failed_seeds(search) == {0} and "5 were left out" in search.messages, f"{search}")
    t.equal(sim(t, *search.repeats()[0]).status, 124, "the status of the printed command")
    run = sim(t, "--cpu-timeout=0.3s", "sh", "-c", "while :; do sleep 1; done")
    t.check(run.status == 124 and "(--cpu-timeout)" in run.messages, f"the CPU time of ended children: {run}")


#: The worker can finish before its request is noted.
POLLS_FOR_EVER = """
import threading, time
state = {}
def work():
    time.sleep(0.001)
    state["done"] = True
threading.Thread(target=work).start()
time.monotonic()
state["done"] = False
while not state["done"]:
    time.sleep(0.5)  # for ever
"""


@case()
def a_hang_in_a_loop_is_shrunk_and_shown(t: Trial) -> None:
    script = source_file(t, "loop.py", POLLS_FOR_EVER)
    search, test = shrunk(t, "--seeds=100", "--fail-fast", "python3", "-S", script)
    t.check(re.search(r"waits in:\n.*loop.py.*# for ever", search.messages), f"{search}")
    t.equal(test.status, 124, "the status of the printed test")


@case()
def a_failure_that_does_not_repeat_alone_is_not_reported_as_one(t: Trial) -> None:
    """The second run is that of the seed, and only that one fails."""
    search = sim(t, "--seeds=1", "sh", "-c", "echo >> runs; test $(wc -l < runs) != 2 || { echo collision; false; }")
    t.check(search.status == 1 and not search.repeats() and not failed_seeds(search), f"{search}")
    for text in "seed 1 has failed, but DID NOT REPEAT", "first run:  collision", "differ: 1 and 0", "changed ./runs":
        t.check(text in search.messages, f"no {text!r} in: {search}")
    search = sim(t, "--seeds=1", "sh", "-c", "test -e made || { touch made; false; }")
    t.check(search.status == 1 and "seed 0 has failed, but DID NOT REPEAT" in search.messages, f"{search}")
    t.check("host" not in search.messages, f"the network is blamed for a file: {search}")


#: Needs an interface by its name, or something that a process outside of the run sends to the port 2368.
NEEDS_THE_HOST = """
import socket, sys
if sys.argv[1] == "interface":
    socket.if_nametoindex("lidar0")
elif sys.argv[1] == "datagram":
    port = socket.socket(type=socket.SOCK_DGRAM)
    port.bind(("127.0.0.1", 2368))
    port.settimeout(1)
    port.recv(9)
else:
    port = socket.create_server(("127.0.0.1", 2368))
    port.settimeout(1)
    port.accept()
"""
#: Runs a command, and keeps sending to the port meanwhile.
MOCK_SENSOR = """
import socket, subprocess, sys, time
subprocess.run("ip link add lidar0 type veth peer name lidar1".split(), check=True)
command = subprocess.Popen(sys.argv[1:])
while command.poll() is None:
    with socket.socket(type=socket.SOCK_DGRAM) as udp, socket.socket() as tcp:
        udp.sendto(b"scan", ("127.0.0.1", 2368))
        tcp.connect_ex(("127.0.0.1", 2368))
    time.sleep(0.05)
sys.exit(command.returncode)
"""


@case()
def a_test_that_needs_the_network_of_the_host_gets_it(t: Trial) -> None:
    prefix = [*private_network(), sys.executable, "-c", MOCK_SENSOR]
    for need in "interface", "datagram", "connection":
        command = ["python3", "-S", str(source_file(t, "driver.py", NEEDS_THE_HOST)), need]
        run = sim(t, *command, prefix=prefix)
        t.check(run.status == 0 and ("outside the run" in run.messages) == (need != "interface"), f"{need}: {run}")
        search = sim(t, "--seeds=1", "--max-stall=0", *command, prefix=prefix)
        t.check(search.status == 0 and "as with --network=host" in search.messages, f"{need}: {search}")
        search = sim(t, "--seeds=1", "--network=own", *command, prefix=prefix)
        t.check(search.status == 1 and "--network=own" in search.repeats()[0], f"{need}: {search}")


#: The neighbours of the line with the race are places too, and some have the same text.
LOST_UPDATE = """import threading, time
total = 0
def add():
    global total
    time.monotonic()
    time.monotonic()
    value = total
    time.monotonic()
    total = value + 1
    time.monotonic()
    time.monotonic()
thread = threading.Thread(target=add); thread.start(); add(); thread.join()
assert total == 2
"""


@case()
def a_kept_switch_never_passes_while_its_race_remains(t: Trial) -> None:
    script = source_file(t, "total.py", "\n\n\n" + LOST_UPDATE)
    search, _ = shrunk(t, "--seeds=100", "--fail-fast", "python3", "-S", script)
    words = shlex.split(search.find(r"test: shoal sim (.*)"))
    unchecked = [re.sub(r"@\w{4}", "", word) for word in words]
    for shift in range(-3, 4):
        script.write_text("\n" * (3 + shift) + LOST_UPDATE + "# below\n")
        run = sim(t, *words)
        t.check(run.status == 1 if shift == 0 else run.status == 125 and "has moved" in run.messages, f"{shift}: {run}")
        run = sim(t, *unchecked)
        t.check(run.status != 0 or "can miss its race" in run.messages, f"{shift}, without the checksum: {run}")
    script.write_text("\n\n\n\n" + LOST_UPDATE)
    t.equal(sim(t, *(word.replace("py:11@", "py:12@") for word in words)).status, 1, f"{words} with the new number")
    t.check("can miss its race" in passes(t, "--seed=1", "true").messages, "a kept seed passes silently")
    t.check("can miss" not in passes(t, "true").messages, "a warning without a seed")


#: Each of the two assertions prints the order that it has seen.
TWO_ASSERTIONS = """
import threading, time
def order_of(names):
    order = []
    threads = [threading.Thread(target=lambda name=name: (time.time(), order.append(name))) for name in names]
    for thread in threads: thread.start()
    for thread in threads: thread.join()
    return order
order = order_of(["lidar", "camera", "imu", "odom"])
assert order[0] == "lidar", order
assert order[1:] == ["camera", "imu", "odom"], order
"""


@case()
def each_assertion_is_one_cause(t: Trial) -> None:
    search = sim(t, "--seeds=40", "python3", "-S", source_file(t, "order.py", TWO_ASSERTIONS))
    outputs = [Path(path).read_text() for path in re.findall(r"output: (.*)", search.messages)]
    lines = {re.findall(r"line (\d+)", output)[-1] for output in outputs}
    t.check(len({output.splitlines()[-1] for output in outputs}) > len(lines) == 2, f"too little variety: {outputs}")
    t.equal(sorted(re.findall(r"\(at order.py:(\d+)\)", search.messages)), sorted(lines), f"the causes in {search}")


#: Counts its runs in a file: a, b, c and so on. A run waits if a FIFO has its letter as the name.
WAITS_IN_ITS_LAST_RUN = """
#include <fcntl.h>
#include <unistd.h>
__attribute__((constructor)) void count_runs(void) {
  int runs = open("runs", O_WRONLY | O_APPEND);
  char name[] = {'a' + lseek(runs, 0, SEEK_END) % 26, 0};
  if (write(runs, name, 1) == 1 && !access(name, F_OK)) read(open(name, O_RDONLY), name, 1);
}
"""


@case()
def an_interrupted_shrinking_prints_its_best_result(t: Trial) -> None:
    program = compiled(t, WAITS_IN_ITS_LAST_RUN + SUITE, "-pthread", "-w")
    runs = Path(t.work, "runs")
    runs.write_text("")
    seed = sim(t, "--seeds=100", "--fail-fast", "--max-stall=0", "--max-start-delay=0", program).repeats()[0]
    holds = []
    for name, number in ("c", signal.SIGINT), ("e", signal.SIGTERM), ("h", signal.SIGINT):
        runs.write_text("")
        fifo = Path(t.work, name)
        os.mkfifo(fifo)
        process = start(t, "--shrink", *seed)
        with open(fifo, "w"):
            process.send_signal(number)
            report = finish(process)
        fifo.unlink()
        holds.append(int(report.find(r"interrupted after \d+ runs. The best result has (\d+)")))
        test = sim(t, *shlex.split(report.find(r"test: shoal sim (.*)")))
        t.equal((report.status, test.status, test.output), (125, 1, "FAILED test_counter\n"), f"{report}")
    t.check(holds[0] >= holds[1] >= holds[2] and holds[0] > holds[2], f"the holds after ever more runs: {holds}")

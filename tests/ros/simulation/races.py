"""Seeds find races between threads, and `--shrink` shows their lines. The failures of a suite are told apart."""
import re
import shlex
from pathlib import Path

from support.case import Trial, case

from .runs import Run, compiled, passes, sim


def source_file(t: Trial, name: str, text: str) -> Path:
    path = Path(t.work, name)
    path.write_text(text)
    return path


def line_of(text: str, part: str) -> int:
    return next(number for number, line in enumerate(text.split("\n"), 1) if part in line)


def shrunk(t: Trial, *words: str | Path) -> tuple[Run, Run]:
    """A search with `--shrink`, and the run of the test that it prints."""
    search = sim(t, "--shrink", *words)
    assert search.status == 1, f"{search}"
    return search, sim(t, *shlex.split(search.find(r"test: shoal sim (.*)")))


#: Each access is locked, and no thread ever has to wait for a lock.
TWO_LOCKS = """
#include <cstdio>
#include <mutex>
#include <thread>
std::mutex requests, timers;
bool is_known, is_asked, has_timer, is_done;
void answer() {
  std::lock_guard<std::mutex> lock(requests);
  is_known = true;
  std::lock_guard<std::mutex> other(timers);
  is_done = is_asked && has_timer;
}
bool ask() {
  std::unique_lock<std::mutex> lock(requests);
  is_asked = !is_known;
  if (!FIXED) lock.unlock();
  std::lock_guard<std::mutex> other(timers);  // too late
  has_timer = true;
  return is_asked;
}
int main() {
  for (int round = 0; round < 10; round++) {
    is_known = is_asked = has_timer = is_done = false;
    std::thread listener(answer);
    bool has_to_wait = ask();
    listener.join();
    if (has_to_wait && !is_done) return puts("the answer is lost"), 1;
  }
}
"""


@case()
def a_race_between_two_free_mutexes_is_found_and_shown_in_its_source(t: Trial) -> None:
    source = f'#line 1 "{source_file(t, "buffer.cpp", TWO_LOCKS)}"\n{TWO_LOCKS}'
    passes(t, "--seeds=50", compiled(t, source, "-pthread", "-DFIXED=1", is_cpp=True))
    for level in "-O0", "-O2":
        program = compiled(t, source, "-pthread", "-g", level, "-DFIXED=0", is_cpp=True)
        passes(t, program)
        search, test = shrunk(t, "--seeds=50", program)
        line = int(search.find(r"fails if thread 1 of program is preempted at buffer.cpp:(\d+)\n"))
        t.check(line_of(TWO_LOCKS, "too late") - line in (0, 1), f"the line with {level}: {search}")
        t.check(re.search(r"meanwhile thread .*\n.*buffer.cpp:\d+ in answer", search.messages), f"{search}")
        t.equal((test.status, test.output), (1, "the answer is lost\n"), "the printed test")


#: No system call and no clock is between the check and the store.
CACHE = """
import sys, threading
cache, seen = {}, []
def connect():
    return object()
def get(key):
    if key not in cache:
        cache[key] = connect()
    seen.append(cache[key])
for key in range(10):
    threads = [threading.Thread(target=get, args=[key]) for _ in range(2)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
sys.exit("two connections" if len(set(seen)) > 10 else 0)
"""


@case()
def a_race_between_lines_of_python_is_found_and_can_be_kept_as_a_test(t: Trial) -> None:
    script = source_file(t, "cache.py", CACHE)
    passes(t, "python3", script)
    search, test = shrunk(t, "--seeds=100", "--fail-fast", "python3", script)
    place = f"cache.py:{line_of(CACHE, '= connect()')}"
    t.check(f"is preempted at {place}\n" in search.messages and "[key] = connect()" in search.messages, f"{search}")
    t.check(test.status == 1 and "two connections" in test.messages, f"{test}")
    t.equal(sim(t, f"--switch=cache.py:at:{place}", "python3", script).status, 1, "a switch that is written by hand")
    run = sim(t, "--switch=cache.py:at:cache.py:99", "python3", script)
    t.check(run.status == 125 and "no thread of cache.py has passed that place" in run.messages, f"{run}")


#: A lost update, and a helper program that has 2 s to start. Each failure has the status 1.
SUITE = """
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
volatile int count;
void * add(void * unused) {
  for (int i = 0; i < 5; i++) { int before = count; time(0); count = before + 1; }
  return unused;
}
int main(void) {
  pthread_t thread;
  pthread_create(&thread, 0, add, 0);
  add(0);
  pthread_join(thread, 0);
  if (count != 10) puts("FAILED test_counter");
  fflush(stdout);
  time_t start = time(0);
  int is_late = system("exit") || time(0) - start >= 2;
  if (is_late) puts("FAILED test_helper");
  return count != 10 || is_late;
}
"""


@case()
def failures_are_grouped_by_cause_and_each_is_shrunk_to_itself(t: Trial) -> None:
    search = sim(t, "--seeds=100", compiled(t, SUITE, "-pthread"))
    causes = re.findall(r"\n  seed (\d+) (without any delay|with delays).*\n    FAILED (\w+)", search.messages)
    kinds = [(delay, name) for _, delay, name in causes]
    t.equal(kinds, [("without any delay", "test_counter"), ("with delays", "test_helper")], f"the causes in {search}")
    t.check("--max-start-delay set" in search.messages and "discovery" in search.messages, f"{search}")
    for (seed, _, name), option in zip(causes, ["--switch=program:at:", "--delay=sh"]):
        [repeat] = [words for words in search.repeats() if f"--seed={seed}" in words]
        schedule = search.find(rf"seed {seed} FAILED: .* schedule (\w+)")
        t.equal(sim(t, *repeat).schedule, schedule, "the schedule of the repeated seed")
        report, test = shrunk(t, *repeat)
        t.check(option in report.messages and test.output == f"FAILED {name}\n", f"{report}{test}")


@case()
def a_test_that_always_fails_does_not_hide_a_race(t: Trial) -> None:
    source = SUITE.replace("  pthread_t thread;", '  puts("FAILED test_style");\n  pthread_t thread;')
    search, test = shrunk(t, "--seeds=30", compiled(t, source.replace("return count", "return 1 || count"), "-pthread"))
    t.equal(search.find(r"least delay first:\n.*\n *(.*)"), "FAILED test_counter", "the first cause")
    t.check("    FAILED test_style" in search.messages and "FAILED test_counter" in test.output, f"{search}{test}")


#: Trusts that its thread has run before it goes on.
HASTY = """
#include <pthread.h>
#include <time.h>
volatile int is_done;
void * work(void * unused) { is_done = 1; return unused; }
int main(void) { pthread_t thread; pthread_create(&thread, 0, work, 0); time(0); time(0); return !is_done; }
"""


@case()
def a_race_that_seed_zero_loses_is_shown_by_the_switch_that_wins_it(t: Trial) -> None:
    report, test = shrunk(t, "--seed=0", compiled(t, HASTY, "-pthread"))
    t.check("It is a race: the command passes if" in report.messages and test.status == 1, f"{report}{test}")


@case()
def a_race_between_processes_for_a_folder_is_found(t: Trial) -> None:
    code = "import os; path = os.environ['TMPDIR'] + '/results'; os.path.exists(path) or os.mkdir(path)"
    command = ["sh", "-c", 'python3 -S -c "$0" & python3 -S -c "$0" && wait $!', code]
    passes(t, *command)
    search, test = shrunk(t, "--seeds=100", "--fail-fast", *command)
    t.check("is preempted" in search.messages and "FileExistsError" in test.messages, f"{search}{test}")


OPPOSITE_ORDERS = """
import threading
first, second = threading.Lock(), threading.Lock()
def work():
    pass
def forwards():
    with first:
        work()
        with second:  # one wait
            work()
def backwards():
    with second:
        work()
        with first:  # the other wait
            work()
for _ in range(5):
    thread = threading.Thread(target=backwards)
    thread.start()
    forwards()
    thread.join()
"""


@case()
def a_hang_is_explained_with_the_lines_at_which_the_threads_wait(t: Trial) -> None:
    search, test = shrunk(t, "--seeds=100", "--fail-fast", "python3", source_file(t, "locks.py", OPPOSITE_ORDERS))
    waits = re.findall(r"waits in:\n *locks.py:(\d+)", search.messages)
    t.equal(waits, [str(line_of(OPPOSITE_ORDERS, mark)) for mark in ("one wait", "other wait")], f"lines in {search}")
    t.equal(test.status, 124, "the status of the printed test")


#: Half of the threads have a low priority, and are slow to give back the interpreter's lock. The last blocks signals.
MANY_WAITS = """
import os, signal, threading
never = threading.Event()
def wait(niceness):
    os.nice(niceness)
    never.wait()
def wait_without_signals():
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    never.wait()
for number in range(40):
    threading.Thread(target=wait, args=[number % 2 * 3]).start()
threading.Thread(target=wait_without_signals).start()
never.wait()
"""


@case()
def a_hang_shows_each_thread_that_answers_and_names_the_others(t: Trial) -> None:
    report = sim(t, "--shrink", "--seed=0", "python3", source_file(t, "waits.py", MANY_WAITS))
    t.equal(report.status, 124, "the status of the hang")
    threads = ", ".join(str(number) for number in range(2, 42))
    t.check(f"threads {threads} of waits.py wait in:" in report.messages, f"{report}")
    t.check("no stack was shown by these threads of waits.py: 42\n" in report.messages, f"{report}")


IDLE_POOL = """
import concurrent.futures, threading
pool = concurrent.futures.ThreadPoolExecutor()
pool.submit(print).result()
never = threading.Event()
for _ in range(105):
    threading.Thread(target=lambda: never.wait()).start()
never.wait()
"""


@case()
def a_hang_shows_all_threads_but_no_idle_worker(t: Trial) -> None:
    report = sim(t, "--shrink", "--seed=0", "python3", source_file(t, "pool.py", IDLE_POOL))
    t.equal(report.status, 124, "the status of the hang")
    threads = re.findall(r"in the end, threads? (.*) of pool.py", report.messages)
    t.equal(threads, ["1", ", ".join(str(number) for number in range(3, 108))], f"the threads in {report}")
    t.check("no stack" not in report.messages, f"{report}")


#: The static function comes after an exported one, whose symbol stays in a stripped library.
DRIVER = """
#include <unistd.h>
int never_called(void) { return 3; }
static void wait_for_reply(void) { for (;;) pause(); }
void driver_read(void) { wait_for_reply(); }
"""


@case()
def a_hang_in_a_stripped_library_names_only_functions_that_were_called(t: Trial) -> None:
    library = compiled(t, DRIVER, "-shared", "-fPIC", "-s", name="libdriver.so")
    program = compiled(t, "void driver_read(void); int main(void) { driver_read(); }", "-xnone", library)
    report = sim(t, "--shrink", "--seed=0", program)
    functions = re.findall(r"(\w+) in libdriver.so", report.messages)
    t.equal([re.sub("0x.*", "an address", name) for name in functions], ["an address", "driver_read"], f"{report}")


@case()
def seeds_vary_the_order_of_objects_in_a_set(t: Trial) -> None:
    code = "numbers = {object(): n for n in range(4)}; assert [numbers[key] for key in set(numbers)] == ORDER"
    order = passes(t, "python3", "-c", code.replace("assert", "print(").replace("== ORDER", ")")).output.strip()
    search, test = shrunk(t, "--seeds=5", "python3", "-c", code.replace("ORDER", order))
    t.check("its order of objects in sets and maps" in search.messages and test.status == 1, f"{search}{test}")

"""Programs without ROS: what is modelled, and what is named as not repeatable."""
import platform
import shutil
import socket
import subprocess
from pathlib import Path

from support.case import Skip, Trial, case

from .runs import HERE, Run, compiled, environment, finish, is_named, leftovers, passes, sim, start


@case()
def waits_of_all_kinds_take_virtual_time_and_repeat(t: Trial) -> None:
    run = passes(t, "--check", "python3", HERE / "calls.py")
    t.check(run.seconds > 4000, f"{run}")


@case()
def the_seed_decides_every_random_number(t: Trial) -> None:
    first, again, other = (passes(t, f"--seed={seed}", "python3", HERE / "calls.py", "print") for seed in (5, 5, 6))
    t.equal((again.output, again.schedule), (first.output, first.schedule), "the same seed")
    chances = zip(first.output.splitlines()[0].split(), other.output.splitlines()[0].split())
    t.check(all(one != two for one, two in chances), f"another seed: {first.output}{other.output}")


JOBS = """
trap 'echo trapped' USR1
for n in 3 1 2; do (sleep $n; echo job $n | cat) & done
(sleep 10; kill -USR1 $$) &
sleep 1000 & victim=$!
sleep 20; kill $victim; wait $victim; echo status $?; wait
"""


@case()
def a_script_with_jobs_and_signals_repeats_under_every_strategy(t: Trial) -> None:
    run = passes(t, "bash", "-c", JOBS)
    t.equal(run.output, "job 1\njob 2\njob 3\ntrapped\nstatus 143\n", "the output")
    for seed in range(1, 7):
        passes(t, "--check", f"--seed={seed}", "bash", "-c", JOBS)


LOCKS = """
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
pthread_mutex_t * lock;
int count;
void * add(void * unused) {
  for (int i = 0; i < 20; i++) {
    pthread_mutex_lock(lock);
    int before = count;
    usleep(1000);
    count = before + 1;
    pthread_mutex_unlock(lock);
  }
  return unused;
}
void * idle(void * unused) { pause(); return unused; }
int main(void) {
  for (int protocol = PTHREAD_PRIO_NONE; protocol <= PTHREAD_PRIO_INHERIT; protocol++) {
    pthread_mutexattr_t kind;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setprotocol(&kind, protocol);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    lock = mmap(0, sizeof *lock, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutex_init(lock, &kind);
    pthread_t threads[3];
    for (int i = 0; i < 3; i++) pthread_create(threads + i, 0, add, 0);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], 0);
    if (!fork()) { pthread_mutex_lock(lock); sleep(200); _exit(0); }
    sleep(100);
    if (pthread_mutex_lock(lock) != EOWNERDEAD) return 2;
  }
  pthread_t thread;
  pthread_create(&thread, 0, idle, 0);
  sleep(10);
  pthread_cancel(thread);
  pthread_join(thread, 0);
  return count != 120;
}
"""


@case()
def robust_and_priority_inheriting_mutexes_work_under_every_strategy(t: Trial) -> None:
    program = compiled(t, LOCKS, "-pthread")
    passes(t, "--check", program)
    passes(t, "--seeds=20", program)


@case()
def a_library_is_still_found_through_the_runpath_of_its_caller(t: Trial) -> None:
    compiled(t, "int plugin;", "-shared", name="libplugin.so")
    source = '#include <dlfcn.h>\nint main(void) { return !dlopen("libplugin.so", RTLD_NOW); }'
    passes(t, compiled(t, source, "-ldl", f"-Wl,--enable-new-dtags,-rpath,{t.work}"))


@case()
def a_program_with_a_missing_library_is_not_called_static(t: Trial) -> None:
    library = compiled(t, "int value;", "-shared", name="libmissing.so")
    program = compiled(t, "extern int value; int main(void) { return value; }", f"-L{t.work}", "-lmissing")
    Path(library).unlink()
    run = sim(t, program)
    t.check(run.status == 127 and "libmissing.so" in run.messages and "REPEATABLE" not in run.messages, f"{run}")


@case()
def each_run_has_a_new_folder_for_the_logs_of_ros_below_the_usual_one(t: Trial) -> None:
    script = 'test ! -e "$ROS_LOG_DIR" && mkdir -p "$ROS_LOG_DIR" && echo "$ROS_LOG_DIR"'
    for variable, usual in [("HOME", ".ros/log"), ("ROS_HOME", "log"), ("ROS_LOG_DIR", "")]:
        variables = {**environment(t), "ROS_HOME": "", "ROS_LOG_DIR": "", variable: f"{t.work}/{variable}"}
        run = passes(t, "--check", "sh", "-c", script, env=variables)
        t.equal(Path(run.output).parent, Path(t.work, variable, usual), f"the folder with {variable}")


SPINNER = """
#include <pthread.h>
#include <unistd.h>
volatile int is_set;
void * set(void * unused) { usleep(1000); is_set = 1; return unused; }
int main(void) { pthread_t thread; pthread_create(&thread, 0, set, 0); while (!is_set) {} }
"""


@case()
def what_cannot_be_controlled_is_named_and_the_run_goes_on(t: Trial) -> None:
    static = compiled(t, "#include <unistd.h>\nint main(void) { return usleep(1000); }", "-static", name="static")
    is_named(t, sim(t, "sh", "-c", f"{static} && sleep 100"), "static is a static program")
    is_named(t, sim(t, "--spin-limit=100ms", compiled(t, SPINNER, "-pthread", name="spinner")), "spinner has computed")
    is_named(t, sim(t, "sh", "-c", "mkfifo pipe; echo text > pipe & cat pipe"), "waits in open")
    is_named(t, sim(t, "cat", stdin=subprocess.PIPE), "cat reads a pipe")
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        client = start(t, "bash", "-c", f"read -r line < /dev/tcp/127.0.0.1/{port} && test $line = answer")
        server.accept()[0].sendall(b"answer\n")
        is_named(t, finish(client), f"bash talks to port {port} of this computer")


@case()
def check_names_the_first_difference(t: Trial) -> None:
    def checked(script: str) -> Run:
        Path(t.work, "runs").write_text("")
        return sim(t, "--check", "sh", "-c", f"echo >> runs; {script}")
    run = checked("sleep $(wc -l < runs)")
    t.check(run.status == 1 and "the schedules differ at call" in run.messages and "(sleep)" in run.messages, f"{run}")
    t.check("the runs have changed ./runs" in run.messages, f"the changed file: {run}")
    run = checked("echo same; wc -l < runs")
    t.check(run.status == 1 and "the output differs at line 2" in run.messages, f"{run}")
    run = checked("echo $$ $TMPDIR $SHOAL_DIR; exit 7")
    t.check(run.status == 7 and "the same schedule" in run.messages, f"{run}")
    t.equal(leftovers(t), [], "left in shared memory")


CANCELS = """
#include <pthread.h>
#include <unistd.h>
pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
pthread_cond_t never = PTHREAD_COND_INITIALIZER;
void * waits(void * unused) { pthread_mutex_lock(&lock); for (;;) pthread_cond_wait(&never, &lock); return unused; }
void * sleeps(void * unused) { for (;;) sleep(1000); return unused; }
int main(void) {
  pthread_t threads[2];
  pthread_create(threads, 0, waits, 0);
  pthread_create(threads + 1, 0, sleeps, 0);
  sleep(1);
  if (setgid(getgid())) return 2;
  for (int i = 0; i < 2; i++) {
    void * result;
    if (pthread_cancel(threads[i]) || pthread_join(threads[i], &result) || result != PTHREAD_CANCELED) return 3;
  }
}
"""


@case()
def glibc_cancels_waiting_threads_and_changes_their_group(t: Trial) -> None:
    run = passes(t, "--check", compiled(t, CANCELS, "-pthread"))
    t.check(run.seconds < 2, f"{run}")


#: Reads the counter with all signals blocked, as ZeroMQ's threads do, and beside a handler for crashes.
CYCLES = """
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
#include <x86intrin.h>
void on_crash(int number) { _exit(number); }
int main(int count, char ** words) {
  sigset_t all, before;
  sigfillset(&all);
  if (count > 1) signal(SIGSEGV, on_crash);
  sigprocmask(SIG_BLOCK, &all, &before);
  unsigned long long start = __rdtsc();
  sleep(100);
  printf("%llu\\n", (__rdtsc() - start) / 1000000000);
  fflush(stdout);
  sigprocmask(SIG_SETMASK, &before, &all);
  return sigismember(&all, SIGSEGV) ? *(volatile int *)0 : 1;
}
"""


@case()
def the_cycle_counter_counts_virtual_time_and_crashes_stay_crashes(t: Trial) -> None:
    if platform.machine() != "x86_64":
        t.note("only x86-64 can trap its counter")
        return
    program = compiled(t, CYCLES)
    for words, status in ([program], 139), ([program, "with-handler"], 11):
        run = sim(t, *words)
        t.equal((run.status, run.output), (status, "300\n"), f"{words}")


PLANNER = """
import sys, time
start = time.monotonic()
for cell in range(int(sys.argv[1])):
    if time.monotonic() - start > 5:
        sys.exit("the deadline has passed")
"""


@case()
def a_planner_that_checks_its_deadline_finishes_or_is_named(t: Trial) -> None:
    for seed in 0, 1, 2:
        passes(t, f"--seed={seed}", "python3", "-c", PLANNER, "160000")
    run = sim(t, "python3", "-c", PLANNER, "100000000")
    t.check(run.status == 1 and "That looks like a busy wait" in run.messages, f"{run}")


LEAKS = """
#include <cstdlib>
#include <thread>
int main(int count, char **) {
  std::thread([] { delete new int; }).join();
  for (int i = 1; i < count * 100 - 100; i++) *(volatile char *)malloc(9) = 0;
}
"""


@case()
def a_program_with_the_address_sanitizer_repeats_and_finds_its_leaks(t: Trial) -> None:
    program = compiled(t, LEAKS, "-fsanitize=address", "-pthread", is_cpp=True)
    plain = dict(environment(t), LD_PRELOAD="")
    t.equal(len({passes(t, program, env=plain).schedule for _ in range(10)}), 1, "different schedules")
    run = sim(t, program, "leak", env=plain)
    t.check(run.status == 1 and "detected memory leaks" in run.messages, f"{run}")


@case()
def a_debugger_inside_the_run_is_named_and_shows_a_crash(t: Trial) -> None:
    if not shutil.which("gdb"):
        raise Skip("gdb is not installed")
    program = compiled(t, "void crashes(void) { *(volatile int *)0 = 0; }\nint main(void) { crashes(); }", "-g")
    run = sim(t, "gdb", "-nx", "-batch", "-ex=run", "-ex=backtrace", program, env=dict(environment(t), LD_PRELOAD=""))
    is_named(t, run, "runs below a debugger")
    t.check("#0  crashes ()" in run.output, f"{run}")

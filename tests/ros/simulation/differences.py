"""What passes or fails outside a run does so inside, or the run names the difference."""
import os
import subprocess
from pathlib import Path

from support.case import Trial, case

from .runs import compiled, environment, passes, sim


def is_as_outside(t: Trial, *command: str) -> None:
    plain = dict(environment(t), LD_PRELOAD="")
    outside = subprocess.run(command, env=plain, text=True, capture_output=True, check=True)
    t.equal(passes(t, *command, env=plain).output, outside.stdout, f"the output of {command}")


ALLOCATES = """
#include <cstdio>
#include <malloc.h>
int count;
#if COUNTS
extern "C" void * __libc_malloc(size_t);
extern "C" void * malloc(size_t size) { count++; return __libc_malloc(size); }
long used() { return count; }
#else
long used() { return mallinfo().uordblks; }
#endif
int main() {
  long before = used();
  for (int i = 0; i < 100; i++) *new long = i;
  printf("%d", used() - before >= 100);
}
"""


@case()
def a_program_that_counts_its_allocations_sees_those_of_new(t: Trial) -> None:
    for counts in 0, 1:
        is_as_outside(t, compiled(t, ALLOCATES, f"-DCOUNTS={counts}", "-w", is_cpp=True))


DATAGRAMS = """
#define _GNU_SOURCE
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
int receiver;
char bytes[3];
struct iovec parts[] = {{bytes, 1}, {bytes + 1, 2}};
void * receive(void * unused) {
  struct mmsghdr all[2] = {{{.msg_iov = parts, .msg_iovlen = 1}}, {{.msg_iov = parts + 1, .msg_iovlen = 1}}};
  int count = recvmmsg(receiver, all, 2, 0, 0);
  printf("%d %d %d %zd", count, all[0].msg_len, all[1].msg_len, read(receiver, bytes, 3));
  return unused;
}
int main(void) {
  struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof address;
  receiver = socket(AF_INET, SOCK_DGRAM, 0);
  bind(receiver, (void *)&address, size);
  getsockname(receiver, (void *)&address, &size);
  pthread_t thread;
  pthread_create(&thread, 0, receive, 0);
  struct mmsghdr all[2] = {{{&address, size, parts, 1}}, {{&address, size, parts + 1, 1}}};
  if (sendmmsg(socket(AF_INET, SOCK_DGRAM, 0), all, 2, 0) != 2) return 1;
  usleep(1000);
  shutdown(receiver, SHUT_RD);
  return pthread_join(thread, 0);
}
"""


@case()
def batches_of_datagrams_arrive_and_shutdown_wakes_their_receiver(t: Trial) -> None:
    is_as_outside(t, compiled(t, DATAGRAMS, "-pthread"))


SENDERS = """
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
volatile pid_t sender, code;
void note(int number, siginfo_t * info, void * context) { code = info->si_code; sender = info->si_pid; }
void * idle(void * unused) { while (!sender) usleep(1000); return unused; }
int main(void) {
  struct sigaction action = {.sa_sigaction = note, .sa_flags = SA_SIGINFO}, installed;
  sigaction(SIGUSR1, &action, 0);
  sigaction(SIGUSR1, 0, &installed);
  pthread_t thread;
  pthread_create(&thread, 0, idle, 0);
  pthread_kill(thread, SIGUSR1);
  pthread_join(thread, 0);
  printf("%d %d %d\\n", installed.sa_sigaction == note, sender == getpid(), code);
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGUSR2);
  sigprocmask(SIG_BLOCK, &set, 0);
  pid_t child = fork();
  if (!child) _exit(kill(getppid(), SIGUSR2));
  siginfo_t info;
  sigwaitinfo(&set, &info);
  printf("%d %d %d\\n", info.si_pid == child, info.si_code, (void *)signal(SIGUSR1, SIG_DFL) == (void *)note);
}
"""


@case()
def a_signal_names_its_sender(t: Trial) -> None:
    is_as_outside(t, compiled(t, SENDERS, "-pthread"))


@case()
def a_failing_run_names_the_real_time_of_a_new_file(t: Trial) -> None:
    hint = "File times are real"
    for read in "stat $TMPDIR/new", "python3 -c 'import os, sys; os.stat(sys.argv[1])' $TMPDIR/new":
        t.check(hint in sim(t, "sh", "-c", f"touch $TMPDIR/new; {read}; false").messages, f"no hint after {read}")
    t.check(hint not in sim(t, "sh", "-c", "touch $TMPDIR/new; stat /bin/sh; false").messages, "a hint for an old file")


@case()
def a_failing_run_names_the_cpu_clock_that_it_has_read(t: Trial) -> None:
    for reading, status, has_hint in [
        ("time.process_time()", 1, True),
        ("time.thread_time()", 1, True),
        ("time.clock_gettime(time.pthread_getcpuclockid(threading.get_ident()))", 1, True),
        ("time.process_time()", 0, False),
        ("time.monotonic()", 1, False),
    ]:
        run = sim(t, "python3", "-S", "-c", f"import sys, threading, time; {reading}; sys.exit({status})")
        t.equal((run.status, "has read a CPU clock" in run.messages), (status, has_hint), f"{reading}: {run}")


@case()
def tmpdir_and_the_list_of_cpus_are_the_same_in_each_run(t: Trial) -> None:
    script = "ls $TMPDIR; echo text > $TMPDIR/file; cat /sys/devices/system/cpu/online; echo $TMPDIR"
    first, second = (passes(t, "sh", "-c", script) for _ in range(2))
    cpus, folder = second.output.split()
    t.equal((first.output, cpus), (second.output, "0-3"), "the output")
    kept = first.find(r"left files in its TMPDIR, (.*)")
    t.equal([Path(place, "file").read_text() for place in (kept, folder)], ["text\n"] * 2, "the files of both runs")
    t.check(not os.path.samefile(kept, folder), "the runs have shared their TMPDIR")


OPPOSITE_ORDERS = """
#include <pthread.h>
pthread_mutex_t locks[2] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};
void lock_both(int first) {
  pthread_mutex_lock(locks + first);
  pthread_mutex_lock(locks + !first);
  for (int i = 0; i < 2; i++) pthread_mutex_unlock(locks + i);
}
"""


@case()
def the_thread_sanitizer_still_sees_who_takes_a_lock(t: Trial) -> None:
    library = compiled(t, OPPOSITE_ORDERS, "-shared", "-fPIC", name="liborders.so")
    source = "void lock_both(int); int main(void) { lock_both(0); lock_both(1); }"
    program = compiled(t, source, "-fsanitize=thread", "-xnone", library)
    plain = dict(environment(t), LD_PRELOAD="")
    t.equal(sim(t, program, env=plain).status, 66, "the status without a suppression")
    Path(t.work, "suppressions").write_text("called_from_lib:liborders.so\n")
    passes(t, "--seeds=3", program, env=dict(plain, TSAN_OPTIONS=f"suppressions={t.work}/suppressions"))


#: The worker only takes a lock, until the main thread has gone on.
SPINS_ON_A_LOCK = """
#include <pthread.h>
#include <unistd.h>
pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
volatile int is_set;
void * spin(void * unused) {
  while (!is_set) { pthread_mutex_lock(&lock); pthread_mutex_unlock(&lock); }
  return unused;
}
int main(void) { pthread_t t; pthread_create(&t, 0, spin, 0); usleep(1000); is_set = 1; return pthread_join(t, 0); }
"""


@case()
def under_a_seed_a_loop_on_a_lock_lets_time_pass(t: Trial) -> None:
    passes(t, "--seeds=10", "--max-stall=10ms", compiled(t, SPINS_ON_A_LOCK, "-pthread"))

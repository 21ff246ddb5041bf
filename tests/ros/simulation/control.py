"""How runs end, and the options that steer them."""
import os
import shutil
import signal
import subprocess

from support import system
from support.case import Skip, Trial, case
from support.timing import wait

from .runs import compiled, environment, finish, leftovers, passes, sim, start


@case()
def the_status_is_that_of_the_command_unless_the_run_has_gone_wrong(t: Trial) -> None:
    for words, status, text in [
        (["sh", "-c", "sleep 1000 & exit 7"], 7, "status 7 after 0.0"),
        (["sh", "-c", "kill -ABRT $$"], 134, "status 134"),
        (["no-such-program"], 127, "cannot run no-such-program"),
        (["sh", "-c", "sleep infinity; true"], 124, "the threads of sleep wait for"),
        (["--duration=1h", "sh", "-c", "trap 'exit 3' INT; sleep infinity"], 3, "(ended by --duration) after 3600.0"),
        (["--duration=1", "sh", "-c", "trap '' INT TERM; sleep 1000"], 137, "sleep has not ended within 15 s"),
        (["--kill=sleep@12s", "sleep", "100"], 137, "status 137 after 12.0"),
        (["--kill=planner@1s", "sleep", "100"], 125, "nothing of that name runs. Nodes: []. Programs: [sleep]"),
        (["--kill=sleep@1h", "sleep", "100"], 125, "the run has ended before that time"),
        (["--cost=/scan=1ms", "true"], 125, "no node has taken"),
        (["--duration=soon", "true"], 2, "'soon' is not a time"),
        (["--seeds=3", "false"], 1, "3 of 3 seeds failed"),
        (["shoal", "sim", "true"], 125, "does not run inside another shoal sim"),
    ]:
        run = sim(t, *words)
        t.check(run.status == status and text in run.messages and "REPEATABLE" not in run.messages, f"{words}: {run}")


#: Passes SIGINT on, as `ros2 launch` does without a terminal.
LAUNCHER = """
import os, signal, time
signal.signal(signal.SIGINT, signal.default_int_handler)
node = os.fork()
try:
    time.sleep(100)
except KeyboardInterrupt:
    if node:
        os.kill(node, signal.SIGINT)
        os.wait()
    else:
        time.sleep(1)
        print("closed")
"""


@case()
def a_launched_node_is_interrupted_only_once_at_the_end(t: Trial) -> None:
    t.equal(passes(t, "--duration=5s", "python3", "-c", LAUNCHER).output, "closed\n", "the output")
    # `timeout` signals its child, and then its group.
    t.equal(passes(t, "--duration=5s", "timeout", "1000", "python3", "-c", LAUNCHER).output, "closed\n", "with timeout")


#: Prints the PIDs of the supervisor, of the shell and of a daemon, and runs for ever.
ENDLESS = "trap 'exit 9' INT; setsid sleep infinity & echo $PPID $$ $!; while :; do sleep 1; done"


@case()
def all_processes_end_with_the_supervisor_or_its_parent(t: Trial) -> None:
    for victim, number, status in [("parent", signal.SIGKILL, -9), ("supervisor", signal.SIGKILL, 125),
                                   ("parent", signal.SIGINT, 9), ("parent", signal.SIGTERM, 9)]:
        process = start(t, "sh", "-c", ENDLESS)
        assert process.stdout
        pids = [int(word) for word in process.stdout.readline().split()]
        os.kill(process.pid if victim == "parent" else pids[0], number)
        run = finish(process)
        t.check(run.status == status, f"{number} to the {victim}: {run}")
        wait(lambda: [f"process {pid} still runs" for pid in pids if system.is_running(pid)])
        t.equal(leftovers(t), [], f"left after {number} to the {victim}")


@case()
def a_run_under_nohup_survives_a_hang_up(t: Trial) -> None:
    """A shell passes the hang-up of its terminal on to the process group of each job."""
    process = start(t, "sh", "-c", ENDLESS, prefix=["nohup"], start_new_session=True)
    assert process.stdout
    process.stdout.readline()
    os.killpg(process.pid, signal.SIGHUP)
    process.terminate()
    run = finish(process)
    t.check(run.status == 9, f"the command has not ended by its own trap: {run}")


@case()
def an_ordinary_user_gets_the_same_schedule(t: Trial) -> None:
    if os.geteuid() != 0:
        t.note("all cases run as an ordinary user")
        return
    program = shutil.copy(os.environ["SHOAL_PROGRAM"], t.work)
    for folder in t.work, t.shm:
        os.chmod(folder, 0o777)
    script = ["/bin/sh", "-c", "sleep 5 & sleep 2; kill $!; wait"]
    plain = dict(environment(t), LD_PRELOAD="", PATH="/usr/bin:/bin")
    user = passes(t, *script, executable=program, env=plain, user=65534, group=65534)
    t.equal(user.schedule, passes(t, *script, executable=program, env=plain).schedule, "the schedule")


TICKER = """
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
void tick(int number) { printf("%d\\n", number); }
void * other(void * unused) { for (int i = 0; i < 30; i++) usleep(300000); return unused; }
int main(void) {
  pthread_t thread;
  pthread_create(&thread, 0, other, 0);
  for (int i = 0; i < 10; i++) { sleep(1); tick(i); }
  return pthread_join(thread, 0);
}
"""


@case()
def gdb_attaches_at_a_virtual_time_and_leaves_the_schedule_as_it_is(t: Trial) -> None:
    if not shutil.which("gdb"):
        raise Skip("gdb is not installed")
    program = compiled(t, TICKER, "-g", "-pthread", name="ticker")
    plain = passes(t, program)
    for last_steps in ["detach"], ["delete", "continue"]:
        process = start(t, "--debug=ticker@4.5s", program)
        assert process.stderr
        command = process.stderr.readline().split(": ")[-1].split()
        steps = ["break tick", "continue", "continue", "next", *last_steps]
        gdb = subprocess.run([*command, "-batch", "-nx", *(f"-ex={step}" for step in steps)], text=True,
                             capture_output=True, env=dict(os.environ, LD_PRELOAD=""))
        t.check("tick (number=4)" in gdb.stdout and "tick (number=5)" in gdb.stdout, gdb.stdout + gdb.stderr)
        debugged = finish(process)
        result = (debugged.status, debugged.output, debugged.schedule)
        t.equal(result, (0, plain.output, plain.schedule), f"with a debugger that ends with {last_steps}")

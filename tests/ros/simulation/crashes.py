"""A crash does not pass unnoticed, even if the command ends with status 0."""
import re
import shlex
from pathlib import Path

from support.case import Trial, case

from .races import source_file
from .runs import passes, sim

#: Runs its last argument as Python code. Like `ros2 launch`, it logs the start of that process, and ends with status 0
#: whatever happens to it. Before that it asks a command, as a launch file may, and the answer is no.
LAUNCHER = """#!/usr/bin/env python3
import signal, subprocess, sys
signal.signal(signal.SIGINT, lambda *_: None)
subprocess.run(["false"])
node = subprocess.Popen([sys.executable, "-c", sys.argv[-1]])
print(f"[INFO] [node-1]: process started with pid [{node.pid}]", flush=True)
node.wait()
"""
NODE = "import os, time, rclpy; rclpy.init(); node = rclpy.create_node('planner'); "
SEGFAULT = "python3 -S -c 'import ctypes; ctypes.string_at(1)'"


def launcher(t: Trial, name: str) -> Path:
    path = source_file(t, name, LAUNCHER)
    path.chmod(0o755)
    return path


@case()
def a_search_names_a_crash_whoever_waits_for_the_process(t: Trial) -> None:
    forks = "import os, time; os.fork() or os.abort(); "
    for command, text in [
        ([str(launcher(t, "launcher")), NODE + "os.abort()"], "/planner has died of SIGABRT"),
        (["bash", "-c", f"{SEGFAULT} & sleep 10"], "python3 has died of SIGSEGV"),
        (["sh", "-c", f"({SEGFAULT} &); sleep 10"], "python3 has died of SIGSEGV"),
        (["python3", "-S", "-c", forks + "os.waitid(os.P_ALL, 0, os.WEXITED)"], "python3 has died of SIGABRT"),
        (["python3", "-S", "-c", forks + "time.sleep(10)"], "python3 has died of SIGABRT"),
        (["sh", "-c", f"python3 -c {shlex.quote(NODE + '1 / 0')}; true"], "/planner has exited with status 1"),
    ]:
        search = passes(t, "--seeds=2", *command)
        t.equal(search.messages.count(f"crash: {text}"), 1, f"the reports in {search}")


@case()
def a_crash_fails_ros2_launch(t: Trial) -> None:
    launch = [str(launcher(t, "ros2")), "launch"]
    for code, text in [
        (NODE + "os.abort()", "/planner has died of SIGABRT"),
        (NODE + "1 / 0", "/planner has exited with status 1"),
        ("import no_such_module", "python3 has exited with status 1"),
    ]:
        search = sim(t, "--seeds=1", *launch, code)
        assert search.status == 1 and "1 of 1 seeds failed" in search.messages, f"{code}: {search}"
        again = sim(t, *search.repeats()[0])
        t.check(again.status == 1 and f"crash: {text}" in again.messages, f"{code}: {again}")


@case()
def a_node_that_is_stopped_or_killed_has_not_crashed(t: Trial) -> None:
    launch = [str(launcher(t, "ros2")), "launch"]
    for words in [
        ["--duration=5s", *launch, NODE + "rclpy.spin(node)"],
        ["--duration=5s", *launch, "import signal; signal.signal(2, lambda *_: exit(1)); signal.pause()"],
        ["--kill=planner@5s", *launch, NODE + "time.sleep(10)"],
        [*launch, NODE + "os.system('false; yes | head -1; (exit 134) &')"],
    ]:
        run = passes(t, *words)
        t.check("crash" not in run.messages, f"{run}")


@case()
def a_crash_is_another_cause_than_an_exit_status_that_fails_the_same_assertion(t: Trial) -> None:
    child = "import os; os.abort() if os.urandom(1)[0] % 2 else os._exit(1)"
    test = f"import subprocess; assert subprocess.run(['python3', '-S', '-c', {child!r}]).returncode == 0"
    search = sim(t, "--seeds=12", "python3", "-S", "-c", test)
    causes = re.findall(r"\n  seed \d+ with.*((?:\n    .*)+)", search.messages)
    are_crashes = sorted("crash: python3 has died of SIGABRT" in cause for cause in causes)
    t.equal(are_crashes, [False, True], f"the causes in {search}")

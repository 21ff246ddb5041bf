"""The host stays outside: its kernel's timers, its network, its variables, paths, users and CPUs."""
import fcntl
import hashlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

from support.case import Skip, Trial, case, need

from .runs import HERE, compiled, environment, finish, is_named, passes, role, sim, start

LINKS = ["python3", str(HERE / "links.py")]

#: Runs a program as Docker's default profile does: without namespaces, and with random addresses.
LIKE_DOCKER = """
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
int main(int count, char ** words) {
  struct sock_filter steps[] = {
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
    BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_unshare, 2, 0),
    BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_personality, 1, 0),
    BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW),
    BPF_STMT(BPF_RET, SECCOMP_RET_ERRNO | EPERM),
  };
  struct sock_fprog program = {5, steps};
  if (count < 2 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return 99;
  if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return 99;
  return execvp(words[1], words + 1);
}
"""


def like_docker(t: Trial) -> list[str]:
    return [compiled(t, LIKE_DOCKER, name="like-docker")]


def private_network() -> list[str]:
    """A prefix that makes the host of a run a namespace, so that fixed ports are free and multicast stays inside."""
    need("network-namespaces")
    if not shutil.which("ip"):
        raise Skip("the program ip is missing")
    setup = 'ip link set lo up multicast on && ip address add 127.0.0.2 dev lo'
    setup += ' && ip route add 224.0.0.0/4 dev lo && exec "$@"'
    return ["unshare", "--net", "sh", "-c", setup, "sh"]


@case()
def tcp_between_processes_takes_no_time_and_repeats(t: Trial) -> None:
    runs = [passes(t, *LINKS, "simulator", prefix=private_network()) for _ in range(5)]
    t.equal(len({(run.schedule, run.output) for run in runs}), 1, "different runs")
    t.check(runs[0].seconds < 1.3, f"{runs[0]}")
    is_named(t, sim(t, *LINKS, "floods"), "has filled a TCP connection")


@case()
def a_pseudo_terminal_repeats_inside_and_is_named_outside(t: Trial) -> None:
    passes(t, "--check", *LINKS, "serial_port")
    device, port = os.openpty()
    driver = start(t, *LINKS, "awaits_a_terminal", os.ttyname(port))
    assert driver.stderr
    warning = driver.stderr.readline()
    os.write(device, b"line\n")
    run = finish(driver)
    t.check(run.status == 0 and f"uses {os.ttyname(port)}" in warning, f"{warning}{run}")


@case(cores=0.3)
def parallel_seeds_do_not_meet_in_ports_or_multicast(t: Trial) -> None:
    passes(t, "--check", *LINKS, "discovers", prefix=private_network())
    for name in "keeps_its_port", "discovers":
        passes(t, "--seeds=4", "--jobs=2", *LINKS, name, prefix=private_network())
        run = passes(t, "--seeds=4", "--jobs=2", *LINKS, name, prefix=private_network() + like_docker(t))
        t.check("run one at a time" in run.messages, f"{run}")
    failure = sim(t, "--seeds=1", "sh", "-c", f"{role('links.py', 'keeps_its_port')}; false", prefix=private_network())
    t.check("--network=own" in failure.repeats()[0], f"{failure}")


@case()
def seeds_still_reach_a_server_outside(t: Trial) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        client = ["bash", "-c", f"exec 3< /dev/tcp/127.0.0.1/{server.getsockname()[1]}"]
        is_named(t, sim(t, "--seeds=3", *client), "talks to port")


@case()
def a_slow_file_system_only_takes_real_time(t: Trial) -> None:
    """A lease makes `open` wait: for a library of the program, and for a file that it reads."""
    library = compiled(t, "int zero(void) { return 0; }", "-shared", name="libzero.so")
    program = compiled(t, "int zero(void);\nint main(void) { return zero(); }", "-xnone", library)
    spawn = f"import os; os.waitpid(os.posix_spawn({program!r}, ['program'], os.environ), 0)"
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGIO])
    for command in [program], [sys.executable, "-c", spawn], ["cksum", library]:
        plain = passes(t, *command)
        with open(library) as file:
            fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
            process = start(t, *command)
            signal.sigwait([signal.SIGIO])
            # This is the time that the file system takes.
            time.sleep(0.5)
        slow = finish(process)
        t.check(slow.status == 0 and slow.schedule == plain.schedule and "REPEATABLE" not in slow.messages, f"{slow}")


def bag_of(t: Trial, folder: Path, seed: int, prefix: list[str], variables: dict[str, str]) -> str:
    """Runs nodes in a checkout of their own, and returns a hash of the bag."""
    folder.mkdir(parents=True)
    node = shutil.copy(HERE / "nodes.py", folder)
    script = f"shoal record --quiet -o {folder}/bag /order & sleep 5; python3 {node} shares_an_executor"
    passes(t, f"--seed={seed}", "sh", "-c", script, prefix=prefix, env=dict(environment(t), HOME=folder, **variables))
    listed = subprocess.run(["shoal", "tail", folder / "bag"], env=environment(t), text=True, capture_output=True)
    assert "/order" in listed.stdout, f"the bag is empty: {listed}"
    return hashlib.sha256((folder / "bag/bag_0.mcap").read_bytes()).hexdigest()


@case(limit=600)
def rclpy_gives_the_same_bag_with_other_variables_paths_and_cpus(t: Trial) -> None:
    one_cpu = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
    places = [
        ("a", [], {"LANG": "C"}),
        ("a/much/longer/path/of/a/checkout", one_cpu, {"LANG": "C.UTF-8", "CI_JOB": "7", "CI_SHA": "0" * 40}),
        ("container", like_docker(t), {"PATH": "/nowhere:" + environment(t)["PATH"], "TERM": "x" * 200}),
    ]
    for seed in range(3):
        bags = {bag_of(t, Path(t.work, f"{seed}{name}"), seed, prefix, more) for name, prefix, more in places}
        t.equal(len(bags), 1, f"different bags with seed {seed}")


#: Orders objects by their addresses as rclcpp does, after it has copied all variables.
ORDERS_BY_ADDRESS = """
#include <cstdio>
#include <memory>
#include <new>
#include <string>
#include <unordered_map>
#include <vector>
extern char ** environ;
int main() {
  std::vector<std::string> variables;
  std::unordered_map<void *, int> numbers;
  for (int number = 0; number < 5000; number++) {
    for (char ** variable = environ; *variable && number < 3; variable++) variables.emplace_back(*variable);
    if (number < 50) numbers[new long] = number;
    delete new std::vector<char>(number);
  }
  for (auto [address, number] : numbers) printf("%d ", number);
  try { return !operator new(-1ul / 4); } catch (std::bad_alloc &) { puts("thrown"); }
}
"""


@case()
def a_map_by_address_has_the_same_order_with_other_variables(t: Trial) -> None:
    program = compiled(t, ORDERS_BY_ADDRESS, "-std=c++17", is_cpp=True)
    runs = [passes(t, program, env=dict(environment(t), UNRELATED="x" * length)) for length in range(0, 99, 7)]
    runs.append(passes(t, program, prefix=like_docker(t)))
    t.equal(len({run.output for run in runs}), 1, "different orders")
    t.check(runs[0].output.endswith("thrown\n"), f"{runs[0]}")
    run = sim(t, compiled(t, "int main() { long * volatile a = new long; delete a; delete a; }", is_cpp=True))
    t.check(run.status == 134 and "double free" in run.messages, f"{run}")

"""Runs a program on one RMW, in two processes of interpreter.cpp."""
import os
import subprocess
import time
from pathlib import Path

from scenes import network
from support import system
from support.process import Process
from support.timing import slowed, wait

from .programs import ROUND, WINDOW, Answer, Program

FAST_DDS = "rmw_fastrtps_cpp"
PLUGIN = "rmw_shoal"

#: No other test uses this domain. `shoal doctor` would report these processes to a test in the same one.
DOMAIN = "229"

#: The seconds of a time unit at pace 1.
UNIT = 0.2

#: The time units for which a program waits after a step, so that Fast DDS can tell the other process.
SETTLING = {"publisher": 0.2, "subscription": 0.2, "destroy": 0.1, "filter": 0.1, "publish": 0.1, "assert": 0.1}


class Late(Exception):
    """A round has not ended in time, so the answers depend on the load of the machine."""


def compile_interpreter(folder: Path) -> Path:
    """The interpreter is linked against Fast DDS. The plugin is preloaded in its place."""
    result = folder / "interpreter"
    prefixes = os.environ["AMENT_PREFIX_PATH"].split(os.pathsep)
    libraries = [FAST_DDS, "rmw", "rcutils", "test_msgs__rosidl_typesupport_c"]
    line = ["g++", "-std=c++17", "-Wall", "-Wextra", "-Werror", "-Wno-deprecated-declarations", *system.include_flags(),
            str(Path(__file__).with_name("interpreter.cpp")), "-o", str(result),
            *(f"-L{prefix}/lib" for prefix in prefixes), *(f"-l{library}" for library in libraries)]
    subprocess.run(line, env=os.environ | {"LD_PRELOAD": ""}, check=True)
    return result


def isolate() -> None:
    """Gives this process a network with only a loopback device, and an empty /dev/shm."""
    network.isolate()
    system.own_shm("256m")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def ask(process: Process, line: str) -> Answer:
    process.write_line(line)
    return dict(word.split("=", 1) for word in process.line().split())


def run(program: Program, rmw: str, interpreter: Path, pace: int) -> list[Answer]:
    """Returns an answer for each step. A higher pace makes all times longer."""
    isolate()
    milliseconds = round(1000 * slowed(UNIT * pace))
    variables = os.environ | {"RMW_IMPLEMENTATION": rmw, "SHOAL_DIR": "/dev/shm", "ROS_DOMAIN_ID": DOMAIN,
                              "LD_PRELOAD": os.environ["RMW_LIB"] if rmw == PLUGIN else ""}
    processes = {name: Process.start([str(interpreter), name, type_name, str(milliseconds)], variables,
                                     Path(f"/dev/shm/process {name} on {rmw}"))
                 for name, type_name in program.types.items()}
    try:
        for process in processes.values():
            assert ask(process, "rmw") == {"rmw": rmw}, f"the interpreter does not run on {rmw}"
            wait(lambda: ask(process, "nodes") != {"nodes": "a,b"} and "the processes have not found each other",
                 pauses=(0.01, 0.2))
        return perform(program, processes, milliseconds / 1000)
    finally:
        for process in processes.values():
            process.close()


def perform(program: Program, processes: dict[str, Process], unit: float) -> list[Answer]:
    # The endpoints with which Fast DDS announces liveliness need a moment after the nodes are known.
    start = time.monotonic() + WINDOW * unit
    answers = []
    for step in program.steps:
        begin = start + step.round * ROUND * unit
        time.sleep(max(0.0, begin - time.monotonic()))
        if step.verb in SETTLING:
            for process in processes.values():
                ask(process, "spin")
        answers.append(ask(processes[step.process], str(step)))
        time.sleep(SETTLING.get(step.verb, 0) * unit)
        if time.monotonic() > begin + WINDOW * unit:
            raise Late
    return answers

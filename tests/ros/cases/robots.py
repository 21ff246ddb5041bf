"""`shoal` raises no alarm for a generated healthy robot, names a planted fault, and prints true numbers. The
expectations that it writes hold after a restart, and fail with a fault."""
import concurrent.futures
import math
import os
import random
import re
import subprocess
import time
from pathlib import Path

from robots import nodes
from robots.judge import STUCK, Judge, Said
from robots.plan import CUTTING_FAULTS, FAULTS, STREAM_SECONDS, Robot, draw_robot
from robots.times import SECOND, Span
from sensor_msgs.msg import LaserScan
from support import ros, shoal
from support.case import IS_LONG, Trial, case
from support.process import Me, Process
from support.timing import PATIENCE, poll, wait

from cases.evidence import awaited


def ask(arguments: tuple[str, ...], variables: dict[str, str]) -> Said:
    line, environment = shoal.command(*arguments, **variables)
    begin = time.monotonic_ns()
    done = subprocess.run(line, env=environment, capture_output=True, text=True, timeout=2 * PATIENCE)
    assert done.returncode < 2, f"shoal {' '.join(arguments)}: {done.stderr}"
    return Said(arguments, done.stdout, done.returncode, Span(begin, time.monotonic_ns()))


def questions(robot: Robot, draw: random.Random) -> list[tuple[str, ...]]:
    names = [robot.fault.question if robot.fault else draw.choice(robot.working)]
    names += draw.sample(robot.idle, min(1, len(robot.idle)))
    names.append(draw.choice([f"/{node.name}" for node in robot.nodes.values() if not node.suffix]))
    return [("doctor",), ("why", names[0]), ("why", draw.choice(names)), *(("why", name, "--json") for name in names)]


def not_yet_running(robot: Robot, record: nodes.Record) -> list[tuple[str, str, str]]:
    """The endpoints that have yet to do what the plan takes for granted."""
    counts = {}
    for plan in robot.nodes.values():
        node = f"/{plan.name}"
        for output in plan.outputs:
            count = 1 if plan.life == "runs once" else math.ceil(STREAM_SECONDS * output.hertz)
            counts[node, "publisher", output.topic] = min(count, output.limit)
        counts |= {(node, "request", name): 1 for name, hertz in plan.calls.items() if hertz}
        if not robot.fault:
            counts |= {(node, "subscription", end.topic): 1 for end in plan.inputs if end.topic in robot.working}
            counts |= {(node, "response", name): 1 for name in plan.calls if name in robot.working}
    missing = [key for key, count in counts.items() if len(record[key].all()) < count]
    filtered = ("/filter", "publisher", "/scan_filtered")
    if robot.nodes["lidar"].life == "is killed" and record[filtered].stream_time() < STREAM_SECONDS * SECOND:
        missing.append(filtered)
    return missing


def new_domain(t: Trial, seed: int) -> dict[str, str]:
    variables = {"SHOAL_DIR": os.path.join(t.shm, f"robot-{seed}")}
    os.mkdir(variables["SHOAL_DIR"])
    return variables


def start(t: Trial, robot: Robot, variables: dict[str, str]) -> tuple[list[Process], Judge]:
    """Returns when the robot works, or has its fault."""
    plans = list(robot.nodes.values())
    record = nodes.new_record(plans)
    processes = [t.fork(nodes.run, plan, record, variables, name=plan.name) for plan in plans]
    for process in processes:
        process.expect()
    judge = Judge(robot, record, time.monotonic_ns())
    for process in processes:
        process.tell()
    if robot.is_loaded:
        processes.append(t.fork(nodes.keep_a_core_busy))
    wait(lambda: not_yet_running(robot, record))
    for plan, process in zip(plans, processes):
        if plan.life == "is killed":
            process.kill()
        elif plan.life == "is stopped":
            process.stop()
    return processes, judge


def examine(t: Trial, seed: int) -> Judge:
    robot = draw_robot(seed)
    variables = new_domain(t, seed)
    processes, judge = start(t, robot, variables)
    # A pause has to last this long to be a fault.
    time.sleep(STUCK / SECOND)

    def ask_and_judge(asked: list[tuple[str, ...]]) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(asked)) as pool:
            for said in pool.map(lambda arguments: ask(arguments, variables), asked):
                if "--json" not in said.arguments:
                    print(f"robot {seed}: $ shoal {' '.join(said.arguments)}\n{said.text}", flush=True)
                judge.judge(said)
    ask_and_judge(questions(robot, random.Random(seed)))
    # `shoal` compares a pause with the earlier ones. So after a delay, the fault has to last longer to stand out.
    end = time.monotonic() + PATIENCE
    while robot.fault and not judge.is_fault_named and not judge.wrong:
        assert time.monotonic() < end, f"robot {seed}: the fault '{robot.fault.name}' is never named"
        ask_and_judge([("why", robot.fault.question, "--json")])
    for process in processes:
        process.kill()
    return judge


@case(cores=0.4, limit=3600 if IS_LONG else 600)
def shoal_tells_the_truth_about_generated_robots(t: Trial) -> None:
    """The seed is that of the first robot."""
    first = t.seed % (1000 * len(FAULTS))
    judges = []
    for number in t.rounds(100, at_least=6):
        judges.append(examine(t, first + number))
        t.wrong += [f"robot {first + number}: {what}" for what in judges[-1].wrong]
    healthy = [judge for judge in judges if not judge.robot.fault]
    held_up = sum(judge.was_delayed for judge in healthy)
    numbers = sum(judge.numbers for judge in judges)
    t.note(f"{len(judges)} robots, {len(healthy)} healthy, of which the machine held up {held_up}; {numbers} numbers")


def is_complete(text: str, robot: Robot) -> bool:
    """Whether written expectations have all steady streams. A node that gets no CPU for a second has none."""
    starts = [f'[topics."{topic}"]' for topic in ("/scan", "/scan_filtered", "/cmd_vel", "/odom")]
    if "/tf" in robot.working:
        starts += ['"map -> odom" = ', '"odom -> base_link" = ']
    return all(f"\n{start}" in text for start in starts)


def check_health_after_a_restart(t: Trial, seed: int) -> None:
    healthy, restarted = draw_robot(seed, has_fault_yet=False), draw_robot(seed)
    variables = new_domain(t, seed)
    processes, _ = start(t, healthy, variables)
    write = ("doctor", "--write-expectations", "3")
    text = poll(lambda: ask(write, variables).text, lambda text: is_complete(text, healthy))
    print(f"robot {seed}: $ shoal {' '.join(write)}\n{text}", flush=True)
    lasting = [node for node in healthy.nodes.values() if node.life in ("spins", "is active") and not node.suffix]
    expected = {f"/{node.name}" for node in lasting} - {"/rviz2"}
    t.equal(set(re.findall(r'^ +"(.*)",$', text, re.MULTILINE)), expected, f"robot {seed}: the nodes in the file")
    file = Path(t.work, "robot.toml")
    file.write_text(text, encoding="utf-8")
    for process in processes:
        process.kill()
    processes, _ = start(t, restarted, variables)
    check = ("doctor", "--expect", str(file))
    if restarted.fault:
        # The longest limit that the file can have for a stream.
        time.sleep(3)
        said = ask(check, variables)
        t.equal(said.status, 1, f"robot {seed}: the status with the fault '{restarted.fault.name}'")
    else:
        said = ask((*check, "--wait", str(PATIENCE)), variables)
        t.equal(said.status, 0, f"robot {seed}: the status of the healthy robot ({said.words()})")
    print(f"robot {seed}: $ shoal {' '.join(said.arguments)}\n{said.text}", flush=True)
    for process in processes:
        process.kill()


@case(cores=0.4, limit=7200 if IS_LONG else 600)
def written_expectations_hold_after_a_restart_and_fail_when_a_part_is_cut_off(t: Trial) -> None:
    """Every second robot is healthy, and the others go through the faults that cut off a part."""
    for number in t.rounds(100, at_least=4):
        turn, place = divmod(t.seed % 1000 + number, 2 * len(CUTTING_FAULTS))
        check_health_after_a_restart(t, turn * 2 * len(FAULTS) + place)


@case(cores=0.1)
def shoal_reports_the_end_of_a_sensor_that_began_late(t: Trial) -> None:
    def lidar(me: Me) -> None:
        """Warms up for longer than it then streams. It starts over if the machine has stretched the stream."""
        node = ros.start("lidar")
        while True:
            publisher = ros.publisher(LaserScan, "/scan", 100)
            time.sleep(3)
            begin = time.monotonic()
            for _ in range(12):
                publisher.publish(LaserScan())
                time.sleep(0.1)
            if time.monotonic() - begin < 2:
                break
            node.destroy_publisher(publisher)
        me.tell("ended")
        me.hear()

    def mapper(me: Me) -> None:
        ros.start("mapper").create_subscription(LaserScan, "/scan", lambda _: None, 100)
        me.tell("up")
        ros.spin_for_ever()
    t.fork(mapper).expect()
    t.fork(lidar).expect()
    answer = awaited(lambda answer: "/lidar has published nothing on /scan for" in answer["answer"], "/scan")
    t.equal((answer["verdict"], answer["findings"][0]["cause"]), ("no", "overdue"), "the verdict and its cause")

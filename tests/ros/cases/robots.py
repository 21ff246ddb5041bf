"""`shoal` raises no alarm for a generated healthy robot, names a planted fault, and prints true numbers."""
import concurrent.futures
import os
import random
import time

from robots import tf
from robots.judge import STUCK, Judge
from robots.plan import FAULTS, REMOTE_ONLY, Robot, draw_robot, with_fault
from robots.running import RunningRobot
from robots.times import SECOND
from sensor_msgs.msg import LaserScan
from support import ros, shoal
from support.case import IS_LONG, Trial, case
from support.process import Me
from support.timing import PATIENCE, wait

from cases.evidence import awaited, has_cause, why


def questions(robot: Robot, draw: random.Random) -> list[tuple[str, ...]]:
    names = [robot.fault.question if robot.fault else draw.choice(robot.working)]
    names += draw.sample(robot.idle, min(1, len(robot.idle)))
    if robot.link:
        names += [REMOTE_ONLY, "/plotjuggler"]
    names.append(draw.choice([f"/{node.name}" for node in robot.nodes.values() if not node.suffix]))
    return [("doctor",), ("why", names[0]), ("why", draw.choice(names)), *(("why", name, "--json") for name in names)]


def examine(t: Trial, seed: int, robot: Robot) -> Judge:
    running = RunningRobot(t, seed, robot)
    judge = running.judge
    # A pause has to last this long to be a fault.
    time.sleep(STUCK / SECOND)

    def ask_and_judge(asked: list[tuple[str, ...]]) -> None:
        with concurrent.futures.ThreadPoolExecutor(len(asked)) as pool:
            for said in pool.map(lambda arguments: running.ask(*arguments), asked):
                if "--json" not in said.arguments:
                    print(f"robot {seed}: $ shoal {' '.join(said.arguments)}\n{said.text}", flush=True)
                judge.judge(said)
    ask_and_judge(questions(robot, random.Random(seed)))
    # `shoal` compares a pause with the earlier ones. So after a delay, the fault has to last longer to stand out.
    end = time.monotonic() + PATIENCE
    while robot.fault and not judge.is_fault_named and not judge.wrong:
        assert time.monotonic() < end, f"robot {seed}: the fault '{robot.fault.name}' is never named"
        ask_and_judge([("why", robot.fault.question, "--json")])
    running.kill()
    t.wrong += [f"robot {seed}: {what}" for what in judge.wrong]
    return judge


@case(cores=0.4, limit=3600 if IS_LONG else 600)
def shoal_tells_the_truth_about_generated_robots(t: Trial) -> None:
    """The seed is that of the first robot. Even seeds give healthy robots, and odd ones go through the faults."""
    judges = []
    for number in t.rounds(100, at_least=6):
        seed = t.seed % (1000 * len(FAULTS)) + number
        fault = FAULTS[seed // 2 % len(FAULTS)] if seed % 2 else ""
        robot = draw_robot(seed, fault)
        judges.append(examine(t, seed, with_fault(robot, fault) if fault else robot))
    healthy = [judge for judge in judges if not judge.robot.fault]
    held_up = sum(judge.was_delayed for judge in healthy)
    numbers = sum(judge.numbers for judge in judges)
    t.note(f"{len(judges)} robots, {len(healthy)} healthy, of which the machine held up {held_up}; {numbers} numbers")


@case(cores=0.4, limit=3600 if IS_LONG else 600, interop=True)
def shoal_raises_no_alarm_for_generated_robots_with_a_remote_computer(t: Trial) -> None:
    for number in t.rounds(20, at_least=2):
        seed = t.seed + number
        examine(t, seed, draw_robot(seed, has_remote_computer=True))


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


@case(cores=0.1)
def shoal_reports_a_publisher_that_stops_one_of_its_transforms(t: Trial) -> None:
    """A listener that falls behind makes the publisher keep more messages. Only then the transform has a name."""
    def odometry(me: Me, is_listener_late: bool) -> None:
        tf.rename_type()
        node = ros.start("odometry")
        publisher = node.create_publisher(tf.TF, "/tf", 1000)
        node.create_subscription(tf.TF, "/tf", lambda _: None, 1000, raw=True)
        for _ in range(300):
            publisher.publish(tf.transform("odom", "base_link"))
            if not is_listener_late:
                ros.spin(0.005)
        node.create_timer(0.1, lambda: publisher.publish(tf.transform("base_link", "wheel")))
        me.tell("stopped")
        ros.spin_for_ever()
    for is_listener_late, words in ((True, "has not sent the transform odom -> base_link"), (False, "on average")):
        process = t.fork(odometry, is_listener_late)
        process.expect()
        awaited(has_cause("tf", words), "/tf")
        process.kill()


@case(cores=0.2)
def shoal_remembers_a_killed_node_while_other_nodes_come_and_go(t: Trial) -> None:
    def run_node(me: Me, name: str) -> None:
        ros.start(name)
        me.tell("up")
        me.hear()

    def is_reaped() -> bool:
        return "a moment ago" not in why("/lidar")["answer"]
    box = shoal.Recorder("--black-box", "5", "--passive", "--min-free", "1M", "-o", os.path.join(t.work, "box"))
    lidar = t.fork(run_node, "lidar")
    lidar.expect()
    box.hear("records /rosout")
    lidar.kill()
    wait(lambda: not is_reaped() and "no process has noticed the death")
    for number in range(3):
        script = t.fork(run_node, f"script{number}")
        script.expect()
        script.kill()
        for name in ("/lidar", f"/script{number}"):
            answer = why(name)["answer"]
            t.check(f"the node {name} ended" in answer, f"after {number + 1} more nodes: {answer}")
    t.check("the node /lidar ended" in shoal.run("doctor"), "doctor does not name the killed node")
    box.stop()


@case(cores=0.2)
def a_node_with_a_generated_name_replaces_only_one_that_has_ended_before_it(t: Trial) -> None:
    def run_worker(me: Me) -> None:
        node = ros.start(f"worker_{os.getpid()}")
        # A query of the graph notices a death.
        node.create_timer(0.1, node.get_node_names)
        me.tell("up")
        ros.spin_for_ever()

    def is_reported() -> bool:
        return f"the node /worker_{first.pid} ended" in shoal.run("doctor")
    first, sibling = t.fork(run_worker), t.fork(run_worker)
    first.expect()
    sibling.expect()
    # A successor may begin a second before a death is noticed.
    time.sleep(1)
    first.kill()
    wait(lambda: "a moment ago" in why(f"/worker_{first.pid}")["answer"] and "no process has noticed the death")
    t.check(is_reported(), "the sibling hides the death")
    t.fork(run_worker).expect()
    t.check(not is_reported(), "the successor is not recognized")

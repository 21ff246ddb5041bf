"""What the user declares: expectations that `shoal doctor` checks, and QoS overrides."""
import itertools
import json
import os
import re
import subprocess
import time
from pathlib import Path
from typing import Any

import rclpy.task
from robots import nodes
from robots.plan import Input, Node, Output
from robots.tf import TF
from sensor_msgs.msg import LaserScan
from support import ros, shoal
from support.case import Trial, case
from support.process import Me, Process
from support.ros import Inbox, Int32
from support.target import at_most
from support.timing import PATIENCE, poll, wait

from cases.waiting import plugin_only


def start_robot(t: Trial, *plans: Node) -> list[Process]:
    record = nodes.new_record(list(plans))
    processes = [t.fork(nodes.run, plan, record, {}, name=plan.name) for plan in plans]
    for process in processes:
        process.expect()
        process.tell()
    return processes


def lidar(hertz: float = 10, stamp_age: float = 0) -> Node:
    return Node("lidar", outputs=[Output("/scan", LaserScan, hertz, stamp_age=stamp_age), Output("/goal", LaserScan)])


def mapper(seconds: float = 0) -> Node:
    return Node("mapper", inputs=[Input("/scan", LaserScan, seconds=seconds), Input("/goal", LaserScan)])


def written(t: Trial, text: str) -> str:
    path = Path(t.work, "robot.toml")
    path.write_text(text, encoding="utf-8")
    return str(path)


def violations(file: str, *options: str) -> list[str]:
    """The violated lines of the file. The check also reports the faults that cause them."""
    line, variables = shoal.command("doctor", "--json", "--expect", file, *options)
    done = subprocess.run(line, env=variables, capture_output=True, text=True, timeout=2 * PATIENCE)
    found = [finding for finding in json.loads(done.stdout) if finding["level"] == "wrong"]
    assert done.returncode == bool(found), f"the status is {done.returncode} after {found}"
    return [finding["what"] for finding in found if finding["cause"] == "expectation"]


@case(cores=0.2)
def expectations_from_a_healthy_robot_hold_until_its_lidar_stops(t: Trial) -> None:
    viewer = Node("rviz2", inputs=[Input("/scan", LaserScan)])
    driver, _, rviz = start_robot(t, lidar(), mapper(), viewer)
    # A lidar that gets no CPU for a third of the measurement has no steady stream.
    text = poll(lambda: shoal.run("doctor", "--write-expectations", "4"), lambda text: '\n[topics."/scan"]' in text)
    t.check('"/goal" = { publishers = ["/lidar"], subscribers = ["/mapper"] }' in text and "rviz2" not in text, text)
    rviz.kill()
    file = written(t, text)
    t.equal(violations(file, "--wait", str(PATIENCE)), [], "the violations of the healthy robot")
    driver.stop()
    wait(lambda: not any("/scan has had no message for" in what for what in violations(file)))
    driver.kill()
    t.equal(violations(file), ["the node /lidar does not run", "no node publishes /scan"], "after the lidar's death")


@case(cores=0.2)
def each_limit_of_a_topic_is_checked(t: Trial) -> None:
    container = Node("container", outputs=[Output("/scan", LaserScan)], inputs=[Input("/scan", LaserScan)])
    for plans, limit, words in [
        ((lidar(0), mapper()), "max-gap = 1", "/scan has had no message for"),
        ((container,), "max-gap = 1", "not counting intra-process messages"),
        ((lidar(4), mapper()), "min-rate = 8", "messages per second (min-rate: 8)"),
        ((lidar(stamp_age=3), mapper()), "max-age = '2s'", "old at /mapper"),
        ((lidar(), mapper(3600)), "max-age = 0.5", "old at /mapper"),
        ((lidar(),), "max-age = 0.5", "no node of the robot gets /scan"),
        ((lidar(), mapper()), "transforms = { 'map -> odom' = 4 }", "had no transform map -> odom"),
    ]:
        processes = start_robot(t, *plans)
        file = written(t, f"[topics.scan]\n{limit}")
        found = poll(lambda: violations(file), bool)
        t.check(len(found) == 1 and words in found[0], f"with {limit}: {found}")
        for process in processes:
            process.kill()


@case(cores=0.2)
def a_message_that_was_late_before_the_check_does_not_fail_it(t: Trial) -> None:
    def mission(me: Me) -> None:
        ros.start("mission")
        inbox = Inbox(Int32, "/task")
        ros.numbers("/task", ros.qos())(1)
        time.sleep(1)
        ros.spin_until(lambda: inbox.got)
        me.tell("taken")
        ros.spin_for_ever()
    t.fork(mission).expect()
    t.equal(violations(written(t, "[topics.task]\nmax-age = 0.5")), [], "the violations")


@case(cores=0.2)
def a_burst_that_was_skipped_before_the_check_does_not_fail_it(t: Trial) -> None:
    def mission(me: Me) -> None:
        ros.start("mission")
        inbox = Inbox(Int32, "/task")
        publish = ros.numbers("/task", ros.qos())
        for number in range(50):
            publish(number)
        ros.spin_until(lambda: 49 in inbox.got)
        me.tell("taken")
        ros.spin_for_ever()
    t.fork(mission).expect()
    t.check("in bursts" in shoal.run("doctor"), "doctor does not report the burst")
    said = shoal.run("doctor", "--expect", written(t, "nodes = ['/mission']"))
    t.check("all expectations hold" in said, said)


@case(cores=0.2)
def a_service_that_defers_its_response_does_not_fail_the_check(t: Trial) -> None:
    def dock(me: Me) -> None:
        async def undock(_: object, response: Any) -> Any:
            await rclpy.task.Future()
            return response
        ros.start("dock").create_service(ros.EmptySrv, "/undock", undock)
        me.tell("up")
        ros.spin_for_ever()

    def app(me: Me) -> None:
        client = ros.start("app").create_client(ros.EmptySrv, "/undock")
        assert client.wait_for_service(PATIENCE)
        client.call_async(ros.EmptySrv.Request())
        me.tell("called")
        ros.spin_for_ever()
    t.fork(dock).expect()
    t.fork(app).expect()
    poll(lambda: shoal.run("doctor"), lambda said: "has not answered" in said)
    said = shoal.run("doctor", "--expect", written(t, "nodes = ['/dock', '/app']"))
    t.check("all expectations hold" in said, said)


@case(cores=0.2)
def a_frame_without_a_transform_fails_only_a_topic_with_max_age(t: Trial) -> None:
    odometry = Node("odometry", outputs=[Output("/tf", TF, 10, frame="odom", child="base")])
    start_robot(t, lidar(), odometry, Node("mapper", inputs=[Input("/scan", LaserScan), Input("/tf", TF)]))
    poll(lambda: shoal.run("doctor"), lambda said: "which no transform has" in " ".join(said.split()))
    said = shoal.run("doctor", "--expect", written(t, "[topics.scan]\nmax-age = 60"))
    t.check("remove its max-age" in " ".join(said.split()), said)
    said = shoal.run("doctor", "--expect", written(t, "[topics.scan]\nmax-gap = 60"), "--wait", str(PATIENCE / 2))
    t.check("all expectations hold" in said, said)


@case(cores=0.2)
def a_frame_in_a_tree_of_its_own_fails_the_check(t: Trial) -> None:
    base = Node("base", outputs=[Output("/tf", TF, 10, frame="odom", child="base")])
    mount = Node("mount", outputs=[Output("/tf_static", TF, frame="mast", child="base_link", is_latched=True)])
    inputs = [Input("/scan", LaserScan), Input("/tf", TF), Input("/tf_static", TF, is_latched=True)]
    start_robot(t, lidar(), base, mount, Node("mapper", inputs=inputs))
    words = "in the frame base_link, whose tree begins at mast, and is not connected to odom"
    file = written(t, "[topics.scan]\nmax-age = 60")
    for command in (("why", "/scan"), ("doctor", "--expect", file)):
        poll(lambda: shoal.run(*command), lambda said: words in " ".join(said.split()))


@case(cores=0.2)
def a_file_of_metrics_has_the_counters_of_a_robot(t: Trial) -> None:
    def counters() -> list[float]:
        shoal.run("top", "--prometheus", str(file), "--once")
        series = r'^shoal_(?:sent|taken)_messages_total{kind="topic",name="/scan",node="/\w+",domain="\d+"} (\d+)$'
        return [float(count) for count in re.findall(series, file.read_text(encoding="utf-8"), re.MULTILINE)]
    file = Path(t.work, "shoal.prom")
    sensor = Node("lidar", outputs=[Output("/scan", LaserScan, 50, limit=7)])
    start_robot(t, mapper(), sensor)
    poll(counters, lambda counts: counts == [7, 7])
    t.equal([it.name for it in Path(t.work).glob("shoal.*")], ["shoal.prom"], "the files")


@case(cores=0.2)
def a_longer_measurement_sees_a_rare_pause(t: Trial) -> None:
    def controller(me: Me) -> None:
        ros.start("controller")
        publish = ros.numbers("/level", ros.qos())
        me.tell("up")
        for number in itertools.count():
            publish(number)
            time.sleep(0.02 if number % 100 else 0.7)
    t.fork(controller).expect()
    start_robot(t, Node("base", inputs=[Input("/level", Int32)]))
    poll(lambda: " ".join(shoal.run("why", "/level", "--for", "4").split()),
         lambda said: re.search(r"Yes, but.*(has paused|held up) for (7\d\d ms|[\d.]+ s)", said))


@case(timed=True, cores=0.2)
def a_watch_reports_a_stopped_lidar_saves_the_black_box_and_ends(t: Trial) -> None:
    driver, _ = start_robot(t, lidar(), mapper())
    box = shoal.Recorder("--black-box", "5", "--passive", "--min-free", "1M", "-o", os.path.join(t.work, "box"))
    box.hear("records /scan")
    file = written(t, "[topics.scan]\nmax-gap = 1")
    options = ["--wait", str(PATIENCE), "--watch", "--exit-on-violation", "--diagnostics", "--save-black-box"]
    with shoal.start("doctor", "--expect", file, *options) as doctor:
        assert doctor.stdout and "all expectations hold" in doctor.stdout.readline()
        driver.stop()
        stopped = time.monotonic()
        line = doctor.stdout.readline()
        delay = time.monotonic() - stopped
        _, errors = doctor.communicate(timeout=PATIENCE)
    # A lidar that gets no CPU can have had a gap before it was stopped. Its gap and its stop are found in any order.
    t.check(re.search("wrong  (/scan (has )?had no message|/lidar publishes nothing on /scan)", line), line)
    t.equal(doctor.returncode, 1, "the status of the watch")
    t.check(re.fullmatch("shoal: (1 problem|2 problems) found\n", errors), errors)
    box.hear("_trigger")
    box.stop()
    t.target(delay, at_most(2), f"reported after {delay:.2f} s")


def logged_overrides(process: Process) -> list[str]:
    return [line.partition("SHOAL_CONFIG sets ")[2] for line in process.errors().splitlines() if "SHOAL_CONFIG" in line]


@case(cores=0.2)
def the_lines_that_why_prints_fix_a_qos_mismatch_of_an_unchanged_node(t: Trial) -> None:
    plugin_only()

    def sensor(me: Me) -> None:
        node = ros.start("sensor")
        publish = ros.numbers("/level", ros.qos(reliable=False))
        node.create_timer(0.05, lambda: publish(1))
        me.tell("up")
        ros.spin_for_ever()

    def display(me: Me, config: str) -> Any:
        os.environ["SHOAL_CONFIG"] = config
        node = ros.start("display")
        inboxes = [Inbox(Int32, "/level") for _ in range(2)]
        me.tell({end.qos_profile.reliability.name for end in node.get_subscriptions_info_by_topic("/level")})
        me.hear()
        return ros.spin_until(lambda: all(inbox.got for inbox in inboxes))

    def remarks_of_doctor() -> list[str]:
        findings = json.loads(shoal.run("doctor", "--json", SHOAL_CONFIG=file))
        return [finding["what"].partition("SHOAL_CONFIG ")[2] for finding in findings if finding["cause"] == "config"]
    t.fork(sensor).expect()
    before = t.fork(display, "")
    t.equal(before.expect(), {"RELIABLE"}, "the graph without the file")
    answer = shoal.run("why", "/level")
    file = written(t, "\n".join(line for line in answer.splitlines() if " = " in line or "[[" in line))
    t.equal(remarks_of_doctor(), ["is not in effect in /display"], "doctor before the restart")
    before.kill()
    after = t.fork(display, file)
    t.equal(after.expect(), {"BEST_EFFORT"}, "the graph with the file")
    t.equal(remarks_of_doctor(), ["is in effect at 2 endpoints"], "doctor after the restart")
    t.check(after.ask(), "no message arrives")
    after.exit_code()
    logged = 'reliability = "best-effort" for the subscription of /display on /level'
    t.equal(logged_overrides(after), [logged], "the log")

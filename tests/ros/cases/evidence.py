"""`shoal` measures the time inside unchanged nodes, and raises an alarm only for a fact."""
import json
import os
import time
from collections.abc import Callable, Collection
from typing import Any

import rclpy
from builtin_interfaces.msg import Time
from geometry_msgs.msg import PointStamped
from rclpy.action import ActionClient, ActionServer, GoalResponse
from rclpy.duration import Duration
from rclpy.executors import MultiThreadedExecutor, SingleThreadedExecutor
from robots.judge import DELAYS, LATE, STUCK
from robots.times import SECOND, TimedGroup, Times
from rosgraph_msgs.msg import Clock
from std_msgs.msg import Header
from support import ros, system
from support.case import Trial, case
from support.process import Me
from support.ros import EmptySrv, Int32
from support.shoal import run
from support.target import at_most
from support.timing import PATIENCE, wait
from test_msgs.action import Fibonacci

from cases.troubles import await_yes, fall_behind, publish_for_ever, start

#: The seconds that are planted in one node of a chain.
PLANTED = 0.02

#: For each hop, the most milliseconds from the publish before it to the end of its own, as its relay has measured.
LONGEST_HOPS = system.shared_numbers(10)

#: For each hop, how many messages its relay has passed on and measured.
FORWARDED = system.shared_numbers(10)

#: The seconds for which a node blocks its thread. That is longer than a measurement, and than STUCK.
STALL = 2.5

BEGIN = time.monotonic()


def milliseconds() -> int:
    return int(1000 * (time.monotonic() - BEGIN))


def why(*arguments: str) -> Any:
    return json.loads(run("why", "--json", *arguments))


def awaited(is_there: Callable[[Any], bool], *arguments: str) -> Any:
    """Asks `shoal why` until the robot has reached a state."""
    end = time.monotonic() + PATIENCE
    while not is_there(answer := why(*arguments)):
        assert time.monotonic() < end, f"`shoal why {' '.join(arguments)}` stays at: {answer['answer']}"
    return answer


def has_cause(cause: str, words: str = "") -> Callable[[Any], bool]:
    return lambda answer: any(it["cause"] == cause and words in it["what"] for it in answer["findings"][:1])


def alarms(except_for: Collection[str] = ()) -> list[str]:
    """What `shoal doctor` calls wrong between the nodes, except for these causes."""
    findings = json.loads(run("doctor", "--json"))
    return [it["what"] for it in findings if it["level"] == "wrong" and it["nodes"] and it["cause"] not in except_for]


def source(me: Me, topic: str, sent: Times | None = None) -> None:
    node = ros.start("source")
    publish = ros.numbers(topic)
    times = sent or Times()

    def send() -> None:
        with times.event():
            publish(milliseconds())
    node.create_timer(0.1, send)
    me.tell("up")
    ros.spin_for_ever()


def add_relay(node: Any, hop: int, seconds: float) -> None:
    """Passes the messages of one hop on to the next."""
    publisher = node.create_publisher(Int32, f"/hop{hop + 1}", 10)

    def forward(message: Int32) -> None:
        if seconds:
            time.sleep(seconds)
        publisher.publish(Int32(data=milliseconds()))
        LONGEST_HOPS[hop] = max(LONGEST_HOPS[hop], milliseconds() - message.data + 1)
        FORWARDED[hop] += 1
    node.create_subscription(Int32, f"/hop{hop}", forward, 10)


def relay(me: Me, hop: int, seconds: float, executor: Any = SingleThreadedExecutor) -> None:
    rclpy.init()
    node = ros.make_node(f"relay{hop}")
    add_relay(node, hop, seconds)
    me.tell("up")
    rclpy.spin(node, executor())


def check_chain(t: Trial, kind: str, relays_measure: bool = True) -> None:
    """Five relays follow /hop0, and /relay2 has the planted time. Only those of rclpy measure their own time."""
    def shows_planted_time(answer: Any) -> bool:
        """A relay that has lost its CPU is really the slowest for a while."""
        times = [hop["in_node_ns"] for hop in answer["path"]]
        return len(times) == 5 and times[2] == max(times)
    path = awaited(shows_planted_time, "/hop5")["path"]
    t.equal([hop["node"] for hop in path], [f"/relay{hop}" for hop in range(5)], f"the path with {kind}")
    ratio = path[2]["in_node_ns"] / 1e9 / PLANTED
    t.check(ratio > 0.99, f"with {kind}, only {ratio:.2f} of the planted time is found")
    if relays_measure:
        # A relay may not yet have recorded the last hop that `shoal` has seen.
        before = list(FORWARDED[:5])
        wait(lambda: [f"/relay{hop} is idle" for hop in range(5) if FORWARDED[hop] == before[hop]])
        for hop, longest in zip(path, LONGEST_HOPS):
            t.check(hop["in_node_ns"] <= longest * 1e6, f"with {kind}, the relay needs at most {longest} ms: {hop}")
    t.target(ratio - 1, at_most(0.1), f"{kind}: error {ratio - 1:.3f}")


def check_stays_partly(t: Trial, count: int, sent: Times, taken: Times) -> None:
    """Checks so many verdicts on /hop0, whose reader blocks for STALL seconds at a time."""
    while count:
        begin = time.monotonic_ns()
        answer = why("/hop0")
        end = time.monotonic_ns()
        t.check(answer["verdict"] != "yes", f"a false yes: {answer['answer']}")
        # After longer pauses, the source is really quiet or the reader really stuck.
        if sent.longest_gap(begin, end) < STUCK and taken.longest_gap(begin, end) < 3 * STALL * SECOND:
            t.equal(answer["verdict"], "partly", f"the verdict in '{answer['answer']}'")
            count -= 1


def send_prompt_goal(client: Any, order: int, waits_for_result: bool = False) -> None:
    """Sends goals until one is answered so soon that neither the request nor the response has waited."""
    while True:
        begin = time.monotonic_ns()
        goal = client.send_goal_async(Fibonacci.Goal(order=order))
        assert ros.spin_until(goal.done), "the server does not answer"
        is_prompt = time.monotonic_ns() - begin < LATE
        if waits_for_result:
            assert ros.spin_until(goal.result().get_result_async().done), "the goal does not end"
        if is_prompt:
            return


@case(timed=True, cores=0.3)
def shoal_finds_a_planted_time_at_its_hop(t: Trial) -> None:
    start(t, (source, "/hop0"))
    for executor in (SingleThreadedExecutor, MultiThreadedExecutor):
        relays = start(t, *((relay, hop, PLANTED if hop == 2 else 0, executor) for hop in range(5)))
        check_chain(t, executor.__name__)
        [reader] = (end for end in why("/hop2")["endpoints"] if end["kind"] == "subscription")
        handled = reader["stages"]["handled"]
        t.check(handled["exact"] and handled["median_ns"] > 0.99e9 * PLANTED, f"the callback: {handled}")
        for actor in relays:
            actor.kill()


@case(cores=0.2)
def shoal_blames_the_slow_callback_or_timer_of_a_shared_executor(t: Trial) -> None:
    def container(me: Me, has_slow_timer: bool) -> None:
        rclpy.init()
        executor = SingleThreadedExecutor()
        victim, culprit = ros.make_node("rectify"), ros.make_node("apriltag")
        add_relay(victim, 0, 0)
        if has_slow_timer:
            culprit.create_timer(0.1, lambda: time.sleep(0.3))
        else:
            add_relay(culprit, 1, 0.3)
        for node in (victim, culprit):
            executor.add_node(node)
        me.tell("up")
        executor.spin()

    def wrong_share(has_slow_timer: bool) -> str:
        contexts = json.loads(run("top", "--once", "--json"))["contexts"]
        [[thread]] = (context["threads"] for context in contexts if "/apriltag" in context["nodes"])
        is_unattributed = thread["unattributed_percent"] > thread["busy_percent"] / 2
        return "" if is_unattributed == has_slow_timer else f"the time is wrongly attributed in {thread}"
    start(t, (source, "/hop0"))
    for has_slow_timer, words in ((True, "in a timer, an intra"), (False, "the callback of /apriltag for /hop1")):
        [actor] = start(t, (container, has_slow_timer))
        # In a second in which the thread has lost its CPU, other work has really held it longest.
        answer = awaited(has_cause("slow-reader", words), "/hop0")
        t.check("make its callback faster" not in answer["advice"], str(answer))
        wait(lambda: not any(words in alarm for alarm in alarms()) and "`shoal doctor` does not say the same")
        wait(lambda: wrong_share(has_slow_timer))
        if not has_slow_timer:
            awaited(lambda answer: words in answer["answer"], "/apriltag")
        actor.kill()


@case(cores=0.1)
def shoal_gives_one_verdict_on_a_callback_that_is_longer_than_its_measurement(t: Trial) -> None:
    sent, taken = Times(), Times()

    def planner(me: Me) -> None:
        def plan(_: Int32) -> None:
            taken.end()
            fall_behind(sent, STALL, 20)
        ros.start("planner").create_subscription(Int32, "/hop0", plan, 10, callback_group=TimedGroup(taken))
        me.tell("up")
        ros.spin_for_ever()
    start(t, (source, "/hop0", sent), planner)
    awaited(lambda answer: any(end.get("missed") for end in answer["endpoints"]), "/hop0")
    check_stays_partly(t, 4, sent, taken)


@case(cores=0.1)
def shoal_tells_a_driver_that_hangs_from_a_goal_that_is_reached(t: Trial) -> None:
    def robot(me: Me) -> None:
        node = ros.start("server")
        publish = ros.numbers("/hop0")

        def drive(goal: Any) -> Any:
            for number in range(20):
                publish(number)
                time.sleep(0.1)
            goal.succeed()
            return Fibonacci.Result()
        server = ActionServer(node, Fibonacci, "/dock", drive)
        me.tell("up")
        ros.spin_for_ever()
        del server

    def mission(me: Me) -> None:
        client = ActionClient(ros.start("mission"), Fibonacci, "/dock")
        client.wait_for_server()
        send_prompt_goal(client, 0, waits_for_result=True)
        me.tell("up")
        ros.spin_for_ever()

    def lidar(me: Me) -> None:
        node = ros.start("lidar")
        publish, sent = ros.numbers("/hop5"), Times()

        def read() -> None:
            # It hangs while a message is due, and not after a pause that the machine has caused.
            if sent.position >= 20 and time.monotonic_ns() - sent.spans()[-1].begin < 0.3 * SECOND:
                me.tell("hangs")
                me.hear()
            with sent.event():
                publish(1)
        node.create_timer(0.1, read)
        ros.spin_for_ever()
    start(t, (relay, 0, 0), (relay, 5, 0))
    start(t, robot, mission)
    t.equal(awaited(has_cause("quiet"), "/hop0")["verdict"], "cannot-tell", "the verdict after the goal")
    action = why("/dock")
    t.equal(action["verdict"], "yes", f"the verdict in '{action['answer']}'")
    t.equal(alarms(), [], "the alarms after the goal")
    start(t, lidar)
    answer = awaited(has_cause("overdue"), "/hop5")
    t.check(answer["verdict"] == "no" and "has been in a timer" in answer["answer"], answer["answer"])
    t.equal(len(alarms()), 1, "the alarms beside a driver that hangs")


@case(cores=0.1)
def shoal_names_a_client_whose_calls_time_out_in_its_own_callback(t: Trial) -> None:
    answered = Times()

    def server(me: Me) -> None:
        def grab(_: Any, response: Any) -> Any:
            # The task runs after the response is sent.
            node.executor.create_task(answered.end)
            return response
        node = ros.start("server")
        node.create_service(EmptySrv, "/grab", grab)
        me.tell("up")
        ros.spin_for_ever()

    def caller(me: Me) -> None:
        """Pauses after two calls, until a message on /resume. The third call blocks until the test ends it."""
        node = ros.start("caller")
        client = node.create_client(EmptySrv, "/grab")

        def call() -> None:
            timer.cancel()
            count = len(answered.all())
            response = client.call_async(EmptySrv.Request())
            wait(lambda: len(answered.all()) == count and "the server does not answer")
            if count == 2:
                me.tell("blocks")
                me.hear()
            time.sleep(1.5)
            response.add_done_callback(lambda _: me.tell("pauses") if count == 1 else timer.reset())
        timer = node.create_timer(0.1, call)
        node.create_subscription(Int32, "/resume", lambda _: timer.reset(), ros.latched())
        ros.spin_for_ever()

    def resume(me: Me) -> None:
        ros.start("resume")
        ros.numbers("/resume", ros.latched())(1)
        me.hear()

    def missing_takes() -> str:
        services = json.loads(run("top", "--once", "--json", "--interval", "2"))["services"]
        [grab] = (service for service in services if service["name"] == "/grab")
        return "" if grab["readers"][0]["taken_per_second"] > 0 else f"`shoal top` shows no takes: {grab}"
    start(t, server)
    [actor] = start(t, caller)
    system.wait_for_state(actor.pid, "S")
    answer = why("/grab")
    t.equal(answer["verdict"], "partly", "the verdict between two calls")
    t.check("until /caller takes it" in answer["answer"] and "in a timer" in answer["answer"], answer["answer"])
    t.fork(resume)
    actor.expect()
    answer = awaited(lambda answer: answer["verdict"] != "partly", "/grab")
    t.equal(answer["verdict"], "no", "the verdict on a call that stays blocked")
    t.check("the code of /caller that has sent on /grab" in answer["answer"], answer["answer"])
    actor.tell()
    wait(missing_takes)


@case(cores=0.1)
def shoal_names_a_timer_that_overruns_its_period_also_behind_another_node(t: Trial) -> None:
    def controller(me: Me) -> None:
        node = ros.start("controller")
        publish = ros.numbers("/hop0")

        def control() -> None:
            time.sleep(0.15)
            publish(1)
        node.create_timer(0.02, control)
        me.tell("up")
        ros.spin_for_ever()
    start(t, controller, (relay, 0, 0), (relay, 1, 0))
    for name in ("/hop0", "/controller", "/hop1"):
        answer = awaited(has_cause("late", "is never idle"), name)
        t.equal(answer["verdict"], "yes-but", f"the verdict on {name}")


@case(cores=0.1)
def shoal_tells_a_late_subscription_that_the_history_was_too_short(t: Trial) -> None:
    def broadcaster(me: Me) -> None:
        publisher = ros.start("broadcaster").create_publisher(Int32, "/frames", ros.qos(depth=2, latched=True))
        for number in range(5):
            publisher.publish(Int32(data=number))
        me.tell("up")
        ros.spin_for_ever()

    def listener(me: Me) -> None:
        ros.start("listener").create_subscription(Int32, "/frames", lambda _: None, ros.qos(latched=True))
        me.tell("up")
        ros.spin_for_ever()
    start(t, broadcaster)
    start(t, listener)
    answer = awaited(has_cause("too-early"), "/frames")
    t.check("5 messages of /broadcaster on /frames, and has got only 2" in answer["answer"], answer["answer"])


@case(cores=0.1)
def shoal_qualifies_a_yes_with_the_numbers_that_a_user_may_not_expect(t: Trial) -> None:
    def driver(me: Me, name: str) -> None:
        node = ros.start(name)
        points = node.create_publisher(PointStamped, f"/{name}/points", 10)
        joints, counts = ros.numbers("/joints"), ros.numbers(f"/{name}/counts")

        def send() -> None:
            points.publish(PointStamped(header=Header(stamp=(node.get_clock().now() - Duration(seconds=0.5)).to_msg())))
            joints(1)
            counts(1)
        me.tell("up")
        # If the machine held up the thread of an executor, `shoal` would report that for a minute.
        publish_for_ever(send, 0.1)

    def reader(me: Me) -> None:
        node = ros.start("reader")
        node.create_subscription(PointStamped, "/left/points", lambda _: None, 10)
        for topic in ("/joints", "/right/counts"):
            node.create_subscription(Int32, topic, lambda _: None, 10)
        me.tell("up")
        ros.spin_for_ever()

    start(t, reader)
    start(t, (driver, "left"), (driver, "right"))
    causes = {"/left/points": "stamp", "/joints": "rivals"}
    for name, cause in causes.items():
        t.equal(awaited(has_cause(cause), name)["verdict"], "yes-but", f"the verdict on {name}")
    await_yes("/right/counts")
    # A node that gets no CPU is a true alarm.
    t.equal(alarms(except_for=DELAYS.keys() - {"stamp"}), [], "the alarms")
    wait(alarms)


@case(cores=0.1)
def shoal_tells_a_subscription_for_one_message_from_one_that_was_not_kept(t: Trial) -> None:
    def inspector(me: Me) -> None:
        node = ros.start("inspector")
        taken: list[Int32] = []
        used, unused = (node.create_subscription(Int32, topic, taken.append, 10) for topic in ("/hop0", "/hop1"))
        node.destroy_subscription(unused)
        assert ros.spin_until(lambda: taken), "no message arrives"
        node.destroy_subscription(used)
        me.tell("up")
        ros.spin_for_ever()
    start(t, (source, "/hop0"), (source, "/hop1"))
    start(t, inspector)
    verdicts = [awaited(has_cause("ended"), name)["verdict"] for name in ("/hop0", "/hop1")]
    t.equal(verdicts, ["cannot-tell", "no"], "the verdicts")


@case(cores=0.1)
def shoal_gives_one_verdict_on_a_stall_that_comes_back(t: Trial) -> None:
    sent, taken = Times(), Times()

    def planner(me: Me) -> None:
        node = ros.start("planner")
        node.create_subscription(Int32, "/hop0", lambda _: taken.end(), 10, callback_group=TimedGroup(taken))
        stalls: list[float] = []

        def stall() -> None:
            fall_behind(sent, STALL, 20)
            stalls.append(time.monotonic())
        node.create_timer(4, stall)
        assert ros.spin_until(lambda: len(stalls) == 2), "the timer does not fire"
        me.tell("up")
        ros.spin_for_ever()
    start(t, (source, "/hop0", sent), planner)
    check_stays_partly(t, 5, sent, taken)


@case(cores=0.1)
def shoal_reports_a_goal_that_is_rejected_or_does_not_end(t: Trial) -> None:
    def server(me: Me) -> None:
        def decide(goal: Any) -> GoalResponse:
            return GoalResponse.ACCEPT if goal.order else GoalResponse.REJECT
        action = ActionServer(ros.start("server"), Fibonacci, "/dock", lambda _: Fibonacci.Result(),
                              goal_callback=decide, handle_accepted_callback=lambda _: None)
        me.tell("up")
        ros.spin_for_ever()
        del action

    def mission(me: Me) -> None:
        client = ActionClient(ros.start("mission"), Fibonacci, "/dock")
        client.wait_for_server()
        me.tell("up")
        while True:
            send_prompt_goal(client, me.hear())
            me.tell("answered")
    _, client = start(t, server, mission)
    for order, words in ((0, "has rejected the last goal"), (1, "has sent no feedback")):
        client.ask(order)
        answer = awaited(has_cause("goal"), "/dock")
        t.check(answer["verdict"] == "yes-but" and words in answer["answer"], answer["answer"])


@case(cores=0.1)
def shoal_names_rival_clocks_first(t: Trial) -> None:
    def simulator(me: Me, name: str, seconds: int) -> None:
        node = ros.start(name)
        clock = ros.publisher(Clock, "/clock")
        node.create_timer(0.02, lambda: clock.publish(Clock(clock=Time(sec=seconds))))
        me.tell("up")
        ros.spin_for_ever()

    def follower(me: Me) -> None:
        ros.start("follower").create_subscription(Clock, "/clock", lambda _: time.sleep(0.05), 1)
        me.tell("up")
        ros.spin_for_ever()
    start(t, (simulator, "left", 5), (simulator, "right", 800), follower)
    t.check("simulated time jumps" in awaited(has_cause("rivals"), "/clock")["answer"], "the rivals")


@case(cores=0.6)
def shoal_tells_waiting_for_a_cpu_from_a_slow_callback(t: Trial) -> None:
    core = {max(os.sched_getaffinity(0))}

    def rival(me: Me) -> None:
        os.sched_setaffinity(0, core)
        me.tell("up")
        while True:
            pass

    def starved(me: Me) -> None:
        ros.start("starved")
        inbox = ros.Inbox(Int32, "/hop0", value=lambda _: sum(range(500_000)))
        assert ros.spin_until(lambda: inbox.got), "no message arrives"
        me.tell("up")
        os.sched_setaffinity(0, core)
        os.nice(19)
        ros.spin_for_ever()
    start(t, (source, "/hop0"), rival, starved)
    answer = awaited(lambda answer: "/starved" in answer["answer"] and "waits for a CPU" in answer["answer"], "/hop0")
    t.check("faster" not in answer["advice"] and "load" in answer["advice"], answer["advice"])

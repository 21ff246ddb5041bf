"""Robots in trouble: `shoal why` names the cause and its cure in its first lines, and `shoal doctor` agrees."""
import ctypes
import functools
import itertools
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from rclpy.impl.implementation_singleton import rclpy_implementation as _rclpy
from rclpy.logging import LoggingSeverity
from robots.judge import DELAYS
from robots.times import SECOND, Span, TimedGroup, Times, as_printed
from sensor_msgs.msg import Image, PointCloud2
from support import ros, system
from support.case import IS_LONG, case, need
from support.process import Me
from support.ros import EmptySrv, Inbox, Int32, String, UInt8MultiArray
from support.shoal import check_doctor, check_opening, opening, run
from support.target import at_most
from support.timing import PATIENCE, wait

from cases.in_place import Gallery
from cases.waiting import package


def publish_for_ever(publish: Any, pause: float) -> None:
    while True:
        publish()
        time.sleep(pause)


def talker(me: Me, topic: str = "/chatter", domain: str = "", profile: Any = 10) -> None:
    """Publishes ten messages a second."""
    if domain:
        os.environ["ROS_DOMAIN_ID"] = domain
    ros.start("talker")
    publisher = ros.publisher(String, topic, profile)
    publisher.publish(String(data="hello"))
    me.tell("up")
    publish_for_ever(lambda: publisher.publish(String(data="hello")), 0.1)


def listener(me: Me, topic: str = "/chatter", profile: Any = 10, first: int = 0) -> None:
    """It is up when it has taken the first so many messages."""
    ros.start("listener")
    inbox = Inbox(String, topic, profile)
    assert ros.spin_until(lambda: len(inbox.got) >= first), f"only {len(inbox.got)} messages came"
    me.tell("up")
    ros.spin_for_ever()


def served_listener(me: Me) -> None:
    """It is up when messages arrive. Two messages give the topic a rate."""
    listener(me, first=2)


def start(t: Any, *roles: Any) -> list[Any]:
    """Starts the actors, each a role with its arguments, and waits until all are up."""
    actors = [t.fork(role[0], *role[1:]) if isinstance(role, tuple) else t.fork(role) for role in roles]
    for actor in actors:
        actor.expect()
    return actors


def measured(arguments: list[str], words: list[str], parts: Callable[[str], list[str]]) -> tuple[str, Span]:
    """Waits for an output of which one part has all the words. Returns that part, and when the command ran.

    This is for findings that rest on the traffic of one second, in which the nodes may have had no CPU."""
    end = time.monotonic() + PATIENCE
    while True:
        begin = time.monotonic_ns()
        said = run(*arguments)
        span = Span(begin, time.monotonic_ns())
        for part in (" ".join(part.split()) for part in parts(said)):
            if all(word in part for word in words):
                return part, span
        assert time.monotonic() < end, f"`shoal {' '.join(arguments)}` never has {words}: {said}"


def await_trouble(names: list[str], words: list[str]) -> tuple[str, Span]:
    """Waits until `shoal why` begins with the words. No answer until then may be a plain "Yes"."""
    def first_lines(said: str) -> list[str]:
        assert not said.startswith("Yes: "), f"a false yes: {said}"
        return [opening(said)]
    return measured(["why", *names], words, first_lines)


def await_yes(name: str) -> None:
    """Waits for a plain "Yes". Until then, `shoal why` may report only what a node without a CPU causes."""
    def objection() -> str:
        answer = json.loads(run("why", "--json", name))
        if answer["verdict"] == "yes":
            return ""
        assert answer["findings"][0]["cause"] in (*DELAYS, "silent", "unconfirmed"), f"a false alarm: {answer}"
        return str(answer["answer"])
    wait(objection)


def await_doctor(words: list[str]) -> str:
    return measured(["doctor", "-v"], words, re.compile(r"\n(?=\S)").split)[0]


def await_remark(topic: str, words: list[str]) -> None:
    """Waits for a finding that follows the verdict on a topic without a subscriber."""
    def remarks(said: str) -> list[str]:
        verdict, _, rest = " ".join(said.split()).partition(" Also: ")
        assert verdict.startswith("No: ") and "no node subscribes" in verdict, verdict
        return [rest]
    measured(["why", topic, "-v"], words, remarks)


def check_figure(t: Any, what: str, shown: float, least: float, most: float) -> None:
    figure = f"{what} {shown:.3g}, and by the nodes' record {least:.3g} to {most:.3g}"
    t.check(least <= shown <= most, figure)
    t.note(figure)


def fall_behind(sent: Times, seconds: float, messages: int) -> None:
    """Blocks for this long, and until so many more messages are sent. So a delayed publisher is still too fast."""
    count = len(sent.all()) + messages
    time.sleep(seconds)
    wait(lambda: len(sent.all()) < count and "the publisher has stopped")


@case(cores=0.2)
def shoal_says_that_all_is_well(t: Any) -> None:
    start(t, talker, served_listener)
    await_yes("/chatter")
    words = ["Yes: /listener gets what /talker publishes on /chatter", "messages per second"]
    t.note(measured(["why", "chatter"], words, lambda said: [opening(said)])[0])


@case(cores=0.2)
def shoal_names_a_slow_detector(t: Any) -> None:
    sent, taken = Times(), Times()

    def camera(me: Me) -> None:
        ros.start("camera")
        publisher = ros.publisher(UInt8MultiArray, "/image", ros.qos(5, reliable=False))
        image = ros.bulk(1, 1, 300_000)
        me.tell("up")

        def publish() -> None:
            # This field numbers the images.
            image.layout.data_offset += 1
            with sent.event():
                publisher.publish(image)
        publish_for_ever(publish, 1 / 15)

    def detector(me: Me) -> None:
        """It is up when it has missed an image."""
        def detect(image: Any) -> int:
            taken.end()
            fall_behind(sent, 0.16, 2)
            return int(image.layout.data_offset)
        ros.start("detector")
        numbers = Inbox(UInt8MultiArray, "/image", ros.qos(5, reliable=False), value=detect,
                        callback_group=TimedGroup(taken)).got
        assert ros.spin_until(lambda: numbers and numbers[-1] - numbers[0] >= len(numbers)), "it misses nothing"
        me.tell("up")
        ros.spin_for_ever()
    start(t, camera, detector)
    words = ["/detector cannot keep up", "messages/s from /image", "in its callback", "make its callback faster"]
    said, span = await_trouble(["/image", "detector"], ["Partly: ", *words])
    takes = re.search(r"it takes ([\d.]+) of ([\d.]+) messages", said)
    assert takes and float(takes[1]) <= float(takes[2]), f"wrong rates: {said}"
    await_doctor(["wrong", *words])
    check_figure(t, "takes per second", float(takes[1]), *as_printed(*taken.take_rates(span)))
    check_figure(t, "images per second", float(takes[2]), *as_printed(*sent.rates(span)))


@case(cores=0.2)
def shoal_names_profiles_that_do_not_fit(t: Any) -> None:
    start(t, (talker, "/scan", "", ros.qos(5, reliable=False)), (listener, "/scan"))
    words = ["/listener does not get what /talker publishes on /scan", "/listener asks for RELIABLE",
             "/talker offers BEST_EFFORT", "set reliability=BEST_EFFORT in the subscription of /listener"]
    t.note(check_opening(t, ["why", "/scan"], ["No: ", *words]))
    check_doctor(t, ["wrong", *words])


@case(cores=0.2)
def shoal_names_another_domain(t: Any) -> None:
    here = os.environ["ROS_DOMAIN_ID"]
    start(t, (talker, "/chatter", "177"), listener)
    words = [f"/listener is in domain {here}, and /talker in domain 177",
             f"start /talker again after: export ROS_DOMAIN_ID={here}"]
    t.note(check_opening(t, ["why", "/chatter"], ["No: ", *words]))
    check_doctor(t, ["note", *words])


@case(cores=0.2)
def shoal_names_another_user(t: Any) -> None:
    need("other-users", "mounts")

    def other(me: Me) -> None:
        # Python loads modules late, and the other user may not read them. So a first node starts as this user.
        ros.start("warm")
        ros.publisher(String, "/warm").publish(String())
        ros.finish()
        os.environ["ROS_LOG_DIR"] = "/dev/shm"
        os.setresuid(65011, 65011, 65011)
        talker(me)
    start(t, other, listener)
    words = ["/listener belongs to user root, and /talker to user 65011", "SHOAL_GROUP"]
    t.note(check_opening(t, ["why", "/chatter"], ["No: ", *words]))
    check_doctor(t, ["note", *words])


@case(cores=0.2)
def shoal_names_a_misspelt_topic(t: Any) -> None:
    start(t, talker, (listener, "/chater"))
    words = ["/listener subscribes to /chater, but no node publishes it", "A guess: /talker publishes /chatter"]
    t.note(check_opening(t, ["why", "/chater"], ["No: ", *words]))
    check_doctor(t, ["note", *words])


@case(cores=0.2)
def shoal_names_a_killed_publisher(t: Any) -> None:
    up, _ = start(t, talker, served_listener)
    up.kill()
    words = ["no node publishes /chatter any more: /talker ended", "without a shutdown", "start it again"]
    t.note(check_opening(t, ["why", "/chatter"], ["No: ", *words]))
    check_doctor(t, ["wrong", *words])


@case(shm="16m", cores=0.2)
def shoal_names_a_full_file_system(t: Any) -> None:
    start(t, talker, listener)
    ballast = os.path.join(t.shm, "ballast")
    system.fill(ballast)
    words = [f"{t.shm} is full", "nodes cannot publish", "do not belong to ROS nodes", "make it larger"]
    t.note(check_doctor(t, ["wrong", *words]))
    for name in ("/chatter", "/talker"):
        check_opening(t, ["why", name], ["No: ", *words])
    os.unlink(ballast)


@case()
def shoal_names_nodes_of_another_version(t: Any) -> None:
    up, = start(t, talker)
    domain = os.path.join(t.shm, f"shoal-{os.geteuid()}", os.environ["ROS_DOMAIN_ID"])
    with open(os.path.join(domain, "registry"), "r+b", buffering=0) as registry:
        registry.seek(8)
        registry.write((90_100).to_bytes(8, "little"))
    words = ["run on rmw_shoal 9.1.0", f"process {up.pid} ", "librmw_shoal.so",
             "start them again with the same librmw_shoal.so"]
    t.note(check_doctor(t, ["wrong", *words]))
    check_opening(t, ["why", "/chatter"], ["No: ", *words])


@case(cores=0.2)
def shoal_names_a_stopped_reader(t: Any) -> None:
    _, down = start(t, talker, served_listener)
    down.stop()
    words = ["/listener takes nothing from /chatter: its process", "is stopped", f"kill -CONT {down.pid}"]
    t.note(check_opening(t, ["why", "/chatter"], ["No: ", *words]))
    check_doctor(t, ["wrong", *words])


@case(cores=0.2)
def shoal_names_a_stopped_reader_whose_publisher_has_ended(t: Any) -> None:
    def script(me: Me) -> None:
        node = ros.start("script")
        publisher = ros.publisher(String, "/chatter", 10)
        me.tell("up")
        ros.matched(publisher)
        publisher.publish(String(data="hello"))
        me.hear()
        node.destroy_publisher(publisher)
        me.tell("closed")
        me.hear()

    up, down = start(t, script, (listener, "/chatter", 10, 1))
    up.ask()
    check_opening(t, ["why", "/chatter"], ["Cannot tell: ", "/script closed its publisher"])
    down.stop()
    words = ["/listener takes nothing from /chatter: its process", "is stopped", f"kill -CONT {down.pid}"]
    t.note(check_opening(t, ["why", "/chatter"], ["No: ", *words]))


@case()
def shoal_names_a_flood_of_log_messages(t: Any) -> None:
    def chatterbox(me: Me) -> None:
        def log() -> None:
            # The logger of rclpy inspects its stack for each line, and so writes no flood on a busy machine.
            for _ in range(100):
                _rclpy.rclpy_logging_rcutils_log(LoggingSeverity.INFO, "chatterbox", "I am here", "log", __file__, 1)
        ros.start("chatterbox")
        log()
        me.tell("up")
        publish_for_ever(log, 0.1)
    start(t, chatterbox)
    words = ["/chatterbox writes", "log messages per second", "/rosout", "--log-level chatterbox:=error"]
    t.note(await_doctor(["note", *words]))
    await_remark("/rosout", words)


@case(cores=0.2)
def shoal_names_a_service_without_a_server(t: Any) -> None:
    def caller(me: Me) -> None:
        client = ros.start("caller").create_client(EmptySrv, "/calibrate")
        me.tell("up")
        client.wait_for_service()
    start(t, caller)
    words = ["/caller calls /calibrate, but no node offers it"]
    t.note(check_opening(t, ["why", "/calibrate"], ["No: ", *words]))
    # Some clients are never used, so this is only a remark.
    said = " ".join(run("doctor", "-v").split())
    t.check(words[0] in said, f"`shoal doctor` does not name it: {said}")


@case(cores=0.2)
def shoal_names_a_clock_that_is_an_hour_off(t: Any) -> None:
    def lidar(me: Me) -> None:
        """Its sensor stamps the clouds itself."""
        ros.start("lidar")
        publisher = ros.publisher(PointCloud2, "/points")

        def publish() -> None:
            cloud = PointCloud2()
            cloud.header.stamp.sec = int(time.time()) - 3600
            publisher.publish(cloud)
        publish()
        me.tell("up")
        publish_for_ever(publish, 0.1)
    start(t, lidar)
    words = ["/lidar on /points have a time (header.stamp) that is 1 h behind the clock", "set the clock of the sensor"]
    t.note(await_doctor(words))
    t.processes[0].kill()

    here = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    library = os.path.join(t.work, "libstep_clock.so")
    source = os.path.join(here, "..", "c", "step_clock.c")
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source], check=True,
                   env={**os.environ, "LD_PRELOAD": ""})
    preload = " ".join(filter(None, [library, os.environ.get("LD_PRELOAD")]))
    node = subprocess.Popen([sys.executable, os.path.join(here, "late_node.py"), "3600"],
                            env={**os.environ, "LD_PRELOAD": preload}, stdout=subprocess.PIPE)
    assert node.stdout and node.stdout.readline()
    words = ["the clock of /late is 1 h ahead of this computer's", "start /late again without what changes its clock"]
    try:
        t.note(await_doctor(["wrong", *words]))
        await_remark("/time", words)
    finally:
        node.kill()
        node.wait()


@case(cores=0.2)
def shoal_names_types_that_differ_and_a_private_context(t: Any) -> None:
    def number(me: Me) -> None:
        ros.start("counter")
        publish = ros.numbers("/chatter")
        me.tell("up")
        publish_for_ever(lambda: publish(1), 0.1)

    def alone(me: Me) -> None:
        os.environ["ROS_AUTOMATIC_DISCOVERY_RANGE"] = "OFF"
        ros.start("alone")
        publisher = ros.publisher(Int32, "/number")
        me.tell(bool(publisher))
        me.hear()

    def reader(me: Me) -> None:
        ros.start("reader")
        inbox = Inbox(Int32, "/number")
        me.tell("up")
        ros.spin_for_ever()
        del inbox
    start(t, number, listener)
    check_opening(t, ["why", "/chatter"], [
        "No: /listener expects std_msgs/msg/String on /chatter, but /counter publishes std_msgs/msg/Int32"])
    start(t, alone, reader)
    check_opening(t, ["why", "/number"], ["No: ", "/alone was started with ROS_AUTOMATIC_DISCOVERY_RANGE=OFF",
                                          "unset ROS_AUTOMATIC_DISCOVERY_RANGE, and start /alone again"])


@case(cores=0.2)
def shoal_says_which_images_are_copied_without_need(t: Any) -> None:
    t.need_shared_memory(30)

    def camera(me: Me) -> None:
        ros.start("camera")
        publisher = ros.publisher(Image, "/image", ros.qos(5, reliable=False))
        image = Image(data=bytes(4 << 20))
        me.tell("up")
        publish_for_ever(lambda: publisher.publish(image), 0.05)

    def detector(me: Me, in_place: bool) -> None:
        node = ros.start(f"detector{os.getpid()}")
        create = functools.partial(package().create_subscription, node) if in_place else node.create_subscription
        seen = threading.Event()
        subscription = create(Image, "/image", lambda _: seen.set(), ros.qos(5, reliable=False))
        assert ros.spin_until(seen.is_set), "no image came"
        me.tell("up")
        ros.spin_for_ever()
        del subscription
    start(t, camera, (detector, False), (detector, False), (detector, True))
    line = r"/image: 4\.2 MB × [\d.]+ Hz × 2 readers are copied"
    for command in ("ls", "doctor -v"):
        said, _ = measured(command.split(), ["are copied"], lambda said: [said])
        t.check(re.search(line, said) and "docs/guides/zero-copy.md" in said,
                f"`shoal {command}` does not say it: {said}")
    said = " ".join(run("why", "/image", "-v").split())
    sentences = ["It copies each message once", "because it is an ordinary subscription", "It receives zero-copy."]
    t.equal([said.count(sentence) for sentence in sentences], [1, 2, 1], f"who copies in '{said}'")


@case(cores=0.2)
def shoal_says_why_a_zero_copy_subscription_copies(t: Any) -> None:
    def node(me: Me) -> None:
        ros.start("node")
        publisher, gallery = ros.publisher(Image, "/image"), Gallery(Image, "/image")
        me.tell("up")
        while True:
            size, count = me.hear()
            for _ in range(count):
                package().publish(publisher, Image(), data=bytes(size))
                gallery.wait(len(gallery.got) + 1)
            me.tell("taken")
    actor = t.fork(node)
    actor.expect()
    for size, count, words in [(0, 0, [None, None]), (100, 1, ["short", "short"]),
                               (5000, 56, ["not-asked", "zero-copy"]), (5000, 1, ["not-asked", "held"])]:
        actor.ask((size, count))
        found = [end["copying"] for end in json.loads(run("why", "--json", "/image"))["endpoints"]]
        t.equal(found, words, f"the publisher and the subscription after {count} messages of {size} bytes")


@case(cores=0.2)
def shoal_says_whether_a_publisher_sends_what_it_has_lent(t: Any) -> None:
    def node(me: Me) -> None:
        ros.start("node")
        call, publisher = package()._library.call, ros.publisher(Image, "/image")
        handle = package()._streams.publisher_handle(publisher)
        lent = ctypes.c_void_p(package()._native.Native(Image).create())
        call("shoal_publisher_lend_array", handle, lent, b"data", ctypes.c_size_t(5000))
        # As rclcpp does with use_intra_process_comms.
        publisher.publish(Image(data=bytes(5000)))
        me.tell("copied")
        me.hear()
        call("rmw_publish", handle, lent, None)
        me.tell("sent")
        me.hear()
    actor = t.fork(node)
    for words in ("rclcpp does that with use_intra_process_comms", "It publishes zero-copy."):
        actor.expect()
        said = " ".join(run("why", "/image", "-v").split())
        t.check(words in said, f"'{words}' is missing in: {said}")
        actor.tell()


@case(timed=True, cores=0.2)
def shoal_shows_the_age_rate_and_cpu_time_that_a_node_measures_itself(t: Any) -> None:
    sent, taken = Times(), Times()
    interval = 5 if IS_LONG else 3
    cpu_per_image = 0.02

    def camera(me: Me) -> None:
        ros.start("camera")
        publish = ros.numbers("/image")
        me.tell("up")
        for number in itertools.count():
            with sent.event():
                publish(number)
            time.sleep(1 / 14.5)

    def detector(me: Me) -> None:
        """Its queue of 10 is always full. For each take it records the image's number and its own CPU time."""
        def detect(image: Any) -> tuple[int, float]:
            taken.end()
            cpu = time.process_time()
            while time.process_time() < cpu + cpu_per_image:
                pass
            fall_behind(sent, 0.14, 2)
            return image.data, cpu
        ros.start("detector")
        takes = Inbox(Int32, "/image", 10, value=detect, callback_group=TimedGroup(taken)).got
        assert ros.spin_until(lambda: len(takes) > 12), "too few messages came"
        me.tell("up")
        assert ros.spin_until(me.heard)
        count = len(takes)
        assert ros.spin_until(lambda: len(takes) > count), "no image came after the measurement"
        me.tell(takes)
        ros.spin_for_ever()

    def with_jitter(said: str) -> list[str]:
        """A publisher that had no CPU during the measurement has no jitter."""
        topics = json.loads(said)["topics"]
        return [said for topic in topics if topic["name"] == "/image" and topic["senders"][0]["jitter_ns"]]
    _, down = start(t, camera, detector)
    said, span = measured(["top", "--once", "--json", "--interval", str(interval)], [], with_jitter)
    top = json.loads(said)
    image, = (topic for topic in top["topics"] if topic["name"] == "/image")
    cpu, = (context["cpu_percent"] for context in top["contexts"] if context["nodes"] == ["/detector"])
    age = image["readers"][0]["age_ns"] / SECOND

    # From the last take before the command to the first one after it.
    counts = taken.counts(*span)
    around = slice(counts[0] - 1, counts[-1] + 1)
    numbers, cpu_times = zip(*down.ask("takes")[around])
    takes = taken.spans()[around]
    sends = [sent.spans()[number] for number in numbers]
    least_ages = [(take.begin - send.end) / SECOND for send, take in zip(sends, takes)]
    most_ages = [(take.end - send.begin) / SECOND for send, take in zip(sends, takes)]
    # /proc rounds both the user time and the system time to ticks.
    ticks = 2 / os.sysconf("SC_CLK_TCK")
    least_cpu = (taken.fewest(span, interval * SECOND) - 1) * cpu_per_image
    most_cpu = cpu_times[-1] - cpu_times[0]
    check_figure(t, "seconds", top["seconds"], interval, (span.end - span.begin) / SECOND)
    check_figure(t, "age", age, min(least_ages), max(most_ages))
    check_figure(t, "rate", image["per_second"], *sent.rates(span, interval * SECOND))
    check_figure(t, "CPU time", cpu / 100 * top["seconds"], least_cpu - ticks, most_cpu + ticks)
    if IS_LONG:
        for what, shown, own, tolerance in [
            ("age", age, sum(most_ages) / len(most_ages), 0.05),
            ("rate", image["per_second"], (numbers[-1] - numbers[0]) * SECOND / (sends[-1].end - sends[0].end), 0.05),
            ("CPU", cpu, 100 * most_cpu * SECOND / (takes[-1].end - takes[0].end), 0.2),
        ]:
            error = abs(shown / own - 1)
            t.target(error, at_most(tolerance), f"{what} {shown:.3f} for {own:.3f}, relative error {error:.3f}")
    await_trouble(["/image"], ["old when it takes them", "set depth=1"])


@case()
def shoal_blames_another_middleware_only_in_the_same_domain(t: Any) -> None:
    # `shoal` recognizes a middleware by the name of a mapped file.
    library = os.path.join(t.work, "librmw_other.so")
    with open(library, "wb") as file:
        file.write(bytes(4096))
    script = "import mmap, sys; f = open(sys.argv[1], 'r+b'); m = mmap.mmap(f.fileno(), 0); print(flush=True); input()"
    with subprocess.Popen([sys.executable, "-c", script, library], env={"ROS_DOMAIN_ID": "213"},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout and other.stdout.readline()
        blamed = ["on rmw_other" in " ".join(run("why", "/scan", "-d", domain).split()) for domain in ("213", "214")]
        other.communicate(b"\n")
    t.equal(blamed, [True, False], "whether it is blamed in its own domain, and in another one")

"""The cases of `cargo xtask mixed` in which it matters which node runs on which release.

tests/c/two_plugins.c has to be preloaded, with the old release as plugin 0.
SHOAL_TEST_RELEASE names the commit of that release."""
import ctypes
import itertools
import json
import os
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from rclpy.event_handler import SubscriptionEventCallbacks
from std_msgs.msg import Int32, UInt8MultiArray
from support import device, ros, shoal
from support.case import Suite, Trial, case, scaled
from support.device_nodes import Camera, Remote, Viewer
from support.process import Me
from support.timing import PATIENCE
from test_msgs.srv import BasicTypes

SUITE = Suite(mounts_shm=True)

OLD, NEW = 0, 1
RELEASES = {OLD: "old", NEW: "new"}
SIZES = (16, 200, 5000, 300_000)
KILLS = scaled(600)

# The releases that need a copy of each buffer on a device.
WITHOUT_DEVICES = ("42232c2", "8db5e678")

# The releases whose subscriptions cannot count the messages of ended processes that are dropped.
WITHOUT_DROPS = ("42232c2", "8db5e678", "adb1b2a6")

# More crash points than a victim passes before its work repeats.
CRASH_STEPS = 400


def start(release: int, name: str) -> Any:
    """The node of this process, on this release."""
    ctypes.CDLL(None).choose_plugin(release)
    return ros.start(name)


def increment(request: Any, response: Any) -> Any:
    response.int32_value = request.int32_value + 1
    return response


def files() -> list[str]:
    return [name for _, _, names in os.walk(os.environ["SHOAL_DIR"]) for name in names if "lttng" not in name]


def owners() -> set[str]:
    """The contexts that have files."""
    return {name.split(".")[0] for name in files()} - {"lock", "registry"}


def survivor(me: Me, release: int) -> dict[str, Any]:
    """Exchanges numbers and calls with the other survivor, and reads and answers the victims, until it is told to
    stop."""
    own, other = RELEASES[release], RELEASES[1 - release]
    node = start(release, own)
    node.create_service(BasicTypes, f"/{own}/increment", increment)
    client = node.create_client(BasicTypes, f"/{other}/increment")
    numbers = ros.Inbox(Int32, f"/{other}/numbers", ros.latched(10_000))
    of_victims = ros.Inbox(UInt8MultiArray, "/victims", ros.latched(10), value=ros.whole)
    publish = ros.numbers(f"/{own}/numbers", ros.latched(10_000))
    bulk = ros.publisher(UInt8MultiArray, "/survivors", ros.latched(3))
    assert client.wait_for_service(PATIENCE), "the other survivor is missing"
    me.tell("ready")
    sent = 0
    while not me.heard():
        publish(sent)
        bulk.publish(ros.bulk(release, sent, SIZES[sent % len(SIZES)]))
        answer = ros.call(client, BasicTypes.Request(int32_value=sent))
        assert answer and answer.int32_value == sent + 1, f"call {sent} was answered with {answer}"
        sent += 1
        ros.spin(0.005)
    me.hear()
    ros.keep_spinning()
    me.tell(sent)
    expected = me.hear()
    # Reading the graph cleans up after the last victims.
    ros.until(lambda: len(node.get_node_names()) == len(owners()) == 2 and len(numbers.got) >= expected)
    me.tell({"numbers": numbers.got, "of_victims": of_victims.got, "nodes": sorted(node.get_node_names())})
    return me.hear()


def victim(me: Me, release: int, number: int, crash_step: int | None) -> None:
    """Publishes, reads, calls, and creates and deletes endpoints, until it is killed."""
    if crash_step:
        os.environ["SHOAL_CRASH_STEP"] = str(crash_step)
    node = start(release, f"victim_{number}")
    inbox = ros.Inbox(UInt8MultiArray, "/survivors", ros.latched(3), value=ros.whole)
    clients = [node.create_client(BasicTypes, f"/{name}/increment") for name in RELEASES.values()]
    sent = itertools.count()
    for cycle in itertools.count():
        publisher = ros.publisher(UInt8MultiArray, "/victims", ros.latched(2))
        for size in SIZES:
            publisher.publish(ros.bulk(number, next(sent), size))
        for client in clients:
            answer = ros.call(client, BasicTypes.Request(int32_value=cycle))
            assert answer and answer.int32_value == cycle + 1, f"{client.srv_name} answered with {answer}"
        assert not any(isinstance(got, str) for got in inbox.got), inbox.got
        node.destroy_publisher(publisher)
        if cycle == 0 and not crash_step:
            me.tell("working")


def kill_victims(t: Trial, first: int) -> None:
    """Runs a victim of each release. Each dies at a crash point or at a random moment."""
    steps = [t.random.choice([None, t.random.randint(1, CRASH_STEPS)]) for _ in RELEASES]
    victims = [t.fork(victim, (first + i) % 2, first + i, step) for i, step in enumerate(steps)]
    for actor, step in zip(victims, steps):
        if not step:
            actor.expect()
            time.sleep(t.random.random() / 100)
            actor.signal(signal.SIGKILL)
        t.equal(actor.exit_code(), -signal.SIGKILL, f"the end of {actor.label}, at crash step {step}")
        actor.kill()


def latching(me: Me, release: int) -> None:
    """Latches a number, and stays."""
    start(release, "latching")
    ros.numbers("/kept", ros.latched(1))(7)
    me.tell("ready")
    me.hear()


@case()
def a_new_node_joins_old_nodes_whose_registry_and_lock_file_were_removed(t: Trial) -> None:
    def newcomer(me: Me) -> Any:
        start(NEW, "newcomer")
        inbox = ros.Inbox(Int32, "/kept", ros.latched(1))
        ros.spin_until(lambda: bool(inbox.got))
        return inbox.got
    t.fork(latching, OLD).expect()
    for name in ("registry", "lock"):
        (file,) = Path(os.environ["SHOAL_DIR"]).glob(f"shoal-*/*/{name}")
        file.unlink()
    t.equal(t.fork(newcomer).result(), [7], "the history of the old node")


@case(limit=600, cores=2)
def a_storm_of_both_releases_affects_no_survivor(t: Trial) -> None:
    survivors = [t.fork(survivor, release) for release in RELEASES]
    for actor in survivors:
        actor.expect()
    for first in itertools.takewhile(lambda _: not t.wrong, range(0, KILLS, 2)):
        kill_victims(t, first)
    sent = [actor.ask() for actor in survivors]
    for actor, expected in zip(survivors, reversed(sent)):
        report = actor.ask(expected)
        t.equal(report["numbers"], list(range(expected)), f"what {actor.label} got from the other survivor")
        t.equal(report["nodes"], ["new", "old"], f"the nodes that {actor.label} sees")
        t.equal([got for got in report["of_victims"] if isinstance(got, str)], [], "damaged messages")
        t.equal(len(set(report["of_victims"])), len(report["of_victims"]), "messages without duplicates")
        t.equal({got[0] % 2 for got in report["of_victims"]}, {OLD, NEW}, f"the releases that {actor.label} has heard")
    t.equal(len(owners()), len(survivors), "the contexts that still have files")
    t.equal([actor.leave() for actor in survivors], [0, 0], "the ends of the survivors")
    t.equal(files(), [], "the files that are left")
    t.note(f"{KILLS} kills; the survivors exchanged {sum(sent)} messages and as many calls")


@case()
def an_old_node_gets_the_bytes_of_buffers_on_a_device(t: Trial) -> None:
    device.build(t.work)
    camera = Remote(t, Camera, "camera", release=NEW)
    new = Remote(t, Viewer, "new", release=NEW)
    old = Remote(t, Viewer, "old", release=OLD)
    imports = int(os.environ["SHOAL_TEST_RELEASE"] not in WITHOUT_DEVICES)
    t.equal((camera("send", 1), new("take"), old("take")), (1, ([1], 1), ([1], imports)), "copies, and both viewers")
    t.equal((camera("send", 2), new("take"), old("take_serialized")), (1 - imports, ([2], 1), 2), "a serialized take")


@case(cores=1, shm="64m")
def ended_processes_beyond_the_budget_stay_for_an_old_subscription_and_count_for_a_new_one(t: Trial) -> None:
    # The budget of this file system is 102 processes.
    count = 150

    def idle(me: Me, release: int, topic: str) -> tuple[int, int]:
        start(release, RELEASES[release])
        lost: list[int] = []
        events = SubscriptionEventCallbacks(message_lost=lambda info: lost.append(info.total_count))
        inbox = ros.Inbox(Int32, topic, ros.qos(1000), event_callbacks=events)
        me.tell("ready")
        me.hear()
        ros.spin_until(lambda: len(inbox.got) + max(lost, default=0) >= count)
        return len(inbox.got), max(lost, default=0)

    def command(me: Me, number: int) -> None:
        start(number % 2, "command")
        for topic in RELEASES.values():
            ros.numbers(topic)(number)

    old, new = (t.fork(idle, release, topic) for release, topic in RELEASES.items())
    t.equal([old.expect(), new.expect()], ["ready", "ready"], "the subscriptions")
    for number in range(count):
        t.fork(command, number).result()
    counting = {"old": old, "new": new}
    if os.environ["SHOAL_TEST_RELEASE"] in WITHOUT_DROPS:
        old.tell("take")
        t.equal(old.result(), (count, 0), "what the old subscription has got and lost")
        del counting["old"]
    for name, subscriber in counting.items():
        subscriber.tell("take")
        got, lost = subscriber.result()
        t.check(got + lost == count and lost > 0, f"the {name} subscription has got {got} and lost {lost}")


def listener(me: Me, release: int) -> None:
    """Publishes a message and reads it, at its start and each time that it is asked. It also reads the graph, which
    cleans up after dead nodes."""
    node = start(release, RELEASES[release])
    inbox, publish = ros.Inbox(Int32, "/numbers"), ros.numbers("/numbers")
    ros.keep_spinning()
    while True:
        inbox.got.clear()
        publish(1)
        assert ros.until(lambda: inbox.got)
        me.tell(node.get_node_names())
        me.hear()


def what_the_old_release_lacks_is_named_or_refused(t: Trial) -> None:
    new = t.fork(listener, NEW)
    new.expect()
    bag = os.path.join(t.work, "bag")
    recorder = shoal.Recorder("/numbers", "-o", bag)
    recorder.hear("records /numbers")
    new.ask()
    recorder.stop()
    # The old node gets the context entry and the slots of a new node, with all that the new node has written there.
    earlier = t.fork(listener, NEW)
    earlier.expect()
    earlier.kill()
    t.check(ros.until(lambda: new.ask() == ["new"]), "the killed node stays in the graph")
    t.fork(listener, OLD).expect()
    findings = json.loads(shoal.run("doctor", "--json"))
    t.equal([found["nodes"] for found in findings if found["cause"] == "older-release"], [["/old"]], "older nodes")
    endpoints = json.loads(shoal.run("why", "/numbers", "--json"))["endpoints"]
    ages = {end["node"]: end["age_ns"] is not None for end in endpoints if end["kind"] == "subscription"}
    t.equal(ages, {"/new": True, "/old": False}, "which nodes have an age")
    play = ["play", bag, "--lock-step", "--wait-for", "new"]
    line, variables = shoal.command(*play)
    refused = subprocess.run(line, env=variables, capture_output=True, text=True, timeout=PATIENCE)
    t.check(refused.returncode != 0 and "/old runs on an older rmw_shoal" in refused.stderr, refused.stderr)
    line, variables = shoal.command(*play, "--leave-out", "old")
    t.equal(subprocess.run(line, env=variables, timeout=PATIENCE).returncode, 0, "a run without the old node")


if os.environ["SHOAL_TEST_RELEASE"] == "42232c2":
    case()(what_the_old_release_lacks_is_named_or_refused)

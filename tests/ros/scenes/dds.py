"""Scenes for `shoal bridge --dds`. A foreign host runs its nodes on DDS, and has no bridge.

After a change of the bridge, also check these situations by hand, in both directions and with both vendors:
- Five latched publishers on one topic, as on `/tf_static`: a late joiner with enough depth gets all five.
- A second process subscribes to a latched topic: it gets the message.
- 13 contexts join and leave a topic of 200 Hz: an older subscription loses nothing.
- A reliable publisher joins a best-effort one: each subscription gets what its QoS matches.
- A client starts before its server: it waits, and its first call is answered.
- A client without a server is destroyed: topics continue.
- A server is killed and restarted: new calls are answered, also when the old lease ends.
- A response takes 24 s, as the result of an action may: it arrives.
- Deadline, lifespan and lease of decades or more: the endpoints match.
- 2,000 messages at up to 1 kHz with a depth of 1, as on `/clock`: all arrive, if the subscriber keeps up.
- A `wstring` between vendors: it arrives unchanged.
- `RMW_FASTRTPS_USE_QOS_FROM_XML=1` with default profiles (only with Fast DDS): messages arrive.
- Messages of 1 MB to and from a Fast DDS node on the same computer: they arrive. Best-effort ones to the bridge need a
  larger `rmem_max`.
"""
import difflib
import re
import signal
import subprocess
import time
from pathlib import Path
from typing import Any, Callable, Sequence

from support import system
from support.case import case
from support.process import Process
from support.timing import PATIENCE

from . import answers
from .network import Host, Link
from .stage import Stage

#: No other test uses this ID. `shoal why` and `doctor` of a parallel test would report the DDS nodes of its domain.
DOMAIN = 101

LATCHED = {"depth": 1, "latched": True}

#: DDS does not announce the history policy, so what a host reports of it depends on its RMW.
HISTORY = re.compile(r"\s*History \(Depth\)")


class Agent:
    """The scene's side of a node from nodes/agent.py."""

    def __init__(self, stage: Stage, host: Host, name: str, variables: dict[str, str] | None = None) -> None:
        self.stage, self.host, self.name = stage, host, name
        self.program = stage.node(host, "agent.obey", name, more=variables)

    def do(self, *request: Any) -> Any:
        return self.program.ask(request)

    def until(self, holds: Callable[[Any], bool], *request: Any) -> float:
        """Repeats the request until its answer is right."""
        def missing() -> str:
            answer = self.do(*request)
            return "" if holds(answer) else f"{self.name} answers {request} with {answer}"[:1000]
        return self.stage.wait(missing)

    def expect(self, expected: Any, *request: Any) -> float:
        return self.until(lambda answer: bool(answer == expected), *request)


def robot_and_laptop(stage: Stage) -> tuple[Host, Host, Link]:
    stage.options.rmw, stage.domain = stage.options.dds_rmw, DOMAIN
    robot, laptop = stage.host("robot"), stage.host("laptop", foreign=True)
    return robot, laptop, running_link(stage, robot, laptop)


def running_link(stage: Stage, one: Host, other: Host) -> Link:
    link = stage.link(one, other)
    wait_until_running(stage, link)
    return link


def wait_until_running(stage: Stage, link: Link) -> None:
    """The kernel marks a new device as running up to a second late, and a DDS node would ignore it until then."""
    for host in link.ends:
        line = host.inside("ip", "link", "show", link.device)
        stage.wait(lambda: b"state UP" not in subprocess.check_output(line, timeout=PATIENCE) and "the link is down")


def start_bridge(stage: Stage, host: Host, flags: Sequence[str] = (),
                 variables: dict[str, str] | None = None) -> Process:
    stage.bridges.append(stage.start(host, "dds-bridge", [stage.options.dds_bridge, *flags], variables))
    return stage.bridges[-1]


def send(publisher: Agent, subscriber: Agent, topic: str, *numbers: int) -> None:
    """Publishes numbers, and waits until the subscriber's only subscription has received each of them once."""
    before = subscriber.do("received", topic)[0]
    publisher.do("publish", topic, *numbers)
    subscriber.expect([before + list(numbers)], "received", topic)


def repeat_until_received(publisher: Agent, subscriber: Agent, topic: str, number: int) -> None:
    def has_arrived(received: list[list[int]]) -> bool:
        if number not in received[0]:
            publisher.do("publish", topic, number)
        return number in received[0]
    subscriber.until(has_arrived, "received", topic)


def connect(publisher: Agent, subscriber: Agent, topic: str, qos: dict[str, Any]) -> None:
    publisher.do("advertise", topic, qos)
    subscriber.do("subscribe", topic, qos)
    publisher.until(lambda count: count > 0, "matched", topic)


def why(local: Agent, topic: str) -> str:
    """The answer of `shoal why`, in one line."""
    variables = local.stage.variables(local.host)
    line = local.host.inside(variables["SHOAL_PROGRAM"], "why", topic)
    done = subprocess.run(line, env=variables, stdout=subprocess.PIPE, timeout=PATIENCE, text=True, check=False)
    return " ".join(done.stdout.split())


@case("dds-answers")
def same_answers(stage: Stage) -> None:
    """A visitor gets the same answers from a robot across the bridge as on the robot's own RMW.

    That holds in both directions, for topics, a service with a long reply, an action, parameters and the graph. A
    latched map of 50 MB reaches each of two subscriptions once.
    """
    robot, laptop, link = robot_and_laptop(stage)
    start_bridge(stage, robot)
    nodes = {host: stage.node(host, "robot.serve", f"/on_{host.name}", answers.MAP) for host in (robot, laptop)}
    for node in nodes.values():
        node.expect()
    stage.note(f"the laptop runs {stage.variables(laptop)['RMW_IMPLEMENTATION']}")
    reply = stage.options.reply << 20
    for home, away in ((robot, laptop), (laptop, robot)):
        before, found = link.carried(), []
        for host in (away, home):
            got = answers.visit(stage, nodes[home], home, host, reply)
            found.append({name: without_history(name, answer) for name, answer in got.items()})
            stage.say(f"the visitor on {host.name} is done")
        remote, local = found
        for name, expected in (local | answers.EXPECTED | {"long reply": reply}).items():
            stage.check(remote.get(name) == expected,
                        f"{name} of {home.name} on {away.name}: {remote.get(name)}, not {expected}")
        megabytes = (link.carried() - before) / 1e6
        stage.note(f"{home.name} to {away.name}: {len(remote)} answers, {megabytes:.0f} MB on the link")
        if stage.options.ros2:
            compare_commands(stage, home, away)


def without_history(name: str, answer: Any) -> Any:
    """Removes the history and the depth from the description of endpoints. Only a publisher has a lifespan."""
    if not name.startswith(("publisher of", "subscription of")):
        return answer
    return [[*end[:4], end[6], *end[7 if name.startswith("publisher") else 8:]] for end in answer]


def compare_commands(stage: Stage, home: Host, away: Host) -> None:
    for command, text in answers.COMMANDS:
        command = command.replace("~", f"/on_{home.name}").replace("--no-daemon", "--no-daemon --spin-time 6")
        outputs = []
        for host in (home, away):
            output = stage.start_on_rmw(host, "ros2", [stage.options.ros2, *command.split()]).finish()
            stage.check(text in output, f"`ros2 {command}` on {host.name} does not print '{text}'")
            lines = [line for line in output.splitlines() if not answers.INCIDENTAL.match(line)]
            outputs.append(sorted(line for line in lines if not HISTORY.match(line)))
        changes = [line for line in difflib.ndiff(outputs[0], outputs[1]) if line[0] in "+-"]
        stage.check(not changes, f"`ros2 {command}` on {home.name} (-) and on {away.name} (+): {changes}")
    stage.note(f"{len(answers.COMMANDS)} commands of ros2")


@case("dds-faults")
def faults(stage: Stage) -> None:
    """Kills the bridge and cuts the link, once for longer than the lease of Fast DDS.

    After each fault, calls and topics work again, latched values are current, and no replaced command arrives.
    """
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    agents = [Agent(stage, host, host.name) for host in (robot, laptop)]
    pairs = [(agents[0], agents[1]), (agents[1], agents[0])]
    for one, other in pairs:
        one.do("serve", f"/{one.name}/double")
        one.do("advertise", f"/{one.name}/state", LATCHED)
        one.do("advertise", f"/{one.name}/command", {"depth": 1})
        other.do("subscribe", f"/{one.name}/state", LATCHED | {"depth": 1000})
        other.do("subscribe", f"/{one.name}/command", {})
        one.do("advertise", f"/{one.name}/constant", LATCHED)
        one.do("publish", f"/{one.name}/constant", 7)
        other.do("subscribe", f"/{one.name}/constant", LATCHED)

    def change_values(value: int) -> None:
        for one in agents:
            one.do("publish", f"/{one.name}/state", value - 1, value)
            one.do("publish", f"/{one.name}/command", -1, -2)

    def recover(value: int) -> float:
        start = time.monotonic()
        for one, other in pairs:
            other.until(lambda got: got[0][-1:] == [value], "received", f"/{one.name}/state")
            other.expect(2 * value, "call", f"/{one.name}/double", value, 1)
            repeat_until_received(one, other, f"/{one.name}/command", value)
        return time.monotonic() - start

    value, waits = 10, []
    change_values(value)
    recover(value)
    stale = [other.do("received", f"/{one.name}/command")[0].count(-1) for one, other in pairs]
    for fault in range(stage.options.dds_kills + stage.options.dds_outages):
        value += 10
        if fault < stage.options.dds_kills:
            stage.say(f"kill {fault + 1}")
            worker = stage.status(robot)
            stage.kill_bridge(bridge)
            stage.wait(lambda: [status for status in worker if system.is_running(status["worker_pid"])])
            change_values(value)
            bridge = start_bridge(stage, robot)
        else:
            # The last outage is longer than the 20 s after which Fast DDS gives a participant up.
            seconds = 23 if fault + 1 == stage.options.dds_kills + stage.options.dds_outages else 1
            stage.say(f"an outage of {seconds} s")
            link.cut()
            change_values(value)
            time.sleep(seconds)
            link.mend()
        waits.append(recover(value))
    for (one, other), before in zip(pairs, stale):
        states = other.do("received", f"/{one.name}/state")[0]
        stage.check(states[-len(waits):] == list(range(20, value + 1, 10)), f"{other.name} has the states {states}")
        commands = other.do("received", f"/{one.name}/command")[0]
        stage.check(commands.count(-1) == before, f"{other.name} has received a replaced command: {commands}")
        other.do("subscribe", f"/{one.name}/state", LATCHED | {"depth": 1000})
        other.expect([states, [value]], "received", f"/{one.name}/state")
        other.do("subscribe", f"/{one.name}/constant", LATCHED)
        other.until(lambda got: got[1] == [7], "received", f"/{one.name}/constant")
    kills = stage.options.dds_kills
    stage.note(f"{kills} kills, recovered within {max(waits[:kills]):.1f} s; "
               f"{len(waits) - kills} outages, recovered within {max(waits[kills:]):.1f} s")


@case("dds-qos")
def qos_and_rules(stage: Stage) -> None:
    """Late joiners, short-lived publishers, liveliness, slow readers, rules, limits and a namespace."""
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    local, remote = Agent(stage, robot, "robot"), Agent(stage, laptop, "laptop")
    for one, other, host in ((local, remote, laptop), (remote, local, robot)):
        check_history(one, host, f"/{one.name}/history")
        other.do("subscribe", f"/{one.name}/once", {})
        for number in range(3):
            one.do("publish_and_leave", f"/{one.name}/once", number)
            other.expect([list(range(number + 1))], "received", f"/{one.name}/once")
        check_liveliness(one, other, link)
        check_one_copy(one, other, link)
    check_shared_liveliness(local, remote, bridge)
    check_stopped_reader(local, remote, Agent(stage, laptop, "viewer"))
    local.do("advertise", "/unread", {})
    local.do("subscribe", "/unread", {})
    remote.until(lambda topics: "/unread" in topics, "topics")
    send(local, local, "/unread", 1, 2, 3)
    connect(local, remote, "/read", {})
    send(local, remote, "/read", *range(500))
    stage.wait(lambda: "/read" not in crossed(stage, robot) and "the status does not count /read")
    stage.check("/unread" not in crossed(stage, robot), "a topic without a reader on DDS has crossed")

    bridge.terminate()
    stage.bridges.remove(bridge)
    bridge.finish()
    remote.expect(["/laptop"], "nodes")
    start_bridge(stage, robot, ["--namespace", "/r1", "--allow", "/read", "--allow", "/cmd,direction=in",
                                "--topic", "/read,rate=2"])
    remote.do("subscribe", "/r1/read", {})
    remote.do("advertise", "/r1/cmd", {})
    remote.do("advertise", "/r1/secret", {})
    local.do("subscribe", "/cmd", {})
    local.expect(1, "matched", "/read")
    remote.expect(1, "matched", "/r1/cmd")
    local.do("publish", "/read", *range(1000))
    remote.until(lambda received: received[0][-1:] == [999], "received", "/r1/read")
    stage.check(len(remote.do("received", "/r1/read")[0]) < 500, "--topic rate= has dropped too few messages")
    remote.do("publish", "/r1/cmd", 8)
    local.expect([[8]], "received", "/cmd")
    remote.expect(["/laptop", "/r1/robot"], "nodes")
    shown = [topic for topic in remote.do("topics") if topic.startswith("/r1/")]
    stage.check(shown == ["/r1/cmd", "/r1/read", "/r1/secret"], f"with --allow, the laptop sees {shown}")
    stage.check("/secret" not in local.do("topics"), "a topic that is not allowed has come in")
    stage.note("history, short-lived publishers, liveliness, one copy, a stopped reader, rules, a namespace, a limit")


def check_history(one: Agent, host: Host, topic: str) -> None:
    """Each late joiner gets exactly the publisher's history, and no earlier subscription gets a message again."""
    deep, other = {"latched": True}, Agent(one.stage, host, "early")
    one.do("advertise", topic, deep | {"depth": 3})
    one.do("publish", topic, 1, 2, 3, 4)
    other.do("subscribe", topic, deep)
    other.expect([[2, 3, 4]], "received", topic)
    send(one, other, topic, 5)
    other.do("subscribe", topic, deep)
    other.expect([[2, 3, 4, 5], [3, 4, 5]], "received", topic)
    other.do("subscribe", topic, {})
    one.expect(3, "matched", topic)
    one.do("publish", topic, 6)
    other.expect([[2, 3, 4, 5, 6], [3, 4, 5, 6], [6]], "received", topic)
    other.program.finish()
    one.expect(0, "matched", topic)
    one.do("publish", topic, 7, 8, 9, 10)
    other = Agent(one.stage, host, "late")
    other.do("subscribe", topic, deep)
    other.expect([[8, 9, 10]], "received", topic)
    other.program.finish()


@case("dds-bounded-reader")
def bounded_reader(stage: Stage) -> None:
    """The history that crosses for a late joiner is no loss for a subscription with bounds that has every message."""
    robot, laptop, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    config = Path(stage.work, "bounds.toml")
    config.write_text('[topics."/log"]\nmessages = 5\nwhen-behind = "shed"\n')
    bounded = Agent(stage, robot, "bounded", {"SHOAL_CONFIG": str(config)})
    talker, other = Agent(stage, laptop, "talker"), Agent(stage, robot, "other")
    qos, numbers = LATCHED | {"depth": 10}, list(range(10))
    connect(talker, bounded, "/log", qos)
    other.do("subscribe", "/log", qos)
    talker.expect(2, "matched", "/log")
    for number in numbers[:-1]:
        send(talker, bounded, "/log", number)
    # The subscription is one message behind when the history comes.
    bounded.program.stop()
    talker.do("publish", "/log", numbers[-1])
    other.expect([numbers], "received", "/log")
    other.do("subscribe", "/log", qos)
    other.expect([numbers] * 2, "received", "/log")
    bounded.program.resume()
    bounded.expect([numbers], "received", "/log")
    lost = bounded.do("lost", "/log")
    stage.check(not lost, f"the subscription has got every message, but counts {lost} as lost")


def check_liveliness(one: Agent, other: Agent, link: Link) -> None:
    manual, automatic = f"/{one.name}/manual", f"/{one.name}/automatic"
    connect(one, other, manual, {"lease": 1, "manual": True})
    for is_alive in (True, False, True, False):
        one.do("keep_asserting", manual, is_alive)
        other.expect(int(is_alive), "alive", manual)
    connect(one, other, automatic, {"lease": 1})
    other.expect(1, "alive", automatic)
    link.cut()
    other.expect(0, "alive", automatic)
    assert f"/{one.name}" in other.do("nodes"), "the lease has ended only with the publisher's node"
    link.mend()
    other.expect(1, "alive", automatic)


def check_shared_liveliness(local: Agent, remote: Agent, bridge: Process) -> None:
    """The bridge warns if one of two DDS publishers loses its liveliness."""
    connect(remote, local, "/shared", {"lease": 1, "manual": True})
    send(remote, local, "/shared", 1)
    remote.do("advertise", "/shared", {"lease": 1, "manual": True})
    remote.do("keep_asserting", "/shared", True)
    warning = '"/shared": one of several DDS publishers has lost its liveliness'
    local.stage.wait(lambda: warning not in bridge.errors() and f"no line has {warning}")


def check_one_copy(one: Agent, other: Agent, link: Link) -> None:
    """A message crosses the link once for three subscriptions."""
    topic, size, count = f"/{one.name}/image", 50_000, 10
    for _ in range(3):
        other.do("watch", topic, {"reliable": False})

    def each_has_a_message(received: list[list[int]]) -> bool:
        one.do("publish_bytes", topic, 100)
        return all(received)
    other.until(each_has_a_message, "received", topic)
    before = link.carried()
    for sent in range(1, count + 1):
        one.do("publish_bytes", topic, size)
        other.until(lambda received: [lengths.count(size) for lengths in received] == [sent] * 3, "received", topic)
    copies = (link.carried() - before) / (size * count)
    one.stage.check(copies < 2, f"each message of {topic} has crossed {copies:.1f} times")


def check_stopped_reader(local: Agent, remote: Agent, viewer: Agent) -> None:
    """A stopped KEEP_ALL reader blocks neither its publisher nor another topic, and then gets every message.

    `shoal why` names the reader, and does not claim that it has never taken a message.
    """
    connect(local, viewer, "/log", {"keep_all": True})
    connect(local, remote, "/other", {})
    send(local, viewer, "/log", 0)
    local.expect(True, "is_flushed", "/log")
    viewer.program.signal(signal.SIGSTOP)
    # The history of a Fast DDS writer is full with 5,000 messages.
    local.do("publish", "/log", *range(1, 5500))
    send(local, remote, "/other", 1)
    stuck = f"messages of /log wait for the remote node /{viewer.name}, which has got none"
    local.stage.wait(lambda: stuck not in (said := why(local, "/log")) and f"`shoal why` says {said}")
    viewer.program.signal(signal.SIGCONT)
    viewer.until(lambda received: received == [list(range(5500))], "received", "/log")
    viewer.program.finish()


def crossed(stage: Stage, host: Host) -> list[str]:
    return [topic["name"] for status in stage.status(host) for topic in status["topics"]]


@case("dds-bridges")
def several_bridges(stage: Stage) -> None:
    """Two robots with a DDS bridge each, two bridges on one robot, and Zenoh bridges between the same two robots.

    Each message and call has to arrive once.
    """
    hosts = [stage.host("a"), stage.host("b")]
    # This bridge starts before its host has a network, as at boot.
    first = start_bridge(stage, hosts[0])
    stage.wait(lambda: not stage.status(hosts[0]) and "the first bridge has no status")
    workers, link = stage.workers(), running_link(stage, *hosts)
    stage.wait(lambda: stage.workers() in (workers, []) and "the first bridge ignores the new network")
    start_bridge(stage, hosts[0], ["--humble"])
    start_bridge(stage, hosts[1])
    a, b = (Agent(stage, host, host.name) for host in hosts)
    for one, other in ((a, b), (b, a)):
        one.do("serve", f"/{one.name}/double")
        connect(one, other, f"/{one.name}/numbers", {})

    def check_once(number: int) -> None:
        for one, other in ((a, b), (b, a)):
            one.expect(["/a", "/b"], "nodes")
            one.expect(1, "matched", f"/{one.name}/numbers")
            # The subscription's proxy may still be that of a bridge which is going.
            repeat_until_received(one, other, f"/{one.name}/numbers", -number)
            one.do("publish", f"/{one.name}/numbers", *range(number, number + 50))
            other.until(lambda got: number + 49 in got[0], "received", f"/{one.name}/numbers")
            other.expect(2 * number, "call", f"/{one.name}/double", number, 5)
            numbers = [got for got in other.do("received", f"/{one.name}/numbers")[0] if got >= number]
            stage.check(numbers == list(range(number, number + 50)), f"{other.name} has received {numbers}")
            stage.check(one.do("served").count(number) == 1, f"{one.name} has served {one.do('served')}")

    def dds_statuses(host: Host) -> list[Any]:
        return [status for status in stage.status(host) if "dds" in status]

    def wait_for(host: Host, key: str, expected: list[Any]) -> None:
        stage.wait(lambda: (found := sorted(status["dds"][key] for status in dds_statuses(host))) != expected
                   and f"the bridges of {host.name} have {key} {found}")

    wait_for(hosts[0], "standby", [False, True])
    check_once(100)
    first.terminate()
    stage.bridges.remove(first)
    first.finish()
    wait_for(hosts[1], "humble_participants", [1])
    check_once(200)
    stage.join(link)
    stage.wait(lambda: [status for host in hosts for status in dds_statuses(host) if status["remote_nodes"]])
    check_once(300)
    stage.note("each message and call came once: with a standby, after its takeover, and next to Zenoh bridges")

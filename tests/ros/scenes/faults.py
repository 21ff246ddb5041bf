"""Links and bridges fail under load. Reliable and latched topics have to stay complete, once and in order."""
import time

from support.case import case

from .dds import Agent, connect, why
from .load import Load
from .stage import Stage


@case("link-down")
def link_down(stage: Stage) -> None:
    """The link drops everything for a while, again and again.

    While links and bridges fail, each host publishes four topics at 100 Hz. Reliable and latched topics have to be
    complete, once and in order, and late joiners have to get the history. The status has to count what best effort has
    lost.
    """
    hosts = [stage.host("a"), stage.host("b")]
    link = stage.link(hosts[0], hosts[1])
    stage.join(link)
    load, waits = Load(stage, hosts), []
    for outage in range(stage.options.outages):
        load.go_on(stage.random.randrange(stage.options.rate))
        stage.say(f"outage {outage + 1}")
        link.cut()
        before = load.flows()
        time.sleep(stage.options.down)
        for then, now in zip(before, load.flows()):
            assert now.reached() <= then.sent, f"messages cross a link that is cut: {now}"
        link.mend()
        waits.append(load.catch_up())
    stage.note(f"{len(waits)} outages of {stage.options.down} s, caught up within {max(waits):.1f} s")
    load.finish()
    load.check_drops()


@case("killed")
def killed(stage: Stage) -> None:
    """Kills the bridge that listens, then the one that connects, then both.

    The topics have to be as complete as in `link_down`. The counts of the status end with their bridge.
    """
    a, b = stage.host("a"), stage.host("b")
    link = stage.link(a, b)
    starts = {"a": lambda: stage.bridge(a, listen=link), "b": lambda: stage.bridge(b, connect=link)}
    bridges = {name: start() for name, start in starts.items()}
    load, waits = Load(stage, [a, b]), []
    for kill in range(stage.options.kills):
        victims = (["a"], ["b"], ["a", "b"])[kill % 3]
        load.go_on(stage.random.randrange(stage.options.rate))
        stage.say(f"kill {kill + 1}: the bridge of {' and '.join(victims)}")
        for name in victims:
            stage.kill_bridge(bridges[name])
        load.go_on(stage.random.randrange(stage.options.rate))
        bridges.update({name: starts[name]() for name in victims})
        # Each fifth kill meets bridges that still recover from the one before.
        if kill % 5 != 3:
            waits.append(load.catch_up())
    stage.note(f"{stage.options.kills} kills, caught up within {max(waits):.1f} s")
    load.finish()


@case("two-bridges")
def two_bridges(stage: Stage) -> None:
    """One host has two bridges. Each of them is killed in turn, and the other has to carry everything."""
    a, b = stage.host("a"), stage.host("b")
    link = stage.link(a, b)
    stage.bridge(a, listen=link)
    twins = [stage.bridge(b, connect=link) for _ in range(2)]
    stage.wait_for_links(b, [1, 1])
    load, waits = Load(stage, [a, b]), []
    for kill in range(2 * stage.options.turns):
        load.go_on(stage.random.randrange(stage.options.rate))
        stage.say(f"kill {kill + 1}: the older bridge of b")
        stage.kill_bridge(twins.pop(0))
        waits.append(load.catch_up())
        stage.say("a second bridge starts on b")
        twins.append(stage.bridge(b, connect=link))
        stage.wait_for_links(b, [1, 1])
        load.catch_up()
    stage.note(f"{len(waits)} kills, the other bridge took over within {max(waits):.1f} s")
    load.finish()


@case("standby")
def standby(stage: Stage) -> None:
    """Two links join two hosts, and the one in use is cut. The other has to take over without the link timeout."""
    a, b = stage.host("a"), stage.host("b")
    links = [stage.link(a, b) for _ in range(2)]
    stage.bridge(a, listen=links[0], flags=["--link-timeout=3600", f"--listen={stage.address(links[1], a)}"])
    stage.bridge(b, connect=links[0], flags=["--link-timeout=3600", f"--connect={stage.address(links[1], a)}"])
    load, waits = Load(stage, [a, b]), []
    for turn in range(stage.options.turns):
        load.go_on(stage.options.rate)
        stage.wait_for_links(b, [1])
        address = stage.status(b)[0]["links"][0]["address"]
        used = next(link for link in links if address.endswith(stage.address(link, a)))
        stage.say(f"cut {turn + 1}: {address}")
        used.cut()
        waits.append(load.catch_up())
        stage.wait(lambda: any(link["address"] == address for link in stage.status(b)[0]["links"]) and "an old status")
        used.mend()
    stage.note(f"{len(waits)} cuts, the other link took over within {max(waits):.1f} s")
    load.finish()


@case("new-address")
def new_address(stage: Stage) -> None:
    """The status shows a dropout. Then the laptop gets another address, and connects again without the link timeout."""
    robot, laptop = stage.host("robot"), stage.host("laptop")
    link = stage.link(robot, laptop)
    stage.join(link, ["--link-timeout=3600"])
    load = Load(stage, [robot, laptop])
    load.go_on(stage.options.rate)
    link.cut()
    stage.wait(lambda: "silent_seconds" not in stage.status(laptop)[0]["links"][0] and "the status shows no dropout")
    link.mend()
    load.catch_up()
    laptop.configure(f"ip address flush dev {link.device}")
    laptop.configure(f"ip address add 10.77.{link.number}.9/24 dev {link.device}")
    load.go_on(stage.options.rate)
    stage.note(f"caught up within {load.catch_up():.1f} s")
    load.finish()


@case("lost-robot")
def lost_robot(stage: Stage) -> None:
    """A console loses one of two robots. `shoal why` blames the link for that robot only."""
    console = stage.host("console")
    links = [stage.link(console, stage.host(name)) for name in ("lost", "kept")]
    stage.bridge(console, flags=["--patience=3600", *(f"--listen={stage.address(link, console)}" for link in links)])
    bridges = [stage.bridge(link.ends[1], connect=link) for link in links]
    viewer = Agent(stage, console, "viewer")
    for link in links:
        robot = link.ends[1]
        connect(Agent(stage, robot, robot.name), viewer, f"/{robot.name}", {})
    stage.kill_bridge(bridges[0])
    stage.wait(lambda: "has lost its link" not in (said := why(viewer, "/lost")) and said)
    # The remarks on other topics come after the answer.
    answer = why(viewer, "/kept").split("Also:")[0]
    stage.check("has lost its link" not in answer, answer)


@case("ring")
def ring(stage: Stage) -> None:
    """Three hosts. While one link is cut, its messages have to go through the third host."""
    hosts = [stage.host(name) for name in "abc"]
    links = [stage.link(hosts[i - 1], hosts[i]) for i in range(3)]
    for i, host in enumerate(hosts):
        stage.bridge(host, listen=links[i], connect=links[(i + 1) % 3])

    def wait_until_closed() -> None:
        for host in hosts:
            stage.wait_for_links(host, [2])

    wait_until_closed()
    load, waits = Load(stage, hosts), []
    for turn in range(stage.options.turns):
        link = links[turn % 3]
        stage.say(f"cut {turn + 1}: between {' and '.join(host.name for host in link.ends)}")
        link.cut()
        waits.append(load.catch_up())
        stage.say("the link is back")
        link.mend()
        wait_until_closed()
        load.go_on(stage.options.rate)
        load.catch_up()
    stage.note(f"{len(waits)} cuts, messages took the other way within {max(waits):.1f} s")
    load.finish()
    load.check_drops()

"""Large graphs and many robots lose their links again and again. Traffic has to be current soon, and memory flat."""
import time

from support.case import ALONE, case
from support.process import Process
from support.target import at_most

from .network import Host, Link
from .stage import Stage, own_memory

NODES_IN_A_PROCESS = 50
TOPICS_OF_A_NODE = 5
NODES_OF_A_ROBOT = 10

#: The target for the seconds from the return of a link until every topic has a message from after that.
CURRENT = at_most(5, limit=7)

#: From the first third of the outages to the last, a bridge may grow by this factor and these bytes.
GROWTH, SLACK = 1.2, 8e6


@case("crowded", cores=ALONE)
def crowded(stage: Stage) -> None:
    """Two hosts with many nodes. No bridge may be replaced or grow. Each topic has to be current soon."""
    a, b = stage.host("a"), stage.host("b")
    link = stage.link(a, b)
    stage.join(link)
    nodes = stage.options.nodes
    outlast(stage, [link], start(stage, a, [b], nodes) + start(stage, b, [a], nodes), nodes)


@case("robots", timed=True)
def robots(stage: Stage) -> None:
    """Each robot has a link to one console, and reads only the console. All links fail together."""
    console = stage.host("console")
    links = [stage.link(console, stage.host(f"robot{number}")) for number in range(stage.options.robots)]
    stage.bridge(console, flags=[f"--listen={stage.address(link, console)}" for link in links])
    processes = start(stage, console, [link.ends[1] for link in links], NODES_OF_A_ROBOT)
    for link in links:
        stage.bridge(link.ends[1], connect=link)
        processes += start(stage, link.ends[1], [console], NODES_OF_A_ROBOT)
    outlast(stage, links, processes, len(links) * NODES_OF_A_ROBOT)


def start(stage: Stage, host: Host, others: list[Host], nodes: int) -> list[Process]:
    names, numbers = [other.name for other in others], list(range(nodes))
    shares = [numbers[first:first + NODES_IN_A_PROCESS] for first in range(0, nodes, NODES_IN_A_PROCESS)]
    return [stage.node(host, "fleet.chatter", host.name, names, share, TOPICS_OF_A_NODE) for share in shares]


def until_current(stage: Stage, processes: list[Process]) -> float:
    since = time.monotonic()

    def late() -> str:
        return next((f"{node.log} has old messages" for node in processes if node.ask("oldest") < since), "")

    return stage.wait(late)


def until_graphs_are_whole(stage: Stage, nodes: int) -> None:
    """Each bridge has to show so many remote nodes, also those that it reaches only through another bridge."""
    def missing() -> str:
        shown = {host.name: [status["remote_nodes"] for status in stage.status(host)] for host in stage.hosts}
        return "" if all(counts == [nodes] for counts in shown.values()) else f"remote nodes: {shown}, not {nodes}"

    stage.wait(missing)


def outlast(stage: Stage, links: list[Link], processes: list[Process], remote_nodes: int) -> None:
    for process in processes:
        process.expect()
    until_current(stage, processes)
    workers, waits, memories = stage.workers(), [], []
    for outage in range(stage.options.outages):
        for link in links:
            link.cut()
        time.sleep(stage.options.down)
        for link in links:
            link.mend()
        waits.append(until_current(stage, processes))
        until_graphs_are_whole(stage, remote_nodes)
        assert stage.workers() == workers, "a bridge has crashed or hung, and was replaced"
        memories.append([own_memory(worker) for worker in workers])
        stage.say(f"outage {outage + 1}: current after {waits[-1]:.1f} s; at most {max(memories[-1]) / 1e6:.0f} MB")
    third = len(memories) // 3
    for worker, sizes in zip(workers, zip(*memories)):
        early, late = max(sizes[:third + 1]), max(sizes[-third - 1:])
        stage.check(late <= GROWTH * early + SLACK, f"the bridge {worker} has grown from {early} to {late} bytes")
    stage.target(max(waits), CURRENT, f"current within {max(waits):.1f} s")
    stage.note(f"{len(waits)} outages of {stage.options.down} s; "
               f"the largest bridge went from {max(memories[0]) / 1e6:.0f} to {max(memories[-1]) / 1e6:.0f} MB")

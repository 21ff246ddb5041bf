"""What it costs to join two hosts with many nodes. The bytes have to grow with what is shared, not with what exists."""
import time
from typing import NamedTuple

from support import system
from support.case import ALONE, case
from support.process import Process

from .network import Host, Link
from .stage import Stage, own_memory

NODES_IN_A_PROCESS = 50
FEW = 3
FEW_TOPICS = [f"--allow=/*/topic_{number}" for number in range(FEW)]

COLUMNS = "{:22}{:>7}{:>9}{:>12}{:>8}{:>12}{:>14}{:>16}"


class Row(NamedTuple):
    name: str
    nodes: int
    flags: list[str]
    foreign: bool = False


@case("discovery", cores=ALONE)
def grows_with_what_is_shared(stage: Stage) -> None:
    """Prints time, bytes, memory and the bytes of an idle minute, with and without --allow.

    Three topics have to cost less than twice as much among many nodes as alone.
    """
    many = stage.options.nodes
    assert many >= 5 * FEW, f"--nodes has to be at least {5 * FEW}"
    stage.report(COLUMNS.format("shared", "nodes", "seconds", "link bytes", "CPU s", "memory MB", "/dev/shm MB",
                                "idle bytes/min"))
    everything = measure(stage, Row("everything", many, []))
    of_many, of_few = (measure(stage, Row(f"{FEW} topics", nodes, FEW_TOPICS)) for nodes in (many, FEW))
    if stage.options.rmw:
        measure(stage, Row("everything, other RMW", many, [], foreign=True))
    stage.check(of_many < everything / 2, f"{FEW} topics cost {of_many} bytes, and everything {everything}")
    stage.check(of_many < 2 * of_few, f"the same topics cost {of_many} bytes among {many} nodes, and {of_few} alone")
    stage.note("nodes on each host; CPU and memory of the bridge that needs more; bytes of both directions")


def measure(stage: Stage, row: Row) -> int:
    """Joins two hosts whose nodes run already. Reports a row, and returns the bytes of the discovery."""
    a, b = stage.host("a", row.foreign), stage.host("b", row.foreign)
    link = stage.link(a, b)
    crowds = {a: crowd(stage, a, b, row.nodes), b: crowd(stage, b, a, row.nodes)}
    for process in crowds[a] + crowds[b]:
        process.expect()
    before = {host: host.shared_memory() for host in crowds}
    bridges = stage.join(link, row.flags)
    seconds = stage.wait(lambda: missing(crowds[a], row) or missing(crowds[b], row))
    carried = settled(stage, link)
    workers = stage.workers() or [router.pid for router in bridges]
    processor = max(system.cost(worker)[0] for worker in workers)
    memory = max(own_memory(worker) for worker in workers)
    shared = max(host.shared_memory() - before[host] for host in crowds)
    time.sleep(stage.options.idle)
    idle = (link.carried() - carried) * 60 // stage.options.idle
    for processes in crowds.values():
        stage.check(not (change := missing(processes, row)), f"after the idle time: {change}")
    stage.report(COLUMNS.format(row.name, row.nodes, f"{seconds:.1f}", carried, f"{processor:.2f}",
                                f"{memory / 1e6:.1f}", f"{shared / 1e6:.1f}", idle))
    stage.stop_bridges()
    stage.close()
    return carried


def crowd(stage: Stage, host: Host, other: Host, nodes: int) -> list[Process]:
    return [stage.node(host, "crowd.stand", host.name, other.name, list(range(nodes))[first:first + NODES_IN_A_PROCESS])
            for first in range(0, nodes, NODES_IN_A_PROCESS)]


def missing(processes: list[Process], row: Row) -> str:
    """Says how the view of one host differs from exactly what is shared."""
    heard = sorted(number for process in processes for number in process.ask("heard"))
    if heard != list(range(FEW if row.flags else row.nodes)):
        return f"{row.name}: {len(heard)} latched messages came: {heard}"
    seen = processes[0].ask("graph")
    shared = {"nodes": FEW if row.flags else row.nodes, "services": 0 if row.flags else row.nodes}
    return "" if seen == shared else f"{row.name}: a host sees {seen}, not {shared}"


def settled(stage: Stage, link: Link) -> int:
    """Waits for two seconds that add less than 5 % to the bytes on the link, and returns all bytes so far."""
    def is_busy() -> str:
        before = link.carried()
        time.sleep(2)
        return "the link does not come to rest" if link.carried() > 1.05 * before else ""

    stage.wait(is_busy)
    return link.carried()

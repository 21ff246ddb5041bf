"""Runs the nodes of nodes/load.py, and judges what they have received."""
from typing import Any, Iterator, NamedTuple

from .network import Host
from .stage import Stage


class Flow(NamedTuple):
    """One topic as one host has received it."""
    sender: str
    reader: str
    kind: str
    sent: int
    #: `[first, last]` of each run of numbers, in the order of their arrival.
    runs: list[list[int]]

    def __str__(self) -> str:
        runs = ", ".join(f"{first}-{last}" for first, last in self.runs[:12]) + (" ..." if self.runs[12:] else "")
        return f"{self.reader} has {runs or 'nothing'} of {self.topic()} 0-{self.sent - 1}"

    def topic(self) -> str:
        return f"/{self.sender}/{self.kind}"

    def reached(self) -> int:
        return max((last + 1 for _, last in self.runs), default=0)

    def received(self) -> int:
        return sum(last - first + 1 for first, last in self.runs)

    def fault(self) -> str:
        if any(before[1] >= after[0] for before, after in zip(self.runs, self.runs[1:])):
            return f"twice or out of order: {self}"
        if self.kind in ("reliable", "latched") and self.received() < self.reached():
            return f"lost: {self}"
        return ""


class Load:
    def __init__(self, stage: Stage, hosts: list[Host]) -> None:
        """Returns when messages flow between all hosts."""
        self.stage, self.hosts = stage, {host.name: host for host in hosts}
        sizes = (stage.options.rate, stage.options.depth)
        self.nodes = {name: stage.node(host, "load.talk", name, sorted(self.hosts.keys() - {name}), *sizes)
                      for name, host in self.hosts.items()}
        for node in self.nodes.values():
            node.expect()
        self.flows("begin")
        self.catch_up()

    def flows(self, word: str = "report") -> list[Flow]:
        """What has arrived so far. The first fault ends the scene, so that the logs end where it happened."""
        reports = {name: node.ask(word) for name, node in self.nodes.items()}
        flows = []
        for reader, report in reports.items():
            for topic, runs in report["received"].items():
                _, sender, kind = topic.split("/")
                flows.append(Flow(sender, reader, kind, 1 if kind == "map" else reports[sender]["sent"], runs))
        faults = [flow.fault() for flow in flows if flow.fault()]
        assert not faults, "; ".join(faults)
        return flows

    def go_on(self, messages: int) -> None:
        """Waits until each host has published so many more messages on each topic."""
        before = self.flows()
        self.stage.wait(lambda: [f"{now.sender} does not publish" for then, now in zip(before, self.flows())
                                 if now.kind == "reliable" and now.sent < then.sent + messages])

    def catch_up(self) -> float:
        """Waits until each reader has a message that is not yet published now, and returns how long that took."""
        before = self.flows()
        return self.stage.wait(lambda: [str(now) for then, now in zip(before, self.flows())
                                        if now.kind != "map" and now.reached() <= then.sent])

    def finish(self) -> None:
        """Stops the publishers. All that is reliable has to arrive, also at readers that only start now."""
        self.flows("stop")
        self.stage.wait(lambda: [str(flow) for flow in self.flows()
                                 if flow.kind != "best_effort" and flow.reached() < flow.sent])
        self._join_late()
        whole = sum(flow.received() for flow in self.flows() if flow.kind in ("reliable", "latched"))
        self.stage.note(f"{whole} reliable and latched messages came once and in order")

    def _join_late(self) -> None:
        depths = {"latched": self.stage.options.depth, "state": 1, "map": 1}
        flows = [flow for flow in self.flows() if flow.kind in depths]
        nodes = {name: self.stage.node(host, "load.join_late",
                                       {flow.topic(): flow.sent - 1 for flow in flows if flow.reader == name})
                 for name, host in self.hosts.items()}
        received = {name: node.expect() for name, node in nodes.items()}
        for flow in flows:
            late = flow._replace(runs=received[flow.reader][flow.topic()])
            history = [max(0, flow.sent - depths[flow.kind]), flow.sent - 1]
            self.stage.check(late.runs == [history], f"a late joiner on {late}, but the history is {history}")

    def check_drops(self) -> None:
        """The bridges have to count what best effort has lost. A bridge that was killed has lost its counts."""
        self.stage.wait(lambda: list(self._miscounted()))
        lost = sum(flow.reached() - flow.received() for flow in self.flows() if flow.kind == "best_effort")
        self.stage.note(f"best effort lost {lost}, which the status counts")

    def _miscounted(self) -> Iterator[str]:
        statuses = {name: self.stage.status(host) for name, host in self.hosts.items()}
        flows = [flow for flow in self.flows() if flow.kind == "best_effort"]
        for flow in flows:
            outgoing = dropped(statuses[flow.sender], flow.topic(), "out")
            incoming = dropped(statuses[flow.reader], flow.topic(), "in")
            # No bridge can know of a loss on the link that no later message follows.
            known, lost = flow.reached() - flow.received(), flow.sent - flow.received()
            lost_by_all = sum(other.sent - other.received() for other in flows if other.sender == flow.sender)
            if outgoing + incoming < known or incoming > lost or outgoing > lost_by_all:
                yield f"{flow} and has lost {lost}, but the status counts {outgoing} out and {incoming} in"


def dropped(statuses: Any, name: str, direction: str) -> int:
    return sum(topic["dropped"] for status in statuses for topic in status["topics"]
               if (topic["name"], topic["direction"]) == (name, direction))

"""An action client and its server, and what has to hold for their goals."""
import re

from support.process import Process

from .stage import Stage

GOALS_PER_FAULT = 10

#: The values of `action_msgs/GoalStatus`.
UNKNOWN, SUCCEEDED, CANCELED = 0, 4, 5

#: In place of a status: the goal was not accepted.
REJECTED = -1


class Orders:
    """Every second goal runs until it is canceled. The client repeats only a rejected cancel."""

    def __init__(self, stage: Stage, name: str, client: Process, server: Process) -> None:
        self.stage, self.name, self.client, self.server = stage, name, client, server
        self.latest = range(0)
        self.arrivals = 0

    def send(self) -> None:
        self.arrivals = self.client.ask("arrivals")
        self.client.ask(GOALS_PER_FAULT)
        self.latest = range(self.latest.stop, self.latest.stop + GOALS_PER_FAULT)

    def results(self) -> dict[int, int]:
        return {int(goal): status for goal, status in self.client.ask("results").items()}

    def has_seen_a_new_server(self) -> bool:
        """Whether a server has entered the client's graph, or returned to it, since the latest goals were ordered."""
        return bool(self.client.ask("arrivals") > self.arrivals)

    def missing(self) -> str:
        left = sorted(set(self.latest) - set(self.results()))
        return f"the {self.name} goals {left} have no result" if left else ""

    def missing_after_restart(self, bridge: Process) -> str:
        """The client's bridge may be killed between taking a request and recording it. The next one counts those."""
        log = bridge.errors()
        lost = sum(map(int, re.findall(r"(\d+) requests to .* client no longer has them", log)))
        is_explained = len(set(self.latest) - set(self.results())) <= lost and self.has_seen_a_new_server()
        return "" if is_explained else self.missing()

    def wait_until_all_have_run(self) -> None:
        self.stage.wait(self.missing)
        left = sorted(set(self.latest) - set(self.server.ask("started")))
        self.stage.check(not left, f"the {self.name} goals {left} have not run")

    def check(self, lost_results: int = 0) -> None:
        """`lost_results`: for so many requests for a result, a bridge has logged that they were lost."""
        started, results = self.server.ask("started"), self.results()
        self.stage.check(len(started) == len(set(started)), f"{self.name} goals have run twice: {sorted(started)}")
        expected = {goal: CANCELED if goal % 2 == 1 else SUCCEEDED for goal in started}
        wrong = {goal: status for goal, status in results.items()
                 if status not in (expected.get(goal, REJECTED), UNKNOWN)}
        self.stage.check(not wrong, f"{self.name} goals have the wrong status: {wrong}")
        unreported = [goal for goal in started if results.get(goal) == UNKNOWN]
        self.stage.check(len(unreported) <= lost_results, f"{self.name} goals have run, but are UNKNOWN: {unreported}")
        unknown, rejected = map(list(results.values()).count, (UNKNOWN, REJECTED))
        self.stage.note(f"{self.name}: {len(results) - unknown - rejected} results, {rejected} rejected, "
                        f"{unknown} UNKNOWN, {self.latest.stop - len(results)} with only a new server in the graph")

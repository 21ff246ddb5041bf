"""An action client and its server, and what has to hold for their goals."""
import re

from support.process import Process

from .stage import Stage

GOALS_PER_FAULT = 10

#: The values of `action_msgs/GoalStatus`.
SUCCEEDED, CANCELED = 4, 5

#: In place of a status: the goal was not accepted.
REJECTED = -1


class Orders:
    """Every second goal runs until it is canceled. The client repeats only a rejected cancel.

    `name` is the name of the action.
    """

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

    def logged(self, pattern: str) -> list[str]:
        """What matches in the logs of all bridges so far."""
        return re.findall(pattern, "".join(it.errors() for it in self.stage.processes if "bridge" in it.label))

    def given_up(self, services: str) -> int:
        return len(self.logged(rf"/{self.name}/_action/({services})\S* gets no response"))

    def unrecorded(self) -> int:
        """The client's bridge may be killed between taking a request and recording it. The next one counts those."""
        return sum(map(int, self.logged(rf"(\d+) requests to \S*/{self.name}/.* client no longer has them")))

    def missing_after_fault(self) -> str:
        """A lost request gets no response, as on DDS. A bridge has to log each."""
        logged = self.given_up("send_goal|get_result") + (self.unrecorded() if self.has_seen_a_new_server() else 0)
        return "" if self.latest.stop - len(self.results()) <= logged else self.missing()

    def wait_until_all_have_run(self) -> None:
        self.stage.wait(self.missing)
        left = sorted(set(self.latest) - set(self.server.ask("started")))
        self.stage.check(not left, f"the {self.name} goals {left} have not run")

    def check(self) -> None:
        started, results = self.server.ask("started"), self.results()
        self.stage.check(len(started) == len(set(started)), f"{self.name} goals have run twice: {sorted(started)}")
        expected = {goal: CANCELED if goal % 2 == 1 else SUCCEEDED for goal in started}
        wrong = {goal: status for goal, status in results.items() if status != expected.get(goal, REJECTED)}
        self.stage.check(not wrong, f"{self.name} goals have the wrong status: {wrong}")
        unreported = [goal for goal in started if goal >= 0 and goal not in results]
        self.stage.check(len(unreported) <= self.given_up("get_result") + self.unrecorded(),
                         f"{self.name} goals have run, but have no result: {unreported}")
        rejected = list(results.values()).count(REJECTED)
        self.stage.note(f"{self.name}: {len(results) - rejected} results, {rejected} rejected, "
                        f"{self.latest.stop - len(results)} without a response")

"""Goals cross `shoal bridge --dds` in both directions, while the link is cut and the bridge is killed."""
import time
from pathlib import Path

from .commands import GOALS_PER_FAULT
from .dds import robot_and_laptop, start_bridge
from .program import Program
from .stage import Stage

#: Fast DDS gives up a peer after 20 s without an announcement, and there is one every 3 s.
SHORTEST_LEASE = 17


class Orders:
    """A client and its server. Every second goal runs until it is canceled."""

    def __init__(self, name: str, client: Program, server: Program) -> None:
        self.name, self.client, self.server = name, client, server
        self.sent = 0
        #: The goals that were open when a bridge logged that calls of the action get no response.
        self.given_up: set[int] = set()
        self.warnings = 0

    def open_goals(self) -> set[int]:
        return set(range(self.sent)) - set(map(int, self.client.ask("results"))) - self.given_up

    def count_warnings(self, logs: list[str]) -> int:
        lines = [line for log in logs for line in Path(log).read_text(errors="replace").splitlines()]
        return sum(f'"/{self.name}/_action/' in line and "no response" in line for line in lines)


def goals(stage: Stage) -> None:
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    logs = [bridge.log]
    both = [Orders(name, stage.node(one, "commands.order", name), stage.node(other, "commands.drive", name))
            for name, one, other in (("outward", robot, laptop), ("inward", laptop, robot))]

    def send(orders: Orders, count: int) -> None:
        orders.client.ask(count)
        orders.sent += count

    def wait_for_results(orders: Orders) -> None:
        stage.wait(lambda: (left := orders.open_goals()) and f"the {orders.name} goals {sorted(left)} have no result")

    def reconnect(orders: Orders) -> None:
        """DDS loses a call until both sides have matched, and the graph does not show that."""
        stage.wait(lambda: not orders.client.ask("probe") and f"the {orders.name} server does not answer")

    for orders in both:
        reconnect(orders)
    for fault in range(stage.options.goals // GOALS_PER_FAULT):
        for orders in both:
            orders.warnings = orders.count_warnings(logs)
            send(orders, GOALS_PER_FAULT)
        time.sleep(stage.random.uniform(0.2, 0.7))
        is_kill = fault % 2 == 1
        seconds = stage.random.uniform(0, 2 if is_kill else stage.options.longest_outage)
        stage.say(f"{'no bridge' if is_kill else 'an outage'} for {seconds:.1f} s")
        if is_kill:
            stage.kill_bridge(bridge)
            time.sleep(seconds)
            bridge = start_bridge(stage, robot)
            logs.append(bridge.log)
        else:
            link.cut()
            time.sleep(seconds)
            link.mend()
        for orders in both:
            reconnect(orders)
            if is_kill or seconds > SHORTEST_LEASE:
                stage.wait(lambda: orders.open_goals() and orders.count_warnings(logs) == orders.warnings
                           and f"{orders.name} goals have no result, and the bridge has not logged that")
                orders.given_up |= orders.open_goals()
            wait_for_results(orders)

    for orders in both:
        started, results = orders.server.ask("started"), orders.client.ask("results")
        stage.check(len(started) == len(set(started)), f"{orders.name} goals have run twice: {sorted(started)}")
        wrong = [goal for goal, was_canceled in results.items() if was_canceled != (int(goal) % 2 == 1)]
        stage.check(not wrong, f"the {orders.name} goals {wrong} have the wrong result")
        stage.note(f"{orders.name}: {len(results)} of {orders.sent} goals have their result, the others a warning")

"""Goals cross `shoal bridge --dds` in both directions, while the link is cut and the bridge is killed."""
import time

from .dds import robot_and_laptop, start_bridge
from .orders import CANCELED, GOALS_PER_FAULT, Orders
from .stage import Stage

#: Fast DDS gives up a peer after 20 s without an announcement, and there is one every 3 s.
SHORTEST_LEASE = 17


def goals(stage: Stage) -> None:
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    both = [Orders(stage, name, stage.node(one, "commands.order", name), stage.node(other, "commands.drive", name))
            for name, one, other in (("outward", robot, laptop), ("inward", laptop, robot))]
    outward, inward = both

    def connect(orders: Orders) -> None:
        """DDS loses a call until both sides have matched, and the graph does not show that."""
        stage.wait(lambda: not orders.client.ask("probe") and f"the {orders.name} server does not answer")

    def lacks_handles() -> str:
        left = set(inward.latest).intersection(inward.server.ask("started")) - set(inward.client.ask("accepted"))
        return f"the client cannot cancel the inward goals {sorted(left)}" if left else ""

    for orders in both:
        connect(orders)
    for fault in range(stage.options.goals // GOALS_PER_FAULT):
        for orders in both:
            orders.client.ask("hold")
            # The server has the request for the held goal's result when it answers a later one.
            connect(orders)
        for orders in both:
            orders.send()
        time.sleep(stage.random.uniform(0.2, 0.7))
        is_kill = fault % 2 == 1
        seconds = stage.random.uniform(0, 2 if is_kill else stage.options.longest_outage)
        stage.say(f"{'no bridge' if is_kill else 'an outage'} for {seconds:.1f} s")
        begun = time.monotonic()
        if is_kill:
            stage.kill_bridge(bridge)
            time.sleep(seconds)
            bridge = start_bridge(stage, robot)
        else:
            link.cut()
            time.sleep(seconds)
            link.mend()
        # On a busy machine, an outage lasts longer than planned.
        if is_kill or time.monotonic() - begun > SHORTEST_LEASE:
            stage.wait(lambda: outward.missing_after_restart(bridge) if is_kill else outward.missing())
            # Fast DDS discards the requests that have not reached the bridge. Only the client's graph shows that.
            stage.wait(lambda: not inward.has_seen_a_new_server() and inward.missing())
            stage.wait(lacks_handles)
        else:
            for orders in both:
                orders.wait_until_all_have_run()
        for orders in both:
            connect(orders)
            status = orders.client.ask("release")
            stage.check(status == CANCELED, f"the held {orders.name} goal has the status {status}")

    for orders in both:
        orders.check()

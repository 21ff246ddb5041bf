"""Goals cross `shoal bridge --dds` in both directions, while the link is cut and the bridge is killed."""
import time

from support.case import case

from .dds import robot_and_laptop, start_bridge
from .network import Host
from .orders import CANCELED, GOALS_PER_FAULT, SUCCEEDED, Orders
from .stage import Stage

#: Fast DDS gives up a peer after 20 s without an announcement, and there is one every 3 s.
SHORTEST_LEASE = 17


def connect(orders: Orders) -> None:
    """DDS loses a call until both sides have matched, and the graph does not show that."""
    orders.stage.wait(lambda: not orders.client.ask("probe") and f"the {orders.name} server does not answer")


def both_directions(stage: Stage, robot: Host, laptop: Host) -> list[Orders]:
    both = [Orders(stage, name, stage.node(one, "commands.order", name), stage.node(other, "commands.drive", name))
            for name, one, other in (("outward", robot, laptop), ("inward", laptop, robot))]
    for orders in both:
        connect(orders)
    return both


@case("dds-goals")
def goals(stage: Stage) -> None:
    """Every second goal is canceled, and no goal may run twice.

    After an outage within the lease, each goal has its result. Otherwise a goal that has not run may be rejected, or
    get no response. A goal that has run gets its result, unless the bridge logs that it has lost a request. A request
    that a killed bridge had not recorded also needs a new server in the graph. In each direction, one more goal runs
    throughout each fault and gets its result.
    """
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    both = both_directions(stage, robot, laptop)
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
            for orders in both:
                stage.wait(orders.missing_after_fault)
        else:
            for orders in both:
                orders.wait_until_all_have_run()
        for orders in both:
            connect(orders)
            status = orders.client.ask("release")
            stage.check(status == CANCELED, f"the held {orders.name} goal has the status {status}")

    for orders in both:
        orders.check()


@case("dds-one-way")
def one_way_outage(stage: Stage) -> None:
    """The laptop stops hearing the robot, so the lease ends only there. The clients get only true answers."""
    robot, laptop, link = robot_and_laptop(stage)
    bridge = start_bridge(stage, robot)
    outward, inward = both_directions(stage, robot, laptop)
    outward.client.ask("hold")
    connect(outward)
    inward.client.ask("hold")
    link.cut([laptop])
    stage.wait(lambda: inward.client.ask("servers") and "the laptop still sees the robot")
    inward.client.ask("call")
    stage.wait(lambda: outward.server.ask("clients") and "the laptop's server still sees its client")
    outward.server.ask("finish")
    link.mend([laptop])
    status = outward.client.ask("result")
    stage.check(status == SUCCEEDED, f"the goal that has ended during the outage has the status {status}")
    stage.wait(lambda: not inward.given_up("get_result") and "the bridge has not logged the lost request for a result")
    answers = inward.client.ask("answers")
    stage.check(answers == {"accepted": False, "canceling": 0, "has_result": False}, f"lost requests got {answers}")
    log = bridge.errors()
    stage.check("during an interruption" in log, "the bridge has not logged the interruption")
    stage.note("a result is fetched again; a lost goal and cancel are rejected; no result is invented")

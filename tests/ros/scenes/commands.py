"""Goals cross `shoal bridge` while links and bridges fail."""
import time

from support.case import case

from .orders import GOALS_PER_FAULT, Orders
from .stage import Stage


@case("goals")
def goals(stage: Stage) -> None:
    """Every second goal is canceled, while either bridge is killed or the link is cut.

    No goal may run twice, and each gets its result. After a kill, a goal that has not run may get no response.
    Requests that the client's bridge had not recorded need a warning, and a new server in the client's graph.
    """
    robot, laptop = stage.host("robot"), stage.host("laptop")
    link = stage.link(robot, laptop)
    starts = [lambda: stage.bridge(robot, listen=link), lambda: stage.bridge(laptop, connect=link)]
    bridges = [start() for start in starts]
    orders = Orders(stage, "drive", stage.node(laptop, "commands.order"), stage.node(robot, "commands.drive"))

    for fault in range(stage.options.goals // GOALS_PER_FAULT):
        orders.send()
        time.sleep(stage.random.uniform(0, 0.5))
        if (victim := fault % 3) < len(bridges):
            stage.kill_bridge(bridges[victim])
            time.sleep(stage.random.uniform(0, 2))
            bridges[victim] = starts[victim]()
            stage.wait(orders.missing_after_fault)
        else:
            link.cut()
            time.sleep(stage.random.uniform(0, stage.options.longest_outage))
            link.mend()
            orders.wait_until_all_have_run()
        stage.wait_for_links(laptop, [1])
    orders.check()

"""The nodes of scenes/commands.py."""
import itertools
import time
from typing import Any

from action_msgs.srv import CancelGoal
from rclpy.action import ActionClient, ActionServer, CancelResponse
from support import ros
from test_msgs.action import Fibonacci

from ..orders import REJECTED
from . import hear, spin_until, tell

#: The seconds between two goals, and how long a goal runs if nobody cancels it.
GOAL_PERIOD = 0.1
GOAL_TIME = 0.3


def drive(action: str = "drive") -> None:
    """Serves goals. One with an odd number runs until it is canceled."""
    node = ros.start("driver")
    started: list[int] = []
    running: list[tuple[float, Any]] = []

    def begin(goal: Any) -> None:
        started.append(goal.request.order)
        running.append((time.monotonic() + GOAL_TIME, goal))

    def end(goal: Any) -> Any:
        if goal.is_cancel_requested:
            goal.canceled()
        else:
            goal.succeed()
        return Fibonacci.Result()

    ActionServer(node, Fibonacci, action, end, handle_accepted_callback=begin, result_timeout=900,
                 cancel_callback=lambda _: CancelResponse.ACCEPT)
    while True:
        ros.spin(0.02)
        for due, goal in list(running):
            if goal.is_cancel_requested or (goal.request.order % 2 == 0 and due < time.monotonic()):
                running.remove((due, goal))
                goal.execute()
        if (request := hear(0)) == "clients":
            tell(node.count_subscribers(f"/{action}/_action/status"))
        elif request == "finish":
            while running:
                running.pop()[1].execute()
            ros.spin(GOAL_TIME)
            tell("finished")
        elif request:
            tell(started)


def order(action: str = "drive") -> None:
    """Sends as many more goals as the scene asks for, and tells what has become of them."""
    node = ros.start("operator")
    client = ActionClient(node, Fibonacci, action)
    results: dict[int, int] = {}
    handles: dict[int, Any] = {}
    servers: set[bytes] = set()
    arrivals = 0
    unsent: list[int] = []
    count = 0

    def send_next() -> None:
        if not unsent:
            return
        number = unsent.pop(0)

        def finish(result: Any) -> None:
            results[number] = result.result().status

        def cancel_if_rejected(response: Any) -> None:
            if response.result().return_code == CancelGoal.Response.ERROR_REJECTED:
                handles[number].cancel_goal_async()

        def follow(accepted: Any) -> None:
            if not accepted.result().accepted:
                results[number] = REJECTED
                return
            handles[number] = accepted.result()
            accepted.result().get_result_async().add_done_callback(finish)
            if number % 2 == 1:
                accepted.result().cancel_goal_async().add_done_callback(cancel_if_rejected)

        client.send_goal_async(Fibonacci.Goal(order=number)).add_done_callback(follow)

    def is_answered() -> bool:
        """Whether a goal, its result and a cancel cross now. Such a goal has a negative number."""
        accepted = client.send_goal_async(Fibonacci.Goal(order=next(probes)))
        if not ros.spin_until(accepted.done, 2) or not accepted.result().accepted:
            return False
        calls = accepted.result().get_result_async, accepted.result().cancel_goal_async
        return all(ros.spin_until(call().done, 2) for call in calls)

    probes = itertools.count(-2, -2)
    node.create_timer(GOAL_PERIOD, send_next)
    while True:
        ros.spin(0.02)
        present = {bytes(it.endpoint_gid) for it in node.get_publishers_info_by_topic(f"/{action}/_action/status")}
        arrivals += len(present - servers)
        servers = present
        if (request := hear(0)) == "results":
            tell(results)
        elif request == "arrivals":
            tell(arrivals)
        elif request == "hold":
            held = client.send_goal_async(Fibonacci.Goal(order=next(probes) + 1))
            spin_until(held.done, "the response to the held goal")
            held_result = held.result().get_result_async()
            tell("running")
        elif request == "servers":
            tell(len(servers))
        elif request == "call":
            goal = client.send_goal_async(Fibonacci.Goal(order=next(probes)))
            cancel, result = held.result().cancel_goal_async(), held.result().get_result_async()
            tell("called")
        elif request == "answers":
            spin_until(lambda: goal.done() and cancel.done(), "the answers to the goal and the cancel")
            tell({"accepted": goal.result().accepted, "canceling": len(cancel.result().goals_canceling),
                  "has_result": result.done()})
        elif request in ("release", "result"):
            if request == "release":
                held.result().cancel_goal_async()
            spin_until(held_result.done, "the result of the held goal")
            tell(held_result.result().status)
        elif request == "probe":
            tell(is_answered())
        elif request:
            spin_until(client.server_is_ready, "the action server")
            unsent += range(count, count + request)
            count += request
            tell("sending")

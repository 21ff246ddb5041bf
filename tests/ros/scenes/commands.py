"""Goals cross `shoal bridge` while links and bridges fail."""
import re
import time
from pathlib import Path

from .stage import Stage

GOALS_PER_FAULT = 10


def goals(stage: Stage) -> None:
    """Every second goal runs until it is canceled. A goal without a result needs a warning of the client's bridge."""
    robot, laptop = stage.host("robot"), stage.host("laptop")
    link = stage.link(robot, laptop)
    starts = [lambda: stage.bridge(robot, listen=link), lambda: stage.bridge(laptop, connect=link)]
    bridges = [start() for start in starts]
    logs = [bridges[1].log]
    server, client = stage.node(robot, "commands.drive"), stage.node(laptop, "commands.order")
    sent = 0
    given_up: set[int] = set()
    used_warnings = 0

    def warnings() -> int:
        text = "".join(Path(log).read_text(errors="replace") for log in logs)
        return text.count("gets no response") + sum(map(int, re.findall(r"(\d+) requests to .* no response", text)))

    def missing() -> str:
        nonlocal used_warnings
        open_goals = sorted(set(range(sent)) - set(map(int, client.ask("results"))))
        new, told = sorted(set(open_goals) - given_up), warnings()
        if len(new) > told - used_warnings:
            return f"the goals {new} have no result"
        # A warning explains only a goal of its own fault.
        given_up.update(new)
        used_warnings = told
        return ""

    for fault in range(stage.options.goals // GOALS_PER_FAULT):
        client.ask(GOALS_PER_FAULT)
        sent += GOALS_PER_FAULT
        time.sleep(stage.random.uniform(0, 0.5))
        if (victim := fault % 3) < len(bridges):
            stage.kill_bridge(bridges[victim])
            time.sleep(stage.random.uniform(0, 2))
            bridges[victim] = starts[victim]()
            logs += [bridges[victim].log] if victim == 1 else []
        else:
            link.cut()
            time.sleep(stage.random.uniform(0, stage.options.longest_outage))
            link.mend()
        stage.wait(missing)
        stage.wait_for_links(laptop, [1])

    started, results = server.ask("started"), client.ask("results")
    stage.check(len(started) == len(set(started)), f"goals have run twice: {sorted(started)}")
    wrong = [goal for goal, was_canceled in results.items() if was_canceled != (int(goal) % 2 == 1)]
    stage.check(not wrong, f"the goals {wrong} have the wrong result")
    stage.note(f"{len(results)} of {sent} goals have their result; the bridge has given up {warnings()} calls")

"""The stress programs of the plugin, with the stalls of many seeds."""
import os

from support.case import Trial, case

from .runs import environment, passes

SEEDS = int(os.environ.get("SHOAL_SIM_SEEDS", 30))


def survives(t: Trial, program: str, *arguments: str, seeds: int) -> None:
    command = [os.path.join(os.environ["SHOAL_STRESS"], program), *arguments]
    run = passes(t, f"--seeds={seeds}", *command, env=dict(environment(t), LD_PRELOAD=""))
    t.note(run.messages.splitlines()[-1])


@case(limit=300 + 5 * SEEDS)
def no_message_of_a_killed_talker_is_lost_under_stalls(t: Trial) -> None:
    survives(t, "relay", seeds=SEEDS)


@case(limit=300 + 5 * SEEDS)
def each_item_of_a_work_queue_is_done_once_under_stalls_and_kills(t: Trial) -> None:
    survives(t, "work", "--items=100", "--kills=3", seeds=SEEDS // 5 + 1)

"""`shoal` describes, plays, records and repairs generated bags. `bags/judge.py` has what must hold.

After a change of the bags, run these commands. `.ci/run` runs only a part of the last four.

    cargo build -p shoal-cli && cargo test -p rmw_shoal --test plugin captures
    cargo xtask cases --long --only generated_bag                                   # 500 bags, a third of them damaged
    SHOAL_TEST_SCALE=50 cargo xtask cases --only a_recorder_that_is_killed          # 1,000 kills
    SHOAL_TEST_SCALE=50 cargo xtask cases --long --only a_black_box_that_is_killed  # 200 kills
    SHOAL_EVERY_BYTE=1 cargo test -p shoal-bags --lib repair
"""
import json

from support.case import IS_LONG, Trial, case, scaled

from cases.captures import run


@case(shm="64m", interop=True, limit=3600 if IS_LONG else 300)
def each_message_of_a_generated_bag_is_intact_or_counted(t: Trial) -> None:
    """The seed is that of the first bag."""
    count = scaled(500) if IS_LONG else scaled(150)
    verdicts = [json.loads(line) for line in run("judge_bags.py", t.work, str(t.seed), str(count)).splitlines()]
    t.equal(len(verdicts), count, "the number of verdicts")
    for verdict in verdicts:
        t.wrong += verdict["wrong"]
    t.note(f"{count} bags, {sum(verdict['is_damaged'] for verdict in verdicts)} of them damaged")
    for command in ("info", "play", "record"):
        largest = max(verdict["multiples"].get(command, 0) for verdict in verdicts)
        t.note(f"{command} took up to {largest:.1f} times its job")


@case("late-start", shm="64m", interop=True)
def a_late_start_reads_only_the_newest_latched_messages(t: Trial) -> None:
    for verdict in map(json.loads, run("judge_bags.py", t.work).splitlines()):
        t.wrong += verdict["wrong"]

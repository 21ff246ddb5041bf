"""A failure explains itself: shrunk races, delays, deadlocks, the trace and the timeline."""
import json
import re
import shlex
from pathlib import Path

from support.case import Trial, case

from .runs import HERE, compiled, passes, script, sim


def is_explained(t: Trial, symptom: str, cause: str, *roles: str) -> None:
    """Finds a race, repeats it, shrinks it, and runs the printed command on nodes that have been edited since."""
    passes(t, *script(*roles))
    search = sim(t, "--seeds=300", "--fail-fast", "--jobs=1", "--shrink", *script(*roles))
    assert search.status == 1 and search.repeats(), f"{search}"
    again = sim(t, *search.repeats()[0])
    t.check(again.status == 1 and symptom in again.messages, f"the seed: {again}")
    t.equal(again.schedule, search.schedule, "the schedule of the repeated failure")

    t.check(re.search(cause, search.messages), f"no {cause!r} in: {search}")
    words = shlex.split(search.find(r"test: shoal sim (.*)"))
    delays = [word for word in words if word.startswith("--delay")]
    t.check(len(delays) in (1, 2) and not any("--seed" in word or ":at:" in word for word in words), f"{words}")
    edited = Path(t.work, "nodes.py")
    edit = "rclpy.create_node('unrelated').create_publisher(String, 'news', 1).publish(String())"
    edited.write_text((HERE / "nodes.py").read_text().replace("rclpy.init()", f"rclpy.init(); {edit}"))
    regression = sim(t, *(word.replace(str(HERE), t.work) for word in words))
    t.check(regression.status == 1 and symptom in regression.messages, f"{words}: {regression}")
    t.note(f"{search.repeats()[0][0]} becomes {' '.join(delays)}")


@case(limit=1200)
def seeds_find_a_message_that_is_published_too_early(t: Trial) -> None:
    cause = "publishes message 1 on /command at .*, before /needs_the_command subscribes to /command"
    is_explained(t, "the command was lost", cause, "publishes_once", "needs_the_command")


@case(limit=1200)
def seeds_find_a_scan_before_the_map(t: Trial) -> None:
    cause = "handles message 1 of /scan at .*, before /needs_the_map_first handles message 1 of /map"
    is_explained(t, "a scan came before the map", cause, "serves_the_map", "needs_the_map_first")


@case(limit=1200)
def seeds_find_a_timeout_that_is_too_short(t: Trial) -> None:
    is_explained(t, "the call has timed out", "fails if /calls_impatiently .* /ping after a delay", "calls_impatiently")


@case(limit=1200)
def seeds_find_a_thread_that_starts_too_early(t: Trial) -> None:
    cause = "wakes from sleep 1 at .*, before /starts_its_thread_early creates its publisher of /result"
    is_explained(t, "the worker ran before", cause, "starts_its_thread_early")


@case(limit=1200)
def a_report_names_the_request_that_has_overtaken_a_message(t: Trial) -> None:
    """The trace has the truth: the message may also be taken in time, and only its callback be late."""
    command = ["python3", str(HERE / "nodes.py"), "plans_after_a_change"]
    search = sim(t, "--seeds=300", "--fail-fast", "--jobs=1", "--shrink", "--max-stall=20ms", *command)
    t.equal(sim(t, "--trace=trace.txt", *shlex.split(search.find(r"test: shoal sim (.*)"))).status, 1, "the test")
    request, message = "/scene handles request 2 of /plan", "/scene handles message 1 of /change"
    is_overtaken = re.findall(f"{request}|{message}", Path(t.work, "trace.txt").read_text())[0] == request
    t.equal(bool(re.search(f"{request} at .*, before {message}", search.messages)), is_overtaken, f"{search}")
    t.note(f"the request has overtaken the message: {is_overtaken}")


@case(limit=1200)
def a_report_blames_no_early_message_of_a_stream_if_only_the_last_one_matters(t: Trial) -> None:
    repeats = sim(t, "--seeds=12", "python3", str(HERE / "nodes.py"), "expects_its_last_message").repeats()
    t.check(repeats, "the seeds have not found the race")
    for words in repeats[:3]:
        report = sim(t, "--shrink", *words)
        blamed = re.findall(r", before \S+ handles message (\d+)", report.messages)
        t.check(report.status == 1 and blamed in ([], ["5"]), f"{report}")


@case()
def shrinking_names_a_failure_that_needs_no_delay(t: Trial) -> None:
    for words, status, text in [
        (["--seed=3", "true"], 125, "seed 3 does not fail"),
        (["--seed=3", "false"], 1, "also without the seed"),
    ]:
        run = sim(t, "--shrink", *words)
        t.check(run.status == status and text in run.messages, f"{words}: {run}")
    draw = ["od", "-An", "-N8", "-tx8", "/dev/urandom"]
    unlucky = passes(t, "--seed=3", "sh", "-c", f"echo $({shlex.join(draw)})").output.strip()
    run = sim(t, "--shrink", "--seed=3", "sh", "-c", f"test $({shlex.join(draw)}) != {unlucky}")
    t.check("because of its random numbers" in run.messages, f"{run}")
    t.equal(sim(t, *shlex.split(run.find(r"test: shoal sim (.*)"))).status, 1, "the status of the printed command")


@case()
def a_race_between_programs_of_one_name_shrinks_to_a_late_start(t: Trial) -> None:
    race = ["sh", "-c", 'sh -c ": > $TMPDIR/ready" & sleep 0.5; sh -c "rm $TMPDIR/ready"']
    repeats = sim(t, "--seeds=60", *race).repeats()
    t.check(len(repeats) > 1, "the seeds have not found the race")
    for words in repeats:
        run = sim(t, "--shrink", *words)
        t.equal(sim(t, *shlex.split(run.find(r"test: shoal sim (.*)"))).status, 1, f"the status after {run}")


@case()
def a_delay_holds_what_it_names_or_is_a_mistake(t: Trial) -> None:
    def scans(*options: str) -> int:
        return passes(t, *options, *script("counts_scans", "fast_scanner")).output.count("scan")
    t.check((count := scans("--delay=counts_scans=2s")) in range(198, 202), f"{count} scans after a late start")
    t.check((count := scans("--delay=counts_scans:take:scan#7=1s")) in range(200, 204), f"{count} with one delay")
    t.check(3 <= passes(t, "--delay=sleep=2s", "sleep", "1").seconds < 3.1, "a program that starts late")
    for delay, status, text in [("slep=1s", 125, "The run has had: [sleep]"), ("sleep:nap=1s", 2, "not one of")]:
        run = sim(t, f"--delay={delay}", "sleep", "1")
        t.check(run.status == status and text in run.messages, f"{delay}: {run}")


ENDING = "trap 'exit 0' INT; wait"
MUTEXES = """
#include <pthread.h>
#include <unistd.h>
pthread_mutex_t locks[2] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};
void * lock_both(void * first) {
  pthread_mutex_lock(locks + !!first);
  sleep(1);
  pthread_mutex_lock(locks + !first);
  return 0;
}
int main(void) { pthread_t thread; pthread_create(&thread, 0, lock_both, locks); lock_both(0); }
"""
JOINS = MUTEXES.replace("lock_both(0);", "pthread_mutex_lock(locks); pthread_join(thread, 0);")


@case(limit=600)
def a_deadlocked_node_is_named_and_fails_the_run(t: Trial) -> None:
    run = sim(t, *script("calls_in_a_callback"))
    t.check(run.status == 124 and "/calls_in_a_callback has called /ping at 1.0" in run.messages, f"{run}")
    run = sim(t, *script("counts_scans"))
    silence = "/counts_scans has never got a message on /scan, which has no publisher now"
    t.check(run.status == 124 and silence in run.messages, f"{run}")
    # Here another node goes on, and the script would end with 0.
    for command, text in [
        (script("ticks", "calls_in_a_callback", then=ENDING), "/calls_in_a_callback does not take the request"),
        (script("ticks", "serves_slowly", "calls_another_node_in_a_callback", then=ENDING), "no executor takes it"),
        (script("ticks", then=f"{compiled(t, MUTEXES, '-pthread')} & {ENDING}"), "wait for each other's mutexes"),
        (script("ticks", then=f"{compiled(t, JOINS, '-pthread', name='joins')} & {ENDING}"), "thread 1 joins a thread"),
    ]:
        run = sim(t, *command)
        t.check(run.status == 124 and text in run.messages, f"{text}: {run}")
    run = sim(t, "sh", "-c", f"{compiled(t, MUTEXES, '-pthread')} & sleep 1000")
    t.check(run.status == 124 and 31 <= run.seconds <= 32, f"beside one long sleep: {run}")
    run = sim(t, "--seeds=2", "--duration=1min", *script("counts_scans", then=ENDING))
    t.check(run.status == 0 and "the command runs until --duration" in run.messages, f"{run}")
    run = sim(t, "--seeds=2", *script("ticks", "calls_in_a_callback", then=ENDING))
    t.check("2 of 2 seeds failed" in run.messages and ": deadlock: /calls_in" in run.messages, f"{run}")


@case()
def a_likely_deadlock_is_a_warning(t: Trial) -> None:
    """The run cannot tell an `await` from a call whose caller ignores the response."""
    for roles, text in [
        (["ticks", "sleeps_on_its_rate"], "/sleeps_on_its_rate waits in or after its callback of /scan"),
        (["awaits_in_a_callback"], "/awaits_in_a_callback has called /ping"),
        (["serves_slowly", "awaits_beside_a_timer"], "/awaits_beside_a_timer has called /slow"),
    ]:
        run = passes(t, "--duration=3min", *script(*roles, then=ENDING))
        t.check(f"likely deadlock: {text}" in run.messages, f"{run}")
    run = passes(t, "--seeds=1", "--duration=3min", *script("awaits_in_a_callback", then=ENDING))
    t.check("seed 1: likely deadlock" in run.messages, f"{run}")


@case()
def the_report_of_a_deadlock_claims_no_callback_that_has_returned_and_no_node_that_is_gone(t: Trial) -> None:
    for role in "waits_after_a_callback", "calls_after_a_callback":
        run = sim(t, "python3", str(HERE / "nodes.py"), role)
        claims = re.findall(r"(in or after|in) (?:its|the) callback of", run.messages)
        t.check(run.status == 124 and set(claims) == {"in or after"}, f"{run}")
        t.check(f"(/{role}) wait for" in run.messages, f"the nodes in {run}")


@case()
def a_slow_service_and_an_idle_node_are_no_deadlock(t: Trial) -> None:
    for words in [
        script("serves_slowly", "calls_patiently"),
        ["--duration=5min", *script("serves_slowly", "gives_up_a_call", then=ENDING)],
        ["--duration=1min", "python3", str(HERE / "nodes.py"), "stops_spinning"],
        ["--duration=50s", *script("serves_slowly", "serves_between_calls", "calls_the_front", then=ENDING)],
        ["--duration=1min", *script("counts_scans", then=ENDING)],
        ["--duration=1min", "--delay=serves_slowly=1s", *script("serves_slowly", "needs_no_response", then=ENDING)],
    ]:
        run = passes(t, *words)
        t.check("deadlock" not in run.messages, f"{run}")
    passes(t, *script("waits_for_a_worker_after_a_call"))


@case()
def the_trace_and_the_timeline_name_nodes_topics_and_delays(t: Trial) -> None:
    options = ["--trace=trace.txt", "--timeline=timeline.json", "--delay=publishes_once:publish:/command=2s"]
    passes(t, *options, *script("publishes_once", "needs_the_command"))
    trace = Path(t.work, "trace.txt").read_text()
    for text in "(/publishes_once): injected delay of 2s", "/needs_the_command handles message 1 of /command, sent":
        t.check(text in trace, f"the trace lacks {text!r}")
    entries = json.loads(Path(t.work, "timeline.json").read_text())
    processes = {entry["pid"]: entry["args"]["name"] for entry in entries if entry["name"] == "process_name"}
    arrow = [(entry["ph"], processes[entry["pid"]]) for entry in entries if entry["name"] == "/command"]
    t.equal(arrow, [("s", "/publishes_once"), ("f", "/needs_the_command")], "the arrow of the message")
    start, end = (entry["ts"] for entry in entries if entry.get("cat") == "delay")
    t.equal(round(end - start), 2_000_000, "the microseconds of the delay")


@case()
def the_hash_tells_which_node_has_taken_which_message(t: Trial) -> None:
    """The two runs make the same calls at the same times."""
    def schedule(node: str) -> str:
        renamed = ["--ros-args", "-r", f"__node:={node}"]
        return passes(t, "python3", HERE / "nodes.py", "calls_impatiently", *renamed).schedule
    t.check(schedule("left") == schedule("left") != schedule("rite"), "the hashes")

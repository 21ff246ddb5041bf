"""Recording and following from Python: `shoal.captures`."""
import os
import signal
import warnings
from concurrent import futures
from typing import Any

from rclpy.serialization import deserialize_message
from support import ros
from support.case import Skip, case
from support.ros import Int32
from support.timing import PATIENCE

from cases.waiting import package, plugin_only


@case()
def a_program_in_python_records_flushes_and_follows_with_the_outcomes_of_the_wait_contract(t: Any) -> None:
    plugin_only()
    if not (program := os.environ.get("SHOAL_PROGRAM")):
        raise Skip("the program shoal was not built: SHOAL_PROGRAM is not set")

    def robot(me: Any) -> list[Any]:
        os.environ["PATH"] = os.path.dirname(program) + ":" + os.environ["PATH"]
        ros.start("robot")
        outcome = package().Outcome
        from shoal import captures
        found: list[Any] = []
        publish = ros.numbers("numbers", ros.qos(100))

        def numbers(follower: Any, count: int) -> list[int]:
            taken = [follower.next(timeout=PATIENCE) for _ in range(count)]
            assert all(why == outcome.READY and message.topic == "/numbers" for why, message in taken), taken
            return [deserialize_message(message.data, Int32).data for _, message in taken]

        for end in ("close", "kill"):
            bag = os.path.join(t.work, end)
            recorder = captures.Recorder(bag, ["/numbers"], ["--flush-interval", "1000"])
            found.append(recorder.flush(timeout=PATIENCE).name)
            for number in range(10):
                publish(number)
            found.append(recorder.flush(timeout=PATIENCE).name)
            with captures.Follower(os.path.join(bag, f"{end}_0.mcap"), "numbers") as follower:
                found += [numbers(follower, 10), follower.next(timeout=0.01)[0].name]
                recorder.close() if end == "close" else recorder._process.kill()
                found.append(follower.next(timeout=PATIENCE)[0].name)
        try:
            captures.Follower(os.path.join(t.work, "gone")).next()
        except package().Error as e:
            found.append("cannot open" in str(e))
        return found

    each = ["READY", "READY", list(range(10)), "TIMED_OUT"]
    t.equal(t.fork(robot).result(), [*each, "END_OF_STREAM", *each, "BROKEN", True], "what the program got")


@case()
def a_program_in_python_records_a_snapshot_with_a_pause_and_goes_on_after_ctrl_c(t: Any) -> None:
    plugin_only()
    if not (program := os.environ.get("SHOAL_PROGRAM")):
        raise Skip("the program shoal was not built: SHOAL_PROGRAM is not set")

    def robot(me: Any) -> list[Any]:
        os.environ["PATH"] = os.path.dirname(program) + ":" + os.environ["PATH"]
        os.setpgid(0, 0)
        ros.start("robot")
        interrupt = package().Interrupt(signal.SIGINT)
        from shoal import captures
        publish = ros.numbers("numbers", ros.qos(100))
        with captures.Recorder(os.path.join(t.work, "ring"), "/numbers", ["--snapshot=1000"]) as recorder:
            for number, then in enumerate([recorder.pause, recorder.resume, recorder.snapshot]):
                publish(number)
                then()
            with captures.Follower(os.path.join(t.work, "ring", "ring_0.mcap")) as follower:
                os.killpg(os.getpid(), signal.SIGINT)
                ros.spin_until(interrupt.interrupted)
                found = [follower.next()[0].name, recorder.flush().name]
                interrupt.resume()
                while (message := follower.next(timeout=PATIENCE)[1]) is not None:
                    found.append(deserialize_message(message.data, Int32).data)
                return [*found, follower.next()[0].name, recorder.flush().name]

    t.equal(t.fork(robot).result(), ["INTERRUPTED", "INTERRUPTED", 0, 2, "END_OF_STREAM", "READY"], "what it got")


@case()
def a_program_in_python_records_beside_threads_and_forked_workers_and_hears_of_problems(t: Any) -> None:
    plugin_only()
    if not (program := os.environ.get("SHOAL_PROGRAM")):
        raise Skip("the program shoal was not built: SHOAL_PROGRAM is not set")

    def refusal(call: Any) -> str:
        try:
            call()
        except package().Error as e:
            return str(e)
        return ""

    def robot(me: Any) -> None:
        os.environ["PATH"] = os.path.dirname(program) + ":" + os.environ["PATH"]
        package()
        from shoal import captures
        recorder = captures.Recorder(os.path.join(t.work, "bag"), "/silent")
        follower, orphan = (captures.Follower(os.path.join(t.work, "bag", "bag_0.mcap")) for _ in range(2))
        # The kernel does this when the parent is killed.
        assert orphan._process.stdin
        orphan._process.stdin.close()
        orphan._process.wait()
        hold, release = os.pipe()
        if (worker := os.fork()) == 0:
            os.close(release)
            is_refused = all("after fork()" in refusal(call) for call in (recorder.close, follower.close))
            os.read(hold, 1)
            os._exit(0 if is_refused else 1)
        with futures.ThreadPoolExecutor(2) as pool, warnings.catch_warnings(record=True) as warned:
            warnings.simplefilter("always")
            waits = futures.as_completed([pool.submit(follower.next) for _ in range(2)])
            assert "another thread" in refusal(next(waits).result) and "another thread" in refusal(follower.close)
            recorder.close()
            assert next(waits).result()[0].name == "END_OF_STREAM"
            assert any("/silent had no publisher" in str(warning.message) for warning in warned), warned
        os.close(release)
        assert os.waitpid(worker, 0)[1] == 0
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        recorder = captures.Recorder(os.path.join(t.work, "killed"), "/silent")
        recorder._process.kill()
        assert "ended early" in refusal(recorder.close)

    t.fork(robot).result()


@case()
def a_recorder_in_python_takes_all_topics_only_if_its_options_choose_none(t: Any) -> None:
    plugin_only()
    if not (program := os.environ.get("SHOAL_PROGRAM")):
        raise Skip("the program shoal was not built: SHOAL_PROGRAM is not set")
    only_camera = ["-e cam", "-ecam", "-e=cam", "--regex cam", "--regex=cam", "--topics=/camera", "/camera",
                   "--compression lz4 /camera", "--flush-interval=1 /camera", "-- /camera"]
    both = ["", "-a", "--all", "-xrosout", "--exclude-topics /a /b"]

    def robot(me: Any) -> list[list[str]]:
        os.environ["PATH"] = os.path.dirname(program) + ":" + os.environ["PATH"]
        ros.start("robot")
        package()
        from shoal import captures
        publishers = [ros.numbers(name, ros.qos(10)) for name in ("camera", "scan")]
        found = []
        for number, line in enumerate(only_camera + both):
            bag = os.path.join(t.work, f"bag{number}")
            with captures.Recorder(bag, options=line.split()):
                for publish in publishers:
                    publish(number)
            topics = set()
            with captures.Follower(bag) as follower:
                while (message := follower.next(timeout=PATIENCE)[1]) is not None:
                    topics.add(message.topic)
            found.append(sorted(topics & {"/camera", "/scan"}))
        return found

    expected = [["/camera"]] * len(only_camera) + [["/camera", "/scan"]] * len(both)
    t.equal(t.fork(robot).result(), expected, "the recorded topics")

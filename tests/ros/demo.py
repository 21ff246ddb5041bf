"""The demo: a talker latches samples and is stopped; a listener that starts afterwards reads them all the same.

Every step says what is seen. The exit status is 0 only when all of it was seen. Run it by `cargo xtask demo`."""
import os
import sys
import time

from support.case import Suite, Trial, case
from support.process import Process

SUITE = Suite(cores=0.65)


def start(t: Trial, role: str) -> Process:
    """One of the two rclpy processes. It prints one line for each thing it does."""
    return t.spawn(role, [sys.executable, os.path.join(os.path.dirname(__file__), "demo_nodes.py"), role])


def line(process: Process, begins: str) -> str:
    """The next line, which must begin so; the rest of it."""
    text = process.line()
    must_be(f'the start of "{text}" of {process.label}', text[:len(begins)], begins)
    return text[len(begins):].strip()


def say(text):
    print(text, flush=True)


def must_be(what, seen, wanted):
    if seen != wanted:
        raise AssertionError(f"NOT SEEN: {what}: saw {seen!r}, wanted {wanted!r}")


@case()
def demo(t):
    talker = start(t, "talker")
    wanted = os.environ.get("RMW_IMPLEMENTATION") or "rmw_fastrtps_cpp"
    name = line(talker, "running on")
    must_be("rclpy.get_rmw_implementation_identifier()", name, wanted)
    say(f"1. A talker (process {talker.pid}) runs on {name}: that is what rclpy.get_rmw_implementation_identifier() says.")
    retained = line(talker, "latched")
    say(f"2. It publishes 12 words, of which it keeps 5, a point cloud of 3 MB and 4 poses. Kept: {retained}")
    talker.stop()
    say("3. It is stopped now (SIGSTOP): it cannot run a single instruction.")
    listener = start(t, "listener")
    join(talker, listener)
    must_be("exit status of the listener", listener.exit_code(), 0)
    t.note("All of it was seen.")


def join(talker, listener):
    line(listener, "running on")
    pulled = line(listener, "pulled")
    took = line(listener, "within")
    say(f"4. A listener starts (process {listener.pid}) and reads from the stopped talker, with no wait anywhere: {pulled}")
    must_be("what the listener pulled", pulled, WANTED)
    say(f"   From creating the three subscriptions to the last sample it took {took}.")
    talker.resume()
    talker.tell("go on")
    live = line(listener, "live")
    must_be("the live samples", live, "live 0, live 1, live 2, live 3, live 4")
    say(f"5. The talker goes on (SIGCONT), and what it publishes now follows, each once: {live}")
    line(listener, "sees the talker")
    say("6. The listener's graph holds the talker.")
    talker.kill()
    killed = time.monotonic()
    line(listener, "lost the talker")
    say(f"7. The talker is killed (SIGKILL). The listener's graph lost it {(time.monotonic() - killed) * 1e3:.0f} ms later.")


WANTED = ("word 7, word 8, word 9, word 10, word 11; a whole cloud of 3145728 bytes; "
          "poses base->arm0 base->arm1 base->arm2 base->arm3")

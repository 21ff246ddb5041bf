"""The demo: a talker publishes latched messages and is frozen. A listener that starts afterwards still gets them.

The exit status is 0 only if each step has happened as the text says. Run it with `cargo xtask demo`."""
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
        raise AssertionError(f"the demo has failed: {what} should be {wanted!r}, but is {seen!r}")


@case()
def demo(t):
    talker = start(t, "talker")
    wanted = os.environ.get("RMW_IMPLEMENTATION") or "rmw_fastrtps_cpp"
    name = line(talker, "running on")
    must_be("rclpy.get_rmw_implementation_identifier()", name, wanted)
    say(f"\nThis demo runs two ordinary rclpy nodes on {name}, a ROS 2 middleware\n"
        "that uses shared memory instead of DDS.\n")
    line(talker, "latched")
    say("1. A talker publishes on three latched (transient local) topics, like /map:\n"
        "   12 strings with a history depth of 5, a point cloud of 3 MB, and 4 transforms.\n")
    talker.stop()
    say("2. The talker is frozen with SIGSTOP, as if it had hit a breakpoint.\n")
    listener = start(t, "listener")
    join(talker, listener)
    must_be("the exit status of the listener", listener.exit_code(), 0)
    say(NEXT_STEPS)
    t.note("The demo has passed.")


def join(talker, listener):
    line(listener, "running on")
    must_be("the history that the listener got", line(listener, "pulled"), WANTED)
    took = line(listener, "within")
    say(f"3. Only now a listener starts. Within {took} of subscribing, it has the last\n"
        "   5 strings, the point cloud and the 4 transforms.\n"
        "   On DDS it would get nothing, because the talker's process has to answer\n"
        "   discovery and send its history. Here the listener reads the talker's memory.\n")
    talker.resume()
    talker.tell("go on")
    must_be("the list of new messages", line(listener, "live"), "live 0, live 1, live 2, live 3, live 4")
    say("4. The talker continues, and publishes 5 more strings. Each arrives once, in order.\n")
    line(listener, "sees the talker")
    talker.kill()
    killed = time.monotonic()
    line(listener, "lost the talker")
    say(f"5. The talker is killed with SIGKILL. {(time.monotonic() - killed) * 1e3:.0f} ms later it has left the list of nodes.\n"
        "   On DDS it would stay until its lease ends, by default 20 s with Fast DDS.\n")


NEXT_STEPS = f"""Try next, in the clone:

  eval "$(cargo xtask env {os.environ.get("ROS_DISTRO", "")})"    # selects rmw_shoal, in this shell only
  python3 examples/hello.py          # a talker and a listener

If your own nodes need an installed ROS 2, source it before these commands.
Read docs/start/installing.md to install rmw_shoal on a robot, and then
docs/start/tutorial.md for zero-copy images, bags and `shoal why`.
"""

WANTED = ("word 7, word 8, word 9, word 10, word 11; a whole cloud of 3145728 bytes; "
          "poses base->arm0 base->arm1 base->arm2 base->arm3")

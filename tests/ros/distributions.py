"""Checks that nodes of two ROS 2 distributions share a domain.

usage: run.py distributions CASE COMMAND... -- COMMAND...

Each command runs neighbour.py or tests/c/rclcpp/neighbour.cpp in the environment of one distribution. The first is the
server, and the second checks its topics, latched history, service, action, parameters and zero-copy images."""
import argparse
import os

from support import shoal
from support.case import Suite, Trial, case
from support.process import Process

SUITE = Suite(add_options=lambda parser: parser.add_argument("words", nargs=argparse.REMAINDER))


def commands(t: Trial) -> tuple[list[str], list[str]]:
    separator = t.options.words.index("--")
    return t.options.words[:separator], t.options.words[separator + 1:]


def start(t: Trial, command: list[str], role: str) -> Process:
    """The lines of the process include its log."""
    return t.spawn(role, ["sh", "-c", 'exec "$@" 2>&1', "sh", *command, role])


def line_with(process: Process, words: str) -> str:
    """Reads the output of a process up to the first line with these words, and returns that line."""
    while True:
        line = process.line()
        print(line)
        if words in line:
            return line


@case()
def share_a_domain(t: Trial) -> None:
    first, second = commands(t)
    server = start(t, first, "server")
    line_with(server, "ready")
    client = start(t, second, "client")
    t.note(line_with(client, "checked"))
    t.equal((client.exit_code(), server.exit_code()), (0, 0), "the statuses of the client and the server")


@case()
def explain_a_changed_type(t: Trial) -> None:
    """Both commands run neighbour.py, and the second is not on Humble. The first uses Humble's sensor_msgs/Range."""
    ends = list(zip(commands(t), ("old_range", "new_range")))
    for earlier, later in (ends, ends[::-1]):
        one = start(t, *earlier)
        distributions = [line_with(one, "starting on").split()[-1]]
        line_with(one, "subscribed or advertised")
        other = start(t, *later)
        distributions.append(line_with(other, "starting on").split()[-1])
        logs = {role: line_with(node, "different definitions") for (_, role), node in ((earlier, one), (later, other))}
        why = shoal.opening(shoal.run("why", "/range", AMENT_PREFIX_PATH=""))
        t.close()
        for text in (*logs.values(), why):
            assert all(f"(ROS 2 {name})" in text for name in distributions), text
        assert "only the subscription has the field `float32 variance`" in logs["new_range"], logs
        assert "only /new_range has the field `float32 variance`" in why, why
    t.note("the logs and `shoal why` name both distributions and the field")


@case()
def refuse_a_foreign_plugin(t: Trial) -> None:
    """Instead of commands, it takes the name of the distribution for which the plugin of this process was built."""
    # The other cases also run on a Python without ROS 2.
    import rclpy
    try:
        rclpy.init()
        text = "rclpy.init() has worked"
    except RuntimeError as error:
        text = str(error)
    t.check(all(word in text for word in (os.environ["ROS_DISTRO"], t.options.words[0], "cargo xtask build")), text)
    t.note(text)

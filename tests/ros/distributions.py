"""Checks that nodes of two ROS 2 distributions share a domain.

usage: distributions.py [--changed-type] COMMAND... -- COMMAND...

Each command runs neighbour.py or tests/c/rclcpp/neighbour.cpp in the environment of one distribution. The first is the
server, and the second checks its topics, latched history, service, action, parameters and zero-copy images.

With --changed-type both commands run neighbour.py, and the second is not on Humble. The first then uses Humble's
sensor_msgs/Range, and the logs and `shoal why` have to explain that. SHOAL_PROGRAM names `shoal`."""
import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator

from support import shoal, system
from support.janitor import temporary_folder


@contextlib.contextmanager
def running(command: list[str], role: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([*command, role], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          preexec_fn=system.die_with_parent) as process:
        try:
            yield process
        finally:
            process.kill()


def line_with(process: subprocess.Popen[str], words: str) -> str:
    """Reads the output of a process up to the first line with these words, and returns that line."""
    assert process.stdout
    for line in process.stdout:
        print(line, end="")
        if words in line:
            return line
    raise AssertionError(f"{process.args!r} has ended with {process.wait()} before it printed '{words}'")


def share_a_domain(first: list[str], second: list[str]) -> str:
    with running(first, "server") as server:
        line_with(server, "ready")
        with running(second, "client") as client:
            verdict = line_with(client, "checked")
            assert (client.wait(), server.wait()) == (0, 0), f"statuses {client.returncode} and {server.returncode}"
    return verdict.strip()


def explain_a_changed_type(first: list[str], second: list[str]) -> str:
    ends = [(first, "old_range"), (second, "new_range")]
    for earlier, later in (ends, ends[::-1]):
        with running(*earlier) as one:
            distributions = [line_with(one, "starting on").split()[-1]]
            line_with(one, "subscribed or advertised")
            with running(*later) as other:
                distributions.append(line_with(other, "starting on").split()[-1])
                logs = {role: line_with(node, "different definitions")
                        for (_, role), node in ((earlier, one), (later, other))}
                why = shoal.opening(shoal.run("why", "/range", AMENT_PREFIX_PATH=""))
        for text in (*logs.values(), why):
            assert all(f"(ROS 2 {name})" in text for name in distributions), text
        assert "only the subscription has the field `float32 variance`" in logs["new_range"], logs
        assert "only /new_range has the field `float32 variance`" in why, why
    return "the logs and `shoal why` name both distributions and the field"


def main(arguments: list[str]) -> None:
    check = share_a_domain
    if arguments[0] == "--changed-type":
        check = explain_a_changed_type
        arguments = arguments[1:]
    separator = arguments.index("--")
    with temporary_folder("shoal-distributions-") as work:
        os.environ.update(SHOAL_DIR=f"/dev/shm/{os.path.basename(work)}", ROS_LOG_DIR=work, ROS_DOMAIN_ID="0")
        os.mkdir(os.environ["SHOAL_DIR"], 0o700)
        print(check(arguments[:separator], arguments[separator + 1:]))


if __name__ == "__main__":
    main(sys.argv[1:])

"""Checks the verdict and the counts of `shoal why` against what the test knows has arrived."""
import json
import time
from typing import Any

from scenes.network import Host

from .model import Fault
from .world import World

#: The verdicts for messages that reach the robot's nodes now, for those that reach them with gaps, and for none.
ARRIVE = ("yes", "yes-but")
ARRIVE_WITH_GAPS = ("yes-but", "partly")
DO_NOT_ARRIVE = ("no",)

#: From so many messages on, `shoal why` takes them for a stream.
STREAM_MESSAGES = 10

#: After so many seconds without a message, `shoal why` may call a stream quiet.
MIN_SILENCE = 2

#: The causes of the findings that report missing messages.
LOSS_CAUSES = ("lost", "memory", "quota", "dds-bridge", "slow-reader")


class Verdicts:
    """Asks about one topic, service or action. On a host with DDS, `shoal` cannot be asked."""

    def __init__(self, world: World, name: str) -> None:
        self.world = world
        self.name = name
        #: When the test last began to send a message of the topic.
        self.sent_at = 0.0

    def ask(self, host: Host, *node: str) -> Any:
        return json.loads(self.world.shoal(host, "why", self.name, *node, "--json").output())

    def expect(self, host: Host, allowed: tuple[str, ...], truth: str, *node: str,
               by_cause: dict[str, tuple[str, ...]] | None = None) -> Any:
        """Returns the answer, or None if the combination does not ask or cannot ask on this host.

        `by_cause` has further verdicts, which are right only if the first finding has that cause."""
        if not self.world.checks_verdicts or host.foreign:
            return None
        answer = self.ask(host, *node)
        if by_cause and answer["findings"]:
            allowed += by_cause.get(answer["findings"][0]["cause"], ())
        has_paused = time.monotonic() - self.sent_at >= MIN_SILENCE
        if ("yes-but" in allowed or ("yes" in allowed and has_paused)) and self._cannot_know(answer):
            return answer
        if answer["verdict"] not in allowed:
            raise Fault(f"{truth}, but `shoal why` on the {host.name} answers {answer['verdict']}: {answer['answer']}")
        return answer

    def _cannot_know(self, answer: Any) -> bool:
        """Whether "Cannot tell" is right: the test has stopped sending, or the reader acknowledges nothing."""
        combination = self.world.combination
        causes = ["quiet"]
        if combination.reader_is_on_dds and combination.reliability == "best-effort":
            causes.append("unconfirmed")
        return answer["verdict"] == "cannot-tell" and answer["findings"][0]["cause"] in causes


def names_loss(answer: Any) -> bool:
    return any(finding["cause"] in LOSS_CAUSES for finding in answer["findings"])


def endpoint(answer: Any, node: str, kind: str) -> Any:
    found = [end for end in answer["endpoints"] if end["node"] == node and end["kind"] == kind]
    if len(found) != 1:
        raise Fault(f"`shoal why` lists {len(found)} endpoints of {node} in place of one {kind}")
    return found[0]

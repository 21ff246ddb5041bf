"""Two robots talk through their DDS bridges, while Zenoh bridges between them come and go."""
import itertools
import os
import signal
import time
from typing import Any

from support import system
from support.case import case
from support.process import Process
from support.target import at_most

from .dds import LATCHED, Agent, connect, running_link, send, start_bridge, why
from .dds_proxies import endpoints
from .network import Link
from .stage import PORT, Stage

#: DDS has to take over from a silent Zenoh link within this many seconds, which is half of `--link-timeout`.
LONGEST_SILENCE = 5

#: When DDS takes over, it repeats no message that is older than this many seconds.
REPEATED = 1.5

UNCOUNTED_PERIOD = "the messages between the last one through Zenoh and the first one through DDS"

MISSIONS = [7, 8, 9]
HISTORY = LATCHED | {"depth": 10}


class Flow:
    """A topic from one robot to the other, on which each number is published once."""

    def __init__(self, publisher: Agent, subscriber: Agent, topic: str, qos: dict[str, Any] | None = None) -> None:
        self.stage = publisher.stage
        self.publisher = publisher
        self.subscriber = subscriber
        self.topic = topic
        self.published = 0
        #: What the subscription had counted as lost after the last handover.
        self.lost = 0
        #: The numbers that were published outside the handovers.
        self.settled: list[int] = []
        #: The numbers that were published during the current handover.
        self.in_transit: list[int] = []
        connect(publisher, subscriber, topic, qos or {})
        self.send()

    def send(self) -> None:
        """Publishes one message, which has to arrive."""
        number = self._publish()
        self.settled.append(number)
        self.stage.wait(lambda: number not in self._received() and f"message {number} of {self.topic} is missing")

    def publish_until_received(self) -> None:
        """Keeps publishing during a handover, until one of these messages has arrived."""
        before = self.published

        def missing() -> str:
            self.publish_in_transit()
            return "" if max(self._received()) > before else f"nothing arrives on {self.topic}"
        self.stage.wait(missing)

    def publish_in_transit(self) -> None:
        self.in_transit.append(self._publish())

    def follow_handover(self, to_dds: bool) -> list[str]:
        """Keeps publishing until only the new bridge carries the topic. The next message has to arrive.

        Returns the failures of the messages in transit."""
        before = self._crossed(to_dds)

        def missing() -> str:
            self.publish_until_received()
            if self._crossed(to_dds) <= before + 2:
                return f"{self.topic} does not cross {'DDS' if to_dds else 'Zenoh'}"
            peers = [self.publisher.do("matched", self.topic), self.subscriber.do("publishers_of", self.topic)]
            return "" if peers == [1, 1] else f"the two ends of {self.topic} have {peers} peers"
        self.stage.wait(missing)
        self.send()
        return self._judge_handover(to_dds)

    def has_newest(self) -> bool:
        return self.published in self._received()

    def check_outside_handovers(self) -> None:
        received = [number for number in self._received() if number in self.settled]
        self.stage.equal(received, self.settled, f"the messages of {self.topic} outside the handovers")

    def _judge_handover(self, to_dds: bool) -> list[str]:
        """Each message in transit has to arrive once, or to be reported as lost."""
        received = self._received()
        copies = [received.count(number) for number in self.in_transit]
        self.stage.say(f"copies of the messages {self.in_transit} of {self.topic}: {copies}")
        self.in_transit.clear()
        [subscription] = endpoints(self.subscriber, self.topic, "subscription", ["why", self.topic])
        counted = subscription["lost"] - self.lost
        self.lost += counted
        failures = []
        if (uncounted := copies.count(0) - counted) > 0:
            # No bridge knows how many messages were published while it took over, so it reports the period.
            if not to_dds or UNCOUNTED_PERIOD not in why(self.subscriber, self.topic):
                failures.append(f"during a handover, {uncounted} messages of {self.topic} were lost and not reported")
            if sum(count == 0 for count, _ in itertools.groupby(copies)) > 1:
                failures.append(f"during a handover, {self.topic} had more than one gap")
        if repeated := sum(count > 1 for count in copies):
            failures.append(f"during a handover, {repeated} messages of {self.topic} were repeated")
        return failures

    def _publish(self) -> int:
        self.published += 1
        self.publisher.do("publish", self.topic, self.published)
        return self.published

    def _received(self) -> list[int]:
        return self.subscriber.do("received", self.topic)[0]

    def _crossed(self, by_dds: bool) -> int:
        statuses = [status for status in self.stage.status(self.subscriber.host) if ("dds" in status) == by_dds]
        topics = [topic for status in statuses for topic in status["topics"]]
        return sum(topic["messages"] for topic in topics if topic["name"] == self.topic)


def robots_on_dds(stage: Stage) -> tuple[Agent, Agent, Link]:
    hosts = [stage.host("a"), stage.host("b")]
    link = running_link(stage, *hosts)
    for host in hosts:
        start_bridge(stage, host)
    a, b = (Agent(stage, host, host.name) for host in hosts)
    return a, b, link


@case("dds-silent-zenoh", timed=True)
def silent_zenoh(stage: Stage) -> None:
    """When only the Zenoh link goes silent, DDS takes over soon. Each message arrives once, or is counted as lost."""
    a, b, link = robots_on_dds(stage)
    pose = Flow(a, b, "/pose")
    stage.join(link)
    stage.wrong += pose.follow_handover(to_dds=False)
    # The clock starts before the last packet, so that a busy machine cannot shorten the measured time.
    start = time.monotonic()
    pose.send()
    chain = f"chain input {{ type filter hook input priority 0 ; th sport {PORT} drop ; th dport {PORT} drop ; }}"
    for host in link.ends:
        host.configure(f"nft table ip zenoh {{ {chain} ; }}")
    pose.publish_until_received()
    silence = time.monotonic() - start
    stage.target(silence, at_most(LONGEST_SILENCE), f"DDS has taken over after {silence:.1f} s")
    stage.check(UNCOUNTED_PERIOD in why(b, "/pose"), "`shoal why` does not report what a new subscription may miss")
    stage.wrong += pose.follow_handover(to_dds=True)
    pose.check_outside_handovers()


@case("dds-late-handover")
def late_handover(stage: Stage) -> None:
    """Messages are published after Zenoh has ended and before DDS takes over. Each arrives, or is reported as lost.

    The publisher of /pose publishes two messages in that time, and each other publisher one.
    """
    while not hand_over_late(stage):
        stage.say("the machine has delayed the takeover beyond the time that DDS repeats, so the scene starts again")
        stage.close()


def hand_over_late(stage: Stage) -> bool:
    """Returns whether DDS has taken over while it had to repeat the messages. That does not depend on what arrives."""
    def sending_bridge() -> dict[str, Any]:
        return next(status for status in stage.status(a.host) if "dds" in status)

    def sent_on_dds() -> int:
        return sum(topic["messages"] for topic in sending_bridge()["topics"])

    def overlap() -> str:
        before = sent_on_dds()
        for flow in flows:
            flow.send()
        arrival = time.time()
        stage.wait(lambda: sending_bridge()["time"] <= arrival and "the DDS bridge has written no new status")
        return "DDS still carries the topics too" if sent_on_dds() > before else ""

    a, b, link = robots_on_dds(stage)
    pose = Flow(a, b, "/pose")
    flows = [Flow(a, b, "/goal"), Flow(a, b, "/order", {"keep_all": True}), pose]
    bridges = stage.join(link)
    for flow in flows:
        stage.wrong += flow.follow_handover(to_dds=False)
    stage.wait(overlap)
    worker = sending_bridge()["worker_pid"]
    os.kill(worker, signal.SIGSTOP)
    system.wait_for_state(worker, "T")
    stage.kill_bridge(bridges[1])
    for flow in flows:
        a.expect(0, "matched", flow.topic)
    start = time.monotonic()
    for flow in [*flows, pose]:
        flow.publish_in_transit()
    os.kill(worker, signal.SIGCONT)
    for flow in flows:
        a.expect(1, "matched", flow.topic)
    if time.monotonic() - start >= REPEATED:
        return False
    stage.wait(lambda: [f"DDS has not repeated {flow.topic}" for flow in flows if not flow.has_newest()])
    for flow in flows:
        stage.wrong += flow.follow_handover(to_dds=True)
    return True


@case("dds-handover")
def handover(stage: Stage) -> None:
    """A filtered Zenoh link takes nothing from DDS, and DDS takes over from a stopped and from a killed Zenoh bridge.

    Each message arrives once, also a latched history. A message in transit may be counted as lost instead.
    """
    a, b, link = robots_on_dds(stage)
    numbers = itertools.count(1)
    a.do("serve", "/double")
    flows = [Flow(a, b, "/pose"), Flow(a, b, "/battery"), Flow(a, b, "/order", {"keep_all": True})]
    pose, *allowed = flows
    connect(a, b, "/mission", HISTORY)
    for mission in MISSIONS:
        send(a, b, "/mission", mission)

    def check_handover(moving: list[Flow], to_dds: bool) -> None:
        for flow in moving:
            stage.wrong += flow.follow_handover(to_dds)
        # Both bridges show an endpoint for a moment, so each try has its own number.
        stage.wait(lambda: not b.do("call", "/double", next(numbers), 2) and "/double does not answer")
        b.expect(1, "publishers_of", "/mission")

    def stop(bridge: Process) -> None:
        bridge.terminate()
        stage.bridges.remove(bridge)
        bridge.finish()

    # The patience outlasts the scene, so DDS has to take over without it.
    patience = ["--patience", "3600"]
    filtered = stage.join(link, [*patience, *(f"--allow={flow.topic}" for flow in allowed)])
    check_handover(allowed, to_dds=False)
    pose.send()
    for bridge in filtered:
        stop(bridge)
    for ending, end in ((0, stop), (1, stage.kill_bridge)):
        bridges = stage.join(link, patience)
        check_handover(flows, to_dds=False)
        end(bridges[ending])
        check_handover(flows, to_dds=True)
        stop(bridges[1 - ending])
    b.do("subscribe", "/mission", HISTORY)
    b.until(lambda received: MISSIONS[-1] in received[1], "received", "/mission")
    pose.send()
    stage.equal(b.do("received", "/mission"), [MISSIONS] * 2, "the missions of an early and a late subscription")
    for flow in flows:
        flow.check_outside_handovers()
    stage.note("a filtered link takes nothing away; DDS takes over from a stopped and a killed bridge; one history")

"""Two robots talk through their DDS bridges, while Zenoh bridges between them come and go."""
import itertools

from support.case import case
from support.process import Process

from .dds import LATCHED, Agent, connect, repeat_until_received, running_link, send, start_bridge
from .stage import Stage


@case("dds-handover")
def handover(stage: Stage) -> None:
    """A filtered Zenoh link takes nothing from DDS, and DDS takes over from a stopped and from a killed Zenoh bridge.

    A latched message arrives once.
    """
    hosts = [stage.host("a"), stage.host("b")]
    link = running_link(stage, *hosts)
    for host in hosts:
        start_bridge(stage, host)
    a, b = (Agent(stage, host, host.name) for host in hosts)
    numbers = itertools.count(1)
    a.do("serve", "/double")
    for topic, qos in (("/pose", {}), ("/battery", {}), ("/mission", LATCHED)):
        connect(a, b, topic, qos)
    send(a, b, "/mission", 7)

    def crossed(is_dds: bool) -> int:
        statuses = [status for status in stage.status(hosts[1]) if ("dds" in status) == is_dds]
        return sum(topic["messages"] for status in statuses for topic in status["topics"] if topic["name"] == "/pose")

    def check_carried(by_dds: bool) -> None:
        before = crossed(by_dds)

        def missing() -> str:
            a.do("publish", "/pose", next(numbers))
            return "" if crossed(by_dds) > before + 2 else f"/pose does not cross {'DDS' if by_dds else 'Zenoh'}"
        stage.wait(missing)
        for topic in ("/pose", "/battery"):
            repeat_until_received(a, b, topic, next(numbers))
        # Both bridges show an endpoint for a moment, so each try has its own number.
        stage.wait(lambda: not b.do("call", "/double", next(numbers), 2) and "/double does not answer")
        b.expect(1, "publishers_of", "/mission")

    def stop(bridge: Process) -> None:
        bridge.terminate()
        stage.bridges.remove(bridge)
        bridge.finish()

    # The patience outlasts the scene, so DDS has to take over without it.
    patience = ["--patience", "3600"]
    filtered = stage.join(link, [*patience, "--allow", "/battery"])
    stage.wait(lambda: not all(status["remote_nodes"] for status in stage.status(hosts[1])) and "Zenoh shows no node")
    check_carried(by_dds=True)
    for bridge in filtered:
        stop(bridge)
    for ending, end in ((0, stop), (1, stage.kill_bridge)):
        bridges = stage.join(link, patience)
        check_carried(by_dds=False)
        end(bridges[ending])
        check_carried(by_dds=True)
        stop(bridges[1 - ending])
    b.do("subscribe", "/mission", LATCHED)
    b.until(lambda received: bool(received[1]), "received", "/mission")
    send(a, b, "/pose", next(numbers))
    stage.equal(b.do("received", "/mission"), [[7], [7]], "the missions of an early and a late subscription")
    stage.note("a filtered link takes nothing away; DDS takes over from a stopped and a killed bridge; one history")

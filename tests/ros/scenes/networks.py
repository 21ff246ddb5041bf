"""Both bridges on random networks, each compared with plain Fast DDS on an equal network at the same time."""
import math
import time
from collections.abc import Callable, Sequence

from support.case import ALONE, case
from support.expected_failures import EXPECTED_FAILURES
from support.target import at_most

from .dds import DOMAIN
from .random_networks import network as events
from .random_networks.delivery import Delivery
from .random_networks.facts import false_reports
from .random_networks.network import Network, Stream
from .random_networks.record import Record
from .random_networks.setup import CONTROL, DDS_BRIDGE, ZENOH_BRIDGE, Setup
from .router import Conditions
from .stage import Stage

#: For how long each network is measured, when `shoal why` is asked, and how long the last messages may take.
SECONDS = 12
QUESTION = 10
LAST_MESSAGES = 1.5

BRIDGES = {"dds": DDS_BRIDGE, "zenoh": ZENOH_BRIDGE}

#: A bridge may miss a goal in one of so many networks.
NETWORKS_PER_MISS = 10

#: While this fault is listed, the Zenoh bridge may miss a goal in the share of networks that it is known for.
KNOWN_FAULT = "the Zenoh bridge is worse than Fast DDS in more than a tenth of the networks"
KNOWN_SHARE = 0.25

Step = tuple[float, Callable[[Setup], None]]


def steps(network: Network) -> list[Step]:
    """What happens to each setup, and in which second."""
    def change_to(conditions: Conditions) -> Callable[[Setup], None]:
        return lambda setup: setup.set_conditions(conditions)

    usual = network.conditions
    down = usual._replace(loss=1)
    by_event: dict[str, list[Step]] = {
        events.NOTHING: [],
        events.SHORT_DROPOUT: [(3, change_to(down)), (4, change_to(usual))],
        events.LONG_DROPOUT: [(3, change_to(down)), (6, change_to(usual))],
        events.LONGER_ROUTE: [(3, change_to(usual._replace(round_trip=usual.round_trip + 0.1)))],
        events.PULLED_CABLE: [(3, Setup.pull_cable)],
        events.REBOOT: [(2, Setup.switch_off), (4, Setup.boot), (6, Setup.launch)],
        events.KILLED_VIEWER: [(3, lambda setup: setup.viewers[-1].kill())],
    }
    return [*by_event[network.event], (QUESTION, Setup.ask_why)]


def measure(stage: Stage, network: Network, bridges: Sequence[str]) -> dict[str, Record]:
    def sleep_until(second: float) -> None:
        time.sleep(max(0, begin + second - time.monotonic()))

    setups = [Setup(stage, kind, network) for kind in (CONTROL, *bridges)]
    for setup in setups:
        setup.begin()
    for setup in setups:
        setup.wait_for_messages()
    for setup in setups:
        setup.impair()
    for setup in setups:
        setup.robot.count_sent_bytes()
    begin = time.monotonic()
    for second, step in steps(network):
        sleep_until(second)
        for setup in setups:
            step(setup)
    sleep_until(SECONDS)
    sent_bytes = [setup.robot.sent_bytes() for setup in setups]
    for setup in setups:
        setup.stop_sending()
    time.sleep(LAST_MESSAGES)
    now = time.time()
    records = {setup.kind: setup.record(begin, begin + SECONDS, sent, now) for setup, sent in zip(setups, sent_bytes)}
    stage.stop_bridges()
    stage.close()
    return records


@case("lossy-network", cores=0.5)
def lossy_network(stage: Stage) -> None:
    """A camera that needs a quarter of a link with 2 % loss and a round trip of 60 ms, through the Zenoh bridge."""
    stage.options.rmw = stage.options.dds_rmw
    stage.domain = DOMAIN
    network = Network(Conditions(20, 250_000, 0.06, 0.02), camera=Stream("image", 20_000, 30, 1, False),
                      commands=Stream("cmd_vel", 48, 20, 1, True), viewers=(False,))
    records = measure(stage, network, [ZENOH_BRIDGE])
    own, control = Delivery.of(records[ZENOH_BRIDGE]), Delivery.of(records[CONTROL])
    figures = f"Zenoh bridge: {own.remote_images} images, and {control.remote_images} with {CONTROL}"
    stage.check("images" not in own.misses(control), figures)
    stage.note(figures)
    stage.wrong = EXPECTED_FAILURES.judge("hosts lossy-network", stage.wrong)


@case("networks", cores=ALONE)
def random_networks(stage: Stage) -> None:
    """Teleoperation with a camera on random networks: random_networks/network.py lists what they have.

    A bridge has to reach the goals of random_networks/delivery.py in nine of ten networks. No report may be false.
    """
    options = stage.options
    options.rmw = options.dds_rmw
    stage.domain = DOMAIN
    numbers = options.network_numbers or range(options.first_network, options.first_network + options.networks)
    bridges = [name for word, name in BRIDGES.items() if options.only_bridge in (None, word)]
    missed: dict[str, list[int]] = {bridge: [] for bridge in bridges}
    for number in numbers:
        network = Network.draw(number)
        stage.say(f"{number}: {network}")
        records = measure(stage, network, bridges)
        control = Delivery.of(records[CONTROL])
        stage.say(f"{number}: {CONTROL}: {control}")
        for bridge in bridges:
            own = Delivery.of(records[bridge])
            stage.say(f"{number}: {bridge}: {own}" + "".join(f", MISSED {name}" for name in own.misses(control)))
            if own.misses(control):
                missed[bridge].append(number)
            for report in dict.fromkeys(false_reports(network, records[bridge])):
                stage.check(False, f"{number}: {bridge}: {report}")
    for bridge, misses in missed.items():
        limit = math.ceil(len(numbers) / NETWORKS_PER_MISS)
        if len(misses) > limit and bridge == ZENOH_BRIDGE and EXPECTED_FAILURES.excuse(KNOWN_FAULT):
            limit = math.ceil(KNOWN_SHARE * len(numbers))
        figure = f"{bridge}: worse than {CONTROL} in {len(misses)} of {len(numbers)} networks {misses}"
        stage.report_target(len(misses), at_most(0, limit), figure)

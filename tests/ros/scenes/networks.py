"""Both bridges on random networks, each compared with plain Fast DDS on an equal network at the same time."""
import collections
import math
import time
from collections.abc import Callable, Sequence

from support.case import ALONE, case
from support.target import at_least, at_most

from .dds import DOMAIN, Agent, connect, send
from .keep_all import flood_both_ways
from .random_networks import network as events
from .random_networks.delivery import EXTRA_GAP, IMAGES_FACTOR, Delivery, broken_promises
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

#: The seconds that the Zenoh bridge needs to notice a silent link, and to connect through another one.
FAILOVER_GAP = 1.5

#: The images of the Zenoh bridge in `lossy-network`, compared with those of Fast DDS. Runs have 0.25 to 0.33.
LOSSY_IMAGES = at_least(IMAGES_FACTOR, limit=0.2)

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
    if network.has_only_cable:
        for setup in setups[1:]:
            flood_both_ways(stage, setup.robot, setup.laptop, setup.link)
    stage.stop_bridges()
    stage.close()
    return records


@case("lossy-network", cores=ALONE)
def lossy_network(stage: Stage) -> None:
    """A camera that needs a quarter of a link with 2 % loss and a round trip of 60 ms, through the Zenoh bridge."""
    stage.options.rmw = stage.options.dds_rmw
    stage.domain = DOMAIN
    network = Network(Conditions(20, 250_000, 0.06, 0.02), camera=Stream("image", 20_000, 30, 1, False),
                      commands=Stream("cmd_vel", 48, 20, 1, True), viewers=(False,))
    records = measure(stage, network, [ZENOH_BRIDGE])
    own, control = Delivery.of(records[ZENOH_BRIDGE]), Delivery.of(records[CONTROL])
    figures = f"Zenoh bridge: {own.remote_images} images, and {control.remote_images} with {CONTROL}"
    stage.report_target(own.remote_images / control.remote_images, LOSSY_IMAGES, figures)


@case("pulled-cable", timed=True)
def pulled_cable(stage: Stage) -> None:
    """Two links join two Zenoh bridges, and the one in use is pulled. Fast DDS sends on both, and has no pause."""
    robot, laptop = stage.host("robot"), stage.host("laptop")
    links = {stage.address(link, robot): link for link in (stage.link(robot, laptop) for _ in range(2))}
    stage.bridge(robot, flags=[f"--listen={address}" for address in links])
    stage.bridge(laptop, flags=[f"--connect={address}" for address in links])
    base, teleop = Agent(stage, robot, "base"), Agent(stage, laptop, "teleop")
    connect(teleop, base, "/cmd_vel", {})
    send(teleop, base, "/cmd_vel", 1)
    stage.wait_for_links(laptop, [1])
    used = links[stage.status(laptop)[0]["links"][0]["address"].rpartition("/")[2]]
    start = time.monotonic()
    send(teleop, base, "/cmd_vel", 2)
    for host in used.ends:
        host.configure(f"ip link set dev {used.device} down")
    send(teleop, base, "/cmd_vel", 3)
    gap = time.monotonic() - start
    stage.report_target(gap, at_most(EXTRA_GAP, limit=FAILOVER_GAP), f"commands have paused for {gap:.2f} s")


def is_explained(network: Network, own: Delivery, control: Delivery, goal: str) -> bool:
    """Whether a goal that the Zenoh bridge has missed does not count towards its limit."""
    if goal == "images":
        # TCP has to slow down at each loss, also if a download causes it (RFC 5681).
        has_losses = network.is_too_lossy_for_tcp or network.has_download
        return has_losses and own.remote_images >= LOSSY_IMAGES.limit * control.remote_images
    if goal == "gap" and network.event == events.PULLED_CABLE:
        # Like the stock rmw_zenohd, the bridge uses one link at a time.
        return own.gap <= FAILOVER_GAP
    # Like the stock rmw_zenohd, the bridge connects only to the addresses that it is given, and the second path is not
    # among them. So only DDS avoids a dropout.
    dropout = {events.SHORT_DROPOUT: 1, events.LONG_DROPOUT: 3}.get(network.event)
    return goal == "gap" and network.has_second_path and dropout is not None and own.gap <= dropout + FAILOVER_GAP


def worse_bridges(stage: Stage, number: int, bridges: Sequence[str]) -> set[str]:
    """The bridges that miss one goal in most of three runs of a network. The reports have to be true in each run."""
    network = Network.draw(number)
    stage.say(f"{number}: {network}")
    misses: collections.Counter[tuple[str, str]] = collections.Counter()
    for run in range(3):
        if run == 2 and 1 not in misses.values():
            # Two runs agree, so a third cannot change the result.
            break
        records = measure(stage, network, bridges)
        control = Delivery.of(records[CONTROL])
        stage.say(f"{number}: {CONTROL}: {control}")
        for bridge in bridges:
            own = Delivery.of(records[bridge])
            goals = own.misses(control)
            stage.say(f"{number}: {bridge}: {own}" + "".join(f", MISSED {goal}" for goal in goals))
            if bridge == ZENOH_BRIDGE:
                goals = [goal for goal in goals if not is_explained(network, own, control, goal)]
            misses.update((bridge, goal) for goal in goals)
            broken = broken_promises(records[bridge], network.has_udp_limit and bridge == ZENOH_BRIDGE)
            for report in dict.fromkeys([*false_reports(network, records[bridge]), *broken]):
                stage.check(False, f"{number}: {bridge}: {report}")
    return {bridge for (bridge, _), count in misses.items() if count >= 2}


@case("networks", cores=ALONE)
def random_networks(stage: Stage) -> None:
    """Teleoperation with a camera on random networks: random_networks/network.py lists what they have.

    A bridge has to reach the goals of random_networks/delivery.py in nine of ten networks. No report may be false,
    and reliable KEEP_ALL may lose nothing.
    """
    options = stage.options
    options.rmw = options.dds_rmw
    stage.domain = DOMAIN
    numbers = options.network_numbers or range(options.first_network, options.first_network + options.networks)
    bridges = [name for word, name in BRIDGES.items() if options.only_bridge in (None, word)]
    missed: dict[str, list[int]] = {bridge: [] for bridge in bridges}
    for number in numbers:
        for bridge in worse_bridges(stage, number, bridges):
            missed[bridge].append(number)
    limit = math.ceil(len(numbers) / NETWORKS_PER_MISS)
    for bridge, misses in missed.items():
        figure = f"{bridge}: worse than {CONTROL} without a known reason in {len(misses)} of {len(numbers)} {misses}"
        stage.report_target(len(misses), at_most(0, limit), figure)

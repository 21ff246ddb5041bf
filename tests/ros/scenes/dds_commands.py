"""Commands cross `shoal bridge --dds` as they would between two DDS nodes, whatever else happens on the robot."""
import itertools
from pathlib import Path

from support.case import case

from .dds import LATCHED, Agent, connect, robot_and_laptop, running_link, send, start_bridge
from .network import Host, Link
from .stage import Stage

#: At 1 Mbit/s, an image of this size needs more than a minute.
IMAGE = 10_000_000

FIXED_GUID = """<profiles xmlns="http://www.eprosima.com/XMLSchemas/fastRTPS_Profiles">
<participant profile_name="device" is_default_profile="true">
<rtps><prefix>01.0f.01.02.03.04.05.06.07.08.09.0a</prefix></rtps></participant></profiles>"""


@case("dds-commands")
def commands(stage: Stage) -> None:
    """A volatile subscription gets no old latched message across two restarts of the bridge, and no older backlog.

    A new address works next to a peer, and a device with fixed GUIDs is heard after its restart. The requests of
    clients that leave at once arrive, and none is executed twice. Commands arrive while an image of the same node fills
    a link of 1 Mbit/s.
    """
    robot, base_host, _ = robot_and_laptop(stage)
    local, base = Agent(stage, robot, "robot"), Agent(stage, base_host, "base")
    check_old_command(local, base)
    # The robot gets this link while the bridge has a peer.
    laptop_host = stage.host("laptop", foreign=True)
    radio = running_link(stage, robot, laptop_host)
    laptop = Agent(stage, laptop_host, "laptop")
    connect(local, laptop, "/state", {})
    send(local, laptop, "/state", 1)
    check_backlog(local, base, laptop)
    check_restarted_device(local, base_host)
    check_call_and_leave(local, base)
    check_call_and_leave(base, local)
    check_camera(local, base, laptop, radio)
    stage.note("no old command, a new address, a restarted device, clients that leave, commands next to a camera")


def check_old_command(local: Agent, base: Agent) -> None:
    """A volatile subscription gets no latched message that is older than the bridge, even next to a latched one."""
    stage, viewer = local.stage, Agent(local.stage, base.host, "viewer")
    local.do("advertise", "/arm", LATCHED)
    base.do("subscribe", "/arm", {})
    for run in (1, 2, 3):
        local.do("publish", "/arm", -run)
        bridge = start_bridge(stage, local.host, ["--topic", "/queued,rate=5,congestion=block"])
        if run == 1:
            local.expect(1, "matched", "/arm")
            viewer.do("subscribe", "/arm", LATCHED)
        viewer.until(lambda got: -run in got[0], "received", "/arm")
        local.expect(2, "matched", "/arm")
        local.do("publish", "/arm", run)
        base.until(lambda got: run in got[0], "received", "/arm")
        if run < 3:
            bridge.terminate()
            stage.bridges.remove(bridge)
            bridge.finish()
    got = base.do("received", "/arm")
    stage.check(got == [[1, 2, 3]], f"the volatile subscription has received {got}")
    log = bridge.errors()
    stage.check("the previous bridge has ended about" in log, "the bridge has not logged for how long none has run")
    viewer.program.finish()


def check_backlog(local: Agent, base: Agent, laptop: Agent) -> None:
    """Messages that wait for a rate limit reach the subscriptions of their time, and no later one."""
    local.do("advertise", "/queued", {})
    for reliable in (True, False):
        base.do("subscribe", "/queued", {"reliable": reliable})

    def have_all(received: list[list[int]]) -> bool:
        return all(got[-1:] == [20] for got in received)
    local.expect(2, "matched", "/queued")
    local.do("publish", "/queued", *range(20))
    base.until(lambda received: all(len(got) > 1 for got in received), "received", "/queued")
    for agent, reliable in itertools.product((base, laptop), (True, False)):
        agent.do("subscribe", "/queued", {"reliable": reliable})
    local.expect(6, "matched", "/queued")
    local.do("publish", "/queued", 20)
    for agent in (base, laptop):
        agent.until(have_all, "received", "/queued")
    got = base.do("received", "/queued") + laptop.do("received", "/queued")
    # A best-effort subscription may miss the first messages of a publisher.
    expected = [list(range(21)), list(range(got[1][0], 21))] + 4 * [[20]]
    local.stage.check(got == expected, f"two old and four new subscriptions have received {got}")


def check_restarted_device(local: Agent, host: Host) -> None:
    """Each run of a device arrives once, although its writers have the same GUIDs each time."""
    profile = Path(local.stage.options.logs, "device.xml")
    profile.write_text(FIXED_GUID)
    topics = {"/odom": {}, "/mode": LATCHED | {"depth": 10}}
    for topic, qos in topics.items():
        local.do("subscribe", topic, qos)
    for run in (10, 20):
        device = Agent(local.stage, host, "device", {"FASTRTPS_DEFAULT_PROFILES_FILE": str(profile)})
        for topic, qos in topics.items():
            device.do("advertise", topic, qos)
            device.expect(1, "matched", topic)
            send(device, local, topic, run, run + 1)
        device.program.finish()
        local.until(lambda nodes: "/device" not in nodes, "nodes")


def check_call_and_leave(client: Agent, server: Agent) -> None:
    """A request is executed once, although its client exists only for sending it."""
    name = f"/{server.name}/stop"
    server.do("serve", name)
    client.expect(1, "servers", name)
    numbers = itertools.count()

    def is_served(served: list[int]) -> bool:
        # DDS itself loses such a request if the server has not matched the client yet.
        client.do("call_and_leave", name, next(numbers))
        return bool(served)
    server.until(is_served, "served")
    served = server.do("served")
    client.stage.check(len(served) == len(set(served)), f"{server.name} has served {served}")


def check_camera(local: Agent, base: Agent, laptop: Agent, radio: Link) -> None:
    """While one image fills the radio, all commands of the same node arrive: over the cable, and over the radio."""
    laptop.do("watch", "/image", {"reliable": False})

    def has_image(got: list[list[int]]) -> bool:
        local.do("publish_bytes", "/image", 100)
        return bool(got[0])
    laptop.until(has_image, "received", "/image")
    connect(local, base, "/cmd_vel", {})
    send(local, base, "/cmd_vel", 0)
    # The queue is longer than a socket's buffer, so the link drops nothing, and a sender would block.
    local.host.configure(f"tc qdisc add dev {radio.device} root tbf rate 1mbit burst 16k limit 2m")
    before = radio.carried()
    for _ in range(10):
        local.do("publish_bytes", "/image", IMAGE)
    local.stage.wait(lambda: radio.carried() - before < 200_000 and "the image is not on its way")
    for number in range(2, 12):
        send(local, base, "/cmd_vel", number)
        send(local, laptop, "/state", number)
    carried = radio.carried() - before
    local.stage.check(carried < IMAGE, f"ten commands have waited for {carried} bytes of images")

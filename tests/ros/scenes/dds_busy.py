"""A laptop on DDS that has other work to do."""
import signal
import time

from support.case import ALONE, case
from support.process import Process
from support.target import at_least

from .dds import robot_and_laptop, running_link, start_bridge
from .network import Host
from .random_networks.network import Stream
from .random_networks.setup import Node
from .stage import Stage

CAMERA = Stream("image", size=921_600, rate=15, depth=1, is_reliable=True)

SECONDS = 10

#: For how many seconds other programs have the viewer's CPU, and for how many the viewer has it.
TURNS = [(signal.SIGSTOP, 0.003), (signal.SIGCONT, 0.009)]

#: The images through the bridge, as a multiple of those from plain DDS.
IMAGES_GOAL = 0.93


@case("dds-busy-viewer", cores=ALONE)
def busy_viewer(stage: Stage) -> None:
    """A camera of depth 1 on a gigabit cable. The viewer's socket overflows whenever the viewer is off the CPU."""
    robot, laptop, link = robot_and_laptop(stage)
    link.limit(1000, "latency 50ms")
    start_bridge(stage, robot)
    native = stage.host("one", foreign=True), stage.host("other", foreign=True)
    running_link(stage, *native).limit(1000, "latency 50ms")
    own = count_images(stage, robot, laptop)
    other = count_images(stage, *native)
    stage.check(other > 0, "no image has arrived from plain DDS")
    stage.report_target(own / other, at_least(IMAGES_GOAL), f"{own} images through the bridge, {other} from plain DDS")


def count_images(stage: Stage, robot: Host, laptop: Host) -> int:
    camera = Node(stage, robot, "camera", [CAMERA], [])
    viewer = Node(stage, laptop, "viewer", [], [CAMERA])
    for node in (camera, viewer):
        node.boot()
        node.launch()
    viewer.process.ask("wait")
    begin = time.monotonic()
    interrupt_often(viewer.process, begin + SECONDS)
    camera.kill()
    viewer.kill()
    return sum(begin <= sent < begin + SECONDS for sent, _ in viewer.readers()[0].arrivals)


def interrupt_often(process: Process, end: float) -> None:
    while time.monotonic() < end:
        for number, seconds in TURNS:
            process.signal(number)
            time.sleep(seconds)

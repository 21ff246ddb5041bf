"""A DDS node on the computer of the bridge."""
import copy
import time
from pathlib import Path

from support.case import case

from .dds import Agent, robot_and_laptop, start_bridge
from .stage import Stage

#: Five times a socket's default buffer.
IMAGE = 1 << 20

IMAGES = 5

#: For how many seconds the bridge waits for room in the viewer's receive buffer.
LONGEST_WAIT = 1


@case("dds-local-viewer")
def local_viewer(stage: Stage) -> None:
    """A viewer that is off the CPU when a best-effort image is published gets that image. The bridge waits for it for
    a second, so the viewer continues as soon as its receive buffer has filled. A round in which that took longer
    does not count."""
    def unread_bytes() -> int:
        sockets = Path(f"/proc/{viewer.program.pid}/net/udp").read_text().splitlines()[1:]
        return max(int(socket.split()[4].split(":")[1], 16) for socket in sockets)

    robot, _, _ = robot_and_laptop(stage)
    start_bridge(stage, robot)
    robot_on_dds = copy.copy(robot)
    robot_on_dds.foreign = True
    camera, viewer = Agent(stage, robot, "camera"), Agent(stage, robot_on_dds, "viewer")
    viewer.do("watch", "/image", {"reliable": False})

    def has_short_message(received: list[list[int]]) -> bool:
        camera.do("publish_bytes", "/image", 100 + attempt)
        return 100 + attempt in received[0]

    attempt = judged = 0
    while judged < IMAGES:
        attempt += 1
        viewer.until(has_short_message, "received", "/image")
        viewer.program.stop()
        start = time.monotonic()
        camera.do("publish_bytes", "/image", IMAGE + attempt)
        stage.wait(lambda: unread_bytes() < IMAGE / 10 and "the bridge has not begun to send the image")
        viewer.program.resume()
        if time.monotonic() - start < LONGEST_WAIT:
            viewer.until(lambda received: IMAGE + attempt in received[0], "received", "/image")
            judged += 1

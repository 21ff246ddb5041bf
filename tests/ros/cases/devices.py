"""Buffers on a device travel as descriptors, and every other reader gets their bytes."""
import json
from pathlib import Path
from typing import Any

from rclpy.qos import HistoryPolicy, QoSProfile
from support import device, ros, shoal, system
from support.case import Trial, case
from support.device_nodes import TOPIC, Camera, Relay, Remote, Viewer

from .waiting import package, plugin_only


def start(t: Trial, qos: Any = 10, copies: int = 0) -> tuple[Remote, Remote]:
    """A camera, and a viewer that has imported its first frame."""
    plugin_only()
    device.build(t.work)
    camera = Remote(t, Camera, "camera", qos=qos)
    viewer = Remote(t, Viewer, "viewer", qos=qos)
    t.equal((camera("send", 1), viewer("take")), (copies, ([1], 1)), "copies, and the first frame")
    return camera, viewer


def why() -> dict[str, Any]:
    """What `shoal why` reports of each node."""
    return {end["node"].lstrip("/"): end for end in json.loads(shoal.run("why", "--json", TOPIC))["endpoints"]}


def check_loss(t: Trial, count: int, reason: str) -> None:
    viewer = why()["viewer"]
    t.equal(viewer["lost"], count, "lost frames")
    t.check(reason in viewer["device_buffers"]["last_loss"], f"the reason is not '{reason}': {viewer}")
    t.equal(viewer["lost_because"], ["device"], "the cause of the loss")
    findings = json.loads(shoal.run("why", "--json", TOPIC))["findings"]
    t.check(any(reason in finding["what"] for finding in findings), f"no finding has the reason: {findings}")


@case()
def the_depth_holds_for_buffers_on_a_device_and_read_ones_are_released(t: Trial) -> None:
    camera, viewer = start(t)
    t.equal((camera("send", *range(2, 22)), camera("count", "blocks")), (0, 11), "copied and kept frames")
    t.equal(viewer("take"), (list(range(12, 22)), 10), "a viewer that is ten frames behind")
    t.equal((camera("send", 22), camera("count", "blocks")), (0, 1), "copied and kept frames after the take")
    camera("close")
    t.equal(viewer("take"), ([22], 1), "the last frame of a destroyed publisher")


@case()
def a_slow_or_killed_subscriber_holds_a_bounded_number_of_buffers_on_a_device(t: Trial) -> None:
    camera, viewer = start(t, qos=100)
    t.equal((camera("send", *range(2, 69)), camera("count", "blocks")), (3, 64), "copied and kept frames")
    t.equal(viewer("take"), (list(range(2, 69)), 64), "a viewer that is further behind than the device has room for")
    t.equal(camera("send", 69, 70), 0, "copied frames after the viewer has caught up")
    viewer.process.kill()
    t.check(camera("has_viewers", 0), "the killed viewer stays in the graph")
    t.equal((camera("send", 71), camera("count", "blocks")), (0, 0), "copied and kept frames without a viewer")


@case()
def a_buffer_on_a_device_that_is_reused_during_its_import_is_not_delivered(t: Trial) -> None:
    camera, viewer = start(t)
    camera("send", 2)
    viewer("set", "stops_in_open")
    viewer.process.tell(["take"])
    system.wait_for_state(viewer.process.pid, "T")
    camera("send", *range(3, 14))
    viewer.process.resume()
    t.equal(viewer.process.expect(), (list(range(4, 14)), 10), "the frames of the viewer")
    t.equal(why()["viewer"]["lost"], 0, "lost frames, since the depth has replaced that frame")


@case()
def readers_that_need_bytes_cost_one_copy_and_the_others_stay_on_the_device(t: Trial) -> None:
    camera, viewer = start(t)
    camera("set", "stops_in_describe")
    camera.process.tell(["send", 2])
    system.wait_for_state(camera.process.pid, "T")
    others = [Remote(t, Viewer, "plain", accepted="cpu"), Remote(t, Viewer, "apart", device="second"),
              Remote(t, Viewer, "complete", qos=QoSProfile(history=HistoryPolicy.KEEP_ALL)),
              Remote(t, Viewer, "broken")]
    others[-1]("set", "fails")
    camera.process.resume()
    t.equal((camera.process.expect(), camera("send", 3)), (1, 1), "copies while and after the readers join")
    t.equal([other("take") for other in others], [([2, 3], 0)] * 4, "the readers that joined during a publish")
    t.equal((camera("send", 4), others[0]("take_serialized")), (1, 4), "copies, and the serialized frame")
    t.equal(viewer("take"), ([2, 3, 4], 3), "the viewer")
    routes = {node: end["device_buffers"] for node, end in why().items()}
    t.equal(routes["viewer"]["route"], "descriptors", "the route of the viewer")
    reasons = {"camera": "a subscription", "plain": "accepts no", "apart": "cannot reach", "complete": "KEEP_ALL",
               "broken": "is broken"}
    for node, words in reasons.items():
        t.check(words in routes[node]["reason"], f"the reason of {node} lacks '{words}': {routes[node]}")
    for other in others:
        other.process.leave()
    t.equal((camera("send", 5), viewer("take_serialized")), (0, 5), "a serialized take of descriptors")
    t.equal((camera("send", 6), viewer("take_serialized")), (1, 6), "the next serialized take")


@case()
def buffers_on_a_device_are_released_when_the_publisher_changes_to_the_cpu(t: Trial) -> None:
    camera, viewer = start(t, qos=2)
    camera("send", 2, 3)
    camera("send_from_cpu", 4)
    camera("send_from_cpu", 5)
    t.equal((camera("count", "blocks"), viewer("take")), (1, ([4, 5], 0)), "kept frames, and a viewer that is behind")
    camera("send_from_cpu", 6)
    t.equal(camera("count", "blocks"), 0, "kept frames after one more than the depth")


@case()
def a_subscription_gets_no_copies_while_its_device_starts(t: Trial) -> None:
    camera, viewer = start(t)
    viewer("set", "stops_in_created")
    viewer.process.tell(["subscribe", 10])
    system.wait_for_state(viewer.process.pid, "T")
    camera("send", 2)
    viewer.process.resume()
    viewer.process.expect()
    camera("send", 3)
    t.equal(viewer("take"), ([3], 1), "the first frames of the new subscription")


@case()
def only_a_new_subscription_in_other_surroundings_costs_a_copy_from_the_device(t: Trial) -> None:
    camera, _ = start(t)
    near = Remote(t, Viewer, "near")
    t.equal((camera("send", 2), near("take")), (0, ([2], 1)), "copies, and a viewer beside the camera")
    apart = Remote(t, Viewer, "apart", visible_devices="1")
    t.equal((camera("send", 3), apart("take"), camera("send", 4)), (1, ([3], 1), 0), "copies until the first import")
    broken = Remote(t, Viewer, "broken", visible_devices="1")
    broken("set", "fails")
    t.equal((camera("send", 5), broken("take")), (1, ([5], 0)), "copies, and a viewer whose first import fails")


@case()
def a_failed_first_import_from_the_device_is_a_counted_loss_and_copies_follow(t: Trial) -> None:
    plugin_only()
    device.build(t.work)
    camera, viewer = Remote(t, Camera, "camera"), Remote(t, Viewer, "viewer")
    viewer("set", "fails")
    t.equal((camera("send", 1), viewer("take")), (0, ([], 0)), "copies, and the first frame")
    t.equal((camera("send", 2), viewer("take")), (1, ([2], 0)), "copies, and the second frame")
    check_loss(t, 1, "is broken")


@case()
def buffers_that_cannot_be_copied_from_their_device_arrive_as_descriptors(t: Trial) -> None:
    camera, viewer = start(t)
    camera("set", "fails_to_copy")
    late = Remote(t, Viewer, "late", visible_devices="1")
    camera("send", 2)
    t.equal([viewer("take"), late("take")], [([2], 1)] * 2, "a viewer that has imported before, and a new one")


@case()
def a_content_filter_is_set_and_removed_while_buffers_on_a_device_are_unread(t: Trial) -> None:
    plugin_only()
    package()
    camera, viewer = start(t)
    camera("send", 2, 3, 4)
    viewer("reject", 3)
    t.equal((camera("send", 3, 5), viewer("take")[0]), (2, [2, 4, 5]), "copies, and the frames that pass")
    camera("send", 6, 7)
    t.equal(viewer("take_serialized"), 6, "the first of two frames that have passed")
    viewer("reject", None)
    t.equal((camera("send", 3), viewer("take")), (0, ([7, 3], 1)), "copies, and the frames without the filter")
    t.equal(why()["viewer"]["lost"], 0, "lost frames")


@case()
def a_late_joiner_gets_the_bytes_of_latched_buffers_on_a_device(t: Trial) -> None:
    camera, viewer = start(t, qos=ros.latched(2), copies=1)
    t.equal((camera("send", 2, 3), viewer("take")), (2, ([2, 3], 2)), "copies, and the viewer")
    camera.process.stop()
    t.equal(Remote(t, Viewer, "late", qos=ros.latched(2))("take"), ([2, 3], 0), "the late joiner")
    camera.process.resume()
    camera("close")
    t.equal(camera("count", "blocks"), 0, "kept frames of a destroyed publisher")


@case(cores=0.2)
def buffers_on_the_device_of_a_stopped_or_killed_publisher_are_counted_losses(t: Trial) -> None:
    camera, viewer = start(t)
    second = Remote(t, Camera, "second")
    camera("send", 2, 3)
    camera.process.stop()
    second("send", 4)
    t.equal(viewer("take"), ([4], 1), "the frames of a stopped and of a running camera")
    check_loss(t, 2, "does not answer")
    camera.process.resume()

    def is_back_on_the_device() -> bool:
        copies: int = camera("send", 5)
        t.equal(viewer("take")[0], [5], "a frame of the resumed camera")
        return copies == 0

    t.check(ros.until(is_back_on_the_device), "the resumed camera keeps copying")
    camera("send", 6)
    camera.process.kill()
    t.equal(viewer("take"), ([], 0), "the frame of a killed camera")
    check_loss(t, 3, "0 of 5001 bytes")


@case()
def a_publisher_needs_a_thread_for_its_device_only_once_unless_another_import_hangs(t: Trial) -> None:
    camera, viewer = start(t)
    tasks = Path(f"/proc/{camera.process.pid}/task").iterdir()
    worker = next(task for task in tasks if (task / "comm").read_text() == "shoal-import\n")
    system.wait_for_state(int(worker.name), "S")
    before = (worker / "schedstat").read_text()
    t.equal((camera("send", 9), viewer("take")), (0, ([9], 1)), "copies, and the second frame")
    t.equal((worker / "schedstat").read_text(), before, "the runs of the camera's import thread")
    relay = Remote(t, Relay, "relay", visible_devices="1")
    relay("set", "has_one_lock")
    camera("send", 2)
    t.equal(viewer("take"), ([2], 1), "the frame of the running camera")
    camera.process.stop()
    t.equal(relay("take"), ([2], 0), "the copy of a frame whose import hangs")
    relay("send", 3)
    t.equal(viewer("take")[0], [3], "the frame of the relay")
    camera.process.resume()

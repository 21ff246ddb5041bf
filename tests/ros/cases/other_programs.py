"""Programs that were written for the habits of Fast DDS: controllers with the system's default QoS, and recorders."""
import json

from rclpy.qos import HistoryPolicy, QoSProfile, qos_profile_system_default
from std_msgs.msg import Int32
from support import ros, shoal
from support.case import Trial, case
from support.process import Me

from cases.waiting import plugin_only

KEEP_ALL = QoSProfile(history=HistoryPolicy.KEEP_ALL)


def controller(me: Me) -> None:
    node = ros.start("controller")
    inbox = ros.Inbox(Int32, "cmd_vel", qos_profile_system_default)
    [own] = node.get_subscriptions_info_by_topic("/cmd_vel")
    me.tell((own.qos_profile.reliability.name, own.qos_profile.depth))
    me.hear()
    me.tell(sorted(inbox.take_all()))
    me.hear()


def teleop(me: Me) -> None:
    ros.start("teleop")
    for number, is_reliable in enumerate([False, True]):
        publish = ros.numbers("cmd_vel", ros.qos(reliable=is_reliable))
        ros.matched(publish.publisher)
        publish(number)
    me.tell("sent")
    me.hear()


@case(cores=0.2)
def a_subscription_with_the_default_qos_is_reliable_and_also_hears_best_effort_publishers(t: Trial) -> None:
    plugin_only()
    reader = t.fork(controller)
    t.equal(reader.expect(), ("RELIABLE", 10), "the QoS that the graph shows")
    t.fork(teleop).expect()
    t.equal(reader.ask(), [0, 1], "the commands")
    findings = json.loads(shoal.run("why", "/cmd_vel", "--json"))["findings"]
    t.check(all(finding["cause"] != "qos" for finding in findings), f"`shoal why` reports {findings}")


def logger(me: Me, depth_is_from_graph: bool) -> list[int]:
    node = ros.start("mission_logger")
    publish = ros.numbers("frames", 10)
    ros.publisher(Int32, "frames", 100)
    depth = 10
    if depth_is_from_graph:
        depth = min(info.qos_profile.depth for info in node.get_publishers_info_by_topic("/frames"))
    inbox = ros.Inbox(Int32, "frames", depth)
    for number in range(25):
        publish(number)
    return list(inbox.take_all())


@case(cores=0.2)
def a_subscription_that_has_its_depth_from_the_graph_warns_when_it_skips_messages(t: Trial) -> None:
    plugin_only()
    for depth_is_from_graph in (False, True):
        node = t.fork(logger, depth_is_from_graph)
        t.equal(node.expect(), list(range(15, 25)), "the messages")
        t.equal("/frames has skipped messages (15 so far)" in node.errors(), depth_is_from_graph, "the warning")


def stalled_recorder(me: Me) -> int:
    ros.start("rosbag2_recorder")
    inbox = ros.Inbox(Int32, "frames", KEEP_ALL)
    publish = ros.numbers("frames", KEEP_ALL)
    for number in range(65_536 + 10):
        publish(number)
    return int(inbox.take())


@case(cores=0.5)
def no_publisher_waits_for_a_stalled_recorder_of_rosbag2(t: Trial) -> None:
    plugin_only()
    node = t.fork(stalled_recorder)
    t.check(node.expect() >= 10, "the recorder has kept more than its queue holds")
    t.check("a subscription of /frames has" in node.errors(), "the recorder logs nothing")

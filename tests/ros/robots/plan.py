"""Draws a robot from a seed: a chain from a lidar to the wheels, what else healthy robots have, and perhaps a fault."""
import copy
import random
from dataclasses import dataclass, field

from geometry_msgs.msg import PoseArray, PoseStamped, Twist
from sensor_msgs.msg import Image, LaserScan

from .tf import TF

#: A topic whose messages do not pass the middleware.
UNSEEN = "/image_rect"

#: A topic between two nodes of the remote computer.
REMOTE_ONLY = "/corrections"

VIEWERS = {"rviz2", "plotjuggler"}

#: For so many seconds each stream runs before it ends, or before a node is killed or stopped.
STREAM_SECONDS = 1.4


@dataclass
class Output:
    topic: str
    kind: type
    #: 0: only an input publishes it, or nothing does.
    hertz: float = 0
    #: The timer stops after so many messages.
    limit: int = 1 << 30
    is_reliable: bool = True
    #: In seconds. None: the stamp is 0.
    stamp_age: float | None = 0
    #: The frame in the header. For tf: the parent and the child.
    frame: str = "base_link"
    child: str = ""
    #: For tf: every second tick of the timer sends a transform from `child` to this frame instead.
    grandchild: str = ""
    #: After so many messages, only the transform to `grandchild` is sent.
    child_limit: int = 1 << 30
    #: For tf: the stamp no longer changes.
    is_frozen: bool = False
    #: It sends one message when its node starts, and keeps that for late joiners.
    is_latched: bool = False
    #: How often it sends each message.
    copies: int = 1


@dataclass
class Input:
    topic: str
    kind: type
    depth: int = 10
    is_latched: bool = False
    #: A healthy robot has it, although it matches no publisher.
    is_mistake: bool = False
    #: How long the callback sleeps.
    seconds: float = 0
    #: The output that the callback publishes.
    forwards_to: str = ""


@dataclass
class Node:
    name: str
    outputs: list[Output] = field(default_factory=list)
    inputs: list[Input] = field(default_factory=list)
    services: list[str] = field(default_factory=list)
    #: Services, each with the rate of the calls.
    calls: dict[str, float] = field(default_factory=dict)
    actions: list[str] = field(default_factory=list)
    #: Actions, each with the rate of the goals.
    goals: dict[str, float] = field(default_factory=dict)
    #: Whether it makes a call only when the last one has its response.
    waits_for_responses: bool = False
    #: How long the callback of each service sleeps.
    service_seconds: float = 0
    #: "spins", "never spins", "runs once", "is killed", "is stopped", "shuts down", "takes no response" or "loops".
    #: For a lifecycle node: "is active", "is unconfigured", "is deactivated" or "hangs in its activation".
    life: str = "spins"
    #: What each start appends to the name: "", "its PID" or "random letters".
    suffix: str = ""
    is_in_other_domain: bool = False
    #: Whether it runs on another computer, behind a bridge.
    is_remote: bool = False
    #: Without parameter services and QoS event callbacks, a node takes much less CPU time.
    is_lean: bool = False


@dataclass
class Fault:
    name: str
    #: What a user would ask about.
    question: str
    #: A finding has to have one of these causes, and to name the node.
    causes: tuple[str, ...]
    node: str
    #: Whether only rates or pauses show the fault, so that a delay of the nodes can hide it for a while.
    is_in_timing: bool = False


@dataclass
class Robot:
    nodes: dict[str, Node] = field(default_factory=dict)
    #: The topics and services that work, if there is no fault.
    working: list[str] = field(default_factory=list)
    #: Those that are unused or have paused, on purpose.
    idle: list[str] = field(default_factory=list)
    is_loaded: bool = False
    #: The link to the remote computer: "" if there is none, "is up" or "is lost".
    link: str = ""
    fault: Fault | None = None

    def add(self, name: str, *endpoints: Output | Input, life: str = "spins") -> Node:
        node = self.nodes.setdefault(name, Node(name, life=life))
        node.outputs += [end for end in endpoints if isinstance(end, Output)]
        node.inputs += [end for end in endpoints if isinstance(end, Input)]
        return node


def add_chain(robot: Robot, draw: random.Random) -> None:
    robot.add("lidar", Output("/scan", LaserScan, draw.choice([8, 10, 15])))
    cost = draw.choice([0, 0.005, 0.02])
    robot.add("filter", Input("/scan", LaserScan, seconds=cost, forwards_to="/scan_filtered"),
              Output("/scan_filtered", LaserScan))
    robot.add("controller", Input("/scan_filtered", LaserScan), Input("/odom", PoseStamped),
              Output("/cmd_vel", Twist, draw.choice([10, 20])))
    robot.add("base", Input("/cmd_vel", Twist), Output("/odom", PoseStamped, draw.choice([10, 20])))
    robot.working += ["/scan", "/scan_filtered", "/cmd_vel", "/odom"]


def add_viewer(robot: Robot) -> None:
    robot.add("controller", Output("/local_costmap/costmap", PoseArray, 2), Input("/goal_pose", PoseStamped))
    robot.add("rviz2", Input("/scan", LaserScan), Input("/local_costmap/costmap", PoseArray),
              Input("/downsampled_costmap", PoseArray), Input("/costmap", PoseArray), Output("/goal_pose", PoseStamped))
    robot.working.append("/local_costmap/costmap")
    robot.idle += ["/downsampled_costmap", "/goal_pose"]


def add_idle_ends(robot: Robot) -> None:
    robot.add("controller", Input("/speed_limit", Twist), Output("/debug/cmd_vel", Twist)).calls["/clear_costmap"] = 0
    robot.add("base", Input("/scan_rear", LaserScan), Output("/bumper", PoseStamped))
    robot.idle += ["/speed_limit", "/debug/cmd_vel", "/clear_costmap", "/scan_rear"]


def add_multiplexer(robot: Robot) -> None:
    robot.nodes["base"].inputs[0].topic = "/base/cmd_vel"
    robot.add("twist_mux", Input("/cmd_vel", Twist, forwards_to="/base/cmd_vel"), Output("/base/cmd_vel", Twist),
              Input("/cmd_vel_joy", Twist), Input("/cmd_vel_key", Twist), Input("/teleop/cmd_vel", Twist))
    robot.add("teleop", Output("/cmd_vel_joy", Twist))
    robot.working.append("/base/cmd_vel")
    robot.idle += ["/cmd_vel_joy", "/cmd_vel_key", "/teleop/cmd_vel"]


def add_spare_controller(robot: Robot) -> None:
    robot.add("docking", Output("/cmd_vel", Twist), Input("/dock_pose", PoseStamped), life="is unconfigured")
    robot.idle.append("/dock_pose")


def add_paused_camera(robot: Robot) -> None:
    robot.add("camera", Output("/image", Image, 15, limit=16))
    robot.add("detector", Input("/image", Image, forwards_to="/detections"), Output("/detections", PoseArray))
    robot.add("controller", Input("/detections", PoseArray))
    robot.idle += ["/image", "/detections"]


def add_script(robot: Robot) -> None:
    robot.add("controller", Input("/initialpose", PoseStamped))
    robot.add("set_pose", Output("/initialpose", PoseStamped), life="runs once")
    robot.idle.append("/initialpose")


def add_reader_of_the_newest(robot: Robot) -> None:
    robot.add("mapper", Input("/scan", LaserScan, depth=1, seconds=0.25))


def add_service(robot: Robot) -> None:
    robot.add("base").services.append("/battery")
    robot.add("monitor").calls["/battery"] = 3
    robot.working.append("/battery")


def add_heartbeats(robot: Robot) -> None:
    for name in ("controller", "base"):
        robot.add(name, Output("/bond", PoseStamped, 4), Input("/bond", PoseStamped))
    robot.working.append("/bond")


def add_container(robot: Robot) -> None:
    """This is what the middleware sees of a topic with intra-process communication."""
    robot.add("container", Output(UNSEEN, Image), Input(UNSEEN, Image))
    robot.idle.append(UNSEEN)


def add_tf(robot: Robot) -> None:
    robot.add("odometry", Output("/tf", TF, 30, frame="odom", child="base_link", grandchild="wheel"))
    robot.add("amcl", Output("/tf", TF, 10, frame="map", child="odom"))
    robot.add("costmap", Input("/tf", TF, depth=100), Input("/scan", LaserScan))
    robot.working.append("/tf")


def add_planner(robot: Robot) -> None:
    robot.add("planner", Input("/odom", PoseStamped), life="is active")


def add_logger(robot: Robot) -> None:
    robot.add("logger", Input("/odom", PoseStamped))


def add_server(robot: Robot) -> None:
    robot.add("plc_1500").services.append("/gripper")
    sequencer = robot.add("sequencer")
    sequencer.calls["/gripper"] = 3
    sequencer.waits_for_responses = True
    robot.working.append("/gripper")


def add_generated_names(robot: Robot) -> None:
    robot.add("static_transform_publisher").suffix = "random letters"
    robot.add("helper").suffix = "its PID"


def add_mistakes(robot: Robot) -> None:
    """Those of visitors. `doctor` reports them, but the robot works."""
    robot.add("rqt_gui", Input("/odom", Twist, is_mistake=True), Output("/cmd_vel", Twist, is_reliable=False))
    if robot.link:
        robot.nodes["plotjuggler"].inputs.append(Input("/scan", LaserScan, is_latched=True, is_mistake=True))


def add_remote_computer(robot: Robot) -> None:
    """The robot needs the GPS of that computer. The plot and the viewer are only visitors."""
    robot.link = "is up"
    robot.add("controller", Input("/fix", PoseStamped))
    robot.add("gps", Output("/fix", PoseStamped, 10), Input(REMOTE_ONLY, PoseStamped))
    if "costmap" in robot.nodes:
        robot.add("scanner", Output("/scan_top", LaserScan, 10))
        robot.add("costmap", Input("/scan_top", LaserScan))
    robot.add("ntrip", Output(REMOTE_ONLY, PoseStamped, 5))
    robot.add("plotjuggler", Input("/odom", PoseStamped))
    for name in {"gps", "scanner", "ntrip", "plotjuggler", "rviz2"} & robot.nodes.keys():
        robot.nodes[name].is_remote = True
    robot.working.append("/fix")
    robot.idle.append(REMOTE_ONLY)


PARTS = [add_viewer, add_idle_ends, add_multiplexer, add_spare_controller, add_paused_camera, add_script,
         add_reader_of_the_newest, add_service, add_heartbeats, add_container, add_tf, add_planner, add_logger,
         add_server, add_generated_names]

#: With these faults, a part of the robot no longer works at all: a topic, a transform, or a node without a stream.
CUTTING_FAULTS = {"qos": "/scan_filtered", "type": "/scan_filtered", "misspelt": "/scan_filtered", "killed": "/scan",
                  "stopped": "/scan_filtered", "hung": "/scan_filtered", "never spins": "/scan_filtered",
                  "silent": "/scan", "sensor ends": "/scan", "other domain": "/scan", "localizer stops": "map -> odom",
                  "unconfigured": "/planner", "deactivated": "/planner", "deaf logger": "/logger",
                  "hung server": "/plc_1500", "shut down": "/scan_filtered", "one transform stops": "odom -> base_link",
                  "hung activation": "/planner", "qos of the logger": "/logger", "stopped logger": "/logger",
                  "hung callback of a server": "/plc_1500", "no frame": "/lidar", "frame with a slash": "/lidar",
                  "frozen stamps": "map -> odom", "no stamp": "/lidar", "old transforms": "map -> odom"}
REMOTE_FAULTS = {"link is lost": "/fix", "remote sensor ends": "/fix", "remote sensor is killed": "/fix",
                 "qos of a remote sensor": "/logger", "no frame in a remote scan": "/scanner"}
#: Only a new process can have these faults.
STARTUP_FAULTS = ["qos", "type", "misspelt", "other domain", "unconfigured", "deaf logger", "hung activation",
                  "qos of the logger", "qos of a remote sensor"]
FAULTS = [*CUTTING_FAULTS, "slow", "old stamps", "two servers", "stall", "two controllers", "unread responses",
          "endless timer"]

#: The faults that need a part of the robot.
FAULTS_OF_PARTS = {
    add_tf: ["localizer stops", "no frame", "frame with a slash", "one transform stops", "frozen stamps", "no stamp",
             "no frame in a remote scan", "old transforms"],
    add_service: ["two servers"],
    add_planner: ["unconfigured", "deactivated", "hung activation"],
    add_logger: ["deaf logger", "qos of the logger", "stopped logger", "qos of a remote sensor"],
    add_server: ["hung server", "hung callback of a server"],
}


def plant(robot: Robot, name: str) -> Fault:
    lidar, scan_filter = robot.nodes["lidar"], robot.nodes["filter"]
    output, scan = lidar.outputs[0], scan_filter.inputs[0]
    match name:
        case "qos":
            output.is_reliable = False
            return Fault(name, "/scan_filtered", ("qos",), "/filter")
        case "type":
            scan.kind = Image
            return Fault(name, "/scan", ("type",), "/filter")
        case "misspelt":
            scan.topic = "/scna"
            return Fault(name, "/scna", ("name",), "/lidar")
        case "killed":
            lidar.life = "is killed"
            return Fault(name, "/scan_filtered", ("ended",), "/lidar", is_in_timing=True)
        case "stopped":
            scan_filter.life = "is stopped"
            return Fault(name, "/scan", ("stopped",), "/filter")
        case "slow":
            scan.seconds = 0.4
            return Fault(name, "/cmd_vel", ("slow-reader",), "/filter", is_in_timing=True)
        case "hung":
            scan.seconds = 3600
            return Fault(name, "/scan_filtered", ("stuck",), "/filter")
        case "never spins":
            scan_filter.life = "never spins"
            return Fault(name, "/scan", ("stuck",), "/filter")
        case "silent":
            output.limit = 0
            return Fault(name, "/scan_filtered", ("silent",), "/lidar")
        case "sensor ends":
            output.limit = round(STREAM_SECONDS * output.hertz)
            return Fault(name, "/scan", ("overdue",), "/lidar", is_in_timing=True)
        case "other domain":
            lidar.is_in_other_domain = True
            return Fault(name, "/scan", ("domain",), "/lidar")
        case "old stamps":
            output.stamp_age = 30
            return Fault(name, "/scan", ("stamp",), "/lidar", is_in_timing=True)
        case "no stamp":
            output.stamp_age = None
            return Fault(name, "/scan", ("stamp",), "/lidar", is_in_timing=True)
        case "two servers":
            lidar.services.append("/battery")
            return Fault(name, "/battery", ("rivals",), "/lidar")
        case "stall":
            robot.add("map_server", Output("/map", PoseArray, 0.25))
            robot.add("controller", Input("/map", PoseArray, seconds=0.45))
            return Fault(name, "/cmd_vel", ("late",), "/controller", is_in_timing=True)
        case "two controllers":
            robot.add("joystick", Output("/cmd_vel", Twist, 10))
            return Fault(name, "/cmd_vel", ("rivals",), "/joystick", is_in_timing=True)
        case "unread responses":
            robot.add("base").services.append("/dock")
            robot.add("charger", life="takes no response").calls["/dock"] = 5
            return Fault(name, "/dock", ("stuck",), "/charger")
        case "endless timer":
            robot.add("sonar", Output("/range", PoseStamped, 10), Input("/odom", PoseStamped), life="loops")
            return Fault(name, "/odom", ("stuck",), "code of /sonar")
        case "localizer stops":
            [transform] = robot.nodes["amcl"].outputs
            transform.limit = round(STREAM_SECONDS * transform.hertz)
            return Fault(name, "/tf", ("quiet",), "/amcl", is_in_timing=True)
        case "one transform stops":
            [transforms] = robot.nodes["odometry"].outputs
            transforms.child_limit = round(STREAM_SECONDS * transforms.hertz)
            return Fault(name, "/tf", ("tf",), "base_link", is_in_timing=True)
        case "unconfigured" | "deactivated":
            robot.nodes["planner"].life = f"is {name}"
            return Fault(name, "/planner", ("inactive",), "/planner")
        case "deaf logger":
            robot.nodes["logger"].inputs[0].kind = Twist
            return Fault(name, "/odom", ("type",), "/logger")
        case "hung activation":
            robot.nodes["planner"].life = "hangs in its activation"
            return Fault(name, "/planner", ("inactive",), "/planner")
        case "qos of the logger":
            robot.nodes["logger"].inputs[0].is_latched = True
            return Fault(name, "/odom", ("qos",), "/logger")
        case "qos of a remote sensor":
            robot.add("logger", Input("/fix", PoseStamped, is_latched=True))
            return Fault(name, "/fix", ("qos",), "/logger")
        case "stopped logger":
            robot.nodes["logger"].life = "is stopped"
            return Fault(name, "/odom", ("stopped",), "/logger")
        case "hung callback of a server":
            robot.nodes["plc_1500"].service_seconds = 3600
            return Fault(name, "/gripper", ("unanswered",), "/plc_1500", is_in_timing=True)
        case "old transforms":
            robot.nodes["amcl"].outputs[0].stamp_age = 30
            return Fault(name, "/tf", ("stamp",), "/amcl", is_in_timing=True)
        case "frozen stamps":
            robot.nodes["amcl"].outputs[0].is_frozen = True
            return Fault(name, "/tf", ("stamp",), "/amcl", is_in_timing=True)
        case "hung server":
            robot.nodes["plc_1500"].life = "never spins"
            return Fault(name, "/gripper", ("stuck",), "/plc_1500")
        case "shut down":
            scan_filter.life = "shuts down"
            return Fault(name, "/scan", ("stopped",), "/filter")
        case "no frame" | "frame with a slash":
            output.frame = "" if name == "no frame" else "/base_link"
            return Fault(name, "/scan", ("tf",), "/lidar")
        case "no frame in a remote scan":
            robot.nodes["scanner"].outputs[0].frame = ""
            return Fault(name, "/scan_top", ("tf",), "/scanner")
        case "link is lost":
            robot.link = "is lost"
            return Fault(name, "/fix", ("link",), "/gps")
        case "remote sensor ends":
            [fix] = robot.nodes["gps"].outputs
            fix.limit = round(STREAM_SECONDS * fix.hertz)
            return Fault(name, "/fix", ("quiet",), "/gps", is_in_timing=True)
        case "remote sensor is killed":
            robot.nodes["gps"].life = "is killed"
            return Fault(name, "/fix", ("ended",), "/gps", is_in_timing=True)
    raise ValueError(f"there is no fault {name}")


def draw_robot(seed: int, fault: str = "", has_remote_computer: bool = False) -> Robot:
    """A healthy robot that has the part in which this fault can be planted."""
    draw = random.Random(seed)
    robot = Robot(is_loaded=draw.random() < 0.2)
    add_chain(robot, draw)
    for add_part in PARTS:
        if draw.random() < 0.5 or fault in FAULTS_OF_PARTS.get(add_part, []):
            add_part(robot)
    if has_remote_computer:
        add_remote_computer(robot)
    return robot


def with_fault(healthy: Robot, fault: str) -> Robot:
    robot = copy.deepcopy(healthy)
    robot.fault = plant(robot, fault)
    return robot

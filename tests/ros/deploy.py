"""Runs a robot under a real systemd, with the files of packaging/systemd.

Three hardened services of different users talk. Each is restarted again and again, and a user logs out. This happens
twice: in /run/shoal, as shipped, and in /dev/shm, where systemd removes the domain's files."""
import argparse
import json
import os
import sys
from pathlib import Path
from typing import Any

from deployment.machine import HERE, LIMIT, Machine, boot, until
from support.case import Suite, Trial, case

SHIPPED = HERE.parents[2] / "packaging/systemd"
NODES = ("driver", "planner", "logger")
SETTINGS = "set -a; . /etc/shoal/robot.env; . $ROS_SETUP;"

# The steps of docs/deploy/systemd.md.
INSTALL = """cd /opt/robot/systemd
install -D -m 644 robot.env /etc/shoal/robot.env
install -D -m 644 shoal.conf /etc/sysusers.d/shoal.conf
install -m 644 *.service *.mount /etc/systemd/system
systemd-sysusers /etc/sysusers.d/shoal.conf
sed -i 's|^ROS_SETUP=.*|ROS_SETUP=/opt/robot/setup.bash|' /etc/shoal/robot.env
systemctl daemon-reload
systemctl start run-shoal.mount
useradd --create-home --groups shoal engineer"""


def setup_script() -> str:
    """What stands for the setup.bash of ROS 2: this process's Python and ROS 2, at paths that every user can read."""
    prefix = os.environ["ROS_PREFIX"]
    modules = ":".join(path.replace(prefix, "/opt/robot/ros") for path in sys.path if path.startswith(prefix))
    libraries = os.environ["LD_LIBRARY_PATH"].replace(prefix, "/opt/robot/ros")
    return f"""export PATH=/opt/robot/bin:/opt/robot/python/bin:$PATH PYTHONPATH={modules}
export AMENT_PREFIX_PATH=/opt/robot/ros
export LD_LIBRARY_PATH=/opt/robot/lib:/opt/robot/python/lib:{libraries} ROS_DISTRO={os.environ["ROS_DISTRO"]}
"""


def files() -> dict[str, str]:
    python = f"env LD_PRELOAD=/opt/robot/lib/librmw_shoal.so python3.{sys.version_info.minor}"
    commands = {f"/etc/shoal/nodes/{name}.env": f'COMMAND="{python} /opt/robot/node.py {name}"\n'
                for name in (*NODES, "teleop")}
    return commands | {
        "/opt/robot/setup.bash": setup_script(),
        "/etc/shoal/bridge.toml": 'listen = ["127.0.0.1:7447"]\n',
        "/etc/shoal/bridge-dds.toml": "",
        "/etc/systemd/system/shoal-black-box.service.d/busy-machine.conf": f"[Service]\nTimeoutStartSec={LIMIT}\n",
        "/etc/systemd/logind.conf.d/zz-test.conf": "[Login]\nRemoveIPC=yes\nUserStopDelaySec=0\n",
    }


class Robot:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine

    def report(self, name: str) -> Any:
        file = self.machine.path(f"/var/lib/private/shoal/{name}/heard.json")
        return json.loads(file.read_text()) if file.exists() else {"start": None, "heard": {}}

    def units(self, verb: str, *names: str) -> str:
        return self.machine.run(f"systemctl {verb} " + " ".join(f"shoal-node@{name}" for name in names))

    def all_talk(self, names: tuple[str, ...] = NODES) -> None:
        """Waits until each running node has got new messages from each running node."""
        starts = self.units("show --value --property=InvocationID", *names).split()
        until("each node runs", lambda: {self.report(name)["start"] for name in names} == set(starts))
        before = {name: self.report(name)["heard"] for name in names}

        def has_news(name: str) -> bool:
            report = self.report(name)
            assert report["start"] in starts, f"{name} has crashed"
            return all(report["heard"].get(start, 0) > before[name].get(start, 0) + 1 for start in starts)
        until("each node hears each node", lambda: all(map(has_news, names)))

    def restart_each(self, times: int) -> None:
        for name in NODES * times:
            self.units("restart", name)
            self.all_talk()

    def log_in(self) -> None:
        """Starts a session of the engineer, with a node in it and a file that logind will remove."""
        script = f"touch /dev/shm/engineer; {SETTINGS} . /etc/shoal/nodes/teleop.env; exec $COMMAND"
        self.machine.path("/opt/robot/session.bash").write_text(script)
        self.machine.run("rm -f /home/engineer/heard.json; systemd-run --unit=login --uid=engineer "
                         "--property=PAMName=session /bin/bash /opt/robot/session.bash")
        until("the engineer's node runs", self.machine.path("/home/engineer/heard.json").exists)

    def log_out(self) -> None:
        self.machine.run("loginctl terminate-user engineer; systemctl stop login || true; systemctl reset-failed")
        until("logind has removed the engineer's files", lambda: not self.machine.path("/dev/shm/engineer").exists())

    def as_engineer(self, script: str) -> str:
        self.machine.path("/opt/robot/command.bash").write_text(script)
        return self.machine.run("setpriv --reuid=engineer --regid=engineer --init-groups bash /opt/robot/command.bash")

    def has_registry(self, root: str) -> bool:
        return any(self.machine.path(root).glob("shoal-g*/0/registry"))


def live_through(robot: Robot, root: str, restarts: int) -> None:
    is_safe = root != "/dev/shm"
    robot.machine.run(f"sed -i 's|^SHOAL_DIR=.*|SHOAL_DIR={root}|' /etc/shoal/robot.env")
    # The engineer's node starts the domain, so the registry is the engineer's file.
    robot.log_in()
    robot.units("start", *NODES)
    robot.all_talk()
    assert len({robot.report(name)["uid"] for name in NODES}) == len(NODES), "the services share a user"
    robot.log_out()
    assert robot.has_registry(root) == is_safe
    robot.all_talk()
    robot.restart_each(1)
    robot.units("stop", *NODES)

    # Now a service starts the domain.
    robot.units("start", NODES[0])
    robot.all_talk(NODES[:1])
    assert robot.has_registry(root)
    robot.units("start", *NODES)
    robot.all_talk()
    robot.restart_each(restarts)
    assert robot.has_registry(root) == is_safe
    robot.log_in()
    robot.log_out()
    robot.all_talk()
    listing = json.loads(robot.as_engineer(f"{SETTINGS} shoal ls --json"))
    assert sorted(node["name"] for node in listing["nodes"]) == sorted(f"/{name}" for name in NODES), listing["nodes"]
    print(f"{root}: three users talk after {restarts + 1} restarts of each and two logouts")


def check_shipped_setup(robot: Robot) -> None:
    assert "WARN" not in robot.machine.run("journalctl --unit='shoal-node@*'")
    modes = robot.machine.run("stat --format=%a /run/shoal/shoal-g* /run/shoal/shoal-g*/0").split()
    assert modes == ["770", "770"], f"the domain's folders have the modes {modes}"
    assert "/run/shoal" in robot.as_engineer(". /opt/robot/setup.bash; shoal ls"), "a plain shell misses the services"


def check_bridge(machine: Machine, unit: str) -> None:
    status = f"{SETTINGS} shoal bridge {'--dds' if unit.endswith('dds') else ''} --status"
    assert "(process " not in machine.run(status), "a bridge runs already"
    machine.run(f"systemctl start {unit}")
    until(f"{unit} reports its status", lambda: "(process " in machine.attempt(status).stdout)
    assert machine.run(f"systemctl show --value --property=NRestarts {unit}") == "0", f"{unit} has failed"
    machine.run(f"systemctl stop {unit}; ! systemctl is-failed {unit}")
    print(f"{unit} runs")


def check_black_box(machine: Machine) -> None:
    machine.run("systemctl start shoal-black-box")
    info = f"{SETTINGS} shoal info /var/lib/shoal-black-box"
    folder = machine.path("/var/lib/private/shoal-black-box")
    current = f"{SETTINGS} shoal info /run/shoal_black_box/current"
    until("the black box records", lambda: "/roll_call" in machine.attempt(current).stdout)
    assert [path.name for path in folder.iterdir()] == [".lock"], "the black box writes to the disk without an incident"
    machine.run("systemctl kill --signal=KILL shoal-black-box")
    until("the next recorder saves the bag", lambda: "/roll_call" in machine.attempt(f"{info}/*_crash").stdout)
    until("the next recorder records", lambda: "/roll_call" in machine.attempt(current).stdout)
    # The first service fails only when it is stopped, as many rclpy nodes do. The second one fails by itself.
    commands = {"stopped": "trap 'exit 1' INT; touch ~/ready; sleep infinity", "failing": "exit 1"}
    for name, command in commands.items():
        machine.path(f"/opt/robot/{name}.bash").write_text(command)
        machine.path(f"/etc/shoal/nodes/{name}.env").write_text(f'COMMAND="bash /opt/robot/{name}.bash"\n')
    machine.run("systemctl start shoal-node@stopped")
    until("the service runs", machine.path("/var/lib/private/shoal/stopped/ready").exists)
    machine.run("systemctl stop shoal-node@stopped; systemctl is-failed shoal-node@stopped")
    machine.run("systemctl stop shoal-black-box")
    assert not any(folder.glob("*_node_died")), "a requested stop counts as a failure"
    assert "/roll_call" in machine.run(f"{info}/*_stop")
    machine.run("systemctl start shoal-black-box shoal-node@failing")
    until("a failed service saves the black box", lambda: any(folder.glob("*_node_died")))
    machine.run("systemctl stop shoal-node@failing shoal-black-box; systemctl reset-failed")
    print("shoal-black-box runs")


def check_order_of_black_box(machine: Machine) -> None:
    """As at a boot and a shutdown, one target starts and stops a node and the black box."""
    node, box = "shoal-node@ordered.service", "shoal-black-box.service"
    machine.path("/etc/shoal/nodes/ordered.env").write_text('COMMAND="sleep infinity"\n')
    target = f"[Unit]\nWants={node} {box}\nPropagatesStopTo={node} {box}\n"
    machine.path("/etc/systemd/system/both.target").write_text(target)
    machine.run("systemctl daemon-reload; systemctl start both.target; test -d /run/shoal_black_box/current")
    machine.run("systemctl stop both.target")

    def finished_jobs() -> list[str]:
        units = machine.run(f"journalctl JOB_RESULT=done UNIT={node} UNIT={box} --output=cat --output-fields=UNIT")
        return units.split()
    until("the black box has run around the node", lambda: finished_jobs()[-4:] == [box, node, node, box])


def check_hanging_black_box(machine: Machine) -> None:
    """The black box hangs at its start, and does not react to SIGTERM."""
    settings = machine.path("/etc/systemd/system/shoal-black-box.service.d/hanging.conf")
    settings.write_text("[Service]\nExecStart=\nExecStart=env --ignore-signal=TERM sleep infinity\n"
                        "TimeoutStartSec=1\nTimeoutStopSec=infinity\nRestartSec=1h\n")
    machine.run("systemctl daemon-reload; systemctl start both.target; systemctl is-active shoal-node@ordered")
    settings.unlink()
    machine.run("systemctl stop both.target shoal-black-box; systemctl daemon-reload; systemctl reset-failed")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--restarts", type=int, default=1, help="how often each service is restarted")
    parser.add_argument("--program", dest="programs", type=Path, action="append", help="shoal, and then each bridge")


SUITE = Suite(limit=1800, add_options=add_options)


@case("systemd")
def a_robot_runs_under_systemd(t: Trial) -> None:
    options = t.options
    mounts = {f"/opt/robot/bin/{program.name}": program.resolve() for program in options.programs} | {
        "/opt/robot/lib/librmw_shoal.so": Path(os.environ["RMW_LIB"]),
        "/opt/robot/ros": Path(os.environ["ROS_PREFIX"]),
        "/opt/robot/python": Path(sys.base_prefix),
        "/opt/robot/systemd": SHIPPED,
        "/opt/robot/node.py": HERE / "node.py",
    }
    with boot(files(), mounts) as machine:
        try:
            machine.run(INSTALL)
            robot = Robot(machine)
            live_through(robot, "/run/shoal", options.restarts)
            check_shipped_setup(robot)
            check_black_box(machine)
            check_order_of_black_box(machine)
            check_hanging_black_box(machine)
            for bridge in options.programs[1:]:
                check_bridge(machine, bridge.name)
            robot.units("stop", *NODES)
            live_through(robot, "/dev/shm", options.restarts)
        except Exception:
            print(machine.attempt("journalctl --lines=40").stdout)
            raise
    t.note(f"{options.restarts} restarts of each service; the black box and {len(options.programs) - 1} bridges")

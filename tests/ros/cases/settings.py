"""What a user asks for in the environment, and the plugin does not do."""
import os
import subprocess
from pathlib import Path

from support import ros, shoal
from support.case import Trial, case
from support.process import Me, ProcessError
from support.timing import PATIENCE

from cases.waiting import plugin_only


def warnings_of_a_node(t: Trial, variables: dict[str, str]) -> list[str]:
    def node(me: Me) -> None:
        os.environ.update(variables)
        ros.start("asking")
    process = t.fork(node)
    process.result()
    return [line for line in process.errors().splitlines() if "[rmw_shoal]" in line]


@case()
def a_node_warns_once_of_each_setting_that_it_ignores(t: Trial) -> None:
    plugin_only()
    for variables, word in [
        ({"ROS_SECURITY_ENABLE": "true"}, "security"),
        ({"ROS_SECURITY_ENABLE": "True", "ROS_SECURITY_STRATEGY": "Enforce"}, "security"),
        ({"ROS_DISCOVERY_SERVER": "127.0.0.1:11811", "SHOAL_NETWORK": "off"}, "ROS_DISCOVERY_SERVER"),
        ({"CYCLONEDDS_URI": "<CycloneDDS/>"}, "CYCLONEDDS_URI"),
    ]:
        logged = warnings_of_a_node(t, variables)
        t.check(len(logged) == 1 and word in logged[0], f"with {variables} the node logs {logged}")
    usual = {"ROS_SECURITY_ENABLE": "false", "ROS_AUTOMATIC_DISCOVERY_RANGE": "SUBNET", "ROS_DISCOVERY_SERVER": ""}
    t.equal(warnings_of_a_node(t, usual), [], "the warnings with the usual settings")


@case()
def a_node_with_sros2_keys_does_not_start(t: Trial) -> None:
    plugin_only()
    keystore = Path(t.work) / "keystore"
    (keystore / "enclaves").mkdir(parents=True)
    try:
        warnings_of_a_node(t, {"ROS_SECURITY_ENABLE": "true", "ROS_SECURITY_KEYSTORE": str(keystore)})
        t.check(False, "the node has started")
    except ProcessError as error:
        t.check("Unset ROS_SECURITY_ENABLE" in str(error), str(error))


@case()
def a_command_does_not_join_the_domain_with_discovery_off(t: Trial) -> None:
    plugin_only()
    bag = str(Path(__file__).parents[3] / "examples/lock_step/drive.mcap")
    for words in (["echo", "/nothing", "--timeout", "0.1"], ["play", bag], ["record", "-a", "-o", f"{t.work}/bag"]):
        command, environment = shoal.command(*words, ROS_AUTOMATIC_DISCOVERY_RANGE="OFF")
        done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE)
        t.check(done.returncode == 2 and "OFF keeps this command" in done.stderr, f"{words[0]} prints {done.stderr}")


@case()
def a_command_that_joins_the_domain_warns_of_each_setting_that_it_ignores(t: Trial) -> None:
    plugin_only()
    variables = {"ROS_SECURITY_ENABLE": "true", "ROS_STATIC_PEERS": "127.0.0.1"}
    command, environment = shoal.command("echo", "/nothing", "--timeout", "0.1", SHOAL_NETWORK="off", **variables)
    errors = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=PATIENCE).stderr
    t.equal([name for name in variables if name not in errors], [], "the settings without a warning")

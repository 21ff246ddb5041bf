"""Installs the wheel rmw-shoal as a user would, and uses it outside the checkout.

The given Python environments stay as they are: the wheel goes into copies."""
import argparse
import os
import shutil
import subprocess
from pathlib import Path

from support.case import Suite, Trial, case

WHICH = "import rclpy; print(rclpy.get_rmw_implementation_identifier())"


class Environment:
    """A copy of a Python environment with ROS 2. Its files are hard links where that is possible, which pip never
    writes to."""

    def __init__(self, original: Path, root: Path) -> None:
        self.root = root
        linked = subprocess.run(["cp", "--archive", "--link", original, root], capture_output=True)
        if linked.returncode != 0:
            shutil.rmtree(root, ignore_errors=True)
            subprocess.run(["cp", "--archive", original, root], check=True)

    def variables(self) -> dict[str, str]:
        kept = {name: os.environ[name] for name in ("HOME", "SHOAL_DIR") if name in os.environ}
        # Without new files of Python's own, the files before and after can be compared.
        return {**kept, "PATH": f"{self.root / 'bin'}:{os.defpath}", "PYTHONDONTWRITEBYTECODE": "1"}

    def run(self, program: str, *arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs a program of the environment with nothing else set but these variables."""
        given = {**self.variables(), **variables}
        done = subprocess.run([self.root / "bin" / program, *arguments], cwd=self.root.parent, env=given, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        print("$", program, *arguments, variables or "", f"\n{done.stdout}", flush=True)
        return done

    def works(self, program: str, *arguments: str | Path, **variables: str) -> str:
        done = self.run(program, *arguments, **variables)
        must(done.returncode == 0, f"{program} {arguments[0]} ended with {done.returncode}")
        return done.stdout.strip()

    def install(self, wheel: Path) -> subprocess.CompletedProcess[str]:
        return self.run("python", "-m", "pip", "install", "--no-index", wheel)

    def files(self) -> set[Path]:
        """All files and folders, except the folders below `share`: pip leaves those behind when it empties them."""
        paths = self.root.rglob("*")
        return {path for path in paths if not (path.is_dir() and path.is_relative_to(self.root / "share"))}


def must(true: bool, otherwise: str) -> None:
    if not true:
        raise AssertionError(otherwise)


def start_dds_bridge(ros: Environment) -> None:
    """The DDS bridge has to find the Fast DDS of the wheels. It runs without a network, so no multicast leaves."""
    offline = ["unshare", "--user", "--map-current-user", "--net"]
    if subprocess.run([*offline, "true"]).returncode != 0:
        print("the DDS bridge is not started: this machine allows no network namespace")
        return
    with subprocess.Popen([*offline, "shoal", "bridge", "--dds"], env=ros.variables(), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as bridge:
        first = next((line for line in bridge.stdout or () if line.startswith("shoal")), "")
        bridge.terminate()
    must("is connected with" in first, f"the DDS bridge should start, not print: {first}")


def use(ros: Environment) -> None:
    """Does what users do, and what they do wrong."""
    ros.works("python", "run.py", "demo", RMW_IMPLEMENTATION="rmw_shoal")
    ros.works("shoal", "ls")
    must(ros.works("shoal", "bridge", "--version").startswith("shoal bridge "), "the wheel should have the bridge")
    must("--humble" in ros.works("shoal", "bridge", "--dds", "--help"), "the wheel should have the DDS bridge")
    start_dds_bridge(ros)
    must((ros.root / "include/rmw_shoal/shoal_captures.hpp").is_file(), "the wheel should have the headers")
    for page in ("man/man1/shoal.1", "bash-completion/completions/shoal", "zsh/site-functions/_shoal",
                 "fish/vendor_completions.d/shoal.fish"):
        must((ros.root / "share" / page).is_file(), f"the wheel should have share/{page}")
    must(ros.works("python", "-c", WHICH) == "rmw_fastrtps_cpp", "without RMW_IMPLEMENTATION, Fast DDS should run")
    chosen = f"import os; os.environ['RMW_IMPLEMENTATION'] = 'rmw_shoal'; import shoal; {WHICH}"
    must(ros.works("python", "-c", chosen) == "rmw_shoal", "a program should be able to choose the plugin itself")
    late = "import os, rclpy; os.environ['RMW_IMPLEMENTATION'] = '{}'; rclpy.init(domain_id=-1)"
    # The domain is invalid, so that Fast DDS never starts.
    for before, after in (("", "rmw_shoal"), ("rmw_shoal", "rmw_fastrtps_cpp")):
        refused = ros.run("python", "-c", late.format(after), RMW_IMPLEMENTATION=before).stdout
        must("before `import rclpy`" in refused, f"choosing {after} after the import should be an error")
    (ros.root / "lib/librmw_shoal.so").rename(ros.root / "moved")
    refused = ros.run("python", "-c", WHICH, RMW_IMPLEMENTATION="rmw_shoal").stdout
    must("Install rmw-shoal again" in refused, "without the plugin, importing rclpy should say what to do")
    must(ros.works("python", "-c", "", RMW_IMPLEMENTATION="rmw_shoal") == "", "other programs should not notice")
    (ros.root / "moved").rename(ros.root / "lib/librmw_shoal.so")


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--wheel", type=Path)
    parser.add_argument("--prefix", type=Path, help="a Python environment with the ROS 2 that the wheel is for")
    parser.add_argument("--other", type=Path, help="a Python environment with another distribution")


SUITE = Suite(add_options=add_options)


@case("wheel")
def the_wheel_is_installed_used_and_removed(t: Trial) -> None:
    folder, wheel = Path(t.work), t.options.wheel
    shutil.copytree(Path(__file__).with_name("support"), folder / "support")
    for script in ("run.py", "demo.py", "demo_nodes.py"):
        shutil.copy(Path(__file__).with_name(script), folder)
    ros = Environment(t.options.prefix, folder / "ros")
    before = ros.files()
    must(ros.install(wheel).returncode == 0, "pip should install the wheel")
    use(ros)
    ros.works("python", "-m", "pip", "uninstall", "--yes", "rmw-shoal")
    changed = sorted(map(str, ros.files() ^ before))
    must(not changed, f"pip uninstall should leave the files as they were, not change {', '.join(changed)}")
    foreign = Environment(t.options.other, folder / "foreign").install(wheel)
    must("ros-rmw==" in foreign.stdout and foreign.returncode != 0, "pip should refuse the wheel of another ROS 2")
    t.note("installed, used and removed; refused by the other distribution")

"""`shoal play` with the bags of Humble, and with an installation that lacks type hashes, as Humble's does."""
import os
import shutil
import sqlite3
import struct
import subprocess
from typing import Any

from support import ros, shoal
from support.case import Skip, Trial, case
from support.process import Me

from cases.waiting import plugin_only

#: A sensor_msgs/Range without the field `variance`, and the hash of that type.
OLD_RANGE = b"\0\1\0\0" + struct.pack("<iII1sB2x4f", 1, 2, 1, b"\0", 0, 0.5, 0.1, 4.0, 2.5)
OLD_RANGE_HASH = "RIHS01_9430b1915b94d4268ff903679e8ecd09b6a67d331bd028738ec1eeb592891ebd"


def write_bag(t: Trial, range_hash: str = "") -> str:
    """An SQLite bag with the numbers 0 to 2 and one old range. Without `range_hash` it has Humble's tables."""
    path = os.path.join(t.work, f"bag{range_hash}.db3")
    with sqlite3.connect(path) as bag:
        bag.execute("CREATE TABLE topics(id INTEGER PRIMARY KEY, name, type, serialization_format, "
                    "offered_qos_profiles)")
        bag.execute("CREATE TABLE messages(id INTEGER PRIMARY KEY, topic_id, timestamp, data)")
        bag.executemany("INSERT INTO topics VALUES(?, ?, ?, 'cdr', '')",
                        [(1, "/numbers", "std_msgs/msg/Int32"), (2, "/range", "sensor_msgs/msg/Range")])
        numbers = [(1, number + 1, b"\0\1\0\0" + struct.pack("<i", number)) for number in range(3)]
        bag.executemany("INSERT INTO messages VALUES(NULL, ?, ?, ?)", [*numbers, (2, 9, OLD_RANGE)])
        if range_hash:
            bag.execute("ALTER TABLE topics ADD type_description_hash DEFAULT ''")
            bag.execute("UPDATE topics SET type_description_hash = ? WHERE id = 2", [range_hash])
    return path


def play(bag: str, status: int = 0, **environment: str) -> str:
    """What the player prints. It has to end with this status."""
    line, variables = shoal.command("play", bag, **environment)
    done = subprocess.run(line, env=variables, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == status, f"the player ended with {done.returncode}: {done.stdout}"
    return done.stdout


def listener(me: Me) -> Any:
    ros.start("listener")
    inbox = ros.Inbox(ros.Int32, "numbers")
    me.tell("here")
    return inbox.collect(3)


@case()
def a_bag_without_type_hashes_plays_where_only_idl_files_are_installed(t: Trial) -> None:
    plugin_only()
    prefix = os.path.join(t.work, "prefix")
    shutil.copytree(os.path.join(os.environ["ROS_PREFIX"], "share/std_msgs"), os.path.join(prefix, "share/std_msgs"),
                    ignore=shutil.ignore_patterns("*.json"))
    reader = t.fork(listener)
    reader.expect()
    printed = play(write_bag(t), AMENT_PREFIX_PATH=prefix)
    t.equal(reader.result(), [0, 1, 2], f"the numbers, after {printed}")


@case()
def the_player_warns_of_a_type_that_has_changed_since_humble(t: Trial) -> None:
    plugin_only()
    if os.environ["ROS_DISTRO"] == "humble":
        raise Skip("Humble has the old type")
    for bag, status, warning in (
        (write_bag(t), 1, "/range: the first message does not fit sensor_msgs/msg/Range"),
        (write_bag(t, OLD_RANGE_HASH), 0, "only the installed type has the field `float32 variance`"),
    ):
        printed = " ".join(play(bag, status).split())
        t.check(warning in printed and "/numbers: " not in printed, f"the player printed: {printed}")

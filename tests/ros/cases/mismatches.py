"""Clients and servers that do not match say why in the log."""
import ctypes
import mmap
from typing import Any

from std_srvs.srv import Empty, Trigger
from support import ros
from support.case import Trial, case
from support.process import Me
from support.shoal import check_opening

from cases.waiting import plugin_only


def change_the_hash_of_trigger() -> None:
    """As if this process had been built with another definition of std_srvs/srv/Trigger."""
    get_hash = ctypes.CDLL("libstd_srvs__rosidl_generator_c.so").std_srvs__srv__Trigger__get_type_hash
    get_hash.restype = ctypes.c_void_p
    # The value follows one byte with the version.
    first = get_hash(None) + 1
    page = ctypes.c_void_p(first - first % mmap.PAGESIZE)
    assert ctypes.CDLL(None).mprotect(page, 1, mmap.PROT_READ | mmap.PROT_WRITE) == 0
    ctypes.c_uint8.from_address(first).value ^= 1


def client(me: Me, name: str) -> None:
    made = ros.start("caller").create_client(Trigger, name, qos_profile=ros.qos(reliable=name != "/qos"))
    while True:
        me.tell([made.service_is_ready() for _ in range(3)])
        me.hear()


def server(me: Me, name: str) -> None:
    if name == "/hash":
        change_the_hash_of_trigger()
    ros.start("server").create_service(Empty if name == "/type" else Trigger, name, lambda _, response: response)
    me.tell("up")
    me.hear()


def started(t: Trial, role: Any, name: str) -> Any:
    actor = t.fork(role, name)
    actor.expect()
    return actor


@case()
def a_client_and_a_server_that_do_not_match_log_why_once(t: Trial) -> None:
    plugin_only()
    reasons = {"/hash": "different definitions of std_srvs/srv/Trigger", "/type": "and the server std_srvs/srv/Empty",
               "/qos": "Reliability", "/fine": ""}
    for name, reason in reasons.items():
        early, serving, late = started(t, client, name), started(t, server, name), started(t, client, name)
        t.equal(early.ask(), [not reason] * 3, f"whether {name} is ready")
        for actor in (early, serving, late):
            lines = actor.errors().splitlines()
            t.check(len(lines) == bool(reason) and all(name in line and reason in line for line in lines),
                    f"the log of {actor.label} for {name}: {lines}")
    check_opening(t, ["why", "/hash"], ["No: ", reasons["/hash"]])

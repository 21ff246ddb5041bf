"""Hosts and the links between them.

A host is a network namespace with a /dev/shm of its own. It has no name in the file system and ends with its last
process. Its only routes lead to the other ends of its links."""
import copy
import ctypes
import fcntl
import os
import re
import shutil
import struct
import subprocess
import sys
from pathlib import Path
from typing import Callable, Sequence

from support import system
from support.case import Skip, need
from support.process import Process
from support.timing import PATIENCE

from . import download
from .router import Conditions

CLONE_NEWNET = 0x40000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000


def isolate() -> None:
    """Takes this process off the network of the machine, so that no program of a scene can reach it."""
    need("network-namespaces", "mounts")
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0 and system.own_shm("1m"), "the same has just worked"
    for program in ("ip", "tc", "nft", "sysctl", "nsenter", "unshare"):
        if not shutil.which(program):
            raise Skip(f"{program} is missing: apt-get install iproute2 nftables procps util-linux")


def received_bytes(device: str, process: str = "self") -> int:
    """What a device in the namespace of the process has received, with the headers of its packets."""
    with open(f"/proc/{process}/net/dev") as table:
        return next(int(line.split(":")[1].split()[0]) for line in table if line.strip().startswith(f"{device}:"))


class Host:
    """`foreign` says that its nodes run on the other RMW."""

    def __init__(self, name: str, foreign: bool, shm_size: str = "4g") -> None:
        self.name, self.foreign = name, foreign
        # `cat` holds the namespaces until the scene closes its input or dies.
        script = f"mount -t tmpfs -o size={shm_size} tmpfs /dev/shm && ip link set lo up && echo up && exec cat"
        self.holder = subprocess.Popen(["unshare", "--net", "--mount", "--ipc", "sh", "-c", script],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout and self.holder.stdout.readline(), f"cannot set up the host {name}"
        self.pid = self.holder.pid

    def with_foreign_nodes(self) -> "Host":
        """The same host, for starting a node on the other RMW."""
        same = copy.copy(self)
        same.foreign = True
        return same

    def inside(self, *words: str) -> list[str]:
        """The command line that runs a program on this host."""
        return ["nsenter", f"--target={self.pid}", "--net", "--mount", "--ipc", *words]

    def configure(self, line: str) -> None:
        subprocess.run(self.inside(*line.split()), check=True, timeout=PATIENCE)

    def shared_memory(self) -> int:
        """The bytes in its /dev/shm."""
        return shutil.disk_usage(f"/proc/{self.pid}/root/dev/shm").used

    def count_sent_bytes(self) -> None:
        """Starts the count of `sent_bytes`, which leaves out loopback and the download."""
        rules = f"oif lo accept ; tcp sport {download.PORT} accept ; counter ;"
        self.configure(f"nft table ip sent {{ chain out {{ type filter hook output priority 0 ; {rules} }} ; }}")

    def sent_bytes(self) -> int:
        table = subprocess.check_output(self.inside("nft", "list", "table", "ip", "sent"), text=True, timeout=PATIENCE)
        return int(re.findall(r"bytes (\d+)", table)[0])

    def close(self) -> None:
        self.holder.communicate(timeout=PATIENCE)


class Link:
    """A cable between two hosts. Its device has the same name on both."""

    def __init__(self, number: int, one: Host, other: Host) -> None:
        self.number, self.device, self.ends = number, f"link{number}", (one, other)
        self.router: Process | None = None

    def address(self, host: Host) -> str:
        return f"10.77.{self.number}.{1 + self.ends.index(host)}"

    def plug(self) -> None:
        """Joins the ends with a veth pair, which hands packets over as the loopback device does."""
        one, other = self.ends
        one.configure(f"ip link add name {self.device} type veth peer name {self.device} netns {other.pid}")
        self._bring_up()

    def plug_router(self, start: Callable[[list[str], list[int]], Process]) -> None:
        """Joins the ends through router.py. `start` runs a command line with some open descriptors."""
        if not os.path.exists("/dev/net/tun"):
            raise Skip("a link with a router needs /dev/net/tun")
        descriptors = [os.open("/dev/net/tun", os.O_RDWR) for _ in self.ends]
        for host, descriptor in zip(self.ends, descriptors):
            fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", self.device.encode(), IFF_TUN | IFF_NO_PI))
            subprocess.run(["ip", "link", "set", "dev", self.device, "netns", str(host.pid)], check=True,
                           timeout=PATIENCE)
            host.configure(f"ip link set dev {self.device} txqueuelen 10000")
        self._bring_up()
        program = str(Path(__file__).with_name("router.py"))
        self.router = start([sys.executable, program, *map(str, descriptors)], descriptors)
        for descriptor in descriptors:
            os.close(descriptor)

    def set_conditions(self, conditions: Conditions) -> None:
        assert self.router, "the link has no router"
        self.router.ask(conditions)

    def _bring_up(self) -> None:
        for host in self.ends:
            host.configure(f"ip address add {self.address(host)}/24 dev {self.device}")
            # IPv6 would send packets of its own, which the scenes would count.
            host.configure(f"sysctl --quiet --ignore net.ipv6.conf.{self.device}.disable_ipv6=1")
            host.configure(f"ip link set dev {self.device} up")
            # This is Linux's default, whatever the default of this machine is.
            host.configure(f"ip route replace 10.77.{self.number}.0/24 dev {self.device} congctl cubic")

    def limit(self, megabits: int, queue: str = "latency 50ms") -> None:
        """Lets so many Mbit/s pass in each direction. `queue` has the length of the queue, for tc."""
        for host in self.ends:
            host.configure(f"tc qdisc add dev {self.device} root tbf rate {megabits}mbit burst 32k {queue}")

    def limit_udp(self, receiver: Host, packets: int) -> None:
        """Lets only so many UDP packets in a second reach one end, as flood protection does."""
        rule = f"iifname {self.device} ip protocol udp limit rate over {packets}/second burst 20 packets drop"
        receiver.configure(f"nft table ip udp_limit {{ chain early {{ type filter hook prerouting priority -500 ; "
                           f"{rule} ; }} ; }}")

    def cut(self, ends: Sequence[Host] = ()) -> None:
        """Drops packets where they arrive. So the sender gets no error, as on a radio link that is out of range."""
        chain = f"chain input {{ type filter hook input priority 0 ; iifname {self.device} drop ; }}"
        for host in ends or self.ends:
            host.configure(f"nft table inet {self.device} {{ {chain} ; }}")

    def mend(self, ends: Sequence[Host] = ()) -> None:
        for host in ends or self.ends:
            host.configure(f"nft delete table inet {self.device}")

    def carried(self) -> int:
        """The bytes of both directions so far."""
        return sum(received_bytes(self.device, str(host.pid)) for host in self.ends)

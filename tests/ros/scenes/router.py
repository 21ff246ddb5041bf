"""A router between two TUN devices: it has a bottleneck with a queue, and it delays and loses packets.

The senders see a fast cable, as a robot does that is plugged into its Wi-Fi router. This is a program because not every
kernel has netem. The arguments are the two open descriptors. Each line of input has new `Conditions` as JSON."""
import collections
import json
import os
import random
import select
import sys
import time
from typing import NamedTuple


class Conditions(NamedTuple):
    """They hold for each direction."""
    #: Zero: there is no bottleneck.
    megabits: float = 0
    #: What the queue before the bottleneck holds.
    queue_bytes: int = 300_000
    #: In seconds.
    round_trip: float = 0
    #: The share of the packets that are lost after the bottleneck. It is 1 during a dropout.
    loss: float = 0
    #: Up to so many seconds are added to the delay. The amount changes five times per second.
    jitter: float = 0


class Direction:
    def __init__(self, source: int, destination: int, seed: int) -> None:
        self.source = source
        self.destination = destination
        #: Each packet with the time of its arrival.
        self.on_the_way: collections.deque[tuple[float, bytes]] = collections.deque()
        #: When the bottleneck has sent all that it has queued.
        self.idle_at = 0.0
        self.seed = seed
        self.restart()

    def restart(self) -> None:
        """After a change of the conditions, each run loses the packets at the same positions, with the same jitter."""
        self.random = random.Random(self.seed)
        self.since = time.monotonic()

    def receive(self, conditions: Conditions) -> None:
        while True:
            try:
                packet = os.read(self.source, 2048)
            except BlockingIOError:
                return
            now = time.monotonic()
            self.idle_at = max(self.idle_at, now)
            if bytes_per_second := conditions.megabits * 125_000:
                if (self.idle_at - now) * bytes_per_second + len(packet) > conditions.queue_bytes:
                    continue
                self.idle_at += len(packet) / bytes_per_second
            if self.random.random() >= conditions.loss:
                self.on_the_way.append((self.idle_at + self.delay(conditions, now), packet))

    def delay(self, conditions: Conditions, now: float) -> float:
        """No packet overtakes another."""
        share = int((now - self.since) * 5) * 2654435761 % 2**32 / 2**32
        return conditions.round_trip / 2 + share * conditions.jitter

    def deliver(self) -> None:
        while self.on_the_way and self.on_the_way[0][0] <= time.monotonic():
            os.write(self.destination, self.on_the_way.popleft()[1])


def route(one: int, other: int) -> None:
    conditions = Conditions()
    directions = [Direction(one, other, seed=1), Direction(other, one, seed=2)]
    for device in (one, other):
        os.set_blocking(device, False)
    while True:
        arrivals = [direction.on_the_way[0][0] for direction in directions if direction.on_the_way]
        # A radio delivers packets in groups too, and a wake-up for each packet would take much of a CPU.
        timeout = max(0.001, min(arrivals) - time.monotonic()) if arrivals else None
        ready = select.select([0, one, other], [], [], timeout)[0]
        for direction in directions:
            if direction.source in ready:
                direction.receive(conditions)
            direction.deliver()
        if 0 in ready:
            if not (line := sys.stdin.readline()):
                return
            conditions = Conditions(*json.loads(line))
            for direction in directions:
                direction.restart()
            print("true", flush=True)


if __name__ == "__main__":
    route(int(sys.argv[1]), int(sys.argv[2]))

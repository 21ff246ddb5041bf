"""Carries packets between two TUN devices, and holds each for some time. Not every kernel has netem.

The arguments are the seconds and the two open descriptors."""
import collections
import os
import select
import sys
import time


def carry(seconds: float, one: int, other: int) -> None:
    held: collections.deque[tuple[float, int, bytes]] = collections.deque()
    opposite = {one: other, other: one}
    while True:
        timeout = max(0.0, held[0][0] - time.monotonic()) if held else None
        for device in select.select([one, other], [], [], timeout)[0]:
            held.append((time.monotonic() + seconds, opposite[device], os.read(device, 2048)))
        while held and held[0][0] <= time.monotonic():
            _, device, packet = held.popleft()
            os.write(device, packet)


if __name__ == "__main__":
    carry(float(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]))

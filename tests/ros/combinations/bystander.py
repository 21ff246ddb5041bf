"""The unrelated topics, which no trouble of the tested topic may affect."""
from . import model
from .choices import LINK_TROUBLES
from .model import Duty, Fault, Ledger, Promise
from .world import World

QOS = {"depth": "1000"}
SIZE = 2000

#: This image fits into 64 MB beside one message of 8 MB, but not beside a queue of them.
IMAGE_SIZE = 46_000_000

#: A history of small messages may keep a quarter of the 64 MB.
IMAGE_SIZE_BESIDE_HISTORY = IMAGE_SIZE - (16 << 20)


class Bystander:
    """A small topic that takes the same way as the tested one, unless that way itself is the trouble."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.ledger = Ledger()
        trouble = world.combination.trouble
        crosses = trouble == "slow-link" or trouble not in LINK_TROUBLES
        one, other = (world.source_host, world.reader_host) if crosses else (world.robot, world.robot)
        self.talker = world.node(one, "Talker", "bystander", topic="/other", qos=QOS, style="plain")
        self.listener = world.node(other, "Listener", "bystander_ear", topic="/other", qos=QOS, style="plain")
        if one is not other:
            world.repeat(self._greet, lambda: self.listener.reported("arrived"), "the unrelated topic does not cross")
        self.clock = None
        if trouble == "clock-reset":
            self.clock = world.node(world.reader_host, "Talker", "bystander_clock", topic="/unused", qos=QOS,
                                    style="short-lived")
            self.set_clock(100)

    def set_clock(self, seconds: int) -> None:
        assert self.clock
        self.clock.call("set_clock", seconds)

    def _greet(self) -> None:
        number = len(self.ledger.promises) + 1
        self.ledger.promises[number] = Promise(Duty.OPTIONAL, 0)
        self.talker.call("send", [number], SIZE)

    def talk(self) -> None:
        """Sends three messages, and waits until they have arrived."""
        def missing() -> str:
            arrivals = self.listener.reported("arrived")
            for fault in self.ledger.faults(arrivals, max(self.listener.reported("lost"), default=0)):
                raise Fault(f"on the unrelated topic, {fault}")
            owed = self.ledger.owed(arrivals, 0)
            return owed and f"on the unrelated topic, {owed}"

        first = len(self.ledger.promises) + 1
        numbers = list(range(first, first + 3))
        if self.talker.call("send", numbers, SIZE) != numbers:
            raise Fault(f"the unrelated topic cannot publish: {self.talker.errors().splitlines()[-1]}")
        self.ledger.promises.update({number: Promise(Duty.REQUIRED, 0) for number in numbers})
        self.world.wait(missing)

    def need_memory(self) -> None:
        """Where large messages or a history may have filled 64 MB, another node publishes an image."""
        combination = self.world.combination
        has_history = combination.trouble == "deep-history"
        has_large = model.is_short_of_memory(combination, model.Phase.CALM)
        if not (has_large or has_history) or combination.trouble == "full-memory":
            return
        size = IMAGE_SIZE_BESIDE_HISTORY if has_history else IMAGE_SIZE
        for host in self.world.shoal_hosts():
            camera = self.world.node(host, "Talker", "bystander_camera", topic=f"/image_of_{host.name}",
                                     qos={"depth": "1", "latched": True}, style="serialized")
            is_remote = host is not self.world.source_host
            is_promised = model.promises_many(combination) or (is_remote and model.keeps_remote_journal(combination))
            if not camera.call("send", [1], size) and not (has_large and is_promised):
                self.world.faults.append(f"a camera on the {host.name} cannot publish: see {camera.label}")
            camera.kill()

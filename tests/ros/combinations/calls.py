"""The course of a combination with a service or an action. A response is a message to the client."""
import itertools
import time

from . import model, payload, troubles
from .bystander import Bystander
from .choices import BYTES
from .model import Duty, Fault, Ledger, Phase, Promise
from .node import Node
from .verdicts import ARRIVE, ARRIVE_WITH_GAPS, DO_NOT_ARRIVE, Verdicts
from .world import World

NAME = "/work"

#: `shoal why` reports responses as out of date if they wait for so many seconds.
STALE = 1


class CallRun:
    def __init__(self, world: World) -> None:
        self.world = world
        self.combination = world.combination
        self.size = BYTES[self.combination.size]
        self.role = "Service" if self.combination.reader == "service" else "Goal"
        self.numbers = itertools.count(1)
        self.ledger = Ledger()
        self.servers: list[Node] = []
        self.bystander = Bystander(world)
        self.verdicts = Verdicts(world, NAME)

    def run(self) -> None:
        self.bystander.talk()
        if self.combination.joins == "early":
            self.client = self._start_client("client")
            self._start_server()
        else:
            self._start_server()
            self.client = self._start_client("client")
        self._connect(self.client)
        self._call_and_settle()
        self._trouble()
        self._settle()
        if self.servers[-1].was_killed:
            self._start_server()
        self._connect(self.client)
        start = time.monotonic()
        self._call_and_settle()
        seconds = time.monotonic() - start
        self.bystander.talk()
        self._settle()
        if self.combination.size != "over-quota":
            self._check_verdict_after_answer(seconds)
        self.servers[-1].kill()
        self.verdicts.expect(self.world.source_host, DO_NOT_ARRIVE, "the server was killed")

    def _check_verdict_after_answer(self, seconds: float) -> None:
        """The last call has taken at most so many seconds."""
        def has_lost_goal() -> bool:
            return self.world.is_logged(NAME, "a goal of a DDS client was lost", host)

        host = self.world.robot if self.combination.reader_is_on_dds else self.world.reader_host
        # The bridge may also find a lost goal while `shoal why` runs.
        allowed = ARRIVE_WITH_GAPS if has_lost_goal() else ARRIVE + ARRIVE_WITH_GAPS
        answer = self.verdicts.expect(host, allowed, "the last call was answered")
        if not answer or answer["verdict"] != "partly":
            return
        was_late = seconds >= STALE and answer["findings"][0]["cause"] == "late"
        if not was_late and not has_lost_goal():
            raise Fault(f"no goal was lost, but `shoal why` on the {host.name} answers partly: {answer['answer']}")

    def _start_client(self, name: str) -> Node:
        qos = {"depth": self.combination.depth}
        return self.world.node(self.world.reader_host, f"{self.role}Client", name, topic=NAME, qos=qos)

    def _start_server(self) -> None:
        qos = {"depth": self.combination.depth}
        server = self.world.node(self.world.source_host, f"{self.role}Server", "server", topic=NAME, qos=qos)
        self.servers.append(server)

    def _promise(self, number: int, duty: Duty) -> None:
        # Responses have no order.
        self.ledger.promises[number] = Promise(duty, publisher=number)

    def _connect(self, client: Node) -> None:
        """Waits for the server. Across a bridge, only a response shows that the server is not an earlier one."""
        def greet() -> None:
            number = next(self.numbers)
            sent.append(number)
            self._promise(number, Duty.OPTIONAL)
            client.call("prepare", number, payload.SMALLEST)

        def is_answered() -> bool:
            for number in set(client.reported("prepared")).intersection(sent) - called:
                called.add(number)
                client.call("call", number, payload.SMALLEST)
            return any(number in sent for number, _ in client.reported("arrived"))

        sent: list[int] = []
        called: set[int] = set()
        self.world.wait(lambda: not client.call("is_ready") and "the client does not find the server")
        if self.combination.bridges:
            self.world.repeat(greet, is_answered, "no short call is answered")

    def _prepare(self, client: Node, count: int) -> list[int]:
        """For an action, sends the goals. Their cancels are the calls."""
        numbers = list(itertools.islice(self.numbers, count))
        for number in numbers:
            client.call("prepare", number, self.size)
            self.world.wait(lambda: number not in client.reported("prepared") and f"goal {number} is not accepted")
        return numbers

    def _call(self, client: Node, numbers: list[int], phase: Phase) -> None:
        for number in numbers:
            client.call("call", number, self.size)
            if client is self.client:
                self.ledger.promises[number] = Promise(model.duty(self.combination, phase, number, 0), publisher=number)

    def _call_and_settle(self) -> None:
        self._call(self.client, self._prepare(self.client, 1), Phase.CALM)
        self._settle()

    def _executed(self) -> list[int]:
        return [number for server in self.servers for number in server.reported("executed")]

    def _wait_for_server(self, numbers: list[int]) -> None:
        self.world.wait(lambda: set(numbers) - set(self._executed()) and f"the server lacks some of {numbers}")

    def _trouble(self) -> None:
        trouble = self.combination.trouble
        server = self.servers[-1]
        client = self.client
        if trouble == "killed-reader":
            client = self._start_client("victim")
            self._connect(client)
        many = 3 if self.size > 1_000_000 and self.combination.memory == "ample" else 8
        numbers = self._prepare(client, int(min(model.qos_depth(self.combination), many)))
        with troubles.around_burst(self.world, self.bystander, len(numbers) * self.size):
            if trouble in ("stopped-reader", "killed-reader", "stopped-source", "killed-source"):
                server.stop()
            self._call(client, numbers, Phase.TROUBLE)
            if trouble in ("stopped-reader", "killed-reader"):
                # A Fast DDS client has to run until its requests are delivered.
                if not self.combination.reader_is_on_dds:
                    client.stop()
                server.resume()
                self._wait_for_server(numbers)
                client.stop()
        self.bystander.need_memory()
        if trouble == "killed-reader":
            client.kill()
        elif trouble == "stopped-reader":
            self.verdicts.expect(self.world.reader_host, DO_NOT_ARRIVE, "the client is stopped")
            client.resume()
        elif trouble == "stopped-source":
            self.verdicts.expect(self.world.source_host, DO_NOT_ARRIVE, "the server is stopped")
            server.resume()
        elif trouble == "killed-source":
            # The client sees that its server is gone.
            server.kill()
            for number in numbers:
                self._promise(number, Duty.OPTIONAL)
        elif trouble == "restarted-source":
            self._settle()
            server.kill()

    def _settle(self) -> None:
        """Waits until each call is answered. A client has no lost event, so a lost call has to be in a log."""
        def missing() -> str:
            arrivals = self.client.reported("arrived")
            for fault in self.ledger.faults(arrivals, 0):
                raise Fault(f"at the client, {fault}")
            executed = self._executed()
            if len(executed) != len(set(executed)):
                raise Fault(f"the server has executed a request twice: {executed}")
            raised = [error for node in (self.client, *self.servers) for error in node.reported("raised")]
            if raised and not model.may_refuse(self.combination, Phase.TROUBLE):
                raise Fault(f"spinning has raised: {raised[0]}")
            is_told = raised or any(warns_of(process.errors()) for process in self.world.processes)
            owed = self.ledger.owed(arrivals, len(self.ledger.promises) if is_told else 0)
            return owed and f"at the client, {owed}"

        self.world.wait(missing)


def warns_of(log: str) -> bool:
    words = ("lost", "drop", "refus", "exceed", "no response")
    return any(NAME in line and any(word in line for word in words) for line in log.splitlines())

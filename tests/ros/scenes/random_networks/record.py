"""The truth about a run: what was sent, what has arrived and when, and what the bridges have reported."""
from typing import Any, NamedTuple


class Reader(NamedTuple):
    host: str
    topic: str
    is_reliable: bool
    depth: int
    #: When each message was sent, which identifies it, and when it has arrived.
    arrivals: list[tuple[float, float]]
    #: The count of its event for lost messages.
    counted_losses: int
    was_killed: bool


class Reports(NamedTuple):
    """What a user can read on one computer with a bridge."""
    host: str
    log: str
    status: Any
    written: float
    #: The answer of `shoal why` about the images, and when the question was asked.
    why: str
    asked: float
    #: When this bridge was started. Zero: before the first message.
    since: float


class Record(NamedTuple):
    begin: float
    end: float
    #: For each topic, when each message was sent.
    sent: dict[str, list[float]]
    #: For each topic, when its publisher or a subscription first reported a match.
    matched: dict[str, float]
    readers: list[Reader]
    #: What the robot has sent between `begin` and `end`, without the download.
    sent_bytes: int
    reports: list[Reports]

    def readers_of(self, topic: str, host: str | None = None) -> list[Reader]:
        return [reader for reader in self.readers if reader.topic == topic and host in (None, reader.host)]

    def missed(self, reader: Reader, after: float, before: float) -> set[float]:
        """The messages that were sent between these times, and that the reader has not got."""
        received = {sent for sent, _ in reader.arrivals}
        return {sent for sent in self.sent[reader.topic] if after < sent < before} - received

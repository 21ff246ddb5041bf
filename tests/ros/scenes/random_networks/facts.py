"""Checks the numbers and causes in a bridge's log, in its status and in `shoal why` against the record of a run."""
import math
import re
from collections.abc import Iterator
from typing import Any

from .network import KILLED_VIEWER, LONG_DROPOUT, LONGER_ROUTE, NOTHING, PULLED_CABLE, REBOOT, SHORT_DROPOUT, Network
from .record import Reader, Record, Reports

#: A loss of more than this share of a reliable reader's messages has to be reported somewhere.
NOTABLE_SHARE = 0.1

#: `why` need not know of losses that are younger than this, in seconds.
REPORT_DELAY = 3

#: A bridge may count a message when it is confirmed, at most so many seconds after its arrival.
CONFIRMATION = 1

#: The kernel may take this much longer for a round trip than the network, in seconds, when the CPU is busy.
BUSY_CPU = 0.3

SENDERS = {"image": "robot", "odom": "robot", "cmd_vel": "laptop"}

COUNT = re.compile(r'"?/(\w+)"?: (?:possibly )?lost messages \((at most |at least |)(\d+) so far\)')


def false_reports(network: Network, record: Record) -> list[str]:
    found = [*check_events(record), *check_silence(record)]
    for reports in record.reports:
        for topic in reports.status["topics"]:
            found += check_counts(record, reports, topic)
        found += check_lines(record, reports)
        found += check_causes(network, reports)
        found += check_links(network, reports)
        found += check_verdict(record, reports)
    return found


def remote_readers(record: Record, topic: str) -> list[Reader]:
    return [reader for reader in record.readers_of(topic) if reader.host != SENDERS[topic]]


def possible_losses(record: Record, reader: Reader) -> set[float]:
    """All that the reader has not got since the topic first had a match."""
    end = reader.arrivals[-1][1] + REPORT_DELAY if reader.was_killed and reader.arrivals else math.inf
    return record.missed(reader, record.matched[reader.topic], end)


def lost_on_the_way(record: Record, reader: Reader, after: float, before: float) -> int:
    """At a depth of 1, a message may also be replaced after its arrival. The reader's own count leaves those out."""
    missed = len(record.missed(reader, after, before))
    return missed if reader.depth != 1 else min(missed, reader.counted_losses)


def certain_losses(record: Record, reader: Reader, since: float) -> int:
    """The gaps between the messages that the reader has got since this time."""
    received = [sent for sent, _ in reader.arrivals if sent > since]
    return lost_on_the_way(record, reader, min(received, default=0), max(received, default=0))


def lost_for_any(record: Record, topic: str) -> int:
    return len(set().union(*(possible_losses(record, reader) for reader in record.readers_of(topic))))


def check_events(record: Record) -> Iterator[str]:
    """Only the subscriptions behind a bridge are judged."""
    for reader in record.readers:
        is_behind_bridge = reader.host != SENDERS[reader.topic] and any(it.host == reader.host for it in record.reports)
        missed = len(possible_losses(record, reader))
        if is_behind_bridge and reader.counted_losses > missed:
            yield f"a subscription of {reader.topic} counts {reader.counted_losses} lost messages, not {missed}"


def check_silence(record: Record) -> Iterator[str]:
    for topic, sent in record.sent.items():
        counts = [it for reports in record.reports for it in reports.status["topics"] if it["name"] == f"/{topic}"]
        is_reported = any(it["dropped"] or it["unknown"] for it in counts)
        for reader in remote_readers(record, topic):
            missed = certain_losses(record, reader, max(reports.since for reports in record.reports))
            if reader.is_reliable and missed > NOTABLE_SHARE * len(sent) and not is_reported:
                yield f"a reliable reader has missed {missed} of {len(sent)} of {topic}, and no bridge reports that"


def check_counts(record: Record, reports: Reports, counts: Any) -> Iterator[str]:
    topic = counts["name"][1:]
    if topic not in record.sent:
        return
    where = f"the status of {reports.host} for {topic}"
    readers = remote_readers(record, topic)
    confirmed = reports.written - CONFIRMATION
    received = max(sum(reports.since < sent and arrived < confirmed for sent, arrived in it.arrivals) for it in readers)
    sent = len(record.sent[topic])
    if not received <= counts["messages"] <= sent:
        yield f"{where} has {counts['messages']} messages, but {sent} were sent and {received} have arrived"
    if counts["dropped"] > (lost := lost_for_any(record, topic)):
        yield f"{where} has {counts['dropped']} dropped, but only {lost} are missing"
    bound = counts["dropped"] + counts["unknown"]
    for reader in readers:
        missed = certain_losses(record, reader, reports.since)
        if counts["unknown"] and reader.is_reliable and missed > bound:
            yield f"{where} has at most {bound} losses, but a reliable reader has missed {missed}"


def texts(reports: Reports) -> list[str]:
    """The lines of the log, the sentences of the status, and the answer of `why`."""
    status = reports.status
    troubles = status.get("dds", status).get("troubles", {})
    notes = [link["limit"] for link in status["links"] if "limit" in link]
    return [*reports.log.splitlines(), *(f"{name}: {text}" for name, text in troubles.items()), *notes, reports.why]


def check_lines(record: Record, reports: Reports) -> Iterator[str]:
    for text in texts(reports):
        for topic, bound, count in COUNT.findall(text):
            if bound != "at least ":
                yield f"{reports.host} has a count that later losses make false: {text}"
            elif topic in record.sent and int(count) > (most := lost_for_any(record, topic)):
                yield f"{reports.host} has more than the {most} that can be lost: {text}"
    if reports.host != SENDERS["image"] and re.search(r" age +\d", reports.why):
        yield f"{reports.host} gives the time since the arrival as the age: {reports.why}"


def check_causes(network: Network, reports: Reports) -> Iterator[str]:
    """Each phrase may appear only if the network has that trouble. A text that offers several causes is a guess."""
    conditions = network.conditions
    is_full = network.load > 0.9 or network.has_download
    was_down = network.event in (SHORT_DROPOUT, LONG_DROPOUT, PULLED_CABLE, REBOOT)
    is_impaired = conditions.loss > 0 or is_full or was_down or network.has_udp_limit
    overflows = network.camera.size * len(network.viewers) > conditions.queue_bytes or network.has_second_path
    causes = {
        r"too slow|is slow|congested": is_full,
        r"loses packets|lost packets": is_impaired or overflows,
        r"waited for the network|earlier ones still waited": network.has_own_radio and is_impaired,
        r"asked in vain": is_impaired or overflows,
        r"reader does not answer": is_impaired or network.event == KILLED_VIEWER,
        r"link is down|link was down": was_down,
        r"another transfer|other traffic|download": network.has_download,
        r"callback (is|takes|faster)|faster callback": False,
        r"is stopped": False,
        r"loses many UDP packets": network.has_udp_limit,
    }
    for text in texts(reports):
        for phrase, is_true in causes.items():
            if not is_true and re.search(phrase, text):
                yield f"{reports.host} names a cause that the network does not have ({phrase}): {text}"


def check_links(network: Network, reports: Reports) -> Iterator[str]:
    conditions = network.conditions
    is_near_hub = network.has_hub and reports.host == "laptop"
    queue = conditions.queue_bytes / (conditions.megabits * 125_000)
    least = 0 if is_near_hub or network.event == PULLED_CABLE else conditions.round_trip
    most = conditions.round_trip + 2 * (conditions.jitter + queue) + BUSY_CPU + 0.1 * (network.event == LONGER_ROUTE)
    for link in reports.status["links"]:
        round_trip = link["round_trip_seconds"]
        # A lost packet lengthens a round trip through TCP.
        is_too_long = round_trip is not None and round_trip > most and not conditions.loss and network.event == NOTHING
        if is_too_long or round_trip is not None and round_trip < least:
            yield f"{reports.host} reports a round trip of {round_trip:.3f} s, not {least:.3f} to {most:.3f} s"
        if round_trip is not None and abs(link["clock_ahead_seconds"] or 0) > round_trip / 2:
            yield f"all hosts have one clock, but {reports.host} reports {link}"
    if network.event not in (REBOOT, KILLED_VIEWER) and reports.host == "robot":
        nodes = len(network.viewers) + ("dds" in reports.status and network.has_local_viewer)
        if reports.status["remote_nodes"] != nodes:
            yield f"the robot shows {reports.status['remote_nodes']} remote nodes, not {nodes}"


def check_verdict(record: Record, reports: Reports) -> Iterator[str]:
    if not reports.why.startswith("Yes:"):
        return
    after, before = max(record.begin, reports.since + REPORT_DELAY), reports.asked - REPORT_DELAY
    sent = sum(after < time < before for time in record.sent["image"])
    for reader in remote_readers(record, "image"):
        missed = lost_on_the_way(record, reader, after, before)
        if reader.is_reliable and not reader.was_killed and missed > NOTABLE_SHARE * sent:
            yield f"a reliable viewer has missed {missed} of {sent} images, but {reports.host} answers {reports.why}"

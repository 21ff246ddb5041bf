"""Shows that the checker can fail: it has to find one planted fault of each kind, and to accept a right result."""
from .model import Duty, Ledger, Promise, without_repeated_history

DUTIES = [Duty.FORBIDDEN, Duty.OPTIONAL, Duty.LOSSY, Duty.COUNTED, Duty.REQUIRED, Duty.REQUIRED, Duty.LOSSY]

#: What has arrived, how many messages are counted as lost, and what the checker has to report.
RESULTS = [
    ([3, 4, 5, 6], 0, ""),
    ([2, 5, 6], 2, ""),
    ([1, 3, 4, 5, 6], 0, "the QoS forbids it"),
    ([3, 4, 5, 5, 6], 0, "twice"),
    ([3, 4, 6, 5], 0, "after message 6"),
    ([3, 4, 5, 6, 9], 0, "did not send it"),
    ([3, 4, 5], 1, "[6] have not arrived"),
    ([3, 5, 6], 0, "only 0 are counted"),
    ([4, 5, 6], 0, "only 0 are counted"),
    ([3, 4, 5, 6], 4, "only 3 have not arrived"),
]


def check_the_checker() -> None:
    ledger = Ledger({number: Promise(duty, 0) for number, duty in enumerate(DUTIES, 1)})
    for numbers, lost, expected in RESULTS:
        arrivals = [(number, True) for number in numbers]
        found = "".join(ledger.faults(arrivals, lost)) + ledger.owed(arrivals, lost)
        assert expected in found and bool(found) == bool(expected), f"{numbers} with {lost} lost: '{found}'"
    assert ledger.faults([(5, False)], 0) == ["message 5 is damaged"]
    lossy = Ledger({number: Promise(Duty.LOSSY, 0) for number in range(1, 6)}, counts_only_gaps=True)
    assert lossy.to_count([(2, True), (4, True)]) == [3]
    thrice = [(number, True) for number in (1, 2, 1, 2, 3, 2, 3)]
    assert [number for number, _ in without_repeated_history(thrice, 2)] == [1, 2, 3, 2, 3]

"""Shows that the checks can fail: each has to find one planted fault of each kind, and to accept a right result."""
from pathlib import Path

from support.expected_failures import EXPECTED_FAILURES, ExpectedFailures

from .comparison import judging, running
from .comparison.programs import Program, Step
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


def check_the_comparison() -> None:
    def fault(dds: str, plugin: str) -> str:
        """Each character is the result of one run."""
        results = {running.FAST_DDS: iter(dds), running.PLUGIN: iter(plugin)}
        program = Program({"a": "BasicTypes"}, [Step(0, "a", "assert", "p1", {})])
        return judging.compare(0, program, lambda _, rmw, pace: [{"result": next(results[rmw])}]).fault

    assert not fault(dds="0", plugin="0")
    assert not fault(dds="110", plugin="000")
    assert "differs in 3 of 3 runs" in fault(dds="000", plugin="111")
    assert "disagrees with itself" in fault(dds="00", plugin="10")
    assert "disagrees with itself" in fault(dds="000", plugin="110")


def check_expected_failures() -> None:
    reported: list[str] = []
    expected = ExpectedFailures("[loss]\ncase: lossy\nfailure: [0-9] are lost\nfault: It loses some.", reported.append)
    assert expected.judge("other", []) == []
    assert expected.judge("other", ["3 are lost"]) == ["3 are lost"]
    [absent] = expected.judge("lossy", [])
    assert "[loss] has not occurred" in absent
    assert expected.judge("lossy", ["3 are lost twice"]) == ["3 are lost twice", absent]
    assert not reported
    assert expected.judge("lossy", ["3 are lost"]) == []
    assert expected.judge("lossy", ["3 are lost", "1 is damaged"]) == ["1 is damaged"]
    assert reported == ["loss"] * 2


def check_listed_cases_exist(combinations: list[str]) -> None:
    """An entry that no case checks would stay listed forever."""
    files = [file for suite in ("scenes", "cases") for file in Path(__file__).parents[1].glob(f"{suite}/*.py")]
    scenes = "".join(file.read_text(encoding="utf-8") for file in files)
    for title, entry in EXPECTED_FAILURES.entries.items():
        case = entry["case"]
        exists = case in [f"combinations {name}" for name in combinations] or f'.judge("{case}"' in scenes
        assert exists, f"the expected failure [{title}] names '{case}', but no such case checks it"

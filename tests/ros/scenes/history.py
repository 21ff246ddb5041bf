"""A large latched history crosses a slow link, while live messages go there and back."""
from support.case import IS_LONG, case

from .stage import Stage

MEGABITS = 8


@case("slow-history")
def does_not_hold_live_data(stage: Stage) -> None:
    """Less than half of the history may pass during any round trip of a live message.

    If a live message had to wait behind the history, nearly all of it would pass.
    """
    a, b = stage.host("a"), stage.host("b")
    link = stage.link(a, b)
    link.limit(MEGABITS)
    stage.join(link)
    size = stage.options.history * 1_000_000
    for pieces in (100, 1) if IS_LONG else (100,):
        stage.node(a, "history.keep", pieces, size // pieces).expect()
        found = stage.node(b, "history.fetch", pieces, link.device).expect()
        whole = [[0, number, size // pieces] for number in range(pieces)]
        stage.check(found["history"] == whole, f"a history of {pieces} messages came as {found['history']}")
        figures = (f"a live message waited for up to {found['bytes'] / 1e6:.2f} MB ({found['seconds']:.2f} s) "
                   f"of a history of {pieces} x {size / pieces / 1e6:g} MB at {MEGABITS} Mbit/s")
        stage.check(found["bytes"] < size / 2, figures)
        stage.note(figures)

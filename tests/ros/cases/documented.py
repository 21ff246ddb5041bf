"""The documented functions and types of the package `shoal`. Add an entry for each new name."""
import dataclasses
import inspect
import operator

from support.case import Trial, case

from cases.waiting import package, plugin_only

# The arguments of each function. It may get further ones, which have to be optional.
FUNCTIONS = {
    "claim": "(subscription",
    "consumed": "(subscription, count=1",
    "end_of_day": "(entity",
    "finish": "(publisher",
    "flush": "(publisher, timeout=None",
    "hold_credit": "(subscription",
    "join_bound": "(subscription, publisher_gid",
    "join_many": "(subscriptions",
    "lag": "(publisher",
    "make_queue": "(publisher, window, lease",
    "rejoin": "(subscription, publisher_gid",
    "set_bounds": "(subscription, *, messages=0, bytes=0, age=0.0, when_behind=<WhenBehind.KEEP_LAST: 0>",
    "share_work": "(subscription",
    "source_lag": "(subscription",
    "take_stream_event": "(subscription",
    "tick": "(node, index, inc=1",
    "tock": "(node, index, value",
    "wait": "(node, subscriptions, timeout=None, streams=()",
    "Interrupt": "(*signals",
    "Interrupt.close": "(self",
    "Interrupt.interrupt": "(self",
    "Interrupt.interrupted": "(self",
    "Interrupt.resume": "(self",
    "Stream": "(publisher, window, chunk_bytes",
    "Stream.close": "(self",
    "Stream.credit": "(self",
    "Stream.finish": "(self",
    "Stream.offer": "(self, data",
    "Stream.state": "(self",
    "Stream.write": "(self, data, at=0, chunk=0",
    "WorkItem.acknowledge": "(self",
    "WorkItem.give_back": "(self",
}
VALUES = {
    "Offered": {"SENT": 0, "FULL": 1, "FINISHED": 2},
    "Outcome": {"READY": 0, "END_OF_STREAM": 1, "TIMED_OUT": 2, "INTERRUPTED": 3, "BROKEN": 4, "END_OF_DAY": 5,
                "SHED": 6},
    "WhenBehind": {"KEEP_LAST": 0, "SHED": 1, "WAIT": 2},
}
FIELDS = {
    "ReaderLag": ["subscription", "reliable", "messages", "bytes"],
    "SourceLag": ["publisher", "shed", "messages", "bytes"],
    "StreamEvent": ["outcome", "publisher", "last_sequence"],
    "StreamState": ["window", "available", "in_flight", "peak", "over"],
}


@case()
def the_python_package_has_the_documented_api(t: Trial) -> None:
    plugin_only()
    shoal = package()
    for name, arguments in FUNCTIONS.items():
        found = str(inspect.signature(operator.attrgetter(name)(shoal)))
        t.check(found.startswith(arguments), f"{name} takes {found}, but is documented with {arguments})")
    for name, values in VALUES.items():
        now = {value.name: value.value for value in getattr(shoal, name)}
        t.check(values.items() <= now.items(), f"{name} has {now}, but is documented with {values}")
    for name, fields in FIELDS.items():
        names = [field.name for field in dataclasses.fields(getattr(shoal, name))]
        t.equal(names[:len(fields)], fields, name)
    t.check(issubclass(shoal.Error, RuntimeError), "an Error is no RuntimeError")

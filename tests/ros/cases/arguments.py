"""What the functions of the package `shoal` take, and what they refuse."""
import inspect
import re
from typing import Any

from rclpy.duration import Duration
from rclpy.qos import HistoryPolicy, QoSProfile
from support import ros
from support.case import Trial, case
from support.process import Me
from support.ros import EmptySrv, Int32
from support.timing import PATIENCE

from cases.waiting import PACKAGE, package, plugin_only

#: The kinds of entity that a parameter takes, by its name.
TAKES = {"publisher": {"publisher"}, "subscription": {"subscription"}, "node": {"node"}, "message": set(),
         "entity": {"publisher", "node"}}


def entities(node: Any) -> dict[str, Any]:
    return {
        "node": node, "publisher": node.create_publisher(Int32, "n", 1), "none": None, "text": "/topic",
        "subscription": node.create_subscription(Int32, "n", print, 1), "timer": node.create_timer(60, print),
        "service": node.create_service(EmptySrv, "s", print), "client": node.create_client(EmptySrv, "s"),
        "guard": node.create_guard_condition(print),
    }


def accepts(call: Any, *arguments: Any, **more: Any) -> bool:
    try:
        call(*arguments, **more)
    except TypeError as error:
        return "this function takes" not in str(error)
    return True


@case()
def each_function_raises_a_type_error_for_the_wrong_kind_of_entity(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        shoal, own = package(), ros.start("node")
        values = {"publisher_gid": bytes(16), "folder": t.work, "subscriptions": [], "message": Int32()}
        more = {"create_subscription": [Int32, "n", print, 1]}
        found, accepted, calls = entities(own), [], 0
        for name in (name for name in shoal.__all__ if name.islower() or name == "Stream"):
            first, *others = inspect.signature(getattr(shoal, name)).parameters.values()
            rest = more.get(name) or [values.get(one.name, 1) for one in others
                                      if one.default is one.empty and one.kind != one.VAR_KEYWORD]
            for kind in found.keys() - TAKES.get(first.name, {"subscription"}):
                entity = found[kind] if first.name in TAKES else [found[kind]]
                accepted += [f"{name}({kind})"] * accepts(getattr(shoal, name), entity, *rest)
                calls += 1
        for kind, entity in found.items():
            accepted += [f"wait({kind})"] * accepts(shoal.wait, own, [entity], 0)
            accepted += [f"streams({kind})"] * accepts(shoal.wait, own, [], 0, streams=[entity])
        return sorted(accepted), calls > 150
    waitable = ["wait(client)", "wait(guard)", "wait(service)", "wait(subscription)"]
    t.equal(t.fork(node).result(), (waitable, True), "what was accepted")


@case()
def a_wait_takes_services_clients_and_guard_conditions(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        shoal, own = package(), ros.start("node")
        found = entities(own)
        names = {id(found[name]): name for name in ("client", "subscription", "service", "guard")}

        def ready(timeout: Any = Duration(seconds=PATIENCE)) -> Any:
            outcome, items = shoal.wait(own, (found[name] for name in names.values()), timeout)
            return outcome.name, [names[id(item)] for item in items]
        seen = [ready(Duration(nanoseconds=1000))]
        found["guard"].trigger()
        found["client"].call_async(EmptySrv.Request())
        seen.append(ready())
        _, header = found["service"].handle.service_take_request(EmptySrv.Request)
        found["service"].send_response(EmptySrv.Response(), header)
        found["publisher"].publish(Int32())
        seen.append(ready())
        own.destroy_subscription(found["subscription"])
        try:
            ready()
        except ValueError as error:
            seen.append(str(error))
        return seen
    t.equal(t.fork(node).result(), [("TIMED_OUT", []), ("READY", ["service", "guard"]),
                                    ("READY", ["client", "subscription"]),
                                    "this Subscription was destroyed: leave it out of the wait"], "the waits")


@case()
def words_of_the_configuration_and_durations_are_accepted(t: Trial) -> None:
    plugin_only()

    def node(me: Me) -> Any:
        shoal, own, hour = package(), ros.start("node"), Duration(seconds=3600)
        seen: list[str] = []
        for word in ("shed", "Keep_Last", "keep-last", "drop"):
            publish, inbox = ros.numbers(f"n{len(seen)}"), ros.Inbox(Int32, f"n{len(seen)}")
            try:
                shoal.set_bounds(inbox.subscription, messages=2, age=hour, when_behind=word)
                for number in range(5):
                    publish(number)
                seen.append(shoal.wait(own, [inbox.subscription], hour)[0].name)
            except ValueError as error:
                seen.append(str(error))
        queue = ros.publisher(Int32, "queue", QoSProfile(history=HistoryPolicy.KEEP_ALL))
        shoal.make_queue(queue, 4, lease=hour)
        shoal.make_journal(ros.publisher(Int32, "journal", ros.latched()), t.work, age=hour)
        return seen, shoal.flush(queue, hour)[0].name
    refusal = 'when_behind is \'drop\': give "shed", "wait" or "keep-last"'
    t.equal(t.fork(node).result(), (["SHED", "READY", "READY", refusal], "READY"), "the outcomes")


@case()
def the_package_has_the_version_of_the_plugin_and_its_page_has_each_name(t: Trial) -> None:
    with open(f"{PACKAGE}/../Cargo.toml") as cargo, open(f"{PACKAGE}/../docs/reference/python.md") as page:
        versions, text = re.findall(r'^version = "(.+)"', cargo.read(), re.M), page.read()
    t.equal([package().__version__], versions, "the version")
    t.equal([name for name in package().__all__ if not re.search(rf"`{name}\b", text)], [], "names that are missing")

"""QoS events: what a process is told of the others, while it sleeps."""
import threading
import time

from rclpy.duration import Duration
from rclpy.qos import LivelinessPolicy, QoSPolicyKind

from support import ros
from support.case import IS_LONG, case
from support.event_callbacks import PublisherEventCallbacks, SubscriptionEventCallbacks
from support.ros import Int32, String
from support.target import at_most
from support.timing import wait

COUNTED = ("total_count", "total_count_change")
# rclpy shows no total of this one.
TYPES = COUNTED[1:]
MATCHED = COUNTED + ("current_count", "current_count_change")
ALIVE = ("alive_count", "not_alive_count", "alive_count_change", "not_alive_count_change")


def into(told, name, fields):
    """A callback that keeps the fields of what it gets."""
    return lambda status: told.append((name, time.monotonic(), *(getattr(status, f) for f in fields)))


def plain(told):
    return [(name, *fields) for name, _, *fields in told]


def profile(**changes):
    made = ros.qos()
    for name, value in changes.items():
        setattr(made, name, value)
    return made


def subscriber(me, changes):
    """Subscribes with every callback, sleeps in one wait without an end, and tells what it was told. Ends by a kill."""
    told, node = [], ros.start("subscriber")
    callbacks = SubscriptionEventCallbacks(
        deadline=into(told, "deadline", COUNTED), liveliness=into(told, "liveliness", ALIVE),
        incompatible_qos=into(told, "qos", COUNTED + ("last_policy_kind",)),
        incompatible_type=into(told, "type", TYPES), matched=into(told, "matched", MATCHED))
    node.create_subscription(Int32, "t", lambda m: told.append(("sample", 0.0, m.data)), profile(**changes), event_callbacks=callbacks)
    threading.Thread(target=ros.spin_for_ever, daemon=True).start()
    me.tell("up")
    while (want := me.hear()) is not None:
        arrived = ros.until(lambda: len(told) >= want)
        taken = list(told)
        del told[:len(taken)]
        me.tell((arrived, taken))


def publisher(me, kind, changes):
    """Publishes with every callback; publishes, asserts, and tells what it was told."""
    told, node = [], ros.start("publisher")
    callbacks = PublisherEventCallbacks(
        deadline=into(told, "deadline", COUNTED), liveliness=into(told, "liveliness", COUNTED),
        incompatible_qos=into(told, "qos", COUNTED + ("last_policy_kind",)),
        incompatible_type=into(told, "type", TYPES), matched=into(told, "matched", MATCHED))
    made = node.create_publisher(kind, "t", profile(**changes), event_callbacks=callbacks)
    ros.keep_spinning()
    me.tell("up")
    while (order := me.hear()) is not None:
        if order == "send":
            made.publish(kind())
        elif order == "assert":
            made.assert_liveliness()
        else:
            ros.until(lambda: len(told) >= order)
        me.tell(plain(told))


@case()
def both_sides_of_a_match_and_of_a_mismatch_are_told_in_both_orders(t):
    mismatches = [
        (QoSPolicyKind.RELIABILITY, dict(reliability=ros.ReliabilityPolicy.BEST_EFFORT), {}),
        (QoSPolicyKind.DURABILITY, {}, dict(durability=ros.DurabilityPolicy.TRANSIENT_LOCAL)),
        (QoSPolicyKind.DEADLINE, dict(deadline=Duration(seconds=20)), dict(deadline=Duration(seconds=10))),
        (QoSPolicyKind.LIVELINESS, {}, dict(liveliness=LivelinessPolicy.MANUAL_BY_TOPIC)),
        (QoSPolicyKind.LIVELINESS, dict(liveliness_lease_duration=Duration(seconds=20)),
         dict(liveliness_lease_duration=Duration(seconds=10))),
    ]
    for policy, offered, requested in mismatches:
        for reader_first in (True, False):
            roles = [(subscriber, (requested,)), (publisher, (Int32, offered))]
            actors = {}
            for role, arguments in roles if reader_first else reversed(roles):
                actors[role] = t.fork(role, *arguments)
                actors[role].expect()
            what = f"{policy.name}, {'subscription' if reader_first else 'publisher'} first"
            t.equal(plain(actors[subscriber].ask(1)[1]), [("qos", 1, 1, policy)], f"told to the subscription: {what}")
            t.equal(actors[publisher].ask(1), [("qos", 1, 1, policy)], f"told to the publisher: {what}")
            for a in actors.values():
                a.kill()
            del actors
    r = t.fork(subscriber, {})
    r.expect()
    p = t.fork(publisher, Int32, {})
    p.expect()
    t.equal(sorted(plain(r.ask(2)[1])), [("liveliness", 1, 0, 1, 0), ("matched", 1, 1, 1, 1)], "a match, told to the subscription")
    t.equal(p.ask(1), [("matched", 1, 1, 1, 1)], "a match, told to the publisher")
    t.equal(p.leave(), 0, "the publisher's end")
    t.equal(sorted(plain(r.ask(2)[1])), [("liveliness", 0, 0, -1, 0), ("matched", 1, 0, 0, -1)], "a publisher that was deleted")
    p = t.fork(publisher, String, {})
    p.expect()
    t.equal(plain(r.ask(1)[1]), [("type", 1)], "another type, told to the subscription")
    t.equal(p.ask(1), [("type", 1)], "another type, told to the publisher")


@case(timed=True)
def a_killed_publisher_is_noticed_by_who_sleeps(t):
    slowest = 0
    for k in t.rounds(5):
        r = t.fork(subscriber, {})
        r.expect()
        p = t.fork(publisher, Int32, {})
        p.expect()
        r.ask(2)
        killed = time.monotonic()
        p.kill()
        arrived, told = r.ask(2)
        t.equal(sorted(plain(told)), [("liveliness", 0, 1, -1, 1), ("matched", 1, 0, 0, -1)], f"round {k}")
        slowest = max([slowest] + [at - killed for _, at, *_ in told])
        r.kill()
    t.target(slowest, at_most(2), f"the kill is noticed within {slowest:.3f} s")


@case()
def the_first_message_makes_a_manual_publisher_alive(t):
    manual = dict(liveliness=LivelinessPolicy.MANUAL_BY_TOPIC, liveliness_lease_duration=Duration(seconds=3600))
    r, p = t.fork(subscriber, manual), t.fork(publisher, Int32, manual)
    r.expect(), p.expect()
    t.equal(plain(r.ask(1)[1]), [("matched", 1, 1, 1, 1)], "before the message")
    p.ask("send")
    t.equal(sorted(plain(r.ask(2)[1])), [("liveliness", 1, 0, 1, 0), ("sample", 0)], "after the message")


@case(timed=True, cores=0.2)
def silence_is_told_as_missed_deadlines_and_lost_liveliness(t):
    period = 0.5 if IS_LONG else 0.1
    manual = dict(deadline=Duration(seconds=period), liveliness=LivelinessPolicy.MANUAL_BY_TOPIC, liveliness_lease_duration=Duration(seconds=4 * period))
    r, p = t.fork(subscriber, manual), t.fork(publisher, Int32, manual)
    r.expect(), p.expect()
    t.equal(plain(r.ask(1)[1]), [("matched", 1, 1, 1, 1)], "a publisher that has not said anything")
    time.sleep(4.4 * period)
    t.equal(p.ask(1), [("matched", 1, 1, 1, 1)], "nothing is missed before the first sample")
    of = lambda told, name: [e[1:] for e in told if e[0] == name]  # noqa: E731
    seen = []

    def told_to_subscription() -> list:
        seen.extend(plain(r.ask(0)[1]))
        return seen

    start = time.monotonic()
    p.ask("send")
    for side, told in (("subscription", told_to_subscription), ("publisher", lambda: p.ask(0))):
        wait(lambda: max(of(told(), "deadline"), default=(0,))[0] < 5 and f"the {side} is not told of five deadlines")
        missed = of(told(), "deadline")
        total, periods = missed[-1][0], (time.monotonic() - start) / period
        t.equal(sum(change for _, change in missed), total, f"the sum of the changes that the {side} is told")
        t.check(total <= periods, f"the {side} is told of {total} deadlines after only {periods:.1f} periods")
        lag = periods - total
        t.target(lag, at_most(1), f"the {side}'s count of {total} deadlines lags by {lag:.1f} periods")

    def liveliness() -> list:
        return of(told_to_subscription(), "liveliness")

    wait(lambda: (0, 1) not in [event[:2] for event in liveliness()] and f"no lost liveliness in {seen}")
    wait(lambda: not of(p.ask(0), "liveliness") and "the publisher is not told of its silence")
    wait(lambda: not of(told_to_subscription(), "sample") and "the sample does not arrive")
    t.equal(of(seen, "sample"), [(0,)], "samples")
    # A subscription that gets no CPU during the lease takes both changes in one event.
    t.check(liveliness() in ([(1, 0, 1, 0), (0, 1, -1, 1)], [(0, 1, 0, 1)]), f"alive, then silent: {seen}")
    t.equal(of(p.ask(0), "liveliness"), [(1, 1)], "silence, told to the publisher once")
    seen.clear()

    def is_alive_after_assertion() -> bool:
        p.ask("assert")
        return (1, 0, 1, -1) in liveliness()

    wait(lambda: not is_alive_after_assertion() and f"no assertion arrives: {seen}")
    wait(lambda: (0, 1, -1, 1) not in liveliness() and f"the last lease does not end: {seen}")

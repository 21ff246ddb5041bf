//! When a peer comes or goes, exactly those endpoints are woken that it concerns.

use crate::common::{Root, watchdog};
use shoal_registry::{Interest, Kind, Qos, Registration, Registry, Reliability, SlotId, TypeHash};
use shoal_shm::doorbell::DoorbellId;

const RELIABLE: Qos = Qos {
    history: shoal_registry::History::KeepLast,
    depth: 1,
    reliability: Reliability::Reliable,
    is_lenient: false,
    durability: shoal_registry::Durability::Volatile,
    liveliness: shoal_registry::Liveliness::Automatic,
    deadline: Qos::INFINITE,
    lifespan: Qos::INFINITE,
    lease: Qos::INFINITE,
};
const BEST_EFFORT: Qos = Qos { reliability: Reliability::BestEffort, ..RELIABLE };
/// A profile that matches only itself. Only the detail slot shows this.
const SLOW: Qos = Qos { deadline: 5, ..RELIABLE };
const SHORT_LIVED: Qos = Qos { lifespan: 1, ..RELIABLE };
const FAST: Qos = Qos { deadline: 4, ..RELIABLE };

fn enter(registry: &Registry, kind: Kind, topic: &str, ty: &str, qos: Qos) -> SlotId {
    let r = Registration {
        kind,
        name: topic,
        type_name: ty,
        node: None,
        type_hash: TypeHash { version: 1, value: [1; 32] },
        qos,
        endpoint: 1,
        flags: 0,
        site: 0,
    };
    let slot = registry.slots().claim(&r).expect("room");
    registry.slots().publish(slot);
    slot
}

/// Whether `change` rings the doorbell of `sleeper`.
fn rings(sleeper: &Registry, change: impl FnOnce()) -> bool {
    let _ = sleeper.doorbell().at(DoorbellId::CALLBACKS).arm();
    change();
    !sleeper.doorbell().is_parked()
}

#[test]
fn a_change_rings_exactly_the_endpoints_that_it_concerns() {
    watchdog(60);
    let root = Root::new();
    let (here, there) = (root.join(), root.join());
    let interests = [Interest::MATCHED, Interest::INCOMPATIBLE_QOS, Interest::INCOMPATIBLE_TYPE];
    // Topic, type and profile of a newcomer, the interests that its coming concerns, and those that its going concerns.
    let newcomers = [
        ("/t", "a/msg/B", RELIABLE, Some(Interest::MATCHED), Some(Interest::MATCHED)),
        ("/t", "a/msg/B", FAST, Some(Interest::MATCHED), Some(Interest::MATCHED)),
        ("/t", "a/msg/B", SHORT_LIVED, Some(Interest::MATCHED), Some(Interest::MATCHED)),
        ("/t", "a/msg/C", RELIABLE, Some(Interest::INCOMPATIBLE_TYPE), None),
        ("/u", "a/msg/B", RELIABLE, None, None),
    ];
    for interest in interests {
        let reader = enter(&here, Kind::Subscription, "/t", "a/msg/B", RELIABLE);
        here.own(reader).want(interest);
        for (topic, ty, offer, coming, going) in newcomers {
            let mut slot = None;
            let came = rings(&here, || slot = Some(enter(&there, Kind::Publisher, topic, ty, offer)));
            assert_eq!(came, coming == Some(interest), "{topic} {ty} {offer:?} came, {interest:?}");
            let went = rings(&here, || there.slots().withdraw(slot.expect("entered")));
            assert_eq!(went, going == Some(interest), "{topic} {ty} {offer:?} went, {interest:?}");
        }
        // An endpoint of the same kind is no peer, nor is a service or client with the same name.
        for kind in [Kind::Subscription, Kind::Service, Kind::Client, Kind::Node] {
            assert!(
                !rings(&here, || there.slots().withdraw(enter(&there, kind, "/t", "a/msg/B", BEST_EFFORT))),
                "{kind:?}"
            );
        }
        here.slots().withdraw(reader);
    }
}

#[test]
fn mismatches_ring_on_both_sides_and_in_both_orders() {
    watchdog(60);
    let root = Root::new();
    let (here, there) = (root.join(), root.join());
    for (offered, requested, fits) in
        [(BEST_EFFORT, RELIABLE, false), (SLOW, FAST, false), (FAST, SLOW, true), (RELIABLE, BEST_EFFORT, true)]
    {
        for (first, second, own, other) in [
            (Kind::Publisher, Kind::Subscription, offered, requested),
            (Kind::Subscription, Kind::Publisher, requested, offered),
        ] {
            let waiting = enter(&here, first, "/t", "a/msg/B", own);
            here.own(waiting).want(Interest::INCOMPATIBLE_QOS);
            let woken = rings(&here, || there.slots().withdraw(enter(&there, second, "/t", "a/msg/B", other)));
            assert_eq!(woken, !fits, "{own:?} {first:?} first");
            here.slots().withdraw(waiting);
        }
    }
}

#[test]
fn interests_end_with_their_tenant_and_touch_no_other_slot() {
    watchdog(60);
    let root = Root::new();
    let (here, there) = (root.join(), root.join());
    let foreign = enter(&there, Kind::Subscription, "/t", "a/msg/B", RELIABLE);
    here.own(foreign).want(Interest::MATCHED);
    assert_eq!(here.graph().hot(foreign.index).expect("in use").qos().interest(), Interest::default());
    let own = enter(&here, Kind::Subscription, "/t", "a/msg/B", RELIABLE);
    here.own(own).want(Interest::MATCHED);
    assert_eq!(
        here.graph().hot(own.index).expect("in use").qos().for_match(),
        Some(RELIABLE),
        "no part of the profile"
    );
    here.slots().withdraw(own);
    let next = enter(&here, Kind::Subscription, "/t", "a/msg/B", RELIABLE);
    assert_eq!(here.graph().hot(next.index).expect("in use").qos().interest(), Interest::default());
}

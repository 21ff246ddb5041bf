//! What an observer learns of nodes and endpoints that have joined and left.

use crate::common::*;
use crate::roles::start_peer;
use shoal_registry::*;
use shoal_shm::segment::Access;

fn observer(root: &Root) -> Observer {
    Observer::open(root.path(), Access::Owner, DOMAIN).expect("somebody is there")
}

#[test]
fn a_departed_entity_can_be_named_until_its_slot_is_reused() {
    let root = Root::new();
    let (a, _stays) = (root.join(), root.join());
    let observer = observer(&root);
    let s = enter(&a, Kind::Publisher, "/t", 1);
    let living = observer.slots().pop().expect("one slot");
    let stats = observer.stats(&living).expect("its record");
    assert!(stats.since > 0 && stats.gone.is_none() && observer.departed().is_empty());
    a.slots().withdraw(s);
    assert_eq!(observer.stats(&living), None, "the slot is free");
    let departed = observer.departed();
    let (gone, detail) = (&departed[0].gone, &departed[0].detail);
    assert_eq!((detail.kind, detail.name.as_str(), detail.slot), (Kind::Publisher, "/t", s));
    assert!(gone.end == End::ShutDown && gone.at_ms >= stats.since / 1_000_000);
    enter(&a, Kind::Subscription, "/u", 2);
    assert!(observer.departed().is_empty(), "the place is taken");
}

#[test]
fn a_killed_process_is_distinguished_from_one_that_shut_down() {
    let root = Root::new();
    let stays = root.join();
    let mut peer = start_peer(&root, "live");
    peer.hear().expect("it lives");
    peer.kill();
    stays.sweep_now();
    let departed = observer(&root).departed();
    assert!(!departed.is_empty() && departed.iter().all(|departed| departed.gone.end == End::Failed), "{departed:?}");
}

//! Damages a registry file, then calls everything that reads or changes it.

use std::sync::Arc;

use shoal_registry::{
    Durability, HotCell, Interest, JoinOptions, Kind, Qos, Registration, Registry, SlotId, TopicHash,
};
use shoal_rmw::TypeHash;
use shoal_shm::futex::Deadline;
use shoal_shm::segment::Access;
use shoal_shm::sync::Ordering;
use shoal_test_support::domain_root;

use super::damage::Files;
use crate::input::Input;

const KINDS: [Kind; 5] = [Kind::Node, Kind::Publisher, Kind::Subscription, Kind::Service, Kind::Client];
const TOPIC: &str = "/t";

fn options() -> JoinOptions {
    JoinOptions {
        root: domain_root().to_owned(),
        access: Access::Owner,
        domain: "graph".into(),
        enclave: "/e".into(),
        scope: Default::default(),
    }
}

fn registration(kind: Kind, endpoint: u32) -> Registration<'static> {
    let deadline = if endpoint.is_multiple_of(2) { Qos::INFINITE } else { 1_000 };
    let qos = Qos { deadline, lifespan: deadline, durability: Durability::TransientLocal, ..Qos::default() };
    let type_hash = TypeHash { version: 1, value: [7; 32] };
    Registration { kind, name: TOPIC, type_name: "a/msg/B", node: None, type_hash, qos, endpoint, flags: 0, site: 0 }
}

/// Creates two contexts that have a slot of each kind.
fn join() -> [(Arc<Registry>, Vec<SlotId>); 2] {
    [1, 2].map(|owner| {
        let registry = Registry::join(&options()).expect("a domain of our own");
        let slots = KINDS.iter().enumerate().map(|(n, kind)| {
            let slot = registry.slots().claim(&registration(*kind, owner + n as u32)).expect("an empty domain");
            registry.slots().publish(slot);
            registry.graph().hot(slot.index).expect("a claimed slot").head().store(u64::from(owner), Ordering::Relaxed);
            slot
        });
        let slots = slots.collect();
        (registry, slots)
    })
}

fn read_everything(registry: &Registry, input: &mut Input<'_>) {
    let topic = TopicHash::of(TOPIC);
    for detail in registry.graph().snapshot() {
        assert!(detail.name.len() < 256 && detail.type_name.len() < 256);
        let slot = SlotId { index: detail.slot.index, incarnation: detail.slot.incarnation.wrapping_add(1) };
        assert!(registry.graph().detail(slot).is_none_or(|other| other.slot == slot));
    }
    for (key, kind) in [0, 1, input.word()].into_iter().flat_map(|key| KINDS.map(|kind| (key, kind))) {
        registry.graph().for_each_matching(kind, topic, key, &mut |found| {
            touch(found.hot);
            registry.graph().qos_of(found.slot);
            registry.lingering(1).is_drained(found.slot);
            registry.endings().died(found.slot, found.hot.ctx_id());
        });
    }
    for index in (0..12).chain([63, 64, 65_535, 65_536, u32::MAX, input.word() as u32]) {
        let slot = SlotId { index, incarnation: input.byte().into() };
        registry.graph().detail(slot);
        registry.graph().slot_state(slot);
        registry.graph().hot(index).map(touch);
    }
    for context in [0, 1, 2, 3, 63, 4095, 4096, u16::MAX, input.word() as u16] {
        registry.context_alive(context, input.word());
        registry.graph().enclave_of(context, input.word());
        registry.hazard_scan().hazard_held(context, input.word());
        registry.graph().doorbell_of(context).map(|doorbell| doorbell.wake());
    }
    registry.hazard_scan().hazard_held_by_any(input.word());
    registry.hazard_scan().orphan_hazard_held(input.word());
    registry.graph().usage();
}

/// Reads every word of a hot cell, as the product does.
fn touch(hot: &HotCell) {
    let qos = hot.qos();
    std::hint::black_box((hot.owner(), hot.match_key(), hot.ctx_id(), qos.depth(), qos.for_match(), qos.interest()));
}

fn change_everything(registry: &Registry, slots: &[SlotId], input: &mut Input<'_>) {
    registry.watch_graph();
    registry.sweep();
    registry.sweep_now();
    for slot in slots {
        registry.own(*slot).want(Interest::MATCHED);
        registry.own(*slot).set_kept_depth(input.word() as u32);
        registry.announcer().wake_matched(*slot);
        match input.byte() % 4 {
            0 => registry.slots().close(*slot),
            1 => registry.slots().withdraw(*slot),
            _ => registry.slots().publish(*slot),
        }
    }
    // Depending on the damage, this may succeed or fail.
    if let Ok(slot) = registry.slots().claim(&registration(input.pick(&KINDS), 9)) {
        registry.slots().publish(slot);
        registry.slots().withdraw(slot);
    }
    let parked = registry.park();
    let _ = parked.sleep(Some(Deadline::at(1)));
}

pub(super) fn run(bytes: &[u8]) {
    let mut input = Input(bytes);
    let [(one, ones), (two, twos)] = join();
    let files = Files::open(one.dir());
    for (registry, slots) in [(&one, &ones), (&two, &twos)] {
        files.damage(&mut input);
        read_everything(registry, &mut input);
        change_everything(registry, slots, &mut input);
    }
    files.damage(&mut input);
    drop(Registry::join(&options()));
    drop((one, two));
    assert!(!files_are_left(), "the kernel's locks decide who is the last one out");
}

fn files_are_left() -> bool {
    std::fs::read_dir(domain_root()).is_ok_and(|mut parents| parents.next().is_some())
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let seed = |step: u8| -> Vec<u8> { (0..160).map(|i: u8| i.wrapping_mul(step)).collect() };
    (1..9).map(seed).chain([vec![]]).collect()
}

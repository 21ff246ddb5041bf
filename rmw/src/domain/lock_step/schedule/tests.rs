//! The schedule with a table in place of the registry, and a clock that the test moves.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use shoal_shm::wait::Trigger;

use super::*;

/// The endpoints, by the index of their slot.
const NAMES: [&str; 4] = ["/b", "/clock", "/a", "/service"];
const B: u32 = 0;
const CLOCK: u32 = 1;
const A: u32 = 2;
const CLIENT: u32 = 3;

fn slot(index: u32) -> SlotId {
    SlotId { index, incarnation: 0 }
}

#[derive(Default)]
struct Table {
    unread: RefCell<BTreeSet<u32>>,
    spun: Vec<u32>,
    generation: u64,
    wake_ups: Cell<u32>,
    has_woken_all: Cell<bool>,
}

impl View for Table {
    fn has_unread(&self, slot: SlotId) -> bool {
        self.unread.borrow().contains(&slot.index)
    }

    fn exists(&self, _: SlotId) -> bool {
        true
    }

    fn order(&self, slot: SlotId) -> Option<EndpointOrder> {
        Some(EndpointOrder::new(NAMES[slot.index as usize].into(), Default::default(), slot.index))
    }

    fn generation(&self) -> u64 {
        self.generation
    }

    fn spun_endpoints(&self) -> Vec<SlotId> {
        self.spun.iter().copied().map(slot).collect()
    }

    fn wake_threads(&self, _: DoorbellId) {
        self.wake_ups.set(self.wake_ups.get() + 1);
    }

    fn wake_all_threads(&self) {
        self.has_woken_all.set(true);
    }
}

fn waits_for(indices: &[u32]) -> Awaited {
    Awaited { endpoints: indices.iter().map(|index| (slot(*index), None)).collect(), ..Awaited::default() }
}

fn polls(indices: &[u32]) -> Awaited {
    Awaited { is_poll: true, ..waits_for(indices) }
}

struct Scene {
    table: Table,
    schedule: Schedule,
    now: Instant,
    turn: Turn,
}

impl Scene {
    /// The first turn of a process that has a thread 9 of its own.
    fn first_turn(spun: &[u32]) -> Scene {
        let table = Table { spun: spun.to_vec(), ..Table::default() };
        let now = Instant::now();
        let own = ThreadSnapshot { id: 9, switches: 5, sleep: Some(Sleep::ForThread) };
        Scene { schedule: Schedule::new(&table, now, 1, &[own]), table, now, turn: Turn::first(1, 0) }
    }

    /// The second turn, with these unread endpoints. Thread n waits for the endpoints `threads[n - 1]`.
    fn with(threads: &[&[u32]], unread: &[u32]) -> Scene {
        let mut scene = Scene::first_turn(&[]);
        for (id, indices) in (1..).zip(threads) {
            scene.arrive(id, waits_for(indices));
        }
        assert!(scene.watch(threads.len() as u32, &[]));
        assert_eq!(scene.next(1), Next::Finish(TurnEnd::Idle));
        scene.next_turn(unread);
        scene
    }

    fn next_turn(&mut self, unread: &[u32]) {
        self.turn = self.turn.next();
        self.table.unread.borrow_mut().extend(unread);
    }

    fn arrive(&mut self, id: ThreadId, interest: Awaited) {
        self.schedule.arrive(&self.table, id, DoorbellId::CALLBACKS, interest);
    }

    fn next(&mut self, id: ThreadId) -> Next {
        self.schedule.next(&self.table, self.now, self.turn, id)
    }

    /// The thread has to be chosen for this endpoint. It leaves the gate, and takes all messages of the endpoint.
    #[track_caller]
    fn run(&mut self, id: ThreadId, index: Option<u32>) {
        assert_eq!(self.next(id), Next::Run(index.map(slot)));
        self.schedule.start(&self.table, self.now, id, index.map(slot));
        self.table.unread.borrow_mut().retain(|unread| Some(*unread) != index);
    }

    /// After a while, the thread has to become the watcher, and finds these sleepers. True: they count as done.
    #[track_caller]
    fn watch(&mut self, id: ThreadId, sleepers: &[(ThreadId, Sleep)]) -> bool {
        self.now += CHECK_PERIOD;
        match self.next(id) {
            Next::CheckAsleep(changes) => self.schedule.accept_sleepers(changes, sleepers),
            other => panic!("{other:?}"),
        }
    }

    /// Thread 1 reports `/a`, and thread 7 of a pool takes the message.
    fn with_a_worker() -> Scene {
        let mut scene = Scene::with(&[&[A]], &[A]);
        assert_eq!(scene.next(1), Next::Run(Some(slot(A))));
        scene.schedule.start(&scene.table, scene.now, 1, Some(slot(A)));
        scene.schedule.on_take(&scene.table, 7, slot(A));
        scene.table.unread.borrow_mut().clear();
        scene.arrive(1, waits_for(&[A]));
        scene
    }
}

#[test]
fn a_thread_that_the_player_has_not_woken_yet_is_woken_before_the_first_turn_can_end() {
    assert!(Scene::first_turn(&[]).table.has_woken_all.get());
}

#[test]
fn the_clock_comes_first_and_then_the_names_in_whichever_thread() {
    let mut scene = Scene::with(&[&[B, A], &[CLOCK]], &[A, B, CLOCK]);
    assert_eq!(scene.next(1), Next::Wait);
    assert_eq!(scene.table.wake_ups.get(), 1, "the chosen thread is woken");
    scene.run(2, Some(CLOCK));
    assert_eq!(scene.next(1), Next::Wait, "one thread works at a time");
    scene.arrive(2, waits_for(&[CLOCK]));
    for index in [A, B] {
        scene.run(1, Some(index));
        scene.arrive(1, waits_for(&[B, A]));
    }
    assert_eq!(scene.next(1), Next::Finish(TurnEnd::Idle));
    assert_eq!(scene.schedule.concerns, Concerns::default());
}

#[test]
fn a_guard_condition_and_a_change_of_the_graph_come_before_messages() {
    let trigger = std::sync::Arc::new(Trigger::default());
    trigger.fire();
    let guarded = Awaited { triggers: vec![trigger], ..Awaited::default() };
    for interest in [guarded, Awaited { graph: Some(7), ..Awaited::default() }] {
        let mut scene = Scene::with(&[&[CLOCK]], &[CLOCK]);
        scene.arrive(2, interest);
        scene.run(2, None);
        scene.arrive(2, Awaited::default());
        scene.run(1, Some(CLOCK));
    }
}

#[test]
fn a_mark_without_a_message_does_not_keep_the_turn_open() {
    let mut scene = Scene::with(&[&[A]], &[A]);
    assert_eq!(scene.next(1), Next::Run(Some(slot(A))));
    scene.schedule.decline(1, Some(slot(A)), waits_for(&[A]));
    assert_eq!(scene.next(1), Next::Finish(TurnEnd::Idle));
}

#[test]
fn a_loop_keeps_the_turn_for_two_empty_polls() {
    let mut scene = Scene::with(&[&[A]], &[A]);
    scene.run(1, Some(A));
    for _ in 0..MAX_POLLS {
        scene.arrive(1, polls(&[A]));
        scene.run(1, None);
    }
    scene.arrive(1, polls(&[A]));
    assert_eq!(scene.next(1), Next::Finish(TurnEnd::Idle));
}

#[test]
fn the_first_turn_waits_for_a_thread_that_has_spun_before_but_not_for_ever() {
    let mut scene = Scene::first_turn(&[A, B]);
    scene.table.unread.borrow_mut().insert(B);
    scene.arrive(1, waits_for(&[B]));
    assert_eq!(scene.next(1), Next::Wait);
    scene.now += THREAD_TIMEOUT;
    scene.run(1, Some(B));
}

#[test]
fn a_callback_that_waits_for_the_wall_clock_keeps_the_turn_and_is_reported() {
    for (sleep, is_reported) in [(Sleep::ForTime, true), (Sleep::ForThreadOrTimeout, true), (Sleep::Other, false)] {
        let mut scene = Scene::with(&[&[A], &[B]], &[A, B]);
        scene.run(1, Some(A));
        assert!(!scene.watch(2, &[(1, sleep)]), "{sleep:?}");
        assert_eq!(scene.schedule.concerns.has(Concern::SleepsInTurn), is_reported, "{sleep:?}");
    }
}

#[test]
fn a_callback_that_waits_for_a_response_gives_up_the_turn_and_goes_on_in_a_later_one() {
    let mut scene = Scene::with(&[&[A], &[CLIENT]], &[A]);
    scene.run(1, Some(A));
    scene.schedule.on_request(1, slot(CLIENT));
    assert!(scene.watch(2, &[(1, Sleep::ForThreadOrTimeout)]));
    assert_eq!(scene.next(2), Next::Finish(TurnEnd::Blocked));
    scene.next_turn(&[CLIENT]);
    scene.run(2, Some(CLIENT));
    scene.arrive(2, waits_for(&[CLIENT]));
    assert!(matches!(scene.next(2), Next::CheckAsleep(_)), "the callback runs again");
    scene.arrive(1, waits_for(&[A]));
    assert_eq!(scene.next(1), Next::Finish(TurnEnd::Idle));
    assert_eq!(scene.schedule.concerns, Concerns::default());
}

#[test]
fn a_check_of_the_sleepers_is_void_if_a_thread_has_acted_meanwhile() {
    let mut scene = Scene::with_a_worker();
    let Next::CheckAsleep(changes) = scene.next(1) else { panic!("the worker may still run") };
    scene.arrive(2, waits_for(&[B]));
    assert!(!scene.schedule.accept_sleepers(changes, &[(7, Sleep::ForThread)]));
}

#[test]
fn a_worker_is_done_when_it_is_blocked_and_an_unknown_sleep_is_reported() {
    let mut scene = Scene::with_a_worker();
    assert!(!scene.watch(1, &[(7, Sleep::Other)]));
    assert!(scene.watch(1, &[(7, Sleep::ForThreadOrTimeout)]));
    assert_eq!(scene.schedule.concerns, Concerns::default());
    let mut scene = Scene::with_a_worker();
    assert!(scene.watch(1, &[(7, Sleep::Unknown)]));
    assert!(scene.schedule.concerns.has(Concern::UnknownSleep));
}

#[test]
fn a_thread_that_neither_waits_nor_takes_is_reported_unless_it_is_idle() {
    let is_reported = |mut scene: Scene, id, switches, sleep| {
        scene.schedule.inspect(&[ThreadSnapshot { id, switches, sleep }]);
        scene.schedule.concerns.has(Concern::OwnThread)
    };
    let single = || Scene::with(&[&[A]], &[]);
    assert!(!is_reported(single(), 9, 5, Some(Sleep::ForThread)), "it has not run");
    assert!(!is_reported(single(), 1, 6, None), "it is the executor");
    assert!(is_reported(single(), 9, 6, Some(Sleep::ForThread)), "it has run");
    assert!(is_reported(single(), 8, 1, Some(Sleep::ForThread)), "it is new");
    assert!(is_reported(single(), 9, 5, Some(Sleep::ForTime)), "it will wake up");
    assert!(is_reported(single(), 9, 5, None), "it runs");
    assert!(!is_reported(Scene::with_a_worker(), 9, 6, Some(Sleep::ForThread)), "the turns have waited for it");
    assert!(is_reported(Scene::with_a_worker(), 9, 6, Some(Sleep::Other)), "a device has woken it");
}

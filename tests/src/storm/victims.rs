//! The processes that are killed in a storm. Each repeats one task until it is killed or has done it often enough.

mod join;
mod read;
mod work;

use super::board::{Board, Fault, SLOTS, Slot};
use super::survivors::{ECHO, LARGE, stream_subscription, victims_service};
use super::talk::Talker;
use crate::payload::{Mark, Message, mix};
use shoal_rmw::{EventKind, GuardCondition, Liveliness, Publisher, Qos, Waitable};
use shoal_test_fixtures::frames::{Frame, MIB, read_ahead};
use shoal_test_fixtures::loans::fixed;
use shoal_test_fixtures::queues::keep_all;
use shoal_test_support::{Rng, slowed};
use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A kind of victim: its name and its function.
pub type Victim = (&'static str, fn(&VictimProcess));

/// All kinds of victims.
pub const VICTIMS: [Victim; 30] = [
    ("publisher", |v| v.publish("/v/flow", Qos::default(), 64, |_| 100)),
    ("latched publisher", |v| v.publish("/v/latched", super::talk::deep_latched(), 64, |_| 100)),
    ("large chunks", |v| v.publish("/v/flow", Qos::default(), 64, |random| 300 + random as usize % 100_000)),
    ("KEEP_ALL publisher", |v| v.publish("/v/all", keep_all(), 256, |random| 24 + random as usize % 1000)),
    ("growing ring", |v| v.publish("/v/latched", Qos { depth: 400, ..super::talk::deep_latched() }, 500, |_| 24)),
    ("bursts that nobody reads", VictimProcess::burst),
    ("evictor", VictimProcess::evict),
    ("blocked publisher", VictimProcess::block),
    ("lender", VictimProcess::lend),
    ("camera and viewer", VictimProcess::film),
    ("worker", VictimProcess::work),
    ("worker of others", VictimProcess::help),
    ("stream", VictimProcess::stream),
    ("consumer of a stream", VictimProcess::consume),
    ("subscription", |v| v.subscribe(false)),
    ("filtering subscription", |v| v.subscribe(true)),
    ("holder of loans", VictimProcess::hold_loans),
    ("holder of messages", VictimProcess::hold_messages),
    ("service", VictimProcess::serve),
    ("client", VictimProcess::ask),
    ("registrant", VictimProcess::register),
    ("reaper", VictimProcess::reap),
    ("waiter", VictimProcess::wait),
    ("callbacks and events", VictimProcess::be_told),
    ("comer and goer", VictimProcess::come_and_go),
    ("lonely", VictimProcess::use_private_domain),
    ("dropper", VictimProcess::drop_ended_publishers),
    ("lock-step run", VictimProcess::run_in_lock_step),
    ("forker", VictimProcess::fork),
    ("execve", VictimProcess::exec_other_program),
];

/// The private domain of the "lonely" victim in this slot, which no other process joins.
pub fn lonely_domain(slot: usize) -> usize {
    1000 + slot
}

/// One victim.
pub struct VictimProcess {
    talk: Talker,
    board: &'static Board,
    slot: &'static Slot,
    number: u64,
    random: RefCell<Rng>,
}

impl VictimProcess {
    /// The victim whose number is in the slot.
    pub fn new(board: &'static Board, slot: &'static Slot, name: &'static str, seed: u64) -> Self {
        let number = slot.life.load(Ordering::Acquire);
        Self {
            talk: Talker { board, name },
            board,
            slot,
            number,
            random: RefCell::new(Rng::with_seed(mix(seed ^ number))),
        }
    }

    fn random(&self) -> u64 {
        self.random.borrow_mut().u64(..)
    }

    fn home(&self) -> usize {
        self.number as usize % SLOTS
    }

    /// Publishes a message, and counts it after the call has returned.
    fn send(&self, publisher: &Publisher, len: usize) {
        let number = self.slot.sent.load(Ordering::Relaxed) + 1;
        self.talk.send(publisher, Mark { life: self.number, number }, len);
        self.slot.sent.store(number, Ordering::Release);
    }

    fn publish(&self, topic: &str, qos: Qos, count: usize, len: fn(u64) -> usize) {
        let (_context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, topic, qos);
        for _ in 0..count {
            self.send(&publisher, len(self.random()));
        }
        self.talk.ok("end a day", publisher.stream().end_of_day());
        self.talk.ok("end the stream", publisher.stream().finish());
    }

    /// Publishes samples that become larger, so that none fits into memory that was freed before. The publisher then
    /// has to return memory to the file system.
    fn burst(&self) {
        let (_context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, "/nobody", Qos::default());
        for number in 1..=40 {
            let len = (64 << 10) << (number % 7);
            self.talk.send(&publisher, Mark { life: self.number, number }, len as usize);
        }
    }

    /// Frees the memory that nobody will read, its own and that of all other processes.
    fn evict(&self) {
        let (context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, "/nobody", Qos::default());
        for number in 1..=40 {
            self.talk.send(&publisher, Mark { life: self.number, number }, 64 << 10);
            context.free_unneeded_memory(Duration::ZERO);
        }
    }

    /// Publishes until there is no more room, then lets the reader make room.
    fn block(&self) {
        let (_context, node) = self.talk.start();
        let topic = format!("/blocked{}", self.home());
        let reader = self.talk.subscription(&node, &topic, keep_all());
        let publisher = self.talk.publisher(&node, &topic, keep_all());
        // Use large messages, because a publisher may block only when 256 MiB are in flight.
        let message = Message::new(Mark { life: self.number, number: 1 }, 4 << 20);
        let mut row = 0;
        while publisher.publish(&message).is_ok() {
            row += 1;
        }
        for _ in 0..2 {
            for _ in 0..row / 2 {
                self.talk.take(&reader);
            }
            while publisher.publish(&message).is_ok() {}
        }
    }

    /// Publishes frames that a subscription of this process reads ahead.
    fn film(&self) {
        let (context, node) = self.talk.start();
        let topic = format!("/frames{}", self.number);
        let viewer = self.talk.subscription(&node, &topic, Qos::default());
        let camera = self.talk.publisher(&node, &topic, Qos::default());
        for number in 1..=6 {
            Frame::new(number, MIB / 4).publish_with_pause(&camera, MIB / 8, || read_ahead(&context, &viewer));
            Frame::empty().take(&viewer);
        }
    }

    fn lend(&self) {
        let (_context, node) = self.talk.start();
        let t = &self.talk;
        let publisher = t.ok("create", Publisher::new(&node, "/v/lent", fixed(LARGE), Qos::default()));
        for _ in 0..64 {
            let at = t.ok("borrow", publisher.borrow_loan());
            if self.random().is_multiple_of(4) {
                t.ok("give back", publisher.return_loan(at.as_ptr()));
                continue;
            }
            let number = self.slot.sent.load(Ordering::Relaxed) + 1;
            let message = Message::new(Mark { life: self.number, number }, LARGE);
            // SAFETY: the loan has LARGE bytes, and nobody else accesses it before it is published.
            unsafe { at.as_ptr().copy_from_nonoverlapping(message.0.as_ptr(), LARGE) };
            t.ok("publish a loan", publisher.publish_loan(at.as_ptr()));
            self.slot.sent.store(number, Ordering::Release);
        }
    }

    fn serve(&self) {
        let (context, node) = self.talk.start();
        let service = self.talk.service(&node, &victims_service(self.home()));
        for _ in 0..50 {
            self.talk.wait(&context, &[Waitable::Service(&service)], Duration::from_millis(20));
            while let Some((_, info)) = self.talk.take_request(&service) {
                let number = self.slot.sent.load(Ordering::Relaxed) + 1;
                let answer = Message::new(Mark { life: self.number, number }, 100);
                self.talk.ok("respond", service.respond(info.client, info.sequence, &answer));
                self.slot.sent.store(number, Ordering::Release);
            }
        }
    }

    fn ask(&self) {
        let (context, node) = self.talk.start();
        let client = self.talk.client(&node, ECHO);
        while !self.talk.ok("check for the server", client.server_available()) {}
        for number in 1..=200 {
            let question = Mark { life: self.number, number };
            self.talk.ok("ask", client.send(&Message::new(question, 24 + self.random() as usize % 500)));
            loop {
                match self.talk.take_response(&client) {
                    Some((mark, _)) if mark == question => break,
                    Some((mark, _)) => {
                        self.board.fault(
                            Fault::Doubled,
                            format_args!("a client received the response to {mark:?} instead of {question:?}"),
                        );
                    }
                    None if self.talk.wait(&context, &[Waitable::Client(&client)], slowed(super::talk::PATIENCE)) => {}
                    None => return self.board.fault(Fault::Hang, format_args!("no answer to {question:?}")),
                }
            }
        }
    }

    fn wait(&self) {
        let (context, node) = self.talk.start();
        let reader = stream_subscription(&self.talk, &node, "/flow", Qos { depth: 1, ..Qos::default() });
        let guard = GuardCondition::new(&context);
        let graph = node.graph_guard();
        std::thread::scope(|scope| {
            let (trigger, talk, other) = (guard.clone(), self.talk, &context);
            scope.spawn(move || {
                for _ in 0..200 {
                    trigger.trigger();
                }
            });
            scope.spawn(move || {
                for _ in 0..50 {
                    talk.wait(other, &[Waitable::Guard(graph)], Duration::from_millis(5));
                }
            });
            for _ in 0..200 {
                let items = [Waitable::Guard(&guard), Waitable::Subscription(&reader)];
                self.talk.wait(&context, &items, Duration::from_millis(20));
                self.talk.take(&reader);
            }
        });
    }

    fn be_told(&self) {
        let (context, node) = self.talk.start();
        let reader = stream_subscription(&self.talk, &node, "/flow", Qos { deadline: 2_000_000, ..Qos::default() });
        let lease = Qos { liveliness: Liveliness::ManualByTopic, lease: 3_000_000, ..Qos::default() };
        let publisher = self.talk.publisher(&node, "/v/flow", lease);
        let client = self.talk.client(&node, ECHO);
        let ignore: shoal_rmw::Callback = Arc::new(|_| ());
        self.talk.ok("set a callback", reader.on_new_message(Some(ignore.clone())));
        self.talk.ok("set a callback", client.on_new_response(Some(ignore.clone())));
        let kinds = [EventKind::Matched, EventKind::Liveliness, EventKind::DeadlineMissed];
        for kind in kinds {
            self.talk.ok("set a callback", reader.event(kind).on_new(Some(ignore.clone())));
            self.talk.ok("set a callback", publisher.event(kind).on_new(Some(ignore.clone())));
        }
        for _ in 0..30 {
            self.send(&publisher, 100);
            self.talk.ok("assert", publisher.assert_liveliness());
            self.talk.ok(
                "ask",
                client.send(&Message::new(
                    Mark { life: self.number, number: self.slot.sent.load(Ordering::Relaxed) },
                    24,
                )),
            );
            let items = kinds.map(|kind| Waitable::Event(reader.event(kind)));
            self.talk.wait(&context, &items, Duration::from_millis(5));
            for kind in kinds {
                self.talk.ok("take an event", reader.event(kind).take());
            }
            self.talk.take(&reader);
        }
    }
}

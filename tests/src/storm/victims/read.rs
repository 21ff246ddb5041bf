//! Victims that read messages, or hold them on loan.

use super::super::board::{Fault, STREAMS};
use super::super::sequence::Sequence;
use super::super::survivors::{LARGE, stream_subscription};
use super::super::talk::streams;
use super::VictimProcess;
use shoal_rmw::{Held, Incoming, Qos, Subscription, Waitable};
use shoal_test_fixtures::bytes;
use std::sync::Arc;
use std::time::Duration;

impl VictimProcess {
    /// Reads the talker's messages and checks their order. With KEEP_ALL, none may be missing.
    pub(super) fn subscribe(&self, filter: bool) {
        let (context, node) = self.talk.start();
        let readers = streams().map(|(topic, qos)| stream_subscription(&self.talk, &node, topic, qos));
        if filter {
            for reader in &readers {
                self.talk.ok("filter", reader.set_filter(Some(Arc::new(Even))));
            }
        }
        let items: Vec<_> = readers.iter().map(|reader| Waitable::Subscription(reader)).collect();
        let mut rows = [None::<Sequence>; STREAMS];
        for _ in 0..300 {
            self.talk.wait(&context, &items, Duration::from_millis(50));
            for (stream, reader) in readers.iter().enumerate() {
                let lossless = streams()[stream].0 == "/all" && !filter;
                while let Some(mark) = self.talk.take(reader) {
                    let row = rows[stream].get_or_insert(Sequence::after(mark.number - 1));
                    let judgement = if lossless { row.next(mark.number) } else { row.later(mark.number) };
                    if let Err((fault, due)) = judgement {
                        let topic = streams()[stream].0;
                        self.board.fault(
                            fault,
                            format_args!("a {} received {mark:?} on {topic} instead of number {due}", self.talk.name),
                        );
                    }
                }
            }
        }
    }

    pub(super) fn hold_loans(&self) {
        let (context, node) = self.talk.start();
        let qos = Qos { depth: 64, ..Qos::default() };
        let reader = stream_subscription(&self.talk, &node, "/large", qos);
        let mut held: Vec<(*const u8, Vec<u8>)> = Vec::new();
        for _ in 0..300 {
            self.talk.wait(&context, &[Waitable::Subscription(&reader)], Duration::from_millis(50));
            let copy = &mut |incoming: Incoming| Ok(words(&bytes(incoming)));
            while let Some((at, _)) = self.talk.ok("take a loan", reader.take_loan(true, copy)) {
                let now = peek(at);
                self.talk.mark(&now);
                held.push((at, now));
                if held.len() > 1 + self.random() as usize % 20 {
                    self.give_back(&reader, held.swap_remove(0));
                }
            }
        }
        for loan in held {
            self.give_back(&reader, loan);
        }
    }

    /// Holds zero-copy messages, even after the subscription that took them is destroyed.
    pub(super) fn hold_messages(&self) {
        let (context, node) = self.talk.start();
        let mut held: Vec<(Held, Vec<u8>)> = Vec::new();
        for _ in 0..20 {
            let qos = Qos { depth: 64, ..Qos::default() };
            let reader = stream_subscription(&self.talk, &node, "/large", qos);
            for _ in 0..15 {
                self.talk.wait(&context, &[Waitable::Subscription(&reader)], Duration::from_millis(50));
                let mut holder = |incoming: Incoming, hold: Option<Held>| {
                    let now = bytes(incoming);
                    self.talk.mark(&now);
                    held.extend(hold.map(|hold| (hold, now)));
                    Ok(())
                };
                while self.talk.ok("take a message", reader.take_held(1, &mut holder)).is_some() {}
                // Sometimes hold more messages than a context can hold zero-copy, so that the rest are copied.
                while held.len() > 40 + self.random() as usize % 40 {
                    self.let_go(held.swap_remove(0));
                }
            }
        }
        for message in held {
            self.let_go(message);
        }
    }

    fn let_go(&self, (hold, then): (Held, Vec<u8>)) {
        if bytes(hold.message()) != then {
            self.board.fault(Fault::Corrupt, "a message changed while it was held");
        }
        drop(hold);
    }

    fn give_back(&self, reader: &Subscription, (at, then): (*const u8, Vec<u8>)) {
        if peek(at) != then {
            self.board.fault(Fault::Corrupt, format_args!("a loan changed while it was held"));
        }
        self.talk.ok("give back", reader.return_loan(at));
    }
}

/// A filter that accepts only even numbers.
#[derive(Debug)]
struct Even;

impl shoal_rmw::filter::SampleFilter for Even {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample).get(8).is_none_or(|low| low % 2 == 0)
    }
}

/// Copies the current bytes of a loan of [`LARGE`] bytes.
fn peek(at: *const u8) -> Vec<u8> {
    // SAFETY: a message of LARGE bytes on loan.
    unsafe { std::slice::from_raw_parts(at, LARGE) }.to_vec()
}

fn words(bytes: &[u8]) -> Box<[u64]> {
    bytes.as_chunks().0.iter().copied().map(u64::from_ne_bytes).collect()
}

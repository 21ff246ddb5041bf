//! Victims that use work queues and streams.

use super::super::board::Fault;
use super::super::sequence::Sequence;
use super::super::survivors::QUEUE;
use super::super::talk::PATIENCE;
use super::VictimProcess;
use crate::payload::{MIN_MESSAGE_BYTES, Mark, Message};
use shoal_rmw::{Offered, Stream, Waitable};
use shoal_test_fixtures::queues::keep_all;
use shoal_test_support::slowed;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl VictimProcess {
    /// Creates its own work queue, and also consumes the queue's items.
    pub(super) fn work(&self) {
        let (_context, node) = self.talk.start();
        let (t, topic) = (&self.talk, format!("/work{}", self.home()));
        let worker = t.subscription(&node, &topic, keep_all());
        t.ok("share work", worker.work_queue().share());
        let publisher = t.publisher(&node, &topic, keep_all());
        t.ok("make a queue", publisher.stream().make_queue(8, Duration::from_secs(3600)));
        for number in 1..=40 {
            t.send(&publisher, Mark { life: self.number, number }, MIN_MESSAGE_BYTES);
            while let Some((_, item)) = t.ok("claim", worker.work_queue().claim(&mut |_| Ok(()))) {
                t.ok("acknowledge", worker.work_queue().acknowledge(&item));
            }
        }
        t.ok("end the queue", publisher.stream().finish());
    }

    /// Works on the survivors' queue.
    pub(super) fn help(&self) {
        let (context, node) = self.talk.start();
        let worker = self.talk.subscription(&node, QUEUE, keep_all());
        self.talk.ok("share work", worker.work_queue().share());
        for _ in 0..300 {
            self.talk.wait(&context, &[Waitable::Subscription(&worker)], Duration::from_millis(50));
            self.talk.work(&worker);
        }
    }

    /// Sends chunks to the listener, and waits for credit when there is none.
    pub(super) fn stream(&self) {
        let (context, node) = self.talk.start();
        let publisher = self.talk.publisher(&node, "/v/all", keep_all());
        let stream = self.talk.ok("begin a stream", Stream::new(&publisher, 4, 8192, &[]));
        for number in 1..=100 {
            let chunk = Message::new(Mark { life: self.number, number }, 24 + self.random() as usize % 8000).0;
            while self.talk.ok("offer", stream.offer(&chunk)) != Offered::Sent {
                if !self.talk.wait(&context, &[Waitable::Guard(stream.credit())], slowed(PATIENCE)) {
                    return self.board.fault(Fault::Hang, format_args!("there is no credit for chunk {number}"));
                }
            }
            self.slot.sent.store(number, Ordering::Release);
        }
        self.talk.ok("end the stream", stream.finish());
    }

    /// Reads the talker's messages and reports them as consumed. Until then, the talker counts them as in flight.
    pub(super) fn consume(&self) {
        let (context, node) = self.talk.start();
        let reader = self.talk.subscription(&node, "/all", keep_all());
        self.talk.ok("hold credit", reader.streams().hold_credit());
        let mut row = None::<Sequence>;
        for _ in 0..300 {
            self.talk.wait(&context, &[Waitable::Subscription(&reader)], Duration::from_millis(50));
            let mut taken = 0;
            while let Some(mark) = self.talk.take(&reader) {
                taken += 1;
                if let Err((fault, due)) = row.get_or_insert(Sequence::after(mark.number - 1)).next(mark.number) {
                    self.board.fault(fault, format_args!("a consumer received {mark:?} instead of number {due}"));
                }
            }
            self.talk.ok("consume", reader.streams().consumed(taken));
        }
    }
}

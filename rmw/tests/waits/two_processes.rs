//! Two processes send a sample to and fro. Each falls asleep just when the other one's sample is on its way.

use std::sync::Arc;

use super::wake_ups::race_rounds;
use crate::common::*;
use shoal_rmw::{Context, Outcome, Publisher, Subscription, Waitable, wait};

/// One of the two processes.
struct Side {
    context: Arc<Context>,
    publisher: Arc<Publisher>,
    subscription: Arc<Subscription>,
}

impl Side {
    fn new(domain: usize, name: &str, [sends, reads]: [&str; 2]) -> Self {
        let context = context(domain);
        let node = node(&context, name);
        let (publisher, subscription) = (publisher(&node, sends, depth(10)), subscription(&node, reads, depth(10)));
        Self { context, publisher, subscription }
    }

    fn send(&self, number: u32) {
        send(&self.publisher, number.to_le_bytes());
    }

    /// The next number. If a wake-up is lost, this hangs, and the watchdog reports it.
    fn next(&self) -> u32 {
        loop {
            if let Some((body, _)) = take(&self.subscription) {
                return u32::from_le_bytes(body.try_into().expect("4 bytes"));
            }
            let items = [Waitable::Subscription(&self.subscription)];
            assert_eq!(wait(&self.context, &items, &mut [false], None).expect("waiting works"), Outcome::Ready);
        }
    }

    /// Answers each number with the next one. Returns how many arrived.
    fn play(&self) -> u32 {
        let (mut came, last) = (0, race_rounds());
        loop {
            watchdog();
            let number = self.next();
            came += 1;
            if number < last {
                idle(number);
                self.send(number + 1);
            }
            if number + 1 >= last {
                return came;
            }
        }
    }
}

/// Waits a moment, so that the next sample arrives at another point of the other process's way to sleep.
fn idle(number: u32) {
    let turns = number.wrapping_mul(0x9e37_79b9) >> 22;
    for _ in 0..turns {
        std::hint::spin_loop();
    }
}

/// The process that begins.
#[test]
#[ignore = "role"]
fn child() {
    let side = Side::new(parent_domain(), "ping", ["/ping", "/pong"]);
    side.send(1);
    side.play();
}

#[test]
fn no_sample_is_slept_through_in_races_between_processes() {
    let domain = domain();
    let side = Side::new(domain, "pong", ["/pong", "/ping"]);
    let mut other = start_child("two_processes::child", domain);
    let came = side.play();
    assert!(other.wait().success(), "the other side got each of its own");
    assert_eq!(came, race_rounds() / 2, "each once");
}

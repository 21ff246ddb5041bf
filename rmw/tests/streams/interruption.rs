//! An interruption ends a flush. It ends all waits of its process, so this test has a process of its own.

use crate::common::*;
use shoal_rmw::{Interrupt, Outcome};
use shoal_test_support::isolated;

#[test]
fn an_interruption_ends_a_flush() {
    isolated(|| {
        let domain = domain();
        let (a, b) = (context(domain), context(domain));
        let publisher = publisher(&node(&a, "p"), "/t", depth(10));
        let _reader = subscription(&node(&b, "s"), "/t", depth(10));
        send(&publisher, [1]);
        let interrupt = Interrupt::new(&[]).expect("a plain handle");
        std::thread::scope(|scope| {
            let flushing = scope.spawn(|| publisher.stream().flush(None).expect("the context lives"));
            interrupt.interrupt();
            let (outcome, behind) = flushing.join().expect("it ends");
            assert_eq!((outcome, behind.len()), (Outcome::Interrupted, 1));
        });
        interrupt.resume();
    });
}

//! The publisher of a message on loan is killed.

use crate::common::loans::*;
use crate::common::*;
use shoal_rmw::Subscription;
use shoal_test_support::{Process, say};

/// A process that publishes loans. Each line that it reads says how many.
#[test]
#[ignore = "role"]
fn child() {
    let a = context(parent_domain());
    let publisher = lender(&node(&a, "p"), "/t", LARGE, latched(3));
    let mut number = 0;
    say("ready");
    for count in std::io::stdin().lines().map_while(std::result::Result::ok) {
        for _ in 0..count.parse().expect("a number") {
            send_loan(&publisher, number, LARGE);
            number = number.wrapping_add(1);
        }
        say("done");
    }
}

/// Starts another process that publishes loans on "/t".
fn start_lender(domain: usize) -> Process {
    let lender = start_child("killed_lender::child", domain);
    lender.hears("ready");
    lender
}

#[test]
fn a_held_message_does_not_change_after_its_publisher_was_killed_and_cleaned_up() {
    let domain = domain();
    let b = context(domain);
    let subscription = borrower(&node(&b, "s"), "/t", LARGE, depth(3));
    let mut lender = start_lender(domain);
    let mut held = Vec::new();
    for number in 0..4 {
        assert_eq!(lender.ask("1"), "done");
        let loan = take_loan(&subscription, LARGE).expect("the message");
        assert!(!loan.private && loan.then == body(number, LARGE));
        held.push(loan);
    }
    assert_eq!(lender.ask("300"), "done");
    assert!(held.iter().all(Held::is_unchanged), "after more messages");
    lender.kill();
    assert_eq!(take_all(&subscription).len(), 3, "what it sent is delivered");
    clean_up(domain, &subscription);
    assert!(held.iter().all(Held::is_unchanged), "after it was killed and its files were removed");
    // Another process takes its place in the domain, and uses as much memory.
    let mut next = start_lender(domain);
    assert_eq!(next.ask("50"), "done");
    assert!(held.iter().all(Held::is_unchanged), "after another one came");
    for held in held {
        subscription.return_loan(held.at).expect("given back");
    }
    next.kill();
}

/// Has the files of the killed process removed. Each context that joins does that, once the reader has noticed that
/// nothing is left to read. Then the domain has only the files that all contexts share, and the reader's timeline.
fn clean_up(domain: usize, subscription: &Subscription) {
    let mut looks = 0;
    let own = shoal_shm::segment::ContextFile::Timeline.name(subscription.context().id());
    while files(domain).iter().any(|name| name.contains('.') && *name != own) {
        drop(context(domain));
        assert!(!subscription.has_data());
        looks += 1;
        assert!(looks < 100_000, "the files of the dead stay: {:?}", files(domain));
    }
}

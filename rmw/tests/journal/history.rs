//! What a subscription gets that joins late.

use shoal_rmw::{Durability, JournalOptions, LagBounds, Qos, WhenBehind};
use shoal_test_support::say;

use crate::common::queues::Other;
use crate::common::*;
use crate::disk::{
    everything, everything_new, folder, member, new_domain, numbered, plain, reader, send_numbers, with_journal,
};

/// A process that publishes each line that it reads on a topic with a journal.
#[test]
#[ignore = "role"]
fn child() {
    let (_context, node) = member(parent_domain());
    let publisher = publisher(&node, "/kept", depth(1));
    say("joined");
    for line in std::io::stdin().lines().map_while(Result::ok) {
        say(send(&publisher, line));
    }
}

#[test]
fn a_late_joiner_gets_journal_and_live_messages_as_one_history_with_an_exact_bound() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    send_numbers(&publisher, 1..=50);
    let late = reader(&node, "/t", everything());
    send_numbers(&publisher, 51..=60);
    assert_eq!(late.bounds().join_bound(&publisher.gid()).expect("it matches"), 50);
    assert!(late.has_data());
    assert_eq!(numbered(&late), plain(1..=60));
    assert!(!late.has_data());
    send_numbers(&publisher, 61..=61);
    assert_eq!(numbered(&late), plain(61..=61));
}

#[test]
fn the_history_stays_when_the_publisher_was_killed_and_nobody_else_was_there() {
    let domain = new_domain();
    let mut killed = Other::in_role("history::child", domain);
    for number in 1..=5_u64 {
        assert_eq!(killed.ask(&number.to_string()), number.to_string());
    }
    killed.dies();
    let (_context, node) = member(domain);
    let late = reader(&node, "/kept", everything());
    assert!(late.has_data());
    assert_eq!(numbered(&late), plain(1..=5));
    assert_eq!(numbered(&reader(&node, "/kept", latched(2))), plain(4..=5), "KEEP_LAST gets its depth");
    assert_eq!(numbered(&reader(&node, "/kept", everything_new())), [], "VOLATILE gets none");
    let mut successor = Other::in_role("history::child", domain);
    assert_eq!(successor.ask("6"), "6");
    assert_eq!(numbered(&late), plain(6..=6));
    assert_eq!(numbered(&reader(&node, "/kept", everything())), plain(1..=6));
    successor.dies();
}

#[test]
fn a_publisher_of_a_topic_with_a_journal_latches_whatever_its_program_asks_for() {
    let (_context, node) = member(new_domain());
    let publisher = publisher(&node, "/kept", depth(1));
    assert_eq!(publisher.qos().durability, Durability::TransientLocal);
    send_numbers(&publisher, 1..=3);
    assert_eq!(numbered(&reader(&node, "/kept", latched(10))), plain(1..=3));
}

#[test]
fn long_messages_and_loans_go_to_the_journal_as_they_are() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    let long = vec![b'x'; 300_000];
    send(&publisher, long.clone());
    let buffer = publisher.borrow_buffer(8).expect("there is room");
    // SAFETY: eight bytes were lent, and nobody else uses them.
    unsafe { std::ptr::copy_nonoverlapping(b"hello".as_ptr(), buffer.at().as_ptr().add(3), 5) };
    assert_eq!(publisher.publish_buffer(buffer, 3..8, &|_| ()).expect("it is sent"), 2);
    send(&publisher, *b"3");
    let late = reader(&node, "/t", everything());
    assert_eq!(take_all(&late), [long, b"hello".to_vec(), b"3".to_vec()]);
}

#[test]
fn a_subscription_that_is_too_far_behind_is_shed_and_joins_again_with_history() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    send_numbers(&publisher, 1..=20);
    let slow = reader(&node, "/t", latched(10));
    assert_eq!(numbered(&slow), plain(11..=20));
    let bounds = LagBounds { messages: Some(5), when_behind: WhenBehind::Shed, ..LagBounds::default() };
    slow.bounds().set(bounds).expect("they are right");
    send_numbers(&publisher, 21..=26);
    assert_eq!(numbered(&slow), []);
    let event = slow.streams().take_event().expect("the context lives").expect("it was shed");
    assert_eq!((event.outcome, event.last_sequence), (shoal_rmw::Outcome::Shed, 20));
    assert_eq!(slow.bounds().rejoin(&publisher.gid()).expect("it matches"), 26);
    assert_eq!(numbered(&slow), plain(22..=26), "as many as it may be behind");
    send_numbers(&publisher, 27..=27);
    assert_eq!(numbered(&slow), plain(27..=27));
}

#[test]
fn bounds_on_bytes_count_what_is_on_disk() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    for _ in 0..20 {
        send(&publisher, [b'x'; 100]);
    }
    let late = reader(&node, "/t", everything());
    let lag = late.bounds().lag().expect("the context lives");
    assert_eq!((lag.len(), lag[0].messages, lag[0].bytes), (1, 20, 2000));
    late.bounds().set(LagBounds { bytes: Some(550), ..LagBounds::default() }).expect("they are right");
    assert_eq!(take_all(&late).len(), 5);
}

#[test]
fn no_publisher_waits_for_a_subscription_that_can_read_from_disk() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", Qos { depth: 0, ..everything() });
    let slow = reader(&node, "/t", everything());
    // More than may be in flight between other KEEP_ALL endpoints.
    let count = 70_000;
    send_numbers(&publisher, 1..=count);
    assert_eq!(numbered(&slow), plain(1..=count));
    assert_eq!(slow.bounds().lag().expect("the context lives")[0].messages, 0);
}

#[test]
fn messages_that_only_the_memory_has_left_are_not_skipped() {
    let (_context, node) = member(new_domain());
    let publisher = publisher(&node, "/t", everything());
    let options = JournalOptions { folder: folder().join("short"), bytes: Some(100_000), ..JournalOptions::default() };
    publisher.stream().make_journal(&options).expect("the folder can be written");
    let slow = reader(&node, "/t", everything());
    // More than stay in memory, and many more than stay on disk.
    let count = 66_000;
    send_numbers(&publisher, 1..=count);
    let found = numbered(&slow);
    assert!(found.len() > 60_000, "{} messages", found.len());
    assert_eq!(found, plain(found[0].0..=count));
}

#[test]
fn all_messages_that_a_journal_no_longer_has_are_logged_with_that_cause() {
    shoal_test_support::isolated(|| {
        logged::listen();
        let (_context, node) = member(new_domain());
        let publisher = publisher(&node, "/t", everything());
        let options =
            JournalOptions { folder: folder().join("gap"), bytes: Some(100_000), ..JournalOptions::default() };
        publisher.stream().make_journal(&options).expect("the folder can be written");
        let slow = reader(&node, "/t", everything());
        send_numbers(&publisher, 1..=66_000);
        let (_, first) = take(&slow).expect("the memory has the newest messages");
        let [line] = &logged::said()[..] else { panic!("{:?}", logged::said()) };
        assert!(
            line.contains(&format!("({} so far), because their journal", first.publication_sequence - 1)),
            "{line}"
        );
    });
}

//! Samples that stay where their publisher wrote them.

use crate::common::*;

#[test]
fn a_held_sample_outlives_its_subscription_and_does_not_change() {
    const SIZE: usize = 100_000;
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let publisher = publisher(&node(&a, "p"), "/t", depth(2));
    let subscription = subscription(&node(&b, "s"), "/t", depth(2));
    send(&publisher, vec![1; SIZE]);
    let mut held = None;
    let taken = subscription.take_held(1, &mut |_, keeps| {
        held = keeps;
        Ok(())
    });
    assert!(taken.expect("taking works").is_some());
    let keeps = held.expect("it lies in a chunk");
    drop(subscription);
    for number in 2..20 {
        send(&publisher, vec![number; SIZE]);
    }
    assert!(bytes(keeps.message()) == vec![1; SIZE]);
    drop(keeps);
}

/// One thread may still clean up after its message when another one has borrowed the same memory.
#[test]
fn a_room_that_was_given_back_is_not_taken_for_the_next_one_at_its_address() {
    let publisher = publisher(&node(&context(domain()), "p"), "/t", depth(2));
    let first = publisher.borrow_buffer(5000).expect("there is room");
    publisher.return_buffer(first);
    let second = publisher.borrow_buffer(5000).expect("there is room");
    assert_eq!(first.at(), second.at());
    publisher.return_buffer(first);
    assert_eq!((publisher.is_on_loan(first), publisher.is_on_loan(second)), (false, true));
}

#[test]
fn a_message_is_any_part_of_its_room_that_begins_early_enough() {
    let node = node(&context(domain()), "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(2)), subscription(&node, "/t", depth(2)));
    let written: Vec<u8> = (0..100_000).map(|i| (i % 251) as u8).collect();
    let buffer = publisher.borrow_buffer(written.len()).expect("there is room");
    // SAFETY: as many bytes were lent, and nobody else uses them.
    unsafe { buffer.at().as_ptr().copy_from_nonoverlapping(written.as_ptr(), written.len()) };
    for part in [65_536..70_000, 5..100_001] {
        assert!(matches!(publisher.publish_buffer(buffer, part, &|_| ()), Err(shoal_rmw::Error::InvalidArgument(_))));
    }
    publisher.publish_buffer(buffer, 65_535..70_000, &|_| ()).expect("it is sent");
    assert!(take_all(&subscription) == [&written[65_535..70_000]]);
}

#[test]
fn a_publisher_whose_reader_keeps_up_lends_two_rooms_in_turn() {
    let node = node(&context(domain()), "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(5)), subscription(&node, "/t", depth(5)));
    let rooms = (0..20).map(|_| {
        let buffer = publisher.borrow_buffer(8 << 20).expect("there is room");
        publisher.publish_buffer(buffer, 0..8, &|_| ()).expect("it is sent");
        assert_eq!(take_all(&subscription).len(), 1);
        buffer.at()
    });
    assert_eq!(rooms.collect::<std::collections::HashSet<_>>().len(), 2);
}

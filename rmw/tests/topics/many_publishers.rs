//! Many publishers on one topic, which come and go all the time.

use crate::common::*;
use shoal_test_support::sized;

/// How many publishers stay from the beginning to the end.
const CROWD: u16 = 150;
/// How many publishers use one registry slot, one after the other, between two looks of a reader. A counter of 16 bits
/// would be back at its old value then.
const TENANTS: usize = 1 << 16;

#[test]
fn each_sample_is_read_once_while_publishers_come_and_go() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let here = node(&a, "a");
    let crowd: Vec<_> = (0..CROWD).map(|_| publisher(&here, "/t", depth(10))).collect();
    let reader = subscription(&node(&b, "b"), "/t", depth(1000));
    let mut guests = std::collections::VecDeque::new();
    for round in 0..sized(150_u16, 600) {
        let number = |who: u16| [who.to_le_bytes(), round.to_le_bytes()].concat();
        // A publisher comes in each round. In the registry it has free slots beside it, of publishers that left.
        guests.push_back(publisher(&here, "/t", depth(10)));
        let silent = publisher(&here, "/t", depth(10));
        send(guests.back().expect("just came"), number(CROWD));
        send(&crowd[usize::from(round * 7 % CROWD)], number(round * 7 % CROWD));
        drop(silent);
        if round % 3 > 0 {
            // One leaves, and the reader may not have read its last sample yet.
            send(&guests.pop_front().expect("there are some"), number(CROWD + 1));
        }
        if round % 5 == 4 {
            // Older publishers send too, after the reader has looked at others.
            for guest in &guests {
                send(guest, number(CROWD + 2));
            }
        }
        let mut expected = vec![number(CROWD), number(round * 7 % CROWD)];
        expected.extend((round % 3 > 0).then(|| number(CROWD + 1)));
        expected.extend((0..guests.len()).filter(|_| round % 5 == 4).map(|_| number(CROWD + 2)));
        assert_eq!(take_all(&reader), expected, "round {round}");
    }
    assert_eq!(reader.matched_publishers().expect("a live context"), usize::from(CROWD) + guests.len());
}

#[test]
fn a_publisher_is_read_from_its_first_sample_however_many_had_its_slot_before() {
    let domain = domain();
    let (a, b) = (context(domain), context(domain));
    let (writers, reader) = (node(&a, "w"), subscription(&node(&b, "r"), "/t", depth(10)));
    let first = publisher(&writers, "/t", depth(10));
    for number in 0..3 {
        send(&first, [number]);
    }
    assert_eq!(take_all(&reader), [[0], [1], [2]]);
    drop(first);
    for _ in 1..TENANTS {
        drop(publisher(&writers, "/other", depth(1)));
    }
    let last = publisher(&writers, "/t", depth(10));
    send(&last, [7]);
    assert_eq!(take_all(&reader), [[7]]);
}

#[test]
fn the_newest_sample_stays_in_whichever_order_its_publishers_close() {
    let domain = domain();
    let publishing = node(&context(domain), "p");
    let reader = subscription(&node(&context(domain), "r"), "/t", depth(1));
    let mut publishers: Vec<_> = (0..40).map(|_| publisher(&publishing, "/t", depth(1))).collect();
    for (number, publisher) in (0..).zip(publishers.iter().rev()) {
        send(publisher, [number]);
    }
    publishers.clear();
    assert_eq!(take_all(&reader), [[39]]);
}

#[test]
fn closed_publishers_that_a_reader_does_not_match_replace_none_of_its_samples() {
    let domain = domain();
    let (publishing, reading) = (node(&context(domain), "p"), node(&context(domain), "r"));
    let reader = subscription(&reading, "/t", latched(1));
    let volatile = subscription(&reading, "/t", depth(1));
    send(&publisher(&publishing, "/t", latched(1)), [0]);
    for number in 1..40 {
        send(&publisher(&publishing, "/t", depth(1)), [number]);
    }
    assert_eq!([take_all(&reader), take_all(&volatile)], [[[0]], [[39]]]);
}

//! A reader that joins several rings of one writer finds their heads (last committed sequence numbers) as they were at
//! one moment.

use super::Strength;
use crate::model;
use crate::ring::Full;
use crate::ring::heads::heads_with;
use crate::sync::{Arc, AtomicU64, Ordering, thread};

const TORN: &str = "heads of no one moment";

/// A writer commits to one ring and then to the other, twice.
fn join_against_two_commits<S: Strength>() {
    let rings = Arc::new([AtomicU64::new(0), AtomicU64::new(0)]);
    let writer = {
        let rings = rings.clone();
        thread::spawn(move || {
            for sequence in 1..=2 {
                for head in rings.iter() {
                    head.store(sequence, Full::HEAD);
                }
            }
        })
    };
    if let Some(found) = heads_with::<S>(&[&rings[0], &rings[1]]) {
        // The writer commits to the first ring and then to the second, so these are the only combinations.
        assert!(found[0] == found[1] || found[0] == found[1] + 1, "{TORN}: {found:?}");
    }
    writer.join().unwrap();
    assert_eq!(heads_with::<S>(&[&rings[0], &rings[1]]), Some(vec![2, 2]), "nobody moves them any more");
    assert_eq!(rings[0].load(Ordering::Relaxed), 2);
}

struct OneRound;
impl Strength for OneRound {
    const SECOND_ROUND: bool = false;
}

struct RelaxedRound;
impl Strength for RelaxedRound {
    const FIRST_ROUND: Ordering = Ordering::Relaxed;
}

model! {
    heads_that_are_joined_at_once_are_of_one_instant {
        edges: ["ring.cut"],
        claim: "the heads that a joiner of several rings finds were all current at one moment",
        scenes: [join_against_two_commits::<Full>],
        twins: [
            "the second round": join_against_two_commits::<OneRound> => TORN,
            "the Acquire of the first round": join_against_two_commits::<RelaxedRound> => TORN,
        ],
    }
}

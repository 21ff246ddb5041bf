//! Two threads of a context never get the same hazard word (in which a reader announces the chunk that it reads), and a
//! writer finds what a thread announces in any of them. The models of how chunks are used again are in
//! `ring/models/memory.rs`.

use super::{HazardTable, scan};
use crate::sync::{AtomicU64, explore, thread};
use std::sync::Arc;

struct Table(Vec<AtomicU64>);

#[test]
fn two_threads_never_share_a_word() {
    explore(|| {
        let words: &'static Table = Box::leak(Box::new(Table((0..3).map(|_| AtomicU64::new(0)).collect())));
        let table = HazardTable::new(&words.0);
        let other = Arc::new(table.clone());
        let second = thread::spawn(move || {
            let slot = other.acquire().expect("two words for two threads");
            let held = slot.announce(20);
            assert!(held.is_some() && scan(&words.0, 20));
        });
        let slot = table.acquire().expect("two words for two threads");
        let held = slot.announce(10);
        assert!(held.is_some() && scan(&words.0, 10));
        second.join().expect("the second thread");
        assert!(scan(&words.0, 10) && !scan(&words.0, 20));
        drop(held);
        assert!(!scan(&words.0, 10));
    });
}

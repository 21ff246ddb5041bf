//! A writer that overwrites samples while a reader on another thread reads them.

use super::super::testing::OWNER;
use super::super::{InlineBuf, read};
use super::*;
use crate::hazard::HazardTable;
use crate::sync::Ordering;
use shoal_test_support::watchdog;

const ROOM: usize = 1 << 16;
const SAMPLES: u64 = 60_000;

fn size_of(seq: u64) -> usize {
    [0, 8, 16, 17, 64, 100, 700][(seq % 7) as usize]
}

/// How many samples were read, and how many were overwritten before.
type Counts = (u64, u64);

fn follow(cell: &super::super::testing::Cell, peer: &super::super::testing::Peer) -> Counts {
    let hazards = HazardTable::new(&cell.table);
    let hazard = hazards.acquire().unwrap();
    let mut buf = InlineBuf::new();
    let (mut next, mut counts) = (1, (0, 0));
    while next <= SAMPLES {
        let head = cell.head.load(Ordering::Acquire);
        while next <= head {
            let found = read(peer, &cell.desc, OWNER, next, &hazard, &mut buf, |meta, at| (meta, at.to_vec()));
            match found {
                Ok((meta, bytes)) => {
                    assert_eq!(meta.source_timestamp as u64, next);
                    assert_eq!(bytes, body(next, size_of(next)));
                    counts.0 += 1;
                }
                Err(why) => {
                    assert_eq!(why, ReadError::Lapped, "sample {next}, head {head}");
                    counts.1 += 1;
                }
            }
            next += 1;
        }
        std::thread::yield_now();
    }
    counts
}

#[test]
fn a_lapped_reader_gets_whole_samples_or_none() {
    watchdog(120);
    for window in [1, 3, 20] {
        on_both(ROOM, 64, window, |mut bench| {
            let cell = bench.cell.clone();
            let peer =
                std::mem::replace(&mut bench.peer, super::super::testing::Peer::Heap(bench.pool.segment.clone()));
            let reader = std::thread::spawn(move || follow(&cell, &peer));
            for seq in 1..=SAMPLES {
                assert_eq!(bench.publish(seq, size_of(seq)).unwrap(), seq);
            }
            let (read, lapped) = reader.join().unwrap();
            assert_eq!(read + lapped, SAMPLES);
            assert!(read > 0);
            assert!(bench.close());
            assert_eq!(bench.pool.in_use(), 0);
        });
    }
}

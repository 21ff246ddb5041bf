use super::*;
use crate::segment::sys::page_size;

const MIB: usize = 1 << 20;

fn cache_over(arena: Arena) -> (Cache, Arc<Mutex<Arena>>) {
    let arena = Arc::new(Mutex::new(arena));
    (Cache::new(arena.clone()), arena)
}

/// Allocates `count` blocks, and then frees them all.
fn burst(cache: &mut Cache, count: usize, len: usize) -> Vec<Block> {
    let blocks: Vec<Block> = (0..count).map(|_| cache.alloc(len).unwrap()).collect();
    for &block in &blocks {
        cache.free(block);
    }
    blocks
}

#[test]
fn a_warm_cache_does_not_touch_the_arena() {
    let (mut cache, arena) = cache_over(Arena::heap());
    burst(&mut cache, 3, 100_000);
    // The arena refuses from now on, as in a forked child.
    arena.lock().generation ^= 1;
    for len in [100_000, 60_000, 102_000] {
        let blocks = burst(&mut cache, 3, len);
        assert!(blocks.iter().all(|&block| cache.words(block).len() * 8 >= len), "{len}");
    }
    assert!(matches!(cache.alloc(1000), Err(AllocError::Forked)), "a small message takes no large block");
}

#[test]
fn a_steady_camera_keeps_the_buffers_that_a_late_reader_needs() {
    let (mut cache, _) = cache_over(Arena::heap());
    let first = burst(&mut cache, 3, 2 * MIB);
    for period in 0..10 {
        burst(&mut cache, 1, 2 * MIB);
        cache.tidy(period * IDLE_PERIOD);
    }
    assert!(burst(&mut cache, 3, 2 * MIB).iter().all(|block| first.contains(block)));
}

#[test]
fn the_memory_of_a_burst_goes_back_when_a_period_has_passed_without_it() {
    let (mut cache, arena) = cache_over(Arena::heap());
    burst(&mut cache, 8, MIB);
    cache.tidy(0);
    burst(&mut cache, 1, MIB);
    cache.tidy(IDLE_PERIOD - 1);
    assert_eq!(cache.bytes(), 8 << 20);
    cache.tidy(IDLE_PERIOD);
    assert_eq!(cache.bytes(), 3 << 20, "one in use, and two for a late reader");
    cache.tidy(2 * IDLE_PERIOD);
    assert_eq!((cache.bytes(), arena.lock().in_use()), (0, 0));
    assert!(arena.lock().reserved_bytes() <= MIB);
}

#[test]
fn messages_that_grow_leave_no_spares_behind() {
    let (mut cache, _) = cache_over(Arena::heap());
    for len in (MIB..4 * MIB).step_by(50_000) {
        burst(&mut cache, 2, len);
        assert!(cache.bytes() <= 2 * with_headroom(len) as u64, "{} bytes for messages of {len}", cache.bytes());
    }
}

#[test]
fn in_a_full_file_system_spares_and_headroom_give_way() {
    let (mut cache, _) = cache_over(Arena::heap_with_budget((8 * MIB + 2 * page_size()) as u64));
    burst(&mut cache, 4, MIB);
    let block = cache.alloc(8 * MIB + 1).unwrap();
    assert_eq!(cache.bytes(), block.len);
    assert!(matches!(cache.alloc(MIB), Err(AllocError::NoSpace { .. })));
}

#[test]
fn a_segment_is_closed_with_its_last_block() {
    let (mut cache, _) = cache_over(Arena::heap());
    cache.alloc(64).unwrap();
    let block = burst(&mut cache, 1, 2 * MIB)[0];
    let segment = Arc::downgrade(cache.segment(block.segment).unwrap());
    cache.shrink(0);
    assert_eq!((segment.strong_count(), cache.bytes()), (0, 64));
}

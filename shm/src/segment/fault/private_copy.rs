//! Copy-on-write for a read-only System V segment: the fault handler replaces a piece of the mapping with a private,
//! writable copy. One system call swaps the pages, so other threads read the same bytes before and after.
//!
//! Two threads may fault in the same piece. A second copy could lose what the first thread has written meanwhile. So
//! the handlers of a process take turns, and each first checks whether its piece is writable already.

use crate::segment::snapshot::Snapshot;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// How many bytes are copied at once. Each piece counts against `vm.max_map_count`.
const PIECE: usize = 256 << 10;

/// The PID of the process in which a handler is copying. A forked child thus ignores its parent's handler.
static COPYING: AtomicU32 = AtomicU32::new(0);

/// Makes the piece with the address `at` writable. Returns false if it was already. Async-signal-safe.
///
/// # Safety
/// `mapping` is a range of whole pages that contains `at`, and stays mapped.
pub(super) unsafe fn copy_around(at: usize, mapping: Range<usize>) -> io::Result<bool> {
    let start = at - (at - mapping.start) % PIECE;
    let piece = std::ptr::without_provenance_mut::<u8>(start);
    let pid = std::process::id();
    // Sleep instead of spinning: the other handler may run at a lower real-time priority.
    while COPYING.swap(pid, Ordering::Acquire) == pid {
        std::thread::sleep(Duration::from_micros(20));
    }
    // SAFETY: the page is mapped, and the advice changes no content. It fails for a page that is read-only.
    let copied = if unsafe { libc::madvise(piece.cast(), 1, libc::MADV_POPULATE_WRITE) } == 0 {
        Ok(false)
    } else {
        let bytes = std::ptr::slice_from_raw_parts(piece, PIECE.min(mapping.end - start));
        // SAFETY: the bytes are mapped. The mapping is marked as edited, so no later message is read through it.
        unsafe { Snapshot::of(bytes).and_then(|copy| copy.replace_original()) }.map(|()| true)
    };
    COPYING.store(0, Ordering::Release);
    copied
}

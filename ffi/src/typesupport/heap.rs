//! Keeps glibc from returning the memory of large messages to the kernel after each message, in Python processes.
//!
//! rclpy holds three copies of an array at once, and then frees all of them. glibc trims the heap when its free space
//! exceeds a threshold: twice the size of the largest block that it has unmapped so far. Three copies exceed that, so
//! glibc trims after every message, and the next message faults all pages in again.
//!
//! Allocating and freeing one larger block raises that threshold (see "dynamic mmap threshold" in mallopt(3)). Unlike a
//! call of `mallopt`, this overrides no setting: glibc stops adjusting its thresholds once the user has set one.
//! After `mlockall(MCL_FUTURE)`, the block causes page faults once.

use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::log;

/// The size from which a message counts as large. Three copies of a smaller message stay below glibc's initial
/// threshold, 128 KiB.
const LARGE: usize = 32 << 10;

/// The size of the block that raises the threshold; glibc ignores blocks of 32 MiB and more. The size is fixed because
/// a smaller block, sized for a message, might be served from free heap memory when messages grow. Only a block that is
/// unmapped raises the threshold.
const BLOCK: usize = 31 << 20;

const ENV_VARIABLE: &str = "SHOAL_HEAP_TUNING";

/// Whether the next large message raises the thresholds.
static IS_DUE: AtomicBool = AtomicBool::new(false);

/// Decides whether the thresholds need raising, which is the case in Python processes. Endpoints call this when they
/// are created, so that no take has to.
pub(super) fn prepare() {
    static PREPARED: Once = Once::new();
    PREPARED.call_once(|| {
        // SAFETY: RTLD_DEFAULT is always a valid handle, and the name ends with NUL.
        let is_python = !unsafe { libc::dlsym(libc::RTLD_DEFAULT, c"Py_IsInitialized".as_ptr()) }.is_null();
        IS_DUE.store(cfg!(target_env = "gnu") && is_python && is_allowed(), Ordering::Relaxed);
    });
}

fn is_allowed() -> bool {
    let value = std::env::var_os(ENV_VARIABLE).unwrap_or_default();
    match value.to_ascii_uppercase().to_str() {
        Some("" | "ON" | "1") => true,
        Some("OFF" | "0") => false,
        _ => {
            log::warn(&format!("{ENV_VARIABLE}={value:?} is taken for OFF: set it to ON or OFF"));
            false
        }
    }
}

/// Call this for each message that is copied from or to the heap. Only the first large one costs system calls.
#[inline]
pub fn on_message(bytes: usize) {
    if bytes >= LARGE && IS_DUE.load(Ordering::Relaxed) {
        raise_thresholds_slow();
    }
}

#[cold]
fn raise_thresholds_slow() {
    IS_DUE.store(false, Ordering::Relaxed);
    // SAFETY: frees what was just allocated, or NULL. Without `black_box` the compiler would remove both calls.
    unsafe { libc::free(std::hint::black_box(libc::malloc(BLOCK))) };
}

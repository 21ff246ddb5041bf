//! Identifies the call site from which the program has entered this library, in a way that does not depend on where
//! code and stacks are mapped. Call sites name the preemption points, and select the pools of `heap`.

use crate::interpose::next_symbol;
use core::arch::asm;
use core::mem::transmute;
use core::sync::atomic::{AtomicUsize, Ordering::Relaxed};

unsafe extern "C" {
    /// The linker puts these at the start of this library, and at the end of its code.
    static __ehdr_start: u8;
    static _etext: u8;
    fn pthread_self() -> usize;
}

const PAGE_SIZE: usize = 4096;
const FRAME_ALIGNMENT: usize = 16;
const MAX_DEPTH: usize = 16 << 20;

/// The address from which the depth of the main thread's stack counts.
static MAIN_STACK: AtomicUsize = AtomicUsize::new(0);

/// What a frame pointer points to, on both architectures.
#[repr(C)]
struct Frame {
    previous: *const Frame,
    return_address: usize,
}

/// The outermost frame of the current call of this library.
#[inline(never)]
fn entry() -> *const Frame {
    let own_code = &raw const __ehdr_start as usize..&raw const _etext as usize;
    let mut frame: *const Frame;
    // SAFETY: tools/sim/build.rs gives each function of this library a frame pointer, and only their frames are read.
    unsafe {
        #[cfg(target_arch = "x86_64")]
        asm!("mov {}, rbp", out(reg) frame);
        #[cfg(target_arch = "aarch64")]
        asm!("mov {}, x29", out(reg) frame);
        while own_code.contains(&(*frame).return_address) {
            frame = (*frame).previous;
        }
    }
    frame
}

/// The offset of the call site within its memory page.
pub fn position() -> usize {
    // SAFETY: the frame belongs to a function that has not returned yet.
    unsafe { (*entry()).return_address % PAGE_SIZE }
}

/// Combines [`position`] with the depth of the stack. In an unoptimized program all locks have the same call site, and
/// only the depth distinguishes them.
pub fn location() -> u32 {
    let frame = entry() as usize;
    // SAFETY: this has no arguments. glibc keeps the descriptor of a thread at the top of its stack.
    let tops = [MAIN_STACK.load(Relaxed), unsafe { pthread_self() }];
    let depth = tops.into_iter().map(|top| top.wrapping_sub(frame)).find(|depth| *depth < MAX_DEPTH);
    (depth.unwrap_or(0) / FRAME_ALIGNMENT * PAGE_SIZE + position()) as u32
}

/// Aligns the main thread's stack. Otherwise the depth of over-aligned frames would depend on the environment's size.
#[unsafe(no_mangle)]
unsafe extern "C" fn __libc_start_main(a: usize, b: usize, c: usize, d: usize, e: usize, f: usize, g: usize) -> usize {
    type Start = unsafe extern "C" fn(usize, usize, usize, usize, usize, usize, usize) -> usize;
    #[repr(align(1024))]
    struct Aligned(#[allow(dead_code, reason = "only its address matters")] u8);
    let top = Aligned(0);
    MAIN_STACK.store(&raw const top as usize, Relaxed);
    // SAFETY: the C library has this function, and these are the caller's arguments.
    let status = unsafe { transmute::<usize, Start>(next_symbol(c"__libc_start_main"))(a, b, c, d, e, f, g) };
    core::hint::black_box(&top);
    status
}

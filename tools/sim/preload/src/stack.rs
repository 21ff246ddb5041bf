//! Sends a thread's stack to the supervisor. Only the last run of `--shrink` requests that.

use crate::handlers;
use crate::protocol::{STACK_SIGNAL, request};
use crate::python::{self, Frame};
use crate::supervisor::{ask, page};
use core::ffi::c_int;
use core::fmt::{self, Write};
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

const MAX_FRAMES: usize = 32;

/// Turns preemption points off while the unwinder takes its locks. The flag is not in the shared page, so that a
/// process that dies meanwhile does not turn them off for the others.
pub static IS_SHOWING: AtomicBool = AtomicBool::new(false);

unsafe extern "C" {
    fn backtrace(addresses: *mut usize, count: c_int) -> c_int;
}

/// A buffer that refuses further text once it is full.
struct Text {
    bytes: [u8; 4096],
    length: usize,
}

impl Write for Text {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let room = self.bytes.get_mut(self.length..self.length + text.len()).ok_or(fmt::Error)?;
        room.copy_from_slice(text.as_bytes());
        self.length += text.len();
        Ok(())
    }
}

/// Installs the handler of `STACK_SIGNAL`, if the run shows stacks. Call this at the start of a program.
pub fn prepare() {
    /// Sends the thread's stack. The run is over, so the handler may wait for Python's interpreter lock for ever.
    extern "C" fn on_signal() {
        IS_SHOWING.store(true, Relaxed);
        python::with_lock(|| show(None));
        // The thread must not go on with its program.
        ask(request::HOLD, []);
    }
    if page().shows_stacks.load(Relaxed) {
        // SAFETY: a handler may ignore its argument.
        unsafe { handlers::signal(STACK_SIGNAL, on_signal as *const () as usize) };
    }
}

/// Sends the stack: the Python frames as text, from `innermost` on if given, or without any, the return addresses.
#[inline(never)]
pub fn show(innermost: Option<Frame>) {
    let was_showing = IS_SHOWING.swap(true, Relaxed);
    let mut text = Text { bytes: [0; 4096], length: 0 };
    let add = |frame: Frame| writeln!(text, "{}\t{}\t{}", frame.line(), frame.function(), frame.path()).is_ok();
    match innermost {
        Some(frame) => _ = frame.outwards().all(add),
        None => python::visit_frames(add),
    }
    let mut addresses = [0; MAX_FRAMES];
    // SAFETY: the list has room for this many addresses.
    let count = if text.length == 0 { unsafe { backtrace(addresses.as_mut_ptr(), MAX_FRAMES as c_int) } } else { 0 };
    IS_SHOWING.store(was_showing, Relaxed);
    ask(request::STACK, [text.bytes.as_ptr() as usize, text.length, addresses.as_ptr() as usize, count as usize]);
}

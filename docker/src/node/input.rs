//! The standard input of a node's process. Its end tells the node to leave.

use shoal_bench::rmw_api::Guard;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Watches the standard input. When it ends, the node has to leave.
pub struct Input {
    ended: Arc<AtomicBool>,
    listener: std::thread::JoinHandle<()>,
}

impl Input {
    /// Starts a thread that triggers the guard when the input ends.
    pub fn listen(guard: Guard) -> Input {
        let ended = Arc::new(AtomicBool::new(false));
        let said = Arc::clone(&ended);
        let listener = std::thread::spawn(move || {
            // An input that cannot be read counts as ended.
            let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
            said.store(true, Ordering::Release);
            guard.trigger();
        });
        Input { ended, listener }
    }

    pub fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    /// Waits for the thread, so that the thread cannot trigger the guard condition after the condition is destroyed.
    pub fn join(self) {
        // This fails only if the thread panicked, which was printed.
        let _ = self.listener.join();
    }
}

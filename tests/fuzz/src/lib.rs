//! Fuzz targets with invalid shared memory, messages and files. `cargo xtask fuzz` runs them.
//!
//! A target is a function that gets random bytes. It creates valid data with the product's own writers, changes the
//! data as the bytes say, and then uses it in every possible way. It must not panic, crash, run forever or use
//! unlimited memory.
//!
//! Two engines run the same targets. One is libFuzzer, guided by coverage and with the address sanitizer
//! (`src/bin/guided.rs`). The other is a loop of random mutations (`src/bin/seeded.rs`, [`seeded`]). The normal tests
//! run the second engine for a moment. They also run all inputs that have once found an error (`regressions`).

mod allocation;
mod input;
mod mutate;
pub mod seeded;
mod targets;

pub use targets::{TARGETS, Target};

impl Target {
    /// Runs the target once.
    ///
    /// # Panics
    /// The target has found an error, or the run used too much memory.
    pub fn execute(&self, input: &[u8]) {
        let most = allocation::most_during(|| (self.run)(input));
        let allowed = self.memory + 64 * input.len();
        assert!(most <= allowed, "one run used {most} bytes of memory; the limit is {allowed}");
    }
}

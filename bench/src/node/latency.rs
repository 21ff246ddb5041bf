//! Measures how long messages take. Each message contains the time at which it was sent.

use shoal_bench_harness::clock::now;
use std::io::Write;
use std::path::Path;

/// How many digits the time at the beginning of a text has.
const DIGITS: usize = 20;

/// A text of `size` bytes that begins with the current time.
pub fn stamped(size: usize) -> Vec<u8> {
    let mut text = format!("{:0DIGITS$}", now()).into_bytes();
    text.resize(size.max(DIGITS), b'x');
    text
}

/// Collects the latencies of messages in ns.
#[derive(Default)]
pub struct Latencies(Vec<u64>);

impl Latencies {
    /// Adds the latency of a text that `stamped` has made.
    pub fn note(&mut self, text: &[u8]) {
        let stamp = text.get(..DIGITS).and_then(|digits| std::str::from_utf8(digits).ok()?.parse::<u64>().ok());
        self.0.extend(stamp.map(|sent| now().saturating_sub(sent)));
    }

    /// Writes the latencies that were added since the last call.
    pub fn write(&mut self, path: &Path) -> std::io::Result<()> {
        let bytes: Vec<u8> = self.0.drain(..).flat_map(u64::to_le_bytes).collect();
        std::fs::File::create(path)?.write_all(&bytes)
    }
}

//! Sends bytes through a stream between two processes and measures it: `cargo xtask stream`.

use clap::Parser;
use shoal_tests::own::in_own_directory;
use shoal_tests::stream::{run, Options};

#[derive(Parser)]
#[command(about = "Send bytes through a stream, and measure throughput, memory and what is left if a side is killed")]
struct Arguments {
    /// How many bytes to send
    #[arg(long, default_value_t = 10 << 30)]
    bytes: u64,
    /// How many chunks may be in flight
    #[arg(long, default_value_t = 8)]
    window: usize,
    /// The size of a chunk in bytes
    #[arg(long, default_value_t = 64 << 10)]
    chunk: usize,
}

fn main() -> std::process::ExitCode {
    let Arguments { bytes, window, chunk } = Arguments::parse();
    in_own_directory(|root| run(Options { bytes, window, chunk: chunk.max(16) }, root))
}

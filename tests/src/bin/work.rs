//! Shares the items of a work queue among consumers that are killed: `cargo xtask work`.

use clap::Parser;
use shoal_tests::own::in_own_directory;
use shoal_tests::work::{MAX_ITEMS, Options, run};

#[derive(Parser)]
#[command(about = "Kill and stop the consumers of a work queue, and check that each item is acknowledged once")]
struct Arguments {
    /// How many items to send
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=MAX_ITEMS as u64))]
    items: u64,
    /// How many consumers to kill
    #[arg(long, default_value_t = 50)]
    kills: u64,
    /// The seed of the random numbers (default: the time)
    #[arg(long)]
    seed: Option<u64>,
}

fn main() -> std::process::ExitCode {
    let Arguments { items, kills, seed } = Arguments::parse();
    let now = || {
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(1, |since| since.as_millis() as u64)
    };
    let seed = seed.unwrap_or_else(now);
    println!("a queue of {items} items, {kills} kills, seed {seed}");
    in_own_directory(|root| run(Options { items, kills, seed }, root))
}

//! Records images and reads them, beside programs that do no more than that: `cargo xtask record`.

use clap::Parser;
use shoal_tests::own::in_own_directory;
use shoal_tests::record::{run, Options};
use std::path::PathBuf;

#[derive(Parser)]
#[command(about = "Record cameras beside dd, which copies the same bytes, and read the bag beside rosbags")]
struct Arguments {
    /// How many cameras send images of 6 MB, 30 times a second
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1000))]
    cameras: u32,
    /// For how many seconds
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    seconds: u32,
    /// How often the recorder and dd take turns
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Where to write. Twice the size of the bag has to be free
    #[arg(long, default_value = "target/record")]
    folder: PathBuf,
    /// Instead, follow a file while it is written: at full rate, at one message a second, and with long messages
    #[arg(long)]
    follow: bool,
    /// A Python that has rosbags and mcap, such as target/readers/bin/python
    #[arg(long)]
    python: Option<PathBuf>,
}

fn main() -> std::process::ExitCode {
    let Arguments { cameras, seconds, rounds, folder, follow, python } = Arguments::parse();
    in_own_directory(|_| run(&Options { cameras, seconds, rounds, folder, follow, python }))
}

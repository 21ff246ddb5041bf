//! Runs the program `work` at a small size. It has its own time limit.

use shoal_test_support::run;
use std::process::Command;

/// Kills and stops the consumers of a work queue at random.
#[test]
fn each_item_is_acknowledged_once_none_is_lost_and_the_end_comes_to_all() {
    println!("{}", run(Command::new(env!("CARGO_BIN_EXE_work")).args(["--items=20000", "--kills=10", "--seed=1"])));
}

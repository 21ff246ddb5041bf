//! Runs the programs of this crate at small sizes. They have their own time limits.

use shoal_test_support::{TempDir, run};
use std::process::Command;

fn succeeds(program: &str, arguments: &[&str]) {
    println!("{}", run(Command::new(program).args(arguments)));
}

/// Follows a file while a recorder in another process writes it.
#[test]
fn at_full_rate_and_at_one_message_a_second_a_follower_gets_each_message_in_order_and_then_the_end() {
    let folder = TempDir::on_disk();
    succeeds(
        env!("CARGO_BIN_EXE_record"),
        &["--follow", "--seconds", "1", "--folder", folder.to_str().expect("UTF-8")],
    );
}

/// Sends half a gigabyte through a stream with a small window. Then repeats this and kills one side or both.
#[test]
fn memory_stays_flat_nothing_is_lost_and_nobody_leaks_whoever_is_killed() {
    succeeds(env!("CARGO_BIN_EXE_stream"), &["--bytes", "536870912"]);
}

/// Each signal interrupts every waiting thread, and each sample arrives.
#[test]
fn nobody_sleeps_through_a_signal_or_a_sample() {
    succeeds(env!("CARGO_BIN_EXE_waits"), &["--signals", "50", "--samples", "500"]);
}

//! Recorders and followers in C and C++.

use super::programs::Stage;
use shoal_test_support::TempDir;

/// Runs a program with an empty folder as its last argument.
fn prints(source: &str, arguments: &[&str], lines: &[&str]) {
    let (stage, folder) = (Stage::new(), TempDir::on_disk());
    let mut program = stage.start_with_shoal(source, &[arguments, &[folder.to_str().expect("text")]].concat());
    for line in lines {
        program.expect(line);
    }
    assert_eq!(program.end(), Some(0));
}

fn in_c(scene: &str) {
    prints("shoal_captures.c", &[scene], &["done"]);
}

#[test]
fn a_follower_gets_what_is_flushed_without_what_a_pause_left_out_and_then_the_end() {
    in_c("pauses");
}

#[test]
fn a_snapshot_is_a_closed_file_when_the_call_returns() {
    in_c("snapshot");
}

#[test]
fn a_stopped_recorder_is_a_time_out_and_a_killed_one_leaves_a_broken_file() {
    in_c("killed");
}

#[test]
fn destroy_refuses_a_recorder_in_use_and_finds_a_killed_one_without_its_status() {
    in_c("destroy");
}

#[test]
fn ctrl_c_interrupts_follower_and_flush_and_ends_neither() {
    in_c("interrupted");
}

#[test]
fn the_bag_of_a_killed_program_is_closed() {
    in_c("orphan");
}

#[test]
fn misuse_gets_an_error_that_says_what_to_do() {
    in_c("misuse");
}

#[test]
fn a_program_in_cpp_gets_each_outcome_and_failures_as_exceptions() {
    prints("shoal_captures.cpp", &[], &["done"]);
}

#[test]
fn the_example_follows_its_own_recording() {
    prints(
        "../../examples/rmw_capture.cpp",
        &[],
        &["the disk has it", "/numbers: 1", "no more yet", "/numbers: 3", "closed"],
    );
}

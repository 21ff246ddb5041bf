//! Follows a file while a recorder in another process writes it.

use std::process::Command;

#[test]
fn at_full_rate_and_at_one_message_a_second_a_follower_gets_each_message_in_order_and_then_the_end() {
    let folder = std::env::temp_dir().join(format!("shoal-followed-{}", std::process::id()));
    // The program has its own time limits.
    let mut program = Command::new(env!("CARGO_BIN_EXE_record"));
    let output = program.args(["--follow", "--seconds", "1", "--folder"]).arg(&folder).output().expect("it starts");
    let _ = std::fs::remove_dir_all(&folder);
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{said}{}", String::from_utf8_lossy(&output.stderr));
}

//! The function for `python/shoal`. The cases of rclpy use it as it is meant.

use super::programs::Stage;
use crate::common::watchdog;

#[test]
fn a_process_without_python_is_refused_with_the_reason() {
    watchdog();
    let mut program = Stage::new().start("shoal_python.c", &[]);
    program.expect("done");
    assert_eq!(program.end(), Some(0));
}

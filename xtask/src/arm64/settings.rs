//! What both emulators share: the CPU, the time limits and the folders.

use crate::paths;
use std::path::PathBuf;

/// The emulated CPU, that of the Raspberry Pi 5. It supports 16 KiB pages.
pub const CPU: &str = "cortex-a76";

/// The environment variable that makes the tests' watchdogs wait longer, and its value.
pub const SLOWDOWN: (&str, &str) = ("SHOAL_TEST_SLOWDOWN", "10");

/// The folder for everything that this task downloads, builds and logs.
pub fn home() -> PathBuf {
    paths::target().join("arm64")
}

/// The log of one emulator or test program.
pub fn log(name: &str) -> PathBuf {
    home().join("logs").join(format!("{}.log", name.replace([' ', '/'], "-")))
}

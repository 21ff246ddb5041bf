//! Kills talkers, and checks that their messages arrive. `cargo xtask sim` runs it under `shoal sim --seeds`, which also
//! decides its random numbers and gives it a `SHOAL_DIR`.

use std::hash::{BuildHasher, RandomState};
use std::process::ExitCode;

fn main() -> ExitCode {
    if std::env::var_os("SHOAL_DIR").is_none() {
        shoal_test_support::domain_root();
    }
    ExitCode::from(u8::from(!shoal_tests::relay::run(RandomState::new().hash_one(0))))
}

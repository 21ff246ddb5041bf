//! `cargo xtask arm64`: the Rust tests that need no ROS, cross-compiled and run under emulation.
//!
//! [`system`] runs them on a whole machine with 16 KiB pages, and [`user`] on a kernel without `futex_waitv`. Start
//! reading at [`run`].
//!
//! The task is not part of `.ci/full`. It needs an x86-64 machine with Debian 12, Ubuntu 24.04 or newer, gcc, Rust's
//! target for arm64, and `debian-archive-keyring`. It unpacks QEMU, the C compiler and the kernel into `target/arm64`,
//! which takes 3 GB. Some tests have time limits, so use a host that is not overloaded.
//!
//! The emulation does not show:
//! - Weak memory ordering. QEMU runs the loads and stores on x86-64 cores, which reorder far less than arm64 cores. So
//!   a missing fence can pass here. Only the loom models check the orderings.
//! - The crate `ffi`, and nodes, because PyPI has no ROS 2 for arm64.
//! - Speed, pages of 4 KiB or 64 KiB, and file systems other than tmpfs.

mod selection;
mod system;
mod tools;
mod user;

use crate::run::Failure;
use crate::{interrupt, rust_tests};
use std::time::Instant;
use tools::Tools;

/// The packages whose tests run. The others need ROS 2 libraries, which exist for arm64 only as part of an
/// installation.
const PACKAGES: [&str; 6] = ["shoal-shm", "shoal-registry", "shoal-message", "shoal-rmw", "shoal-client", "shoal-bags"];

/// Which tests to run.
#[derive(clap::Args)]
pub struct Args {
    /// Run only tests whose name contains one of these words, separated by commas (default: all). A name consists of
    /// the emulator, the program and the test: `qemu-user shm/lib futex::tests::any_of_several_words_wakes`
    #[arg(long, default_value = "")]
    only: String,
}

/// Sets up the tools, builds the tests, runs them under both emulators, and prints the counts.
pub fn run(args: &Args) -> Result<(), Failure> {
    let start = Instant::now();
    let tools = Tools::find_or_fetch()?;
    let machine = system::Machine::find_or_fetch()?;
    let mut cargo = tools.cargo("build");
    cargo.args(PACKAGES.map(|name| format!("--package={name}"))).args(["--tests", "--features=shoal-rmw/crash-steps"]);
    let programs = rust_tests::built_by(cargo)?;
    let listed = programs.iter().map(|program| selection::list(&tools, program)).collect::<Result<Vec<_>, _>>()?;
    let built = start.elapsed();
    let counts = interrupt::defer(|| {
        let mut counts = user::run(&tools, &listed, &args.only)?;
        counts += machine.run(&tools, &listed, &args.only)?;
        Ok(counts)
    })?;
    println!("{} s to set up and build, {} s to test", built.as_secs(), (start.elapsed() - built).as_secs());
    counts.close()
}

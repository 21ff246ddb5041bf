//! The fallback for kernels without `futex_waitv`, such as those of NVIDIA Jetson. qemu-user answers that system call
//! with ENOSYS, as they do.

use super::selection::{Emulator, Listed, Selection};
use super::tools;
use super::tools::Tools;
use crate::counts::Counts;
use crate::logged;
use crate::run::Failure;
use std::time::Duration;

const EMULATOR: Emulator = Emulator { name: "qemu-user", skipped: &[] };

/// The programs and modules whose tests wait for several words. None of these tests starts its own program again, which
/// the kernel could not do for a program of another architecture.
const MODULES: [(&str, &str); 2] = [("shm/lib", "futex::"), ("rmw/rmw", "waits::wake_ups::")];

/// What QEMU logs when it refuses `futex_waitv`.
const REFUSAL: &str = "Unsupported syscall: 449";

const TIMEOUT: Duration = Duration::from_mins(10);

/// Runs the tests of [`MODULES`] that `only` selects.
pub fn run(tools: &Tools, programs: &[Listed<'_>], only: &str) -> Result<Counts, Failure> {
    let mut counts = Counts::default();
    for (name, module) in MODULES {
        let listed = programs.iter().find(|listed| listed.program.name == name);
        let Some(listed) = listed.filter(|listed| listed.select(&EMULATOR, module, "").is_some()) else {
            return Err(Failure::Advice(format!("{name} has no tests in {module}: correct MODULES in {}", file!())));
        };
        let Some(selection) = listed.select(&EMULATOR, module, only) else { continue };
        let (ran, was_refused) = run_one(tools, &selection)?;
        counts += ran;
        // Not every test waits for several words, so a part of a module proves nothing about the emulator.
        if !was_refused && only.is_empty() {
            counts += Counts::failure(format!("{}: the emulator has not refused futex_waitv", selection.name));
        }
    }
    Ok(counts)
}

/// Returns the counts, and whether a test has called `futex_waitv` in vain.
fn run_one(tools: &Tools, selection: &Selection<'_>) -> Result<(Counts, bool), Failure> {
    let refusals = tools::log(&format!("{} refusals", selection.name));
    let _ = std::fs::remove_file(&refusals);
    let mut qemu = tools.qemu_user();
    qemu.args(["-d", "unimp", "-D"]).arg(&refusals).arg(&selection.program.path).args(selection.arguments());
    qemu.current_dir(&selection.program.package).envs([tools::SLOWDOWN]);
    let counts = selection.report(logged::run(qemu, TIMEOUT, &tools::log(&selection.name))?);
    Ok((counts, std::fs::read_to_string(refusals).is_ok_and(|text| text.contains(REFUSAL))))
}

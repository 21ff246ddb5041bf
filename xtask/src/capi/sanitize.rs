//! Runs the C and C++ programs under valgrind's memcheck. It finds accesses out of bounds and to freed memory,
//! decisions based on uninitialized values, and lost memory, both in the plugin and in the programs.

use super::{Args, Domain, Program, compile};
use crate::built::Built;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Prefix};
use crate::run::{self, Failure};
use crate::{cases, machine, paths, plugin};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The options of valgrind. It also watches child processes. No errors are suppressed.
const MEMCHECK: [&str; 7] = [
    "--quiet",
    "--error-exitcode=9",
    "--leak-check=full",
    "--show-leak-kinds=definite",
    "--errors-for-leak-kinds=definite",
    "--num-callers=30",
    "--trace-children=yes",
];

/// How long one group may take. Under valgrind it is some tens of times slower.
const TIMEOUT: Duration = Duration::from_mins(10);

/// The type support to use. "dispatch" also reaches the introspection type support, and a second run would take too
/// long.
const SUPPORT: &str = "dispatch";

/// `cargo xtask sanitize`.
pub fn run(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(args.distro)?;
    jobs::run(jobs(&prefix, &plugin::build(&prefix)?, &args.only)?)?.close()
}

/// A job for each group whose name contains one of the comma-separated words of `only`.
pub fn jobs(prefix: &Prefix, lib: &Path, only: &str) -> Result<Vec<Job<'static>>, Failure> {
    machine::ensure("valgrind", &["valgrind"])?;
    let mut jobs = Vec::new();
    for program in compile::both(prefix, lib)? {
        check_that_leaks_are_found(&program, prefix, lib)?;
        let groups = program.groups(prefix, lib)?;
        cases::check_words(&groups, only)?;
        for group in groups.iter().filter(|group| cases::is_chosen(group, only)) {
            let name = format!("{}.{group} (memcheck)", program.language);
            let log = program.folder.join(format!("{}-{group}-memcheck.log", program.language));
            let domain = Domain::new();
            let command = under_memcheck(&program.command(prefix, lib, group, SUPPORT, &domain));
            jobs.push(Job::new("valgrind", move || {
                let mut counts = run_one(&name, command, TIMEOUT, &log)?;
                counts += domain.evaluate(&name);
                Ok(counts)
            }));
        }
    }
    Ok(jobs)
}

/// The command of `cargo xtask asan`, with more options for cargo. Unlike valgrind, the address sanitizer also watches
/// the stack and the statics of the plugin.
pub fn addresses(prefix: &Prefix, options: &[&str]) -> Result<Command, Failure> {
    let (mut cargo, host) = run::unstable_cargo("-Zsanitizer=address")?;
    cargo.args(["test", "--package", "rmw_shoal", "--test", "plugin", "--target", &host]).args(options);
    cargo.arg("--target-dir").arg(paths::target().join("asan"));
    cargo.env("CARGO_PROFILE_DEV_DEBUG", "line-tables-only");
    plugin::with_prefix(&mut cargo, prefix)?;
    cargo.args(["--", "in_place::", "--skip", "shoal::"]);
    Ok(cargo)
}

/// The stage `asan`.
pub fn address_jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let mut build = addresses(&built.prefix, &["--no-run"])?;
    built.in_turn(|| run::run(&mut build))?;
    let tests = addresses(&built.prefix, &[])?;
    let log = paths::target().join("asan.log");
    Ok(vec![Job::new("asan", move || run_one("asan", tests, TIMEOUT, &log)).alone()])
}

/// Checks that valgrind reports a program that loses memory. Otherwise the runs would prove nothing.
fn check_that_leaks_are_found(program: &Program, prefix: &Prefix, lib: &Path) -> Result<(), Failure> {
    let domain = Domain::new();
    let mut command = under_memcheck(&program.command(prefix, lib, "--lossy", SUPPORT, &domain));
    let found = command.output().map_err(|source| Failure::Start { what: run::command_line(&command), source })?;
    match found.status.code() {
        Some(9) => Ok(()),
        _ => Err(Failure::Advice(format!(
            "valgrind ({}) does not report memory that is lost on purpose: {}",
            found.status,
            String::from_utf8_lossy(&found.stderr)
        ))),
    }
}

fn under_memcheck(command: &Command) -> Command {
    let mut checked = Command::new("valgrind");
    checked.args(MEMCHECK).arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => checked.env(name, value),
            None => checked.env_remove(name),
        };
    }
    checked
}

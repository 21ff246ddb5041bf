//! Runs the C and C++ programs of tests/c/rmw on the plugin. They are compiled against the prefix's headers. Each group
//! of checks runs in its own process, once for each type support. The programs count their calls, and the counts are
//! compared with the list of exports.

mod compile;
mod coverage;
pub mod sanitize;

use crate::counts::Counts;
use crate::desktop::User;
use crate::jobs::{self, Job};
use crate::logged::run_one;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure, at};
use crate::{cases, env, paths, plugin};
use coverage::Coverage;
use shoal_test_support::TempDir;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

pub use compile::{Program, one as compile_one};

/// Which groups to run, and on what.
#[derive(clap::Args)]
pub struct Args {
    /// Run only groups whose name contains one of these words, separated by commas (default: all, with a check that
    /// they cover every export)
    #[arg(long, default_value = "")]
    only: String,
    /// The ROS 2 distribution (default: the installed one, or jazzy)
    #[arg(long)]
    distro: Option<Distro>,
}

/// The type supports, as the programs take them as an argument.
pub const SUPPORTS: [&str; 2] = ["dispatch", "introspection"];

/// How long one group may take, even on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(2);

/// `cargo xtask capi`.
pub fn run_chosen(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(args.distro)?;
    let lib = plugin::build(&prefix)?;
    let counts = jobs::run(chosen(&prefix, &lib, &args.only, &User::default())?)?;
    counts.close()
}

/// Compiles the C and the C++ program, and returns one job for each combination of program and type support.
pub fn chosen<'a>(prefix: &'a Prefix, lib: &Path, only: &'a str, user: &User) -> Result<Vec<Job<'a>>, Failure> {
    let job = |program: &Program, support| {
        let (program, lib, user) = (program.clone(), lib.to_owned(), user.clone());
        Job::new(format!("C programs, {}", prefix.distro), move || {
            run_groups(prefix, &lib, &program, support, only, &user)
        })
    };
    Ok(compile::both(prefix, lib)?.iter().flat_map(|program| SUPPORTS.map(|support| job(program, support))).collect())
}

/// Runs the groups of a program. Prints a line for each group, and one for the coverage.
fn run_groups(
    prefix: &Prefix,
    lib: &Path,
    program: &Program,
    support: &str,
    only: &str,
    user: &User,
) -> Result<Counts, Failure> {
    let (mut counts, mut coverage) = (Counts::default(), Coverage::of(coverage::exports(&prefix.include_dirs())));
    for group in program.groups(prefix, lib)?.iter().filter(|group| cases::is_chosen(group, only)) {
        let name = format!("{}.{group} ({support})", program.language);
        let log = program.folder.join(format!("{}-{group}-{support}.log", program.language));
        let domain = Domain::new();
        user.chown(domain.path())?;
        let command = program.command(prefix, lib, group, support, &domain);
        counts += user.test(command, |command| run_one(&name, command, TIMEOUT, &log))?;
        counts += domain.evaluate(&name);
        coverage.add(&at(&log, std::fs::read_to_string(&log))?);
    }
    if only.is_empty() {
        counts +=
            coverage.evaluate(&format!("{} ({support})", program.language), &coverage::documented_errors(prefix)?)?;
    }
    Ok(counts)
}

impl Program {
    /// The names of the program's groups.
    pub fn groups(&self, prefix: &Prefix, lib: &Path) -> Result<Vec<String>, Failure> {
        let listed = run::captured(self.bare(prefix, lib).arg("--list"))?;
        Ok(listed.lines().map(str::to_owned).collect())
    }

    /// The command that runs one group in a domain of its own.
    pub fn command(&self, prefix: &Prefix, lib: &Path, group: &str, support: &str, domain: &Domain) -> Command {
        let mut command = self.bare(prefix, lib);
        command.args([group, support]).env("SHOAL_DIR", domain.path());
        command
    }

    fn bare(&self, prefix: &Prefix, lib: &Path) -> Command {
        let mut command = Command::new(&self.path);
        command.current_dir(paths::workspace()).env_remove("ROS_DOMAIN_ID").envs(env::variables(prefix, None));
        // The program is linked against the plugin. The loader has to find this distribution's plugin first.
        let mut dirs = vec![lib.parent().unwrap_or(Path::new(".")).to_owned()];
        dirs.extend(prefix.library_dirs());
        command.env("LD_LIBRARY_PATH", std::env::join_paths(dirs).unwrap_or_default());
        command
    }
}

/// A temporary directory for the shared files of one group, removed on drop.
pub struct Domain(TempDir);

impl Domain {
    /// Creates the directory.
    pub fn new() -> Domain {
        Domain(TempDir::in_shared_memory())
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Prints and returns a failure if files are left: the last process of a domain has to remove the domain's files.
    pub fn evaluate(&self, name: &str) -> Counts {
        let mut left = Vec::new();
        files_below(&self.0, &mut left);
        if left.is_empty() {
            return Counts::default();
        }
        Counts::failure(format!("{name} left {}", left.join(", ")))
    }
}

fn files_below(dir: &Path, found: &mut Vec<String>) {
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            files_below(&path, found);
        } else {
            found.push(path.display().to_string());
        }
    }
}

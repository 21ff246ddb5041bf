//! Runs the C and C++ programs of tests/c/rmw on the plugin. They are compiled against the prefix's headers. Each group
//! of checks runs in a process of its own, once for each type support. The programs count their calls; these are
//! compared with the list of exports.

mod compile;
mod coverage;
mod documented;
pub mod sanitize;

use crate::cases::{self, Counts};
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, at, Failure};
use crate::{env, paths, plugin};
use coverage::Coverage;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

pub use compile::{one as compile_one, Program};

/// Which groups to run, and on what.
#[derive(clap::Args)]
pub struct Choice {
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
const LIMIT: Duration = Duration::from_secs(120);

/// `cargo xtask capi`.
pub fn run_chosen(choice: &Choice) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(choice.distro)?;
    let lib = plugin::build(&prefix)?;
    run_all(&prefix, &lib, &choice.only)?.close()
}

/// Compiles both programs and runs their groups. Prints a line for each group, and one for the coverage.
pub fn run_all(prefix: &Prefix, lib: &Path, only: &str) -> Result<Counts, Failure> {
    let mut counts = Counts::default();
    let (documented, exports) = (documented::read(prefix)?, coverage::exports(&prefix.include_dirs()?));
    for program in compile::both(prefix, lib)? {
        for support in SUPPORTS {
            let mut coverage = Coverage::of(exports.clone());
            for group in program.groups(prefix, lib)?.iter().filter(|group| cases::is_chosen(group, only)) {
                let name = format!("{}.{group} ({support})", program.language);
                let log = program.folder.join(format!("{}-{group}-{support}.log", program.language));
                let domain = Domain::new()?;
                let command = program.command(prefix, lib, group, support, &domain);
                counts += cases::run_one(&name, command, LIMIT, &log)?;
                counts += domain.judge(&name);
                coverage.add(&at(&log, std::fs::read_to_string(&log))?);
            }
            if only.is_empty() {
                counts += coverage.judge(&format!("{} ({support})", program.language), &documented)?;
            }
        }
    }
    Ok(counts)
}

impl Program {
    /// The names of the program's groups.
    pub fn groups(&self, prefix: &Prefix, lib: &Path) -> Result<Vec<String>, Failure> {
        let listed = run::output(self.bare(prefix, lib).arg("--list"))
            .ok_or_else(|| Failure::Advice(format!("{} --list has failed", self.path.display())))?;
        Ok(listed.lines().map(str::to_owned).collect())
    }

    /// The command that runs one group in a domain of its own.
    pub fn command(&self, prefix: &Prefix, lib: &Path, group: &str, support: &str, domain: &Domain) -> Command {
        let mut command = self.bare(prefix, lib);
        command.args([group, support]).env("SHOAL_DIR", &domain.0);
        command
    }

    fn bare(&self, prefix: &Prefix, lib: &Path) -> Command {
        let mut command = Command::new(&self.path);
        command.current_dir(paths::workspace()).env_remove("ROS_DOMAIN_ID").envs(env::variables(prefix, None));
        // The program is linked against the plugin. It has to find the one for this distribution first.
        let mut dirs = vec![lib.parent().unwrap_or(Path::new(".")).to_owned()];
        dirs.extend(prefix.library_dirs());
        command.env("LD_LIBRARY_PATH", std::env::join_paths(dirs).unwrap_or_default());
        command
    }
}

/// A temporary directory for the shared files of one group, removed on drop.
pub struct Domain(PathBuf);

impl Domain {
    /// Creates the directory.
    pub fn new() -> Result<Domain, Failure> {
        let dir = Path::new("/dev/shm").join(format!("shoal-capi-{}", std::process::id()));
        at(&dir, std::fs::create_dir_all(&dir))?;
        Ok(Domain(dir))
    }

    /// The path of the directory.
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Prints and returns a failure if files are left: the last process of a domain has to remove it.
    pub fn judge(&self, name: &str) -> Counts {
        let mut left = Vec::new();
        files_below(&self.0, &mut left);
        if left.is_empty() {
            return Counts::default();
        }
        Counts::failure(format!("{name} left {}", left.join(", ")))
    }
}

impl Drop for Domain {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

fn files_below(dir: &Path, found: &mut Vec<String>) {
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        match path.is_dir() {
            true => files_below(&path, found),
            false => found.push(path.display().to_string()),
        }
    }
}

//! The first step of `cargo xtask`: runs xtask with a cargo that is new enough, or reports all that is missing.
//!
//! This crate has no dependencies, so that an old cargo can build it.
#![forbid(unsafe_code)]

use std::env;
use std::io::{BufRead, BufReader, Error, Result};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output, Stdio, exit};

const CHECK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/check");

/// The tasks that a new user starts with. Their requirements are checked before anything compiles.
const FIRST_TASKS: [&str; 5] = ["build", "demo", "env", "ros", "test"];

fn find_cargo() -> Result<Output> {
    Command::new(CHECK).args(["--print-cargo", "cargo"]).env_remove("LD_PRELOAD").output()
}

/// Cargo does not rebuild the programs of a clone that was moved or copied, although they contain its old path.
fn refuse_moved_clone() {
    let built_in = env!("CARGO_MANIFEST_DIR");
    let identity = |folder: &Path| folder.metadata().ok().map(|found| (found.dev(), found.ino()));
    let Some(clone) = env::var_os("CARGO_MANIFEST_DIR") else { return };
    if identity(Path::new(&clone)) != identity(Path::new(built_in)) {
        eprintln!("xtask: the target folder was built for a clone in {built_in}. Run `cargo clean`, and try again.");
        exit(1);
    }
}

/// The command for this cargo, which may be another one than the cargo that has started this program.
fn command(cargo: &Path) -> Result<Command> {
    let mut command = Command::new(cargo);
    if env::var_os("CARGO").is_some_and(|own| own != cargo) {
        // cargo takes rustc from PATH.
        let path = env::var_os("PATH").unwrap_or_default();
        let folders = cargo.parent().map(Path::to_owned).into_iter().chain(env::split_paths(&path));
        command.env("PATH", env::join_paths(folders).map_err(Error::other)?).env("CARGO", cargo);
    }
    Ok(command)
}

/// Builds xtask, and prints a dot for each crate in place of cargo's line. Exits if that fails.
fn build_xtask(cargo: &Path) -> Result<()> {
    let mut build = command(cargo)?;
    build.args(["build", "--package", "xtask", "--color=never"]).env("CARGO_TERM_PROGRESS_WHEN", "never");
    let mut build = build.stderr(Stdio::piped()).spawn()?;
    let mut has_begun = false;
    let mut others = String::new();
    for line in build.stderr.take().into_iter().flat_map(|errors| BufReader::new(errors).lines()) {
        let line = line?;
        match line.split_whitespace().next() {
            Some("Updating" | "Downloading" | "Downloaded" | "Compiling") => {
                eprint!("{}", if has_begun { "." } else { "xtask: building xtask itself " });
                has_begun = true;
            }
            Some("Finished") => {}
            Some("Blocking") => eprintln!("{line}"),
            _ if line.contains("network error") => eprintln!("{line}"),
            _ => others += &format!("{line}\n"),
        }
    }
    if has_begun {
        eprintln!();
    }
    // `cargo run` prints the warnings again.
    if !build.wait()?.success() {
        eprint!("{others}");
        exit(101);
    }
    Ok(())
}

fn main() -> Result<()> {
    refuse_moved_clone();
    let task = env::args().nth(1).unwrap_or_default();
    let way = match task.as_str() {
        "package" => "deb",
        "demo" => "demo",
        "test" => "test",
        _ => "xtask",
    };
    let found = find_cargo().unwrap_or_else(|error| {
        eprintln!("xtask: cannot start {CHECK}: {error}");
        eprintln!(
            "It has to be executable and have Unix line ends. Clone again with `git clone -c core.autocrlf=false`."
        );
        exit(1)
    });
    if !found.status.success() {
        // The same message also lists what else the task would miss.
        return Err(Command::new(CHECK).arg(way).env_remove("LD_PRELOAD").exec());
    }
    let wants_help = env::args_os().any(|argument| argument == "--help" || argument == "-h");
    if FIRST_TASKS.contains(&task.as_str()) && !wants_help {
        let checked = Command::new(CHECK).args(["--install", way]).env_remove("LD_PRELOAD").status()?;
        if !checked.success() {
            exit(1);
        }
    }
    let cargo = String::from_utf8(found.stdout).map_err(Error::other)?;
    let cargo = Path::new(cargo.trim_end());
    build_xtask(cargo)?;
    Err(command(cargo)?.args(["run", "--quiet", "--package", "xtask", "--"]).args(env::args_os().skip(1)).exec())
}

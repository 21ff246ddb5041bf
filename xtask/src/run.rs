//! Helpers that run other programs, and the error type of all tasks.

use nix::fcntl::{Flock, FlockArg};
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Why a task failed.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A program could not be started.
    #[error("cannot start `{what}`: {source}")]
    Start { what: String, source: std::io::Error },
    /// A program ran and failed.
    #[error("`{what}` failed ({status})")]
    Status { what: String, status: std::process::ExitStatus },
    /// A program has failed, and its output was not shown.
    #[error("`{what}` failed ({status}):\n{output}")]
    Output { what: String, status: std::process::ExitStatus, output: String },
    /// A file could not be read or written.
    #[error("{}: {source}", path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// The user has pressed Ctrl-C.
    #[error("interrupted")]
    Interrupted,
    /// Something else is wrong. The text says what to do.
    #[error("{0}")]
    Advice(String),
}

/// Cargo does not rebuild the programs of a clone that was moved or copied, although they contain its old path.
pub fn refuse_moved_clone() -> Result<(), Failure> {
    let identity = |folder: &Path| folder.metadata().ok().map(|found| (found.dev(), found.ino()));
    let Some(package) = std::env::var_os("CARGO_MANIFEST_DIR") else { return Ok(()) };
    if identity(Path::new(&package)) == identity(Path::new(env!("CARGO_MANIFEST_DIR"))) {
        return Ok(());
    }
    Err(Failure::Advice(format!(
        "the target folder was built for a clone in {}. Run `cargo clean`, and try again",
        crate::paths::workspace().display()
    )))
}

/// Adds a path to an I/O error.
pub fn at<T>(path: impl Into<PathBuf>, r: std::io::Result<T>) -> Result<T, Failure> {
    r.map_err(|source| Failure::File { path: path.into(), source })
}

/// Creates a folder, and waits until no other thread or process sets it up.
pub fn lock(folder: &Path) -> Result<Flock<File>, Failure> {
    at(folder, std::fs::create_dir_all(folder))?;
    let path = folder.with_extension("lock");
    let file = at(&path, File::create(&path))?;
    at(&path, Flock::lock(file, FlockArg::LockExclusive).map_err(|(_, error)| error.into()))
}

/// The command line as a user would type it.
pub fn command_line(c: &Command) -> String {
    let words = std::iter::once(c.get_program()).chain(c.get_args());
    words.map(|w| w.to_string_lossy().into_owned()).collect::<Vec<_>>().join(" ")
}

/// Runs a command, which has to succeed. Its output goes to stderr, so that stdout has only the results of the task.
pub fn run(c: &mut Command) -> Result<(), Failure> {
    c.stdin(Stdio::null()).stdout(std::io::stderr());
    run_as_is(c)
}

/// Runs a command, which has to succeed, with the standard streams of this process.
pub fn run_as_is(c: &mut Command) -> Result<(), Failure> {
    let status = c.status().map_err(|source| Failure::Start { what: command_line(c), source })?;
    if status.success() {
        return Ok(());
    }
    Err(Failure::Status { what: command_line(c), status })
}

/// The standard output of a command that has to succeed. If it fails, the error has all that it has printed.
pub fn captured(c: &mut Command) -> Result<String, Failure> {
    let out = c.stdin(Stdio::null()).output().map_err(|source| Failure::Start { what: command_line(c), source })?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if out.status.success() {
        return Ok(text(&out.stdout));
    }
    Err(Failure::Output { what: command_line(c), status: out.status, output: text(&[out.stdout, out.stderr].concat()) })
}

/// The output of a command that asks a question, or None if it cannot be started or fails.
pub fn output(c: &mut Command) -> Option<String> {
    captured(c).ok()
}

/// A command for cargo from the same toolchain. It does not preload the plugin, even if the shell does.
pub fn cargo() -> Command {
    cargo_at(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// Like [`cargo`], with this program.
pub fn cargo_at(program: impl AsRef<std::ffi::OsStr>) -> Command {
    let mut c = Command::new(program);
    c.current_dir(crate::paths::workspace()).env_remove("LD_PRELOAD");
    // Leave cargo's configuration no choice of the folder. Otherwise xtask could take an older build for the new one.
    c.env("CARGO_TARGET_DIR", crate::paths::target());
    c.envs(crate::paths::triple().map(|triple| ("CARGO_BUILD_TARGET", triple)));
    // Remove the variables that cargo has set for the xtask package. The build script of the crate `ring` watches them,
    // so cargo would recompile Zenoh after each plain `cargo test`.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_MANIFEST_", "CARGO_PKG_"].iter().any(|start| name.to_string_lossy().starts_with(start)) {
            c.env_remove(name);
        }
    }
    c
}

/// Like [`cargo`], with these flags for the compiler, and the target of this machine. The flags may be unstable ones,
/// such as those of the sanitizers. With `--target`, cargo keeps the flags away from build scripts.
pub fn unstable_cargo(flags: &str) -> Result<(Command, String), Failure> {
    let host = captured(Command::new("rustc").arg("--print=host-tuple"))?;
    let mut cargo = cargo();
    cargo.env("RUSTC_BOOTSTRAP", "1").env("RUSTFLAGS", flags).env_remove("CARGO_BUILD_TARGET");
    Ok((cargo, host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_captured_command_has_both_of_its_streams() {
        let failure = captured(Command::new("sh").args(["-c", "echo what; echo why >&2; false"])).expect_err("false");
        assert!(failure.to_string().ends_with("(exit status: 1):\nwhat\nwhy"), "{failure}");
    }
}

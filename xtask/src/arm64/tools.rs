//! The cross compilers and the emulators, with the CPU, the time limits and the folders that both emulators share.
//!
//! The programs run from the folders into which they were unpacked, with Debian's libraries and this machine's C
//! library.

use crate::debian::Packages;
use crate::env::quoted;
use crate::run::{self, Failure, at};
use crate::{machine, paths};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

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

const TARGET: &str = "aarch64-unknown-linux-gnu";

/// The dynamic loader. Unlike `LD_LIBRARY_PATH`, its option `--library-path` does not affect child processes.
const LOADER: &str = "/lib64/ld-linux-x86-64.so.2";

/// Debian 12 has QEMU 7.2, whose qemu-user does not know `futex_waitv`.
const TOOLS: Packages = Packages {
    folder: "arm64/tools",
    architecture: "amd64",
    names: &["qemu-system-arm", "qemu-user", "gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "cpio"],
    is_needed: |name| name != "libc6",
};

/// The unpacked programs.
pub struct Tools {
    root: PathBuf,
    /// Scripts that start the C compiler and the archiver for arm64.
    gcc: PathBuf,
    ar: PathBuf,
}

impl Tools {
    /// Finds the tools, or downloads them.
    pub fn find_or_fetch() -> Result<Tools, Failure> {
        check_machine()?;
        let root = TOOLS.find_or_fetch()?;
        let cross = |name: &str, options: &str| {
            let program = quoted(root.join("usr/bin").join(format!("aarch64-linux-gnu-{name}")));
            script(name, &format!("LD_LIBRARY_PATH={} exec {program} {options}", quoted(libraries(&root))))
        };
        let (gcc, ar) = (cross("gcc", &format!("--sysroot={}", quoted(&root)))?, cross("ar", "")?);
        Ok(Tools { root, gcc, ar })
    }

    /// A command for cargo that compiles for arm64.
    pub fn cargo(&self, verb: &str) -> Command {
        let mut cargo = run::cargo();
        cargo.args([verb, "--target", TARGET, "--target-dir"]).arg(home().join("build"));
        cargo.env("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", &self.gcc);
        cargo.env("CC_aarch64_unknown_linux_gnu", &self.gcc).env("AR_aarch64_unknown_linux_gnu", &self.ar);
        // Under emulation, the tests take longer than optimizing them does.
        cargo.args(["--config=profile.dev.opt-level=1", "--config=profile.dev.package.'*'.opt-level=0"]);
        // The programs are loaded into the emulated machine's memory, where debug information would only cost time.
        cargo.env("CARGO_PROFILE_DEV_DEBUG", "false");
        cargo
    }

    /// A command for one of the unpacked programs, given its path in the package.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new(LOADER);
        command.env_remove("LD_PRELOAD").arg("--library-path").arg(libraries(&self.root));
        command.arg(self.root.join(program));
        command
    }

    /// A command for qemu-user. The caller adds QEMU's further options, and the program for arm64.
    pub fn qemu_user(&self) -> Command {
        let mut qemu = self.command("usr/bin/qemu-aarch64");
        qemu.args(["-cpu", CPU, "-L"]).arg(self.root.join("usr/aarch64-linux-gnu"));
        qemu
    }
}

/// Checks that programs of Debian 12 for x86-64 can run here, that Rust has the target, and that build scripts can be
/// linked.
fn check_machine() -> Result<(), Failure> {
    if !cfg!(target_arch = "x86_64") {
        let advice = "this task emulates arm64 on x86-64. On arm64, run the tests directly: cargo xtask test";
        return Err(Failure::Advice(advice.into()));
    }
    let glibc = run::output(Command::new("getconf").arg("GNU_LIBC_VERSION")).unwrap_or_else(|| "no glibc".into());
    if !is_recent(&glibc) {
        let advice = format!("this task needs glibc 2.36, but found {glibc}: use Debian 12, Ubuntu 24.04 or newer");
        return Err(Failure::Advice(advice));
    }
    if !rustc_has_target() {
        return Err(Failure::Advice(format!("your Rust cannot compile for arm64: run `rustup target add {TARGET}`")));
    }
    machine::ensure("gcc", &["gcc", "libc6-dev"])
}

fn is_recent(glibc: &str) -> bool {
    let version = glibc.strip_prefix("glibc ").unwrap_or_default();
    version.split('.').map_while(|number| number.parse::<u32>().ok()).ge([2, 36])
}

fn rustc_has_target() -> bool {
    let mut rustc = Command::new(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    let folder = run::output(rustc.args(["--print", "target-libdir", "--target", TARGET]));
    folder.is_some_and(|folder| Path::new(&folder).is_dir())
}

/// The search path for the libraries that were unpacked into `root`.
fn libraries(root: &Path) -> String {
    format!("{0}/usr/lib/x86_64-linux-gnu:{0}/lib/x86_64-linux-gnu:{0}/usr/lib", root.display())
}

/// Writes a script that runs `line` with the script's arguments.
fn script(name: &str, line: &str) -> Result<PathBuf, Failure> {
    let path = home().join(format!("aarch64-{name}"));
    at(&path, std::fs::write(&path, format!("#!/bin/sh\n{line} \"$@\"\n")))?;
    at(&path, std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)))?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_c_library_older_than_that_of_debian_12_is_refused() {
        assert!(["glibc 2.36", "glibc 2.39", "glibc 2.100", "glibc 3.0"].into_iter().all(is_recent));
        assert!(!["glibc 2.35", "glibc 2.4", "no glibc"].into_iter().any(is_recent));
    }
}

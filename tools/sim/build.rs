//! Compiles the preloaded library, which the crate embeds.
//!
//! Cargo cannot build it: a library without `std` has to abort on a panic, and the profiles of the workspace unwind.

use std::env::{var, var_os};
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=preload/src");
    println!("cargo::rerun-if-changed=src/protocol");
    let setting = |name: &str| var(name).unwrap_or_else(|_| panic!("cargo sets {name}"));
    let mut rustc = Command::new(setting("RUSTC"));
    rustc.args(["preload/src/lib.rs", "--crate-name=shoal_sim", "--crate-type=cdylib", "--edition=2024"]);
    rustc.args(["--target", &setting("TARGET"), "--out-dir", &setting("OUT_DIR")]);
    // A debugger and `pthread_cancel` unwind through the library's frames.
    rustc.args(["-Cpanic=abort", "-Cforce-unwind-tables=yes", "-Copt-level=2", "-Clto=fat", "-Cstrip=debuginfo"]);
    // The library follows its own frames to find its caller.
    rustc.arg("-Cforce-frame-pointers=yes");
    rustc.arg("-Clink-arg=-Wl,-Bsymbolic,-z,now,-z,initfirst");
    if let Some(linker) = var_os("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={}", linker.to_string_lossy()));
    }
    let status = rustc.status().expect("rustc starts");
    assert!(status.success(), "the preloaded library does not compile");
}

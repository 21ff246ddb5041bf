//! A Rust of an exact version: the one in use, or one from rustup or conda-forge.

use crate::prefix::listed;
use crate::run::{self, at, Failure};
use crate::{machine, paths};
use std::path::PathBuf;
use std::process::Command;

/// The command for the cargo of this version, with clippy and rustfmt. `None` if the machine cannot install it.
pub fn cargo(version: &str) -> Result<Option<Command>, Failure> {
    let has_version = |mut cargo: Command| {
        run::output(cargo.arg("--version")).is_some_and(|text| text.split(' ').nth(1) == Some(version))
    };
    if has_version(run::cargo()) {
        return Ok(Some(run::cargo()));
    }
    let home = paths::target().join("toolchains");
    let _lock = run::lock(&home)?;
    let Some(root) = install(version, home.join(version))? else { return Ok(None) };
    let bin = root.join("bin");
    if !has_version(run::cargo_at(bin.join("cargo"))) {
        return Err(Failure::Advice(format!("{} is not Rust {version}: remove it, and try again", root.display())));
    }
    let mut cargo = run::cargo_at(bin.join("cargo"));
    // Cargo prefers the clippy in its own home, unless PATH has that folder in a later place.
    let cargo_home = std::env::var_os("CARGO_HOME").map(|home| PathBuf::from(home).join("bin"));
    let path = [bin].into_iter().chain(listed("PATH")).chain(cargo_home);
    cargo.env("PATH", std::env::join_paths(path).unwrap_or_default());
    cargo.env_remove("CARGO").env_remove("RUSTC").env_remove("RUSTC_BOOTSTRAP");
    Ok(Some(cargo))
}

/// Returns the folder of the toolchain. One from conda-forge goes into `folder`.
fn install(version: &str, folder: PathBuf) -> Result<Option<PathBuf>, Failure> {
    // Written last, so that an interrupted installation starts over.
    let stamp = folder.join("installed");
    if stamp.exists() {
        return Ok(Some(folder));
    }
    match from_rustup(version) {
        Ok(root) => return Ok(Some(root)),
        Err(why) => eprintln!("xtask: {why}"),
    }
    if !machine::has("micromamba") {
        return Ok(None);
    }
    eprintln!("xtask: installing Rust {version} from conda-forge instead");
    let _ = std::fs::remove_dir_all(&folder);
    let mut micromamba = Command::new("micromamba");
    micromamba.env_remove("LD_PRELOAD").args(["create", "--yes", "--channel=conda-forge", "--prefix"]);
    run::captured(micromamba.arg(&folder).arg(format!("rust={version}")))?;
    at(&stamp, std::fs::write(&stamp, ""))?;
    Ok(Some(folder))
}

fn from_rustup(version: &str) -> Result<PathBuf, Failure> {
    let rustup = |arguments: &[&str]| run::captured(Command::new("rustup").env_remove("LD_PRELOAD").args(arguments));
    if ["cargo-clippy", "rustfmt"].iter().any(|tool| rustup(&["which", "--toolchain", version, tool]).is_err()) {
        eprintln!("xtask: rustup toolchain install {version}");
        let parts = ["--profile=minimal", "--component=clippy,rustfmt"];
        rustup(&[&["toolchain", "install", version, "--no-self-update"], &parts[..]].concat())?;
    }
    Ok(rustup(&["run", version, "rustc", "--print", "sysroot"])?.into())
}

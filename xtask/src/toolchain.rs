//! Finds or installs what cargo's builds need. A Rust of an exact version is the one in use, or comes from rustup or
//! conda-forge. libclang, which bindgen needs, comes from a wheel on PyPI if the machine has none.

use crate::paths::{self, children};
use crate::prefix::listed;
use crate::run::{self, Failure, at};
use crate::{machine, python, requirements};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The command for the cargo of this version, with clippy and rustfmt. `None` if the machine cannot install it.
pub fn cargo(version: &str) -> Result<Option<Command>, Failure> {
    let has_version = |mut cargo: Command| {
        run::output(cargo.arg("--version")).is_some_and(|text| text.starts_with(&format!("cargo {version} ")))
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

const LIBCLANG_WHEEL: &str = "libclang==18.1.1";

/// The folder for LIBCLANG_PATH, or None if bindgen finds the machine's libclang without it.
pub fn libclang() -> Result<Option<PathBuf>, Failure> {
    if let Some(dir) = std::env::var_os("LIBCLANG_PATH") {
        return Ok(Some(dir.into()));
    }
    let home = paths::ros_home().join("libclang");
    if !home.join("libclang.so").exists() {
        if requirements::are_met("libclang") {
            return Ok(None);
        }
        fetch_libclang(&home)?;
    }
    Ok(Some(home))
}

fn fetch_libclang(home: &Path) -> Result<(), Failure> {
    let _lock = run::lock(home)?;
    eprintln!("xtask: this machine has no libclang: fetching {LIBCLANG_WHEEL} from PyPI into {}", home.display());
    let temporary = home.join("temporary");
    let _ = std::fs::remove_dir_all(&temporary);
    let has_pip = |dir: &PathBuf| run::output(python::of(dir).args(["-m", "pip", "--version"])).is_some();
    let venv = children(&paths::ros_home(), |_| true).into_iter().find(has_pip).unwrap_or(temporary.join("venv"));
    if !venv.exists() {
        python::make_venv(&requirements::python()?, &venv)?;
    }
    run::run(python::pip_install(&venv).arg("--target").arg(&temporary).arg(LIBCLANG_WHEEL))?;
    let lib = temporary.join("clang/native/libclang.so");
    at(&lib, std::fs::rename(&lib, home.join("libclang.so")))?;
    at(&temporary, std::fs::remove_dir_all(&temporary))
}

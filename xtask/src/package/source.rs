//! The source archive. It contains all crates, so it builds without a network.
//!
//! The ROS build farm needs such an archive. On Ubuntu 22.04 and 24.04, the rosdep key `cargo` in `package.xml`
//! installs a cargo that is too old, so a release there has to add a newer one to its build dependencies.

use crate::paths;
use crate::paths::children;
use crate::run::{self, Failure, at};
use shoal_test_support::TempDir;
use std::path::{Path, PathBuf};
use std::process::Command;

const NAME: &str = concat!("rmw_shoal-", env!("CARGO_PKG_VERSION"));

/// Makes cargo take its crates from the folder `vendor`.
const VENDORED: &str = r#"
[source.crates-io]
replace-with = "vendored"

[source.vendored]
directory = "vendor"
"#;

/// Packs the last commit and the crates of its `Cargo.lock` into the folder `out`, and returns the archive's path.
pub fn build(out: &Path) -> Result<PathBuf, Failure> {
    let folder = TempDir::on_disk();
    let tree = folder.join(NAME);
    export(&folder.join("commit.tar"), &tree)?;
    let mut vendor = run::cargo();
    run::run(vendor.current_dir(&tree).args(["vendor", "--locked", "--quiet", "--respect-source-config"]))?;
    for folder in children(&tree.join("vendor"), |_| true).iter() {
        forget_file_checksums(folder)?;
    }
    let config = tree.join(".cargo/config.toml");
    at(&config, std::fs::read_to_string(&config).and_then(|text| std::fs::write(&config, text + VENDORED)))?;
    let archive = out.join(format!("{NAME}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.args(["--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--file"]);
    run::run(tar.arg(&archive).arg("--directory").arg(folder.join(".")).arg(NAME))?;
    Ok(archive)
}

/// Copies the files of the last commit into `tree`, through the file `tar`.
fn export(tar: &Path, tree: &Path) -> Result<(), Failure> {
    let git = |arguments: &[&str]| {
        let mut git = Command::new("git");
        git.current_dir(paths::workspace()).args(arguments);
        git
    };
    let changes = run::captured(&mut git(&["status", "--porcelain"])).map_err(|why| {
        Failure::Advice(format!("--source packs the last commit, so it needs git and a clone of the repository: {why}"))
    })?;
    if !changes.is_empty() {
        eprintln!("xtask: the archive has the last commit, without these changes:\n{changes}");
    }
    run::run(git(&["archive", "HEAD", "--output"]).arg(tar))?;
    at(tree, std::fs::create_dir(tree))?;
    run::run(Command::new("tar").args(["--extract", "--file"]).arg(tar).arg("--directory").arg(tree))
}

/// Keeps only the checksum that `Cargo.lock` has for a crate. Debian's build tools delete or replace some files, such
/// as `Cargo.toml.orig`, and cargo would then refuse the crate.
fn forget_file_checksums(vendored: &Path) -> Result<(), Failure> {
    let file = vendored.join(".cargo-checksum.json");
    let mut checksums: serde_json::Value =
        at(&file, std::fs::read(&file).and_then(|text| Ok(serde_json::from_slice(&text)?)))?;
    checksums["files"] = serde_json::json!({});
    at(&file, std::fs::write(&file, checksums.to_string()))
}

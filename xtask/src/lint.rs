//! `cargo xtask lint`: ruff, mypy and stubtest for new Python files, clang-format for new C and C++ files.

use crate::counts::Counts;
use crate::run::{self, Failure};
use crate::{paths, python};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The tools with their versions, and everything that they need.
const PINS: &str = include_str!("../pins/lint.txt");

/// Files that are older than these checks, one path a line.
const UNCHECKED: &str = include_str!("../../.ci/unchecked.txt");

const RUFF: [&str; 6] =
    ["check", "--isolated", "--quiet", "--target-version=py310", "--line-length=120", "--select=E,F,W,I"];

/// The options of mypy. ROS 2 has no type annotations, and is not installed in the linters' environment.
const MYPY: [&str; 6] = [
    "--config-file=",
    "--python-version=3.10",
    "--disallow-untyped-defs",
    "--ignore-missing-imports",
    "--follow-imports=silent",
    "--no-error-summary",
];

/// Compares the stubs of the package `shoal` with its code.
const STUBTEST: [&str; 3] =
    ["xtask/check_stubs.py", "--mypy-config-file=.ci/stubtest.ini", "--allowlist=.ci/stubtest-allowed.txt"];

const CLANG_FORMAT: [&str; 3] = ["--dry-run", "--Werror", "--style=file:.ci/clang-format"];

/// The stage `lint`, as one test.
pub fn count() -> Result<Counts, Failure> {
    run().map(|()| Counts::pass("lint"))
}

/// Runs every check, also after one has failed, so that one run shows all that is wrong.
pub fn run() -> Result<(), Failure> {
    let home = paths::target().join("lint");
    python::ensure_tools(&home, PINS)?;
    let mut files = Vec::new();
    collect(Path::new(""), &mut files);
    let old: Vec<&Path> = UNCHECKED.lines().filter(|line| !line.starts_with('#')).map(Path::new).collect();
    for gone in old.iter().filter(|path| !files.iter().any(|file| file == *path)) {
        eprintln!("xtask: .ci/unchecked.txt lists {}, which does not exist: remove the line", gone.display());
    }
    files.retain(|file| !old.contains(&file.as_path()));
    let python = with_extension(&files, &["py", "pyi"]);
    let native = with_extension(&files, &["c", "cc", "cpp", "h", "hpp"]);
    let tool = |name: &str| Command::new(home.join("bin").join(name));
    let results = [
        check(tool("ruff").args(RUFF).arg("--cache-dir").arg(home.join("ruff")), &python),
        check(tool("mypy").args(MYPY).arg("--cache-dir").arg(home.join("mypy")), &python),
        run::run_as_is(tool("python").args(STUBTEST).current_dir(paths::workspace()).env_remove("LD_PRELOAD")),
        check(tool("clang-format").args(CLANG_FORMAT), &native),
    ];
    results.into_iter().collect::<Result<(), Failure>>()?;
    println!("{} Python files and {} C and C++ files are fine", python.len(), native.len());
    Ok(())
}

/// Runs a linter on `files`, unless there are none: without files, the linters would check everything or wait for
/// input.
fn check(tool: &mut Command, files: &[&PathBuf]) -> Result<(), Failure> {
    if files.is_empty() {
        return Ok(());
    }
    run::run_as_is(tool.args(files).current_dir(paths::workspace()).env_remove("LD_PRELOAD"))
}

/// Lists the files below a folder of the workspace, without `target` and hidden folders.
fn collect(folder: &Path, files: &mut Vec<PathBuf>) {
    let is_source = |name: &str| !name.starts_with('.') && name != "target";
    for path in paths::children(&paths::workspace().join(folder), is_source) {
        let below = folder.join(paths::file_name(&path));
        if path.is_dir() {
            collect(&below, files);
        } else {
            files.push(below);
        }
    }
}

fn with_extension<'a>(files: &'a [PathBuf], extensions: &[&str]) -> Vec<&'a PathBuf> {
    let matches = |file: &&PathBuf| file.extension().is_some_and(|found| extensions.iter().any(|e| found == *e));
    files.iter().filter(matches).collect()
}

//! `cargo xtask coverage`: runs the default stages on an instrumented build, and reports the lines that have run.

use crate::paths::children;
use crate::run::{self, Failure, at};
use crate::{machine, paths};
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const CRATES: [&str; 4] = ["shm", "registry", "rmw", "ffi"];

/// With relocation, the counters can be in a mapped file. So the processes that the tests kill count too.
const FLAGS: &str = "-Cinstrument-coverage -Cllvm-args=-runtime-counter-relocation";

const TEST_FILES: &str = "--ignore-filename-regex=/(tests|testing|models)(/|\\.rs)";

/// Prints a line for each crate, and writes the annotated sources. It does so also if a test fails.
pub fn run(stages: &[String]) -> Result<(), Failure> {
    let profdata = llvm_tool("llvm-profdata")?;
    let cov = llvm_tool("llvm-cov")?;
    let home = paths::target().join("coverage");
    let counters = home.join("counters");
    let _ = std::fs::remove_dir_all(&counters);
    let mut tests = Command::new(at("xtask", std::env::current_exe())?);
    tests.arg("test").args(stages).env("CARGO_TARGET_DIR", &home).env("RUSTFLAGS", FLAGS);
    tests.env("LLVM_PROFILE_FILE", counters.join("%m%c.profraw"));
    tests.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1").env("SHOAL_TEST_SLOWDOWN", "4");
    let tested = run::run_as_is(&mut tests);

    let profile = home.join("all.profdata");
    run::run(Command::new(profdata).args(["merge", "--sparse", "--output"]).arg(&profile).arg(&counters))?;
    let report = |verb: &str, crates: &[&str]| {
        let mut command = Command::new(&cov);
        command.args([verb, TEST_FILES, "--instr-profile"]).arg(&profile);
        for program in programs(&paths::output(&home)) {
            command.arg("--object").arg(program);
        }
        command.arg("--sources").args(crates.iter().map(|name| paths::workspace().join(name).join("src")));
        command
    };
    for name in CRATES {
        let summary = run::captured(report("export", &[name]).arg("--summary-only"))?;
        let row = row(&summary).ok_or_else(|| Failure::Advice(format!("llvm-cov has found no lines of {name}")))?;
        println!("{name:9} {row}");
    }
    for format in ["html", "text"] {
        run::captured(report("show", &CRATES).args(["--format", format, "--output-dir"]).arg(home.join(format)))?;
    }
    println!("each line: {}", home.join("html/index.html").display());
    tested
}

/// The plugin, and all programs of the tests' build.
fn programs(output: &Path) -> Vec<PathBuf> {
    let is_program = |name: &str| name == "librmw_shoal.so" || !name.contains('.') && name != "build_script_build";
    let mut programs = Vec::new();
    for package in children(&output.join("debug/build"), |_| true) {
        for build in children(&package, |_| true) {
            programs.extend(children(&build.join("out"), is_program));
        }
    }
    programs.retain(|path| path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o100 != 0));
    programs.push(output.join("release/librmw_shoal.so"));
    programs
}

fn row(summary: &str) -> Option<String> {
    let summary: Value = serde_json::from_str(summary).ok()?;
    let lines = &summary["data"][0]["totals"]["lines"];
    let all = lines["count"].as_u64().filter(|count| *count > 0)?;
    Some(format!("{:5.1} % of {all} lines", lines["percent"].as_f64()?))
}

/// A program of the compiler's own version of LLVM, from rustup or from Debian.
fn llvm_tool(name: &str) -> Result<PathBuf, Failure> {
    let rustc = |option| run::captured(Command::new("rustc").env_remove("LD_PRELOAD").arg(option));
    let of_rustup = Path::new(&rustc("--print=target-libdir")?).with_file_name("bin").join(name);
    if of_rustup.exists() {
        return Ok(of_rustup);
    }
    let versions = rustc("-vV")?;
    let major = versions.split_once("LLVM version: ").and_then(|(_, version)| version.split('.').next()).unwrap_or("");
    let of_debian = format!("{name}-{major}");
    machine::ensure(&of_debian, &[&format!("llvm-{major}")])
        .map_err(|why| Failure::Advice(format!("{why}, or run `rustup component add llvm-tools`")))?;
    Ok(of_debian.into())
}

//! `cargo xtask loom`: runs the loom models of all memory-order edges, and prints a table of the results.

use crate::paths;
use crate::run::{self, Failure};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::Instant;

/// The crates that have models.
const CRATES: [&str; 2] = ["shoal-shm", "shoal-registry"];

/// The line that a model prints: see `shoal_shm::sync::Model`.
#[derive(Debug, PartialEq)]
struct Row {
    edges: String,
    model: String,
    claim: String,
    executions: u64,
    twins: String,
}

impl Row {
    fn parse(line: &str) -> Option<Row> {
        let cells: Vec<&str> = line.strip_prefix("MODEL ")?.split(" | ").collect();
        let [edges, model, claim, executions, twins] = cells[..] else { return None };
        let own = str::to_owned;
        let executions = executions.parse().ok()?;
        Some(Row { edges: own(edges), model: own(model), claim: own(claim), executions, twins: own(twins) })
    }
}

/// Runs all models and prints the table. If one fails, prints the whole output.
pub fn run() -> Result<(), Failure> {
    let begin = Instant::now();
    let mut cargo = models();
    let (output, passed) = run_models(&mut cargo)?;
    if !passed {
        for line in &output {
            println!("{line}");
        }
        return Err(Failure::Advice(format!("`{}` failed; see its output above", run::command_line(&cargo))));
    }
    let mut rows: Vec<Row> = output.iter().filter_map(|line| Row::parse(line)).collect();
    rows.sort_by(|one, other| (&one.edges, &one.model).cmp(&(&other.edges, &other.model)));
    for line in table(&rows) {
        println!("{line}");
    }
    let executions: u64 = rows.iter().map(|row| row.executions).sum();
    println!("{} models, {executions} executions, every twin caught, in {} s", rows.len(), begin.elapsed().as_secs());
    Ok(())
}

/// The command that builds with `--cfg loom` and runs the models. It has a target folder of its own.
fn models() -> Command {
    let mut cargo = run::cargo();
    cargo.env("RUSTFLAGS", "--cfg loom").env("RUST_BACKTRACE", "0").stdin(Stdio::null());
    cargo.args(["test", "--release", "--lib", "--no-fail-fast"]);
    // Of the dependencies, only loom and its coroutines run in the models.
    for (package, level) in [("'*'", 0), ("loom", 3), ("generator", 3)] {
        cargo.arg(format!("--config=profile.release.package.{package}.opt-level={level}"));
    }
    for name in CRATES {
        cargo.args(["--package", name]);
    }
    cargo.arg("--target-dir").arg(paths::target().join("loom")).args(["--", "models::", "--show-output"]);
    cargo
}

/// Runs the models and shows which are done. Returns their output, and whether all passed.
fn run_models(cargo: &mut Command) -> Result<(Vec<String>, bool), Failure> {
    let start = |source| Failure::Start { what: "cargo test".into(), source };
    let mut child = cargo.stdout(Stdio::piped()).spawn().map_err(start)?;
    let mut output = Vec::new();
    let out = child.stdout.take().map(BufReader::new);
    for line in out.into_iter().flat_map(BufRead::lines).map_while(Result::ok) {
        if line.starts_with("test ") {
            println!("{line}");
        }
        output.push(line);
    }
    Ok((output, child.wait().map_err(start)?.success()))
}

/// The lines of the table, with aligned columns.
fn table(rows: &[Row]) -> Vec<String> {
    let head = ["edges", "model", "executions", "twins caught", "claim"].map(str::to_owned);
    let cells =
        |row: &Row| [&row.edges, &row.model, &row.executions.to_string(), &row.twins, &row.claim].map(String::clone);
    let lines: Vec<[String; 5]> = std::iter::once(head).chain(rows.iter().map(cells)).collect();
    let width = |column: usize| lines.iter().map(|line| line[column].len()).max().unwrap_or(0);
    let widths = [0, 1, 2, 3].map(width);
    let shown = |[edges, model, executions, twins, claim]: &[String; 5]| {
        let [a, b, c, d] = widths;
        format!("{edges:a$}  {model:b$}  {executions:>c$}  {twins:d$}  {claim}")
    };
    lines.iter().map(shown).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_models_line_becomes_a_row() {
        let row = Row::parse("MODEL ring.slot, ring.head | whole_or_nothing | who reads gets all | 12 | 2 of 2");
        let row = row.expect("five cells");
        assert_eq!((row.edges.as_str(), row.executions, row.twins.as_str()), ("ring.slot, ring.head", 12, "2 of 2"));
        assert_eq!(Row::parse("test ring::models::whole_or_nothing ... ok"), None);
        let lines = table(&[row]);
        assert_eq!(lines[1], "ring.slot, ring.head  whole_or_nothing          12  2 of 2        who reads gets all");
        assert_eq!(lines[0].find("claim"), lines[1].find("who reads"));
    }
}

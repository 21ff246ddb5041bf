//! The stage `instructions`: counts the instructions and atomic operations of one message with callgrind
//! (tests/c/instructions.c), and checks that no search costs much more in a large graph (tests/c/growth.c). Unlike a
//! time, a count does not depend on the load of the machine.

use crate::built::Built;
use crate::capi::{Domain, compile_one};
use crate::counts::Counts;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{Failure, at};
use crate::{env, machine, paths};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The workloads, and the most that one round of each may take on x86-64. A limit for instructions is about 1 to 5 %
/// above the count with Rust 1.100.
const LIMITS: [(&str, Cost); 10] = [
    ("64-bytes", Cost { instructions: 3_360, atomics: 22 }),
    ("700-bytes", Cost { instructions: 4_250, atomics: 26 }),
    ("two-publishers", Cost { instructions: 3_360, atomics: 22 }),
    ("latched", Cost { instructions: 3_430, atomics: 22 }),
    ("call", Cost { instructions: 7_600, atomics: 54 }),
    ("loan", Cost { instructions: 4_250, atomics: 40 }),
    ("idle-items", Cost { instructions: 6_250, atomics: 22 }),
    ("multi-threaded", Cost { instructions: 11_200, atomics: 39 }),
    ("callbacks", Cost { instructions: 3_300, atomics: 40 }),
    ("600-callbacks", Cost { instructions: 3_450, atomics: 40 }),
];

const COUNTED_FUNCTIONS: [&str; 11] = [
    "rmw_borrow_loaned_message",
    "rmw_publish",
    "rmw_publish_loaned_message",
    "rmw_return_loaned_message_from_subscription",
    "rmw_send_request",
    "rmw_send_response",
    "rmw_take_loaned_message_with_info",
    "rmw_take_request",
    "rmw_take_response",
    "rmw_take_with_info",
    "rmw_wait",
];
const ROUNDS: u64 = 100;
/// How many processes hold 250 endpoints each, in the small graph and in the large one.
const GRAPHS: [u32; 2] = [4, 40];
/// How many times as many instructions a call may take in the large graph.
const MAX_GROWTH: u64 = 2;
const TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Clone, Copy, PartialEq, Debug)]
struct Cost {
    instructions: u64,
    atomics: u64,
}

/// One job counts the messages, and one the searches.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if std::env::consts::ARCH != "x86_64" {
        return Ok(vec![Job::skip("instructions", "the limits are those of x86-64")]);
    }
    machine::ensure("valgrind", &["valgrind"])?;
    let program = compile_one(&built.prefix, built.plugin()?, "instructions.c")?;
    let messages = Job::new("instructions", move || {
        let mut counts = Counts::default();
        for (workload, limit) in LIMITS {
            counts += run(&built.prefix, &program, workload, limit)?;
        }
        Ok(counts)
    });
    let program = compile_one(&built.prefix, built.plugin()?, "growth.c")?;
    Ok(vec![messages, Job::new("growth", move || compare_graphs(&built.prefix, &program))])
}

/// Runs a program under callgrind. Returns its result, and the profiles that it has left in `folder`.
fn profile(
    prefix: &Prefix,
    name: &str,
    folder: &Path,
    add_arguments: impl FnOnce(&mut Command),
) -> Result<(Counts, Vec<String>), Failure> {
    let _ = std::fs::remove_dir_all(folder);
    at(folder, std::fs::create_dir_all(folder))?;
    let domain = Domain::new();
    let mut callgrind = Command::new("valgrind");
    callgrind.args(["--quiet", "--tool=callgrind", "--collect-bus=yes"]);
    callgrind.arg(format!("--callgrind-out-file={}/callgrind.%p", folder.display()));
    add_arguments(&mut callgrind);
    callgrind.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD").env("SHOAL_DIR", domain.path());
    let counts = run_one(name, callgrind, TIMEOUT, &folder.with_extension("log"))?;
    let mut profiles = Vec::new();
    for entry in at(folder, std::fs::read_dir(folder))?.flatten() {
        profiles.push(at(entry.path(), std::fs::read_to_string(entry.path()))?);
    }
    Ok((counts, profiles))
}

fn run(prefix: &Prefix, program: &Path, workload: &str, limit: Cost) -> Result<Counts, Failure> {
    let folder = paths::target().join("instructions").join(workload);
    let (mut counts, profiles) = profile(prefix, workload, &folder, |callgrind| {
        callgrind.arg("--collect-atstart=no");
        callgrind.args(COUNTED_FUNCTIONS.map(|name| format!("--toggle-collect={name}")));
        callgrind.arg(program).arg(ROUNDS.to_string()).arg(workload);
    })?;
    counts += match cost_of_round(&profiles) {
        None => Counts::failure(format!("callgrind has not counted both processes (profiles: {})", folder.display())),
        Some(cost) if cost.instructions <= limit.instructions && cost.atomics <= limit.atomics => {
            Counts::pass(&format!("{workload}: {} instructions, {} atomic", cost.instructions, cost.atomics))
        }
        Some(cost) => Counts::failure(format!(
            "{workload}: {cost:?}, but the limit is {limit:?} with the Rust of xtask/pins/rust-version. Run \
             callgrind_annotate on the profiles in {}",
            folder.display()
        )),
    };
    Ok(counts)
}

fn compare_graphs(prefix: &Prefix, program: &Path) -> Result<Counts, Failure> {
    let mut counts = Counts::default();
    let mut graphs = Vec::new();
    for processes in GRAPHS {
        let name = format!("growth-{processes}");
        let folder = paths::target().join("instructions").join(&name);
        let (result, profiles) = profile(prefix, &name, &folder, |callgrind| {
            callgrind.arg(program).arg(processes.to_string());
        })?;
        counts += result;
        graphs.push(least_instructions(&profiles));
    }
    if graphs[0].is_empty() || !graphs[0].keys().eq(graphs[1].keys()) {
        counts += Counts::failure("callgrind has not counted the calls in both graphs".to_owned());
    }
    for ((call, small), large) in graphs[0].iter().zip(graphs[1].values()) {
        let figures = format!("{call}: {small} instructions, and {large} in a graph of ten times the size");
        if *large <= MAX_GROWTH * small {
            counts += Counts::pass(&figures);
        } else {
            counts += Counts::failure(format!("{figures}. Its profiles are in target/instructions"));
        }
    }
    Ok(counts)
}

/// For each name of a profile, the fewest instructions that such a profile has.
fn least_instructions(profiles: &[String]) -> BTreeMap<String, u64> {
    let mut least = BTreeMap::new();
    for (name, cost) in profiles.iter().filter_map(|profile| parse(profile)) {
        let instructions = least.entry(name.to_owned()).or_insert(u64::MAX);
        *instructions = cost.instructions.min(*instructions);
    }
    least
}

/// What one round costs the two processes together.
fn cost_of_round(profiles: &[String]) -> Option<Cost> {
    let total_of = |process| profiles.iter().filter_map(|profile| parse(profile)).find(|(name, _)| *name == process);
    let (_, sender) = total_of("sender")?;
    let (_, receiver) = total_of("receiver")?;
    let instructions = (sender.instructions + receiver.instructions) / ROUNDS;
    Some(Cost { instructions, atomics: (sender.atomics + receiver.atomics) / ROUNDS })
}

/// The name that the program has given to a profile, and the profile's total. `None` if it has no name, or is empty.
fn parse(profile: &str) -> Option<(&str, Cost)> {
    let value = |name: &str| profile.lines().find_map(|line| line.strip_prefix(name));
    let name = value("desc: Trigger: Client Request: ")?;
    // Callgrind leaves out a last count of 0.
    let summary = value("summary: ")?;
    let (instructions, atomics) = summary.split_once(' ').unwrap_or((summary, "0"));
    let total = Cost { instructions: instructions.parse().ok()?, atomics: atomics.parse().ok()? };
    (total.instructions > 0).then_some((name, total))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_has_a_cost_only_if_both_processes_were_counted() {
        let profile = |process, total| format!("desc: Trigger: Client Request: {process}\nsummary: {total}\n");
        let with_sender = |other| cost_of_round(&[profile("sender", "100000 1100"), other]);
        assert_eq!(with_sender(profile("receiver", "250000 1900")), Some(Cost { instructions: 3_500, atomics: 30 }));
        assert_eq!(with_sender(profile("receiver", "0 0")), None);
        assert_eq!(with_sender(profile("sender", "250000 1900")), None);
    }
}

//! The stage `instructions`: counts the instructions and atomic operations of one message with callgrind
//! (tests/c/instructions.c). Unlike a time, a count does not depend on the load of the machine.

use crate::built::Built;
use crate::capi::{compile_one, Domain};
use crate::counts::Counts;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::Prefix;
use crate::run::{at, Failure};
use crate::{env, machine, paths};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The workloads, and the most that one round of each may take on x86-64. docs/internals/performance.md has the counts.
const LIMITS: [(&str, Cost); 9] = [
    ("64-bytes", Cost { instructions: 3_360, atomics: 22 }),
    ("700-bytes", Cost { instructions: 4_250, atomics: 26 }),
    ("two-publishers", Cost { instructions: 3_360, atomics: 22 }),
    ("latched", Cost { instructions: 3_430, atomics: 22 }),
    ("call", Cost { instructions: 7_600, atomics: 54 }),
    ("loan", Cost { instructions: 4_250, atomics: 40 }),
    ("idle-items", Cost { instructions: 6_250, atomics: 22 }),
    ("multi-threaded", Cost { instructions: 11_200, atomics: 39 }),
    ("callbacks", Cost { instructions: 13_700, atomics: 57 }),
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
const TIME_LIMIT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, PartialEq, Debug)]
struct Cost {
    instructions: u64,
    atomics: u64,
}

/// The count, as one job.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if std::env::consts::ARCH != "x86_64" {
        return Ok(vec![Job::skip("instructions", "the limits are those of x86-64")]);
    }
    machine::ensure("valgrind", &["valgrind"])?;
    let program = compile_one(&built.prefix, built.plugin()?, "instructions.c")?;
    Ok(vec![Job::new("instructions", move || {
        let mut counts = Counts::default();
        for (workload, limit) in LIMITS {
            counts += run(&built.prefix, &program, workload, limit)?;
        }
        Ok(counts)
    })])
}

fn run(prefix: &Prefix, program: &Path, workload: &str, limit: Cost) -> Result<Counts, Failure> {
    let folder = paths::target().join("instructions").join(workload);
    let _ = std::fs::remove_dir_all(&folder);
    at(&folder, std::fs::create_dir_all(&folder))?;
    let domain = Domain::new();
    let mut callgrind = Command::new("valgrind");
    callgrind.args(["--quiet", "--tool=callgrind", "--collect-atstart=no", "--collect-bus=yes"]);
    callgrind.args(COUNTED_FUNCTIONS.map(|name| format!("--toggle-collect={name}")));
    callgrind.arg(format!("--callgrind-out-file={}/callgrind.%p", folder.display()));
    callgrind.arg(program).arg(ROUNDS.to_string()).arg(workload);
    callgrind.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD").env("SHOAL_DIR", domain.path());
    let mut counts = run_one(workload, callgrind, TIME_LIMIT, &folder.with_extension("log"))?;
    let mut profiles = Vec::new();
    for entry in at(&folder, std::fs::read_dir(&folder))?.flatten() {
        profiles.push(at(entry.path(), std::fs::read_to_string(entry.path()))?);
    }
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

/// What one round costs the two processes together.
fn cost_of_round(profiles: &[String]) -> Option<Cost> {
    let sender = profiles.iter().find_map(|profile| total_in(profile, "sender"))?;
    let receiver = profiles.iter().find_map(|profile| total_in(profile, "receiver"))?;
    let instructions = (sender.instructions + receiver.instructions) / ROUNDS;
    Some(Cost { instructions, atomics: (sender.atomics + receiver.atomics) / ROUNDS })
}

/// `None` if the profile is not that of `process`, or is empty.
fn total_in(profile: &str, process: &str) -> Option<Cost> {
    let value = |name: &str| profile.lines().find_map(|line| line.strip_prefix(name));
    if value("desc: Trigger: Client Request: ")? != process {
        return None;
    }
    let (instructions, atomics) = value("summary: ")?.split_once(' ')?;
    let total = Cost { instructions: instructions.parse().ok()?, atomics: atomics.parse().ok()? };
    (total.instructions > 0).then_some(total)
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

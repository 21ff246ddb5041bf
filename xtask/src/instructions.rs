//! The stage `instructions`: counts the instructions of a publish, a wait, a take and a callback with callgrind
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

/// What the program counts, and the most instructions that it may take on x86-64. docs/internals/performance.md has
/// the counts.
const LIMITS: [(&str, u64); 4] = [
    ("a publish", 2_150),
    ("a wait and a take", 3_750),
    ("a wait with 100 idle items, and a take", 12_900),
    ("a callback beside 100 idle ones", 14_500),
];

const COUNTED_FUNCTIONS: [&str; 3] = ["rmw_publish", "rmw_wait", "rmw_take_with_info"];
const ROUNDS: u64 = 100;
const TIME_LIMIT: Duration = Duration::from_secs(300);

/// The count, as one job.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    if std::env::consts::ARCH != "x86_64" {
        return Ok(vec![Job::skip("instructions", "the limits are those of x86-64")]);
    }
    machine::ensure("valgrind", &["valgrind"])?;
    let program = compile_one(&built.prefix, built.plugin()?, "instructions.c")?;
    Ok(vec![Job::new("instructions", move || run(&built.prefix, &program))])
}

fn run(prefix: &Prefix, program: &Path) -> Result<Counts, Failure> {
    let folder = paths::target().join("instructions");
    let _ = std::fs::remove_dir_all(&folder);
    at(&folder, std::fs::create_dir_all(&folder))?;
    let mut counts = Counts::default();
    for scene in ["alone", "idle-items", "callbacks"] {
        let domain = Domain::new();
        let mut callgrind = Command::new("valgrind");
        callgrind.args(["--quiet", "--tool=callgrind", "--collect-atstart=no"]);
        callgrind.args(COUNTED_FUNCTIONS.map(|name| format!("--toggle-collect={name}")));
        callgrind.arg(format!("--callgrind-out-file={}/callgrind.%p", folder.display()));
        callgrind.arg(program).arg(ROUNDS.to_string()).arg(scene);
        callgrind.envs(env::variables(prefix, None)).env_remove("LD_PRELOAD").env("SHOAL_DIR", domain.path());
        counts += run_one("instructions", callgrind, TIME_LIMIT, &folder.join(format!("{scene}.log")))?;
    }
    let mut profiles = Vec::new();
    for entry in at(&folder, std::fs::read_dir(&folder))?.flatten() {
        profiles.push(at(entry.path(), std::fs::read_to_string(entry.path()))?);
    }
    for (what, limit) in LIMITS {
        counts += match profiles.iter().filter_map(|profile| count_in(profile, what)).max() {
            None => Counts::failure(format!("callgrind has not counted {what} (profiles: {})", folder.display())),
            Some(count) if count <= limit => Counts::pass(&format!("{what}: {count} instructions, at most {limit}")),
            Some(count) => Counts::failure(format!(
                "{what}: {count} instructions, but at most {limit} are allowed with the Rust of \
                 xtask/pins/rust-version. Run callgrind_annotate on the profiles in {}",
                folder.display()
            )),
        };
    }
    Ok(counts)
}

/// The instructions of one round. `None` if the profile is not that of `what`, or is empty.
fn count_in(profile: &str, what: &str) -> Option<u64> {
    let value = |name: &str| profile.lines().find_map(|line| line.strip_prefix(name));
    if value("desc: Trigger: Client Request: ")? != what {
        return None;
    }
    let total: u64 = value("summary: ")?.parse().ok()?;
    (total > 0).then_some(total / ROUNDS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_profile_with_the_right_name_and_with_instructions_has_a_count() {
        let profile = |total: u64| format!("desc: Trigger: Client Request: a publish\nevents: Ir\nsummary: {total}\n");
        assert_eq!(count_in(&profile(250_000), "a publish"), Some(2_500));
        assert_eq!(count_in(&profile(250_000), "a wait and a take"), None);
        assert_eq!(count_in(&profile(0), "a publish"), None);
    }
}

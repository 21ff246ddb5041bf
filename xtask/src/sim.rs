//! `cargo xtask sim`: the cases of `shoal sim` (tests/ros/simulation), and faults that it has to find in the plugin.

use crate::built::{Built, Size};
use crate::cases::Suite;
use crate::jobs::{self, Job};
use crate::prefix::{self, Prefix};
use crate::run::{self, Failure, at};
use crate::{needs, paths, plugin, python, test_build};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The sizes of the cases.
#[derive(clap::Args)]
pub struct Args {
    /// Run only cases whose name contains one of these words, separated by commas (default: all)
    #[arg(long, default_value = "")]
    only: String,
    /// How often the example runs
    #[arg(long, default_value_t = LONG.runs)]
    runs: u32,
    /// How many busy loops run beside the example
    #[arg(long, default_value_t = LONG.busy_loops)]
    busy_loops: u32,
    /// With how many seeds each stress program runs
    #[arg(long, default_value_t = LONG.seeds)]
    seeds: u32,
    /// Instead, plant faults in a copy of the plugin, one at a time, and check that the seeds find each
    #[arg(long)]
    faults: bool,
}

const LONG: Args = Args { only: String::new(), runs: 100, busy_loops: 2, seeds: 1000, faults: false };
const SHORT: Args = Args { only: String::new(), runs: 3, busy_loops: 0, seeds: 30, faults: false };

/// The cases of the gate.
const SAMPLE: [&str; 19] = [
    "a_crash_fails_ros2_launch",
    "the_status_is_that_of_the_command",
    "a_race_between_programs_of_one_name",
    "a_race_between_two_free_mutexes",
    "a_race_between_lines_of_python",
    "failures_are_grouped_by_cause",
    "exactly_the_seeds_that_hang",
    "a_failure_that_does_not_repeat_alone",
    "a_kept_switch_never_passes",
    "batches_of_datagrams_arrive",
    "a_signal_names_its_sender",
    "a_deadlocked_node_is_named",
    "tcp_between_processes",
    "parallel_seeds_do_not_meet",
    "waits_of_all_kinds",
    "a_script_with_jobs_and_signals",
    "what_cannot_be_controlled",
    "a_plain_play_reaches_nodes",
    "no_message_of_a_killed_talker",
];

/// Faults that need an unlucky schedule: what each does, its file, the correct code, and the faulty code.
const FAULTS: [[&str; 4]; 2] = [
    [
        "a ringer clears PARKED although a thread has parked again",
        "shm/src/doorbell/word.rs",
        "let _ = self.0.compare_exchange(announced, announced & !(PARKED | RUNG), Ordering::Relaxed, Ordering::Relaxed);",
        "self.0.store(announced & !(PARKED | RUNG), Ordering::Relaxed);",
    ],
    [
        "a reaper frees the unread samples of a killed publisher",
        "registry/src/cleanup/reap.rs",
        "if is_unwanted || is_excess {",
        "if end != End::Left || is_unwanted || is_excess {",
    ],
];

/// Runs the cases, or the search for the faults.
pub fn run(args: &Args) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(None)?;
    let shoal = plugin::build_cli()?;
    let stress = build_stress(paths::workspace(), &paths::target())?;
    if args.faults {
        // Without a fault, the same seeds have to pass.
        run::run(&mut search(&shoal, &stress, args.seeds))?;
        return FAULTS.iter().try_for_each(|fault| find_fault(&shoal, fault, args.seeds));
    }
    jobs::run_serially(chosen(&prefix, &plugin::build(&prefix)?, &shoal, &stress, args)?)?.close()
}

/// The stage `sim`.
pub fn jobs(built: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let args = match built.plan.size {
        Size::Sample => Args { only: SAMPLE.join(","), ..SHORT },
        Size::Short => SHORT,
        Size::Long => LONG,
    };
    let jobs = chosen(&built.prefix, built.plugin()?, built.shoal()?, &built.debug_programs()?, &args)?;
    built.check_sample(jobs, &SAMPLE)
}

fn chosen(prefix: &Prefix, lib: &Path, shoal: &Path, stress: &Path, args: &Args) -> Result<Vec<Job<'static>>, Failure> {
    needs::DEBUGGER.install()?;
    let mut suite = Suite::new("sim", prefix, Some(lib));
    suite.command.env("SHOAL_PROGRAM", shoal).env("SHOAL_MUJOCO", mujoco(prefix)?).env("SHOAL_STRESS", stress);
    let sizes = [("RUNS", args.runs), ("BUSY_LOOPS", args.busy_loops), ("SEEDS", args.seeds)];
    suite.command.envs(sizes.map(|(name, size)| (format!("SHOAL_SIM_{name}"), size.to_string())));
    suite.jobs(&args.only)
}

/// Installs MuJoCo, and returns its folder for `PYTHONPATH`.
fn mujoco(prefix: &Prefix) -> Result<PathBuf, Failure> {
    python::ensure_for(&prefix.python(), &paths::target().join("mujoco"), include_str!("../pins/mujoco.txt"))
}

/// Builds the stress programs, and returns their folder.
fn build_stress(workspace: &Path, target: &Path) -> Result<PathBuf, Failure> {
    let mut cargo = run::cargo();
    cargo.current_dir(workspace).args([
        "build",
        "--package=shoal-tests",
        "--bin=relay",
        "--bin=work",
        "--features",
        test_build::FEATURES,
    ]);
    run::run_as_is(cargo.arg("--target-dir").arg(target))?;
    Ok(paths::output(target).join("debug"))
}

/// A command that runs the relay with one seed after the other, until one fails.
fn search(shoal: &Path, stress: &Path, seeds: u32) -> Command {
    let mut command = Command::new(shoal);
    command.env_remove("LD_PRELOAD").args(["sim", "--fail-fast", "--seed=0", &format!("--seeds={seeds}")]);
    command.arg(stress.join("relay"));
    command
}

fn find_fault(shoal: &Path, [what, file, correct, faulty]: &[&str; 4], seeds: u32) -> Result<(), Failure> {
    let home = paths::target().join("sim-faults");
    let copy = home.join("source");
    at(&copy, std::fs::create_dir_all(&copy))?;
    let mut git = Command::new("git");
    git.current_dir(paths::workspace()).args(["checkout-index", "--all", "--force"]);
    run::run(git.arg(format!("--prefix={}/", copy.display())))?;
    let path = copy.join(file);
    at(&path, std::fs::write(&path, at(&path, std::fs::read_to_string(&path))?.replace(correct, faulty)))?;
    let stress = build_stress(&copy, &home)?;

    println!("planted: {what}");
    let mut search = search(shoal, &stress, seeds);
    let status = search.status().map_err(|source| Failure::Start { what: run::command_line(&search), source })?;
    if status.code() != Some(1) {
        return Err(Failure::Advice(format!("{seeds} seeds have not found this fault: {what}")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_replaces_one_piece_of_the_code() {
        for [what, file, correct, _] in FAULTS {
            let code = std::fs::read_to_string(paths::workspace().join(file)).unwrap();
            assert_eq!(code.matches(correct).count(), 1, "{what}");
        }
    }
}

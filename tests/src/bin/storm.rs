//! Kills thousands of processes, and checks that the others are not affected: `cargo xtask storm`.

use clap::Parser;
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use shoal_test_support::{DOCKER_SHM, domain_root};
use shoal_tests::{process, storm};
use std::path::Path;

#[derive(Parser)]
#[command(about = "Kill processes at random and at every crash point, and check that the others are not affected")]
struct Arguments {
    /// How many processes to kill
    #[arg(long, default_value_t = 10_000)]
    kills: u64,
    /// The seed of the random numbers (default: the time)
    #[arg(long)]
    seed: Option<u64>,
    /// Only sleep: a victim starts this program with execve
    #[arg(long, hide = true)]
    sleeper: bool,
}

fn main() -> std::process::ExitCode {
    let arguments = Arguments::parse();
    if arguments.sleeper {
        process::die_with_parent();
        std::thread::sleep(std::time::Duration::from_secs(3600));
    }
    let now = || {
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).map_or(1, |since| since.as_millis() as u64)
    };
    let options = storm::Options { kills: arguments.kills, seed: arguments.seed.unwrap_or_else(now) };
    println!("storm of {} kills, seed {}", options.kills, options.seed);
    // Create the folder outside the PID namespace. The end of the namespace would also kill the process that removes
    // the folder.
    domain_root();
    let good = match unshare(CloneFlags::CLONE_NEWPID) {
        Ok(()) => apart(options),
        Err(error) => beside_others(options, error),
    };
    if good { std::process::ExitCode::SUCCESS } else { std::process::ExitCode::FAILURE }
}

/// Runs the storm as in a Docker container with default settings. Nothing outside can be affected.
fn apart(options: storm::Options) -> bool {
    let child = process::fork_into(|| {
        process::die_with_parent();
        let root = Path::new("/dev/shm");
        let mounted = process::own_tmpfs(root, DOCKER_SHM as u64).and_then(|()| process::own_proc());
        if let Err(error) = mounted.and_then(|()| unshare(CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWNET)) {
            return i32::from(!beside_others(options, error));
        }
        // SAFETY: no other thread runs yet.
        unsafe { std::env::remove_var("SHOAL_DIR") };
        i32::from(!storm::run(options, root, true))
    });
    matches!(child.and_then(|child| waitpid(child, None)), Ok(WaitStatus::Exited(_, 0)))
}

/// Runs the storm without namespaces, because this process may not create them.
fn beside_others(options: storm::Options, why: nix::Error) -> bool {
    println!("skipped: PID namespaces, reused PIDs and System V memory (not permitted: {why})");
    storm::run(options, domain_root(), false)
}

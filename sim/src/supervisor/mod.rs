//! The supervisor of one run.
//!
//! At most one thread runs. Every other thread sleeps in a system call that the supervisor has received and not answered.
//! The supervisor answers the thread that the scheduler chooses, waits for that thread's next call, and serves the call.
//! After anything that makes other threads run, such as a `clone`, a signal or an exit, it waits until they have all come
//! to rest. So real time never decides anything, except where a run is marked as not repeatable.

mod contacts;
mod course;
mod ending;
mod futex;
mod journal;
mod lives;
mod members;
mod server;
mod signals;
mod staging;
mod step;
mod streams;
mod timers;
mod watch;
mod world;

use crate::error::{Context, Error};
use crate::folders::Folders;
use crate::linux::launch::{launch, Launched};
use crate::linux::page::{self, Library};
use crate::linux::{family, interrupts};
use crate::options::{Host, Options};
use crate::outcome::{Outcome, Reason, DEADLOCKED, FAILED};
use crate::protocol::{NEVER, START};
use crate::scheduler::{Limits, Scheduler, Strategy};
use crate::terminal::{self, Progress};
use course::Course;
use journal::Journal;
use nix::sys::resource::{getrlimit, getrusage, setrlimit, Resource, UsageWho};
use nix::sys::time::TimeValLike;
use server::Server;
use staging::Staging;
use std::ffi::OsString;
use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use world::{Birth, World};

/// Settings for the command, unless the user has made them.
const DEFAULT_VARIABLES: [(&str, &str); 4] = [
    // The threads of OpenBLAS and OpenMP would spin.
    ("OPENBLAS_NUM_THREADS", "1"),
    ("OMP_WAIT_POLICY", "passive"),
    // A run must not change what the next run finds.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    // Output to a pipe would appear late, and be lost with a killed process.
    ("PYTHONUNBUFFERED", "1"),
];

/// The clock of a seed starts up to so many nanoseconds late.
const MAX_START_OFFSET: u64 = 400_000;

/// Where a run writes.
pub struct Sinks {
    /// Whether the command's output and the supervisor's messages appear on the screen.
    pub is_shown: bool,
    /// A file for the command's output.
    pub log: Option<PathBuf>,
    pub trace: Option<PathBuf>,
}

/// Runs the command to its end, and leaves none of its processes. This process must have no other children or threads.
pub fn supervise(
    options: &Options,
    host: &Host,
    seed: u64,
    folders: &Folders,
    sinks: &Sinks,
) -> Result<Outcome, Error> {
    family::adopt_orphans().to("adopt orphaned processes")?;
    let library = Library::create().to("store the preloaded library")?;
    // Some programs draw the names of their files from the clock. Seeds that run in parallel must get different names.
    let start = if seed == 0 { START } else { START + fastrand::Rng::with_seed(seed).u64(..MAX_START_OFFSET) };
    let (page_file, page) = page::create(start).to("create the virtual clock")?;
    page.has_costs.store(!options.cost.is_empty(), Relaxed);
    page.allows_debugger.store(options.debug.is_some(), Relaxed);
    let open = |path: &PathBuf| {
        File::options().create(true).append(true).open(path).to(format_args!("create {}", path.display()))
    };
    let log = || sinks.log.as_ref().map(open).transpose();
    // With `--check`, the log is compared, so it gets only the command's output.
    let journal = Journal::new(sinks.trace.as_deref(), if options.seeds.is_some() { log()? } else { None })?;

    let mut command = command(options, folders, &library);
    let streams = streams::connect(&mut command, page, sinks.is_shown, log()?).to("create pipes")?;
    let Launched { pid, listener, has_random_addresses } = launch(command)?;
    let copiers: Vec<_> = streams.into_iter().map(streams::Stream::forward).collect();
    // The supervisor keeps a file open for each process.
    let _ = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, hard)| setrlimit(Resource::RLIMIT_NOFILE, hard, hard));

    let strategy = Strategy::draw(seed, Limits { stall: options.max_stall, start_delay: options.max_start_delay });
    let strategy_text = strategy.to_string();
    let mut world = World {
        listener,
        page,
        scheduler: Scheduler::new(strategy),
        members: Default::default(),
        journal,
        birth: Birth::Program,
        is_turn_ending: false,
        strays: Vec::new(),
        restarted: Vec::new(),
        changes: 0,
        is_connected: false,
        spin_limit: Duration::from_nanos(options.spin_limit),
        command: pid,
        command_status: None,
        failure: None,
        progress: Progress::new(!options.quiet && options.seeds.is_none()),
        started: Instant::now(),
    };
    if has_random_addresses {
        let advice = "In Docker, use --security-opt seccomp=unconfined";
        world.journal.mark_uncontrolled(format!("address randomization cannot be switched off. {advice}"));
    }
    let mut course = Course {
        world,
        server: Server::new(seed, &options.cost, page_file, folders.process_list()),
        staging: Staging::new(options, host, folders.domains()),
        limit: options.duration.map_or(NEVER, |duration| START + duration),
        ending: None,
    };
    course.run();
    if watch::reap(&mut course.world) {
        family::kill_descendants(&[]);
    }
    if !interrupts::is_orphan() {
        for copier in copiers {
            let _ = copier.join();
        }
        terminal::erase_progress();
    }
    conclude(course, options, seed, strategy_text)
}

fn command(options: &Options, folders: &Folders, library: &Library) -> Command {
    let mut preload = OsString::from(library.path());
    if let Some(others) = std::env::var_os("LD_PRELOAD").filter(|others| !others.is_empty()) {
        preload.push(":");
        preload.push(others);
    }
    let mut command = Command::new(&options.command[0]);
    command.args(&options.command[1..]).env("LD_PRELOAD", preload);
    command
        .env("SHOAL_DIR", folders.domains())
        .env("TMPDIR", folders.temporary())
        .env("ROS_LOG_DIR", folders.ros_logs());
    command.envs(DEFAULT_VARIABLES.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
    command
}

fn conclude(course: Course, options: &Options, seed: u64, strategy: String) -> Result<Outcome, Error> {
    let Course { mut world, server, staging, ending, .. } = course;
    if let Some(failure) = world.failure.take() {
        return Err(failure);
    }
    let unplanned = if interrupts::count() > 0 { Reason::Interrupt } else { Reason::CommandEnded };
    let reason = ending.map_or(unplanned, |ending| ending.reason);
    let mut mistakes = staging.missed();
    for cost in options.cost.iter().filter(|cost| !server.taken.contains(&cost.name)) {
        let taken = server.taken.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let problem = format!("no node has taken a message or request of that name. Nodes have taken: [{taken}]");
        mistakes.push(Error::Target { option: format!("--cost {}", cost.name), problem });
    }
    for mistake in &mistakes {
        world.journal.say(mistake);
    }
    let status = match (reason, world.command_status.unwrap_or(128 + libc::SIGKILL as u8)) {
        (Reason::Deadlock, _) => DEADLOCKED,
        (Reason::Mistake, _) => FAILED,
        (_, 0) if !mistakes.is_empty() => FAILED,
        (_, status) => status,
    };
    Ok(Outcome {
        seed,
        strategy,
        status,
        reason,
        end: world.now(),
        schedule: world.journal.close()?,
        uncontrolled: world.journal.uncontrolled,
        thread_ids: world.members.history,
        real_seconds: world.started.elapsed().as_secs_f64(),
        command_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_CHILDREN),
        supervisor_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_SELF),
    })
}

fn cpu_seconds(who: UsageWho) -> f64 {
    getrusage(who).map_or(0.0, |usage| (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6)
}

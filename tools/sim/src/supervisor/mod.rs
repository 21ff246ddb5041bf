//! The supervisor of one run.
//!
//! At most one thread runs. Every other thread sleeps in a system call that the supervisor has received and not
//! answered. The supervisor answers the thread that the scheduler chooses, waits for that thread's next call, and
//! serves the call. After anything that makes other threads run, such as a `clone`, a signal or an exit, it waits until
//! they all sleep again. So real time never decides anything, except where a run is marked as not repeatable.
//!
//! This file starts the command and computes the outcome. Read `main_loop` next, then `server`, which passes each call
//! to the file that serves it. `world` has the state that they share.

mod config;
mod deadlocks;
mod external_io;
mod futex;
mod holds;
mod lifecycle;
mod main_loop;
mod members;
mod nodes;
mod operations;
mod quiescence;
mod run_log;
mod server;
mod signals;
mod stacks;
mod streams;
mod timed_options;
mod timeline;
mod timers;
mod waits;
mod world;

pub use config::RunConfig;
pub use stacks::{Frame, Occasion, Stack};

use crate::deadline::Watchdog;
use crate::error::{Context, Error};
use crate::folders::Folders;
use crate::linux::launch::{Launched, Library, create_page, launch};
use crate::linux::{children, interrupts, namespace};
use crate::network::Network;
use crate::options::Options;
use crate::outcome::{FAILED, HUNG, Outcome, Reason};
use crate::plan::Purpose;
use crate::protocol::{NEVER, START};
use crate::scheduler::Scheduler;
use crate::terminal::{self, Progress};
use main_loop::MainLoop;
use members::Inherited;
use nix::sys::resource::{Resource, UsageWho, getrlimit, getrusage, setrlimit};
use nix::sys::time::TimeValLike;
use server::Server;
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, UNIX_EPOCH};
use timed_options::TimedOptions;
use world::{NewChild, World};

/// Settings for the command, unless the user has made them.
const DEFAULT_VARIABLES: [(&str, &str); 5] = [
    // The threads of OpenBLAS and OpenMP would spin.
    ("OPENBLAS_NUM_THREADS", "1"),
    ("OMP_WAIT_POLICY", "passive"),
    // A run must not change what the next run finds.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("MESA_SHADER_CACHE_DISABLE", "true"),
    // Output to a pipe would appear late, and be lost with a killed process.
    ("PYTHONUNBUFFERED", "1"),
];

/// The clock of a seed starts up to this many nanoseconds late.
const MAX_START_OFFSET: u64 = 400_000;

/// Runs the command to its end, and kills all its processes. This process must have no other children or threads.
pub fn supervise(config: RunConfig) -> Result<Outcome, Error> {
    let RunConfig { options, host, plan, folders, network } = config;
    children::adopt_orphans().context("adopt orphaned processes")?;
    if matches!(network, Network::Own { .. }) {
        namespace::enter_network().context("create a network namespace")?;
    }
    let library = Library::create().context("store the preloaded library")?;
    // Some programs derive file names from the clock, so offset it: parallel seeds must get different names.
    let offset =
        if plan.random_seed == 0 { 0 } else { fastrand::Rng::with_seed(plan.random_seed).u64(..MAX_START_OFFSET) };
    // `page` is the memory that the supervisor shares with the preloaded library. It holds the virtual clock.
    let (page_file, page) = create_page(START + offset).context("create the virtual clock")?;
    page.allows_debugger.store(options.debug.is_some(), Relaxed);
    page.shows_stacks.store(plan.purpose == Purpose::Explain, Relaxed);
    let real_start = folders.created.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    page.real_start.store(real_start.as_nanos() as u64, Relaxed);
    page.memory_device.store(folders.domains().metadata().map_or(0, |folder| folder.dev()), Relaxed);
    let run_log = config.run_log()?;

    let is_shown = matches!(plan.purpose, Purpose::Single | Purpose::Check { is_shown: true });
    let mut command = command(options, folders, &library);
    let streams = streams::connect(&mut command, page, is_shown, config.log()?).context("create pipes")?;
    let Launched { pid, listener, has_random_addresses } = launch(command)?;
    let copiers: Vec<_> = streams.into_iter().map(streams::Stream::forward).collect();
    // The supervisor keeps a file open for each process.
    let _ = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, hard)| setrlimit(Resource::RLIMIT_NOFILE, hard, hard));

    let mut world = World {
        listener,
        page,
        scheduler: Scheduler::new(),
        members: Default::default(),
        run_log,
        new_child: NewChild::Program,
        is_turn_ending: false,
        arrivals: Vec::new(),
        restarted: Vec::new(),
        changes: 0,
        inherited: Inherited::new(plan.random_seed, 0),
        spin_limit: Duration::from_nanos(options.spin_limit),
        command: pid,
        command_status: None,
        crashes: Default::default(),
        failure: None,
        progress: Progress::new(!options.quiet && plan.purpose != Purpose::Search && !plan.purpose.is_shrinking()),
        started: Instant::now(),
    };
    if has_random_addresses && plan.purpose != (Purpose::Check { is_shown: false }) {
        world.run_log.print(
            "address randomization cannot be switched off (in Docker, use --security-opt seccomp=unconfined). The order \
             of callbacks repeats all the same, but a program that prints or sorts addresses may not",
        );
    }
    let mut main_loop = MainLoop {
        server: Server::new(config, page_file, &world)?,
        world,
        timed_options: TimedOptions::new(options, host, folders.domains()),
        limit: options.duration.filter(|_| !plan.ignores_duration).map_or(NEVER, |duration| START + duration),
        watchdog: Watchdog::new(options, plan.deadline, plan.timeout),
        ending: None,
        skips_shutdown: plan.purpose.is_shrinking(),
        has_deadlocked_node: false,
    };
    main_loop.run();
    // `reap` returns true if children are still alive.
    if quiescence::reap(&mut main_loop.world) {
        children::kill_descendants(&[]);
    }
    // Wait for the threads that copy the command's output, unless this supervisor's parent has died.
    if !interrupts::is_orphan() {
        for copier in copiers {
            main_loop.world.crashes.actions.extend(copier.join().unwrap_or_default());
        }
        terminal::erase_progress();
    }
    conclude(main_loop, config)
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
        .env("SHOAL_NETWORK", "off")
        .env("TMPDIR", &folders.temporary)
        .env("ROS_LOG_DIR", folders.ros_logs());
    // The library sets this as a default too, but a program with its own default options would hide that.
    let mut sanitizer = OsString::from("verify_asan_link_order=0:");
    sanitizer.push(std::env::var_os("ASAN_OPTIONS").unwrap_or_default());
    command.env("ASAN_OPTIONS", sanitizer);
    command.envs(DEFAULT_VARIABLES.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
    command
}

/// Decides why the run has ended and with which exit status, and prints its crashes and hints.
fn conclude(main_loop: MainLoop, config: RunConfig) -> Result<Outcome, Error> {
    let MainLoop { mut world, mut server, timed_options, ending, has_deadlocked_node, .. } = main_loop;
    if let Some(failure) = world.failure.take() {
        return Err(failure);
    }
    if let Some(stacks) = server.operations.stacks.take() {
        stacks.file.close()?;
    }
    let unplanned = if interrupts::count() > 0 { Reason::Interrupt } else { Reason::CommandEnded };
    let command_status = world.command_status.unwrap_or(128 + libc::SIGKILL as u8);
    let reason = match ending.map_or(unplanned, |ending| ending.reason) {
        Reason::Duration if has_deadlocked_node => Reason::Deadlock,
        Reason::CommandEnded if has_deadlocked_node && command_status == 0 => Reason::Deadlock,
        reason => reason,
    };
    let is_search = !matches!(config.plan.purpose, Purpose::Single | Purpose::Check { .. });
    // A mistake is an option that has had no effect, such as a `--delay` that has matched nothing.
    let mut mistakes = timed_options.missed();
    mistakes.extend(server.operations.missed());
    for mistake in &mistakes {
        world.run_log.print(mistake);
    }
    let mut status = match (reason, command_status) {
        (Reason::Deadlock | Reason::Timeout(_) | Reason::CpuTimeout(_), _) => HUNG,
        (Reason::Mistake, _) => FAILED,
        (_, 0) if !mistakes.is_empty() => FAILED,
        // In a search, dying of the SIGINT that `--duration` sends is not a failure.
        (Reason::Duration, status) if is_search && status == 128 + libc::SIGINT as u8 && mistakes.is_empty() => 0,
        (_, status) => status,
    };
    // These lines come last, so that none of them splits a line in which a test framework names a test.
    let crashes = std::mem::take(&mut world.crashes).reports(status != 0);
    for crash in &crashes {
        world.run_log.print(crash);
    }
    // `ros2 launch` exits with status 0 even if a node has crashed.
    if status == 0 && !crashes.is_empty() && config.options.is_ros2_launch() {
        status = 1;
    }
    if status != 0 && !matches!(reason, Reason::Interrupt | Reason::Duration) && !config.plan.purpose.is_shrinking() {
        for hint in std::mem::take(&mut world.run_log.hints) {
            world.run_log.print(format_args!("if the command fails only here, note that {hint}"));
        }
    }
    Ok(Outcome {
        seed: config.plan.seed,
        status,
        reason,
        end: world.now(),
        schedule: world.run_log.close()?,
        uncontrolled: world.run_log.uncontrolled,
        deadlocks: server.operations.deadlocks.reports(),
        crashes,
        has_stood_still: server.operations.deadlocks.is_at_a_standstill,
        has_own_network: matches!(config.network, Network::Own { .. }),
        longest_delay: server.operations.holds.longest,
        thread_ids: world.members.history,
        real_seconds: world.started.elapsed().as_secs_f64(),
        command_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_CHILDREN),
        supervisor_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_SELF),
    })
}

fn cpu_seconds(who: UsageWho) -> f64 {
    getrusage(who).map_or(0.0, |usage| (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6)
}

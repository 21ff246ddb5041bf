//! The supervisor of one run.
//!
//! At most one thread runs. Every other thread sleeps in a system call that the supervisor has received and not answered.
//! The supervisor answers the thread that the scheduler chooses, waits for that thread's next call, and serves the call.
//! After anything that makes other threads run, such as a `clone`, a signal or an exit, it waits until they have all come
//! to rest. So real time never decides anything, except where a run is marked as not repeatable.

mod actions;
mod actors;
mod contacts;
mod course;
mod deadlocks;
mod futex;
mod holds;
mod journal;
mod lives;
mod members;
mod server;
mod setting;
mod signals;
mod stacks;
mod staging;
mod streams;
mod timeline;
mod timers;
mod waits;
mod watch;
mod world;

pub use setting::Setting;
pub use stacks::{Frame, Occasion, Stack};

use crate::deadline::Watchdog;
use crate::error::{Context, Error};
use crate::folders::Folders;
use crate::linux::launch::{create_page, launch, Launched, Library};
use crate::linux::{family, interrupts, namespace};
use crate::network::Network;
use crate::options::Options;
use crate::outcome::{Outcome, Reason, FAILED, HUNG};
use crate::plan::Purpose;
use crate::protocol::{NEVER, START};
use crate::scheduler::Scheduler;
use crate::terminal::{self, Progress};
use course::Course;
use members::Lineage;
use nix::sys::resource::{getrlimit, getrusage, setrlimit, Resource, UsageWho};
use nix::sys::time::TimeValLike;
use server::Server;
use staging::Staging;
use std::ffi::OsString;
use std::os::unix::fs::MetadataExt;
use std::process::Command;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, UNIX_EPOCH};
use world::{Birth, World};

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

/// The clock of a seed starts up to so many nanoseconds late.
const MAX_START_OFFSET: u64 = 400_000;

/// Runs the command to its end, and leaves none of its processes. This process must have no other children or threads.
pub fn supervise(setting: Setting) -> Result<Outcome, Error> {
    let Setting { options, host, plan, folders, network } = setting;
    family::adopt_orphans().to("adopt orphaned processes")?;
    if matches!(network, Network::Own { .. }) {
        namespace::enter_network().to("create a network namespace")?;
    }
    let library = Library::create().to("store the preloaded library")?;
    // Some programs draw the names of their files from the clock. Seeds that run in parallel must get different names.
    let offset =
        if plan.random_seed == 0 { 0 } else { fastrand::Rng::with_seed(plan.random_seed).u64(..MAX_START_OFFSET) };
    let (page_file, page) = create_page(START + offset).to("create the virtual clock")?;
    page.allows_debugger.store(options.debug.is_some(), Relaxed);
    page.shows_stacks.store(plan.purpose == Purpose::Explain, Relaxed);
    let real_start = folders.created.and_then(|time| time.duration_since(UNIX_EPOCH).ok()).unwrap_or_default();
    page.real_start.store(real_start.as_nanos() as u64, Relaxed);
    page.memory_device.store(folders.domains().metadata().map_or(0, |folder| folder.dev()), Relaxed);
    let journal = setting.journal()?;

    let is_shown = matches!(plan.purpose, Purpose::Single | Purpose::Check { is_shown: true });
    let mut command = command(options, folders, &library);
    let streams = streams::connect(&mut command, page, is_shown, setting.log()?).to("create pipes")?;
    let Launched { pid, listener, has_random_addresses } = launch(command)?;
    let copiers: Vec<_> = streams.into_iter().map(streams::Stream::forward).collect();
    // The supervisor keeps a file open for each process.
    let _ = getrlimit(Resource::RLIMIT_NOFILE).and_then(|(_, hard)| setrlimit(Resource::RLIMIT_NOFILE, hard, hard));

    let mut world = World {
        listener,
        page,
        scheduler: Scheduler::new(),
        members: Default::default(),
        journal,
        birth: Birth::Program,
        is_turn_ending: false,
        strays: Vec::new(),
        restarted: Vec::new(),
        changes: 0,
        lineage: Lineage::new(plan.random_seed, 0),
        spin_limit: Duration::from_nanos(options.spin_limit),
        command: pid,
        command_status: None,
        crashes: Default::default(),
        failure: None,
        progress: Progress::new(!options.quiet && plan.purpose != Purpose::Search && !plan.purpose.is_of_shrinking()),
        started: Instant::now(),
    };
    if has_random_addresses && plan.purpose != (Purpose::Check { is_shown: false }) {
        world.journal.say(
            "address randomization cannot be switched off (in Docker, use --security-opt seccomp=unconfined). The order \
             of callbacks repeats all the same, but a program that prints or sorts addresses may not",
        );
    }
    let mut course = Course {
        server: Server::new(setting, page_file, &world)?,
        world,
        staging: Staging::new(options, host, folders.domains()),
        limit: options.duration.filter(|_| !plan.ignores_duration).map_or(NEVER, |duration| START + duration),
        watchdog: Watchdog::new(options, plan.deadline, plan.timeout),
        ending: None,
        skips_shutdown: plan.purpose.is_of_shrinking(),
        has_deadlocked_node: false,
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
    conclude(course, setting)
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
        .env("TMPDIR", &folders.temporary)
        .env("ROS_LOG_DIR", folders.ros_logs());
    // A program with its own default options would hide those of the library.
    let mut sanitizer = OsString::from("verify_asan_link_order=0:");
    sanitizer.push(std::env::var_os("ASAN_OPTIONS").unwrap_or_default());
    command.env("ASAN_OPTIONS", sanitizer);
    command.envs(DEFAULT_VARIABLES.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
    command
}

fn conclude(course: Course, setting: Setting) -> Result<Outcome, Error> {
    let Course { mut world, mut server, staging, ending, has_deadlocked_node, .. } = course;
    if let Some(failure) = world.failure.take() {
        return Err(failure);
    }
    server.actions.stacks.take().map(|stacks| stacks.sheet.close()).transpose()?;
    let unplanned = if interrupts::count() > 0 { Reason::Interrupt } else { Reason::CommandEnded };
    let command_status = world.command_status.unwrap_or(128 + libc::SIGKILL as u8);
    let reason = match ending.map_or(unplanned, |ending| ending.reason) {
        Reason::Duration if has_deadlocked_node => Reason::Deadlock,
        Reason::CommandEnded if has_deadlocked_node && command_status == 0 => Reason::Deadlock,
        reason => reason,
    };
    let is_of_search = !matches!(setting.plan.purpose, Purpose::Single | Purpose::Check { .. });
    let mut mistakes = staging.missed();
    mistakes.extend(server.actions.missed());
    for mistake in &mistakes {
        world.journal.say(mistake);
    }
    let mut status = match (reason, command_status) {
        (Reason::Deadlock | Reason::Timeout(_) | Reason::CpuTimeout(_), _) => HUNG,
        (Reason::Mistake, _) => FAILED,
        (_, 0) if !mistakes.is_empty() => FAILED,
        // For a search, it is no failure to die of the SIGINT that `--duration` sends.
        (Reason::Duration, status) if is_of_search && status == 128 + libc::SIGINT as u8 && mistakes.is_empty() => 0,
        (_, status) => status,
    };
    // These lines come last, so that none of them splits a line in which a test framework names a test.
    let crashes = std::mem::take(&mut world.crashes).reports(status != 0);
    for crash in &crashes {
        world.journal.say(crash);
    }
    if status == 0 && !crashes.is_empty() && setting.options.is_ros2_launch() {
        status = 1;
    }
    if status != 0 && !matches!(reason, Reason::Interrupt | Reason::Duration) && !setting.plan.purpose.is_of_shrinking()
    {
        for hint in std::mem::take(&mut world.journal.hints) {
            world.journal.say(format_args!("if the command fails only here, note that {hint}"));
        }
    }
    Ok(Outcome {
        seed: setting.plan.seed,
        status,
        reason,
        end: world.now(),
        schedule: world.journal.close()?,
        uncontrolled: world.journal.uncontrolled,
        deadlocks: server.actions.deadlocks.reports(),
        crashes,
        has_stood_still: server.actions.deadlocks.is_at_a_standstill,
        has_own_network: matches!(setting.network, Network::Own { .. }),
        longest_delay: server.actions.holds.longest,
        thread_ids: world.members.history,
        real_seconds: world.started.elapsed().as_secs_f64(),
        command_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_CHILDREN),
        supervisor_cpu_seconds: cpu_seconds(UsageWho::RUSAGE_SELF),
    })
}

fn cpu_seconds(who: UsageWho) -> f64 {
    getrusage(who).map_or(0.0, |usage| (usage.user_time() + usage.system_time()).num_microseconds() as f64 / 1e6)
}

//! The options that take effect at a virtual time: `--kill` and `--debug`.

use super::signals::{Signal, Signals};
use super::world::World;
use crate::error::Error;
use crate::linux::interrupts;
use crate::linux::procfs::{self, Activity};
use crate::options::{Host, Options, Target};
use crate::outcome::Elapsed;
use crate::protocol::{NEVER, START};
use crate::times::format_exact;
use nix::unistd::Pid;
use std::path::PathBuf;
use std::time::Duration;

pub struct TimedOptions<'a> {
    /// The latest comes first.
    kills: Vec<&'a Target>,
    debug: Option<&'a Target>,
    host: &'a Host,
    domains: PathBuf,
}

fn mistake(option: &str, target: &Target, problem: String) -> Error {
    Error::Target { option: format!("{option} {}@{}", target.name, format_exact(target.time)), problem }
}

impl<'a> TimedOptions<'a> {
    pub fn new(options: &'a Options, host: &'a Host, domains: PathBuf) -> Self {
        let mut kills: Vec<_> = options.kill.iter().collect();
        kills.sort_by_key(|target| std::cmp::Reverse(target.time));
        Self { kills, debug: options.debug.as_ref(), host, domains }
    }

    /// The time of the next `--kill`. `--debug` is ignored, because a jump of the clock to it could change the run.
    pub fn next_kill(&self) -> u64 {
        self.kills.last().map_or(NEVER, |target| START + target.time)
    }

    /// Applies the options that are due.
    pub fn apply_due(&mut self, world: &mut World, signals: &mut Signals) -> Result<(), Error> {
        if let Some(target) = self.debug.take_if(|target| START + target.time <= world.now()) {
            let pid = self.find(world, "--debug", target)?;
            await_debugger(world, target, pid);
        }
        while self.next_kill() <= world.now() {
            let Some(target) = self.kills.pop() else { break };
            let pid = self.find(world, "--kill", target)?;
            world.run_log.print(format_args!("killing {} at {}", target.name, Elapsed(world.now())));
            signals.queue(Signal::new(pid, libc::SIGKILL));
        }
        Ok(())
    }

    /// An error for each option whose time was not reached.
    pub fn missed(&self) -> Vec<Error> {
        let targets =
            self.kills.iter().map(|target| ("--kill", *target)).chain(self.debug.map(|target| ("--debug", target)));
        targets.map(|(option, target)| mistake(option, target, "the run has ended before that time".into())).collect()
    }

    /// The process of the node with this name, or else of the program.
    fn find(&self, world: &World, option: &str, target: &Target) -> Result<Pid, Error> {
        let nodes = (self.host.find_nodes)(&self.domains);
        let nodes: Vec<_> = nodes.into_iter().map(|(name, pid)| (name, Pid::from_raw(pid as i32))).collect();
        let program = |pid| (world.members.processes[&pid].program.clone(), pid);
        let programs: Vec<_> = world.members.pids().into_iter().map(program).collect();
        let named = |all: &[(String, Pid)]| {
            let is_named = |name: &str| name.trim_start_matches('/') == target.name.trim_start_matches('/');
            let mut pids: Vec<Pid> = all.iter().filter(|(name, _)| is_named(name)).map(|(_, pid)| *pid).collect();
            pids.sort_unstable();
            pids.dedup();
            pids
        };
        let mut found = named(&nodes);
        if found.is_empty() {
            found = named(&programs);
        }
        let list = |all: &[(String, Pid)]| all.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
        let problem = match found[..] {
            [pid] => return Ok(pid),
            [] => format!("nothing of that name runs. Nodes: [{}]. Programs: [{}]", list(&nodes), list(&programs)),
            _ => format!("{} processes have that name. Name a node that only one of them has", found.len()),
        };
        Err(mistake(option, target, problem))
    }
}

fn await_debugger(world: &mut World, target: &Target, pid: Pid) {
    let now = Elapsed(world.now());
    world.run_log.print(format_args!("paused at {now} until a debugger attaches to {}: gdb -p {pid}", target.name));
    while procfs::tracer(pid).is_none() && interrupts::count() == 0 && !world.is_aborted() {
        world.receive(Duration::from_millis(20));
    }
    // The debugger stops the threads one by one. Wait until it resumes them, when its breakpoints are set.
    let is_stopped = || procfs::activity(pid, true) == Activity::Traced;
    let has_debugger = || procfs::tracer(pid).is_some();
    interrupts::sleep(Duration::from_millis(100));
    while has_debugger() && is_stopped() && !world.is_aborted() {
        world.receive(Duration::from_millis(20));
    }
}

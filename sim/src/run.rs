//! Starts supervisors, and waits for them.
//!
//! A supervisor and its parent watch each other. If the parent dies, the supervisor gets a signal and kills the run. If
//! the supervisor dies, the processes of its run become children of the parent, which kills them.

use crate::error::{Context, Error};
use crate::folders::Folders;
use crate::linux::{family, interrupts};
use crate::options::{Host, Options};
use crate::outcome::Outcome;
use crate::supervisor::{self, Sinks};
use nix::sys::signal::{kill, Signal};
use nix::sys::wait::{waitpid, WaitPidFlag, WaitStatus};
use nix::unistd::Pid;
use std::cell::RefCell;
use std::path::Path;
use std::time::{Duration, Instant};

const OUTCOME_FILE: &str = "outcome.json";

pub struct Runner<'a> {
    pub options: &'a Options,
    host: &'a Host,
    /// The children that belong to no run: supervisors, and those that this process has had from the start.
    own_children: RefCell<Vec<Pid>>,
}

/// A supervisor.
pub struct Run {
    pub seed: u64,
    pub folders: Folders,
    pub started: Instant,
    supervisor: Pid,
    /// How many interrupts the supervisor has been sent.
    interrupts: u32,
}

impl<'a> Runner<'a> {
    pub fn new(options: &'a Options, host: &'a Host) -> Result<Self, Error> {
        interrupts::catch().to("handle signals")?;
        family::adopt_orphans().to("adopt orphaned processes")?;
        Ok(Self { options, host, own_children: RefCell::new(family::children()) })
    }

    /// Starts a run. `sinks` gets the run's folder.
    pub fn start(&self, seed: u64, sinks: impl FnOnce(&Path) -> Sinks) -> Result<Run, Error> {
        let folders = Folders::create(&self.host.domains)?;
        let sinks = sinks(&folders.disk);
        let parent = Pid::this();
        let supervisor = family::fork(|| {
            let result = interrupts::follow(parent).to("watch the parent process");
            let result = result.and_then(|()| supervisor::supervise(self.options, self.host, seed, &folders, &sinks));
            let text = serde_json::to_vec(&result.map_err(|error| error.to_string())).unwrap_or_default();
            let is_written = std::fs::write(folders.disk.join(OUTCOME_FILE), text).is_ok();
            if interrupts::is_orphan() {
                folders.remove();
            }
            i32::from(!is_written)
        });
        let supervisor = supervisor.to("start a supervisor")?;
        self.own_children.borrow_mut().push(supervisor);
        Ok(Run { seed, folders, started: Instant::now(), supervisor, interrupts: 0 })
    }

    /// Passes interrupts on to the run, and returns its outcome if it has ended.
    pub fn poll(&self, run: &mut Run) -> Option<Result<Outcome, Error>> {
        if run.interrupts < interrupts::count() {
            run.interrupts += 1;
            let _ = kill(run.supervisor, Signal::SIGINT);
        }
        if waitpid(run.supervisor, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive) {
            return None;
        }
        self.own_children.borrow_mut().retain(|child| *child != run.supervisor);
        let path = run.folders.disk.join(OUTCOME_FILE);
        let text = std::fs::read(&path).unwrap_or_default();
        let _ = std::fs::remove_file(path);
        let Ok(result) = serde_json::from_slice::<Result<Outcome, String>>(&text) else {
            family::kill_descendants(&self.own_children.borrow());
            return Some(Err(Error::SupervisorKilled(run.seed)));
        };
        Some(result.map_err(Error::Reported))
    }

    /// Sleeps until a supervisor may have ended.
    pub fn pause(&self) {
        interrupts::sleep(Duration::from_millis(100));
    }

    pub fn wait(&self, run: &mut Run) -> Result<Outcome, Error> {
        loop {
            if let Some(result) = self.poll(run) {
                return result;
            }
            self.pause();
        }
    }

    /// Kills a run, and waits for its supervisor.
    pub fn abandon(&self, mut run: Run) {
        let _ = kill(run.supervisor, interrupts::ORPHANED);
        let _ = self.wait(&mut run);
    }
}

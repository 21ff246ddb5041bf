//! Starts supervisors, and waits for them.
//!
//! A supervisor and its parent watch each other. If the parent dies, the supervisor gets a signal and kills the run. If
//! the supervisor dies, the processes of its run become children of the parent, which kills them.

use crate::error::{Context, Error};
use crate::folders::Folders;
use crate::linux::{children, interrupts};
use crate::network::Network;
use crate::options::{Host, Options};
use crate::outcome::Outcome;
use crate::plan::Plan;
use crate::supervisor::{self, RunConfig};
use crate::terminal::print;
use crate::trial::Trial;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use std::cell::RefCell;
use std::time::Duration;

const OUTCOME_FILE: &str = "outcome.json";
/// How often the supervisors are polled. SIGCHLD from a supervisor's exit ends the sleep early.
pub const POLL_PERIOD: Duration = Duration::from_millis(100);

pub struct Runner<'a> {
    pub options: &'a Options,
    pub host: &'a Host,
    /// The network of the next runs.
    pub network: RefCell<Network>,
    /// The children that `kill_descendants` must spare: the supervisors, and those that existed from the start.
    own_children: RefCell<Vec<Pid>>,
}

/// What a supervisor writes to [`OUTCOME_FILE`].
#[derive(serde::Serialize, serde::Deserialize)]
enum Report {
    Ended(Outcome),
    NeedsHost(String),
    Failed(String),
}

/// A run whose supervisor has been started.
pub struct Run {
    pub plan: Plan,
    pub folders: Folders,
    supervisor: Pid,
    /// How many interrupts the supervisor knows of.
    interrupts: u32,
}

impl<'a> Runner<'a> {
    pub fn new(options: &'a Options, host: &'a Host) -> Result<Self, Error> {
        interrupts::catch().context("handle signals")?;
        children::adopt_orphans().context("adopt orphaned processes")?;
        let network = RefCell::new(Network::choose(options)?);
        Ok(Self { options, host, network, own_children: RefCell::new(children::children()) })
    }

    pub fn start(&self, plan: Plan) -> Result<Run, Error> {
        let folders = Folders::create(&self.host.domains, (plan.random_seed, &self.options.command))?;
        // The supervisor inherits the count of the interrupts so far.
        let (parent, interrupts) = (Pid::this(), interrupts::count());
        let supervisor = children::fork(|| {
            let result = interrupts::follow(parent).context("watch the parent process");
            let network = &self.network.borrow();
            let config = RunConfig { options: self.options, host: self.host, plan: &plan, folders: &folders, network };
            let report = match result.and_then(|()| supervisor::supervise(config)) {
                Ok(outcome) => Report::Ended(outcome),
                Err(Error::NeedsHost(cause)) => Report::NeedsHost(cause),
                Err(error) => Report::Failed(error.to_string()),
            };
            let text = serde_json::to_vec(&report).unwrap_or_default();
            let is_written = std::fs::write(folders.disk.join(OUTCOME_FILE), text).is_ok();
            if interrupts::is_orphan() {
                folders.remove();
            }
            i32::from(!is_written)
        });
        let supervisor = supervisor.context("start a supervisor")?;
        self.own_children.borrow_mut().push(supervisor);
        Ok(Run { plan, folders, supervisor, interrupts })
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
        run.folders.move_temporary();
        let path = run.folders.disk.join(OUTCOME_FILE);
        let text = std::fs::read(&path).unwrap_or_default();
        let _ = std::fs::remove_file(path);
        match serde_json::from_slice(&text) {
            Ok(Report::Ended(outcome)) => Some(Ok(outcome)),
            Ok(Report::Failed(error)) => Some(Err(Error::Reported(error))),
            Ok(Report::NeedsHost(cause)) => self.repeat_on_host(run, &cause).err().map(Err),
            Err(_) => {
                children::kill_descendants(&self.own_children.borrow());
                Some(Err(Error::SupervisorKilled(run.plan.seed)))
            }
        }
    }

    fn repeat_on_host(&self, run: &mut Run, cause: &str) -> Result<(), Error> {
        if matches!(*self.network.borrow(), Network::Own { .. }) {
            print(format_args!(
                "{cause}, so seed {} starts again on the host's network, which the next seeds use, too. Those that use \
                 ports of this computer run one at a time. --network=own would keep the outside away",
                run.plan.seed
            ));
            self.network.replace(Network::of_host(self.options)?);
        }
        *run = self.start(run.plan.clone())?;
        Ok(())
    }

    /// Makes one run, and waits for its end.
    pub fn run(&self, plan: Plan) -> Result<Trial, Error> {
        let mut run = self.start(plan)?;
        loop {
            if let Some(result) = self.poll(&mut run) {
                return Ok(Trial { plan: run.plan, folders: run.folders, outcome: result? });
            }
            interrupts::sleep(POLL_PERIOD);
        }
    }

    /// Kills a run, and waits for its supervisor.
    pub fn abandon(&self, run: Run) {
        let _ = kill(run.supervisor, interrupts::ORPHANED);
        while waitpid(run.supervisor, None) == Err(Errno::EINTR) {}
    }
}

//! How the driver starts a process of a measurement and talks to it.

use std::process::{Command, Stdio};
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use serde_json::Value;
use shoal_bench::child::ChildProcess;

use crate::error::{io, Error, Result};
use crate::job::Job;
use crate::role::Role;

/// How long to wait for an answer.
const PATIENCE: Duration = Duration::from_secs(90);

/// How long processes get to end by themselves, after they have reported.
const ENDING: Duration = Duration::from_secs(5);

/// A process of a measurement.
pub struct Process {
    role: &'static str,
    /// The job, if the process has one of the [`Role`]s.
    job: Option<Job>,
    child: ChildProcess,
    lines: Receiver<String>,
}

impl Process {
    /// Starts a process in a role.
    pub fn start(role: Role, job: &Job) -> Result<Process> {
        let program = std::env::current_exe().map_err(io("find this program"))?;
        let text = serde_json::to_string(job).map_err(|e| Error::Other(e.to_string()))?;
        let mut command = Command::new(program);
        job.setup.configure(command.arg("role").arg(role.name()).arg(text));
        Ok(Process { job: Some(job.clone()), ..Process::spawn(role.name(), &mut command)? })
    }

    /// Starts any program that answers in lines of JSON.
    pub fn spawn(role: &'static str, command: &mut Command) -> Result<Process> {
        let started = ChildProcess::start(command.stdout(Stdio::piped()));
        let mut child = started.map_err(io(format!("start {}", command.get_program().to_string_lossy())))?;
        let lines = child.lines().ok_or_else(|| Error::Other("a process without output".into()))?;
        Ok(Process { role, job: None, child, lines })
    }

    /// Starts several processes with the same role at once, and waits until all are ready. Each gets a number.
    pub fn start_many(role: Role, job: &Job, count: usize) -> Result<Vec<Process>> {
        let start = |index| Process::start(role, &Job { index, ..job.clone() });
        let mut processes = (0..count).map(start).collect::<Result<Vec<_>>>()?;
        for process in &mut processes {
            process.ready()?;
        }
        Ok(processes)
    }

    /// The PID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Whether the process has ended.
    pub fn has_ended(&mut self) -> bool {
        self.child.has_ended()
    }

    /// Waits for the next answer.
    pub fn answer(&mut self) -> Result<Value> {
        self.answer_within(PATIENCE)
    }

    /// Waits for the next answer for a limited time. Ignores lines that are not JSON, which the middleware may have
    /// logged.
    pub fn answer_within(&mut self, patience: Duration) -> Result<Value> {
        loop {
            let line = self.lines.recv_timeout(patience).map_err(|_| {
                let name = self.role;
                Error::Other(format!(
                    "a process in the role {name} has ended, or has not answered for {} s",
                    patience.as_secs()
                ))
            })?;
            if let Ok(value) = serde_json::from_str(&line) {
                return Ok(value);
            }
        }
    }

    /// Waits until the process is ready, and checks that its configuration has taken effect.
    pub fn ready(&mut self) -> Result<()> {
        self.answer()?;
        if let Some(job) = &self.job {
            job.setup.verify(self.id(), job.domain)?;
        }
        Ok(())
    }

    /// Tells the process to begin. The second call tells it to stop.
    pub fn tell(&mut self) -> Result<()> {
        self.child.tell("").map_err(io("tell a process"))
    }

    /// Tells the process to stop, and returns its result.
    pub fn stop(mut self) -> Result<Value> {
        self.tell()?;
        let result = self.answer()?;
        self.end()?;
        Ok(result)
    }

    /// Lets the processes end at the same time, and kills those that hang.
    pub fn end_all(mut processes: Vec<Process>) {
        for process in &mut processes {
            process.child.dismiss();
        }
        let end = Instant::now() + ENDING;
        for process in &mut processes {
            process.child.wait_until(end);
        }
    }

    /// Lets the process end, and waits for it.
    pub fn end(mut self) -> Result<()> {
        self.child.dismiss();
        self.child.wait().map_err(io("wait for a process"))
    }
}

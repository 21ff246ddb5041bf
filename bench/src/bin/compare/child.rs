//! How the driver starts a process of a measurement and talks to it.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};
use serde_json::Value;
use shoal_bench_harness::child::{self, ChildProcess};

use crate::job::Job;
use crate::role::Role;

/// How long to wait for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(90);

/// How long processes get to end by themselves, after they have reported.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// A process of a measurement.
pub struct Process {
    role: &'static str,
    /// The job, if the process has one of the [`Role`]s.
    job: Option<Job>,
    child: ChildProcess,
}

impl Process {
    /// Starts a process in a role.
    pub fn start(role: Role, job: &Job) -> Result<Process> {
        let program = std::env::current_exe().context("find this program")?;
        let text = serde_json::to_string(job)?;
        let mut command = Command::new(program);
        job.setup.configure(command.arg("role").arg(role.name()).arg(text));
        Ok(Process { job: Some(job.clone()), ..Process::spawn(role.name(), &mut command)? })
    }

    /// Starts any program that answers in lines of JSON.
    pub fn spawn(role: &'static str, command: &mut Command) -> Result<Process> {
        let started = ChildProcess::start(command.stdout(Stdio::piped()));
        let mut child = started.with_context(|| format!("start {}", command.get_program().to_string_lossy()))?;
        child.read_output();
        Ok(Process { role, job: None, child })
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

    /// Runs one process in a role from its start to its end, and returns its result.
    pub fn run(role: Role, job: &Job) -> Result<Value> {
        let mut process = Process::start(role, job)?;
        process.ready()?;
        process.advance()?;
        let result = process.answer()?;
        process.end()?;
        Ok(result)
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
        self.answer_within(ANSWER_TIMEOUT)
    }

    /// Waits for the next answer for a limited time.
    pub fn answer_within(&mut self, timeout: Duration) -> Result<Value> {
        let (name, seconds) = (self.role, timeout.as_secs());
        let answer = self.child.receive(|| timeout);
        answer.with_context(|| format!("a process in the role {name} has ended, or has not answered for {seconds} s"))
    }

    /// Waits until the process is ready, and checks that its configuration has taken effect.
    pub fn ready(&mut self) -> Result<()> {
        self.answer()?;
        if let Some(job) = &self.job {
            job.setup.verify(self.id(), job.domain)?;
        }
        Ok(())
    }

    /// The first call lets the process begin, and the second call stops it.
    pub fn advance(&mut self) -> Result<()> {
        self.child.send("").context("tell a process")
    }

    /// Stops the process, and returns its result.
    pub fn stop(mut self) -> Result<Value> {
        self.advance()?;
        let result = self.answer()?;
        self.end()?;
        Ok(result)
    }

    /// Lets the processes end at the same time, and kills those that hang.
    pub fn end_all(processes: Vec<Process>) {
        child::end_all(processes.into_iter().map(|process| process.child).collect(), EXIT_TIMEOUT);
    }

    /// Lets the process end, and waits for it.
    pub fn end(mut self) -> Result<()> {
        self.child.close_input();
        self.child.wait().context("wait for a process")
    }
}

//! Starts and ends the processes that produce load, sends them commands and reads their answers.

use super::options::{Client, Trial};
use anyhow::{Context as _, Result};
use clap::ValueEnum;
use shoal_bench_harness::child::{self, ChildProcess, lines};
use std::fs::File;
use std::os::fd::OwnedFd;
use std::process::Command;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

/// The program for [`Client::Rclpy`].
const RCLPY_NODE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/rclpy/load_node.py");

pub struct Fleet<'t> {
    trial: &'t Trial<'t>,
    /// The nodes by their numbers; `None` for a node that has ended.
    nodes: Vec<Option<ChildProcess>>,
    /// The answers of all nodes. Each line begins with the number of its node.
    answers: Receiver<String>,
    /// The writing end of the pipe for answers. Nodes that start later need it, too.
    pipe: OwnedFd,
    /// The log to which the nodes write errors.
    log: File,
}

impl<'t> Fleet<'t> {
    /// Starts all nodes at once.
    pub fn start(trial: &'t Trial<'t>) -> Result<Fleet<'t>> {
        let (read, pipe) = nix::unistd::pipe().context("a pipe")?;
        let path = trial.log();
        let log = File::create(&path).context(path.display().to_string())?;
        let mut fleet = Fleet { trial, nodes: Vec::new(), answers: lines(File::from(read)), pipe, log };
        for index in 0..trial.nodes {
            let node = fleet.spawn(index)?;
            fleet.nodes.push(Some(node));
        }
        Ok(fleet)
    }

    fn spawn(&self, index: usize) -> Result<ChildProcess> {
        let Trial { options, events, .. } = self.trial;
        let mut command = self.program()?;
        self.trial.setup.configure(&mut command);
        command.args(["--domain", &options.domain.to_string(), "--index", &index.to_string()]);
        command.args(["--nodes", &self.trial.nodes.to_string(), "--events", &events.to_string()]);
        let workload = options.workload.to_possible_value().map(|w| w.get_name().to_owned());
        command.args(["--workload", &workload.unwrap_or_default()]);
        command.arg("--latencies").arg(self.trial.latencies(index));
        if self.trial.is_baseline() {
            command.arg("--floor");
        }
        let pipe = self.pipe.try_clone().context("a pipe")?;
        let log = self.log.try_clone().context("the log")?;
        let started = ChildProcess::start(command.stdout(pipe).stderr(log));
        started.with_context(|| command.get_program().to_string_lossy().into_owned())
    }

    /// The command that starts a node, without the arguments that differ between nodes.
    fn program(&self) -> Result<Command> {
        let Trial { options, setup, client, .. } = self.trial;
        let library = &setup.library;
        Ok(match client {
            Client::Native => {
                let program = std::env::current_exe().context("this program's path")?.with_file_name("load_node");
                let mut command = Command::new(program);
                command.arg("--rmw").arg(library);
                command
            }
            Client::Rclpy => {
                let mut command = Command::new(&options.python);
                // The preloaded RMW takes precedence over the one that the prefix would choose.
                command.arg(RCLPY_NODE).env("LD_PRELOAD", library).env_remove("RMW_IMPLEMENTATION");
                command
            }
        })
    }

    /// The PIDs of the nodes that have not ended.
    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().flatten().map(ChildProcess::id).collect()
    }

    /// Sends a command to every node.
    pub fn broadcast(&mut self, command: &str) {
        for node in self.nodes.iter_mut().flatten() {
            // This fails if the node has died. The missing answer will show it.
            let _ = node.send(command);
        }
    }

    /// Waits for `n` answers that begin with `word`, or until the time is over. Returns the answers with the nodes'
    /// numbers.
    pub fn receive(&self, n: usize, word: &str, end: Instant) -> Vec<(usize, String)> {
        let mut received = Vec::new();
        while received.len() < n {
            let left = end.saturating_duration_since(Instant::now());
            let Ok(line) = self.answers.recv_timeout(left) else { break };
            let answer = line.split_once(' ').and_then(|(index, words)| Some((index.parse().ok()?, words.to_owned())));
            received.extend(answer.filter(|(_, words): &(usize, String)| words.starts_with(word)));
        }
        received
    }

    /// Ends or kills a node, starts it again, and waits until it is up.
    pub fn replace(&mut self, index: usize, kill: bool, end: Instant) -> Result<bool> {
        if let Some(mut node) = self.nodes.get_mut(index).and_then(Option::take) {
            if kill {
                node.kill();
            }
            node.close_input();
            node.wait_until(Instant::now() + Duration::from_secs(10));
        }
        let node = self.spawn(index)?;
        if let Some(place) = self.nodes.get_mut(index) {
            *place = Some(node);
        }
        Ok(!self.receive(1, "up", end).is_empty())
    }
}

impl Drop for Fleet<'_> {
    fn drop(&mut self) {
        child::end_all(self.nodes.drain(..).flatten().collect(), Duration::from_secs(30));
    }
}

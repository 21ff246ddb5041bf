//! One run: a number of nodes on one RMW.

use super::options::{Client, Options, BASELINE};
use crate::peer::Setup;
use std::path::PathBuf;

#[derive(Clone)]
pub struct Trial<'a> {
    pub options: &'a Options,
    pub setup: Setup,
    /// The PID of the setup's daemon, while the trial runs.
    pub daemon: Option<u32>,
    pub name: String,
    pub client: Client,
    pub nodes: usize,
    /// How many parameter events each node publishes at its start.
    pub events: u32,
}

impl Trial<'_> {
    pub fn is_baseline(&self) -> bool {
        self.name == BASELINE
    }

    /// The file to which a node writes its latencies.
    pub fn latencies(&self, index: usize) -> PathBuf {
        self.options.out.join(format!("latencies.{index}"))
    }

    /// The file for the nodes' standard error.
    pub fn log(&self) -> PathBuf {
        let client = format!("{:?}", self.client).to_lowercase();
        self.options.out.join(format!("{}-{client}-{}.log", self.name, self.nodes))
    }
}

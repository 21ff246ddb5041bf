//! Tests nodes in containers that share one `/dev/shm`. This program runs in the containers, and also starts, pauses
//! and kills them.
//!
//! `cargo xtask containers` runs 138 nodes in the ten containers of `compose.yaml`. They share a `/dev/shm` of 64 MB,
//! Docker's default size, but have separate PID, IPC and network namespaces. One container has a read-only file system,
//! two do not run as root, two are in another domain, and one fills `/dev/shm`. The publishers of the largest messages
//! wait for slow readers, so that a busy machine does not fill `/dev/shm` by accident.
//!
//! `judge` has the rules for what each node has to receive. At the end no node may see a node that has exited, and the
//! shared memory has to be empty.
//!
//! `second-host.yaml` adds two containers that are neither paused nor killed, each with a Zenoh bridge and one node.
//! `gateway` shares `/dev/shm` with the ten containers, and `remote` has its own. The node in `remote` has to see the
//! main domain's publishing nodes, and receive their latched messages and one topic from each of their containers. At
//! the end the shared memory of `remote` has to be empty too.
#![forbid(unsafe_code)]

mod containers;
mod crew;
mod engine;
mod judge;
mod node;
mod note;
mod problem;
mod second_host;
mod storm;
mod text;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "containers", about = "Test nodes in containers that share one /dev/shm")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run as the first process of a container, and start its nodes
    Crew(crew::Options),
    /// Run one node
    Node(node::Options),
    /// Start all containers, pause, kill and restart them, and check what the nodes received
    Storm(storm::Options),
}

fn main() {
    let result = match Cli::parse().command {
        Command::Crew(options) => crew::run(&options).map(|()| 0),
        Command::Node(options) => node::run(&options).map(|()| 0),
        Command::Storm(options) => storm::run(&options),
    };
    std::process::exit(result.unwrap_or_else(|e| e.report()));
}

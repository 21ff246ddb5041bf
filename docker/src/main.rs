//! Tests nodes in containers that share one `/dev/shm`. This program runs in the containers, and also starts, pauses
//! and kills them.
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

//! Starts the processes of a measurement.

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use shoal_bench_native::{exit_code, start};
use shoal_rmw::{Node, Publisher, Qos, Result};
use shoal_tests::own::ended;
use shoal_tests::payload::bytes_type;
use shoal_tests::process::signal;
use std::sync::Arc;

pub const TOPIC: &str = "/t";

pub fn profile() -> Qos {
    Qos { depth: 10_000, ..Qos::default() }
}

/// Creates a publisher and waits until it has a subscription.
pub fn publisher(node: &Arc<Node>, readers: usize) -> Result<Arc<Publisher>> {
    let publisher = Publisher::new(node, TOPIC, bytes_type(), profile())?;
    while publisher.matched_subscriptions()? < readers {
        std::thread::yield_now();
    }
    Ok(publisher)
}

/// A child process. It is killed on drop, unless it has ended.
pub struct Child(Option<Pid>);

impl Child {
    pub fn start(body: impl FnOnce() -> Result<()>) -> Child {
        Child(Some(start(|| ended(body().map(|()| true), "a process of the measurement"))))
    }

    pub fn pid(&self) -> Pid {
        self.0.expect("it has not ended")
    }

    /// Waits for the child to exit, and returns whether it succeeded.
    pub fn end(mut self) -> bool {
        self.0.take().is_some_and(|pid| exit_code(pid) == Some(0))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if let Some(pid) = self.0 {
            signal(pid, Signal::SIGKILL);
            exit_code(pid);
        }
    }
}

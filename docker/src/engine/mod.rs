//! Runs containers with Docker, or directly with the namespaces that Docker uses.

mod docker;
mod namespaces;

pub use docker::Docker;
pub use namespaces::{Namespaces, apart, own_network};

use crate::problem::Result;

/// The actions on containers. Each returns when the action is complete.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Verb {
    Start,
    /// Kills all processes with SIGKILL, even in a paused container.
    Kill,
    Pause,
    Resume,
    /// Sends SIGTERM to the first process and waits for its end.
    Stop,
}

pub trait Engine {
    /// Applies an action to all of these containers.
    fn act(&mut self, verb: Verb, names: &[&str]) -> Result<()>;

    /// Everything that the container's processes have written to standard output since its first start.
    fn written(&self, name: &str) -> Result<String>;

    /// The last line that the container's processes have written.
    fn last_line(&self, name: &str) -> Result<String>;
}

//! The registry as its users see it, in one process and in several.

mod common;
#[cfg(feature = "crash-steps")]
mod crash_steps;
mod history;
mod hostile;
mod interest;
mod lifecycle;
mod lingering;
mod model;
mod processes;
mod profiles;
mod removals;
mod roles;
mod timing;

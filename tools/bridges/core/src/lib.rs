//! The parts of a bridge that do not depend on its network protocol.
//!
//! A bridge connects a *domain* in shared memory with a *network*. It shows the nodes and endpoints of each side on the
//! other side. The object that represents a remote node or endpoint in the domain is called a *proxy*.
//!
//! - `names`, `rule`, `rules`, `view`: which nodes and endpoints cross, and under which names
//! - `time`, `transit`, `policy`: rate limits, and the age of messages
//! - `rejections`, `memory`: the quotas of peers
//! - `member`, `inbox`: the bridge's own context and node in the domain, and the events for its loop
//! - `endpoint`, `local`: the proxies of remote endpoints, and reading the messages of local publishers
//! - `files`: what a bridge leaves to its successor
//! - `handover`: how an endpoint moves between a Zenoh bridge and a DDS bridge
//! - `traffic`, `losses`, `status`: what a bridge reports about itself
//! - `options`, `settings`: the command line and the configuration file
//! - `supervisor`, `program`: the two processes of a bridge
#![forbid(unsafe_code)]

pub mod endpoint;
pub mod files;
pub mod handover;
pub mod inbox;
pub mod local;
pub mod losses;
pub mod member;
pub mod memory;
pub mod names;
pub mod options;
pub mod policy;
pub mod program;
pub mod rejections;
pub mod rule;
pub mod rules;
pub mod settings;
pub mod status;
pub mod supervisor;
pub mod time;
pub mod traffic;
pub mod transit;
pub mod view;

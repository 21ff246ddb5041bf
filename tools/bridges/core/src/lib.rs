//! The parts of a bridge that do not depend on its network protocol. The Zenoh bridge and the DDS bridge share them.
//!
//! A bridge connects a domain in shared memory with a network, and makes the nodes and endpoints of each side visible
//! on the other side. In the domain, a proxy represents each remote node or endpoint.
//!
//! A proxy is marked as remote, and two remote endpoints never match. So a bridge sends no message back to the network,
//! and a ring of bridges causes no loops. A *site* is a domain on one computer.
//!
//! Start at [`program`], which is the `main` function of a bridge. [`local`] has the proxies, and reads the messages of
//! local publishers. [`view`] applies the user's rules, and [`status`] is what a bridge reports about itself.
#![deny(unsafe_code)]

mod automatic;
pub mod endpoint;
pub mod files;
pub mod handover;
pub mod inbox;
pub mod json;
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

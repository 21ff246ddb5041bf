//! The causes for which messages do not arrive. Each file checks one family of causes, and returns findings that
//! describe the problem and its fix.
//!
//! Start at `survey`, which runs the checks for one topic or service, and for a whole domain. Most checks take a
//! `topic::Topic`, which has the endpoints of one name.

pub mod absent;
pub mod action;
pub mod bridge;
pub mod busy;
pub mod calls;
pub mod clock;
pub mod delivery;
pub mod duplicates;
pub mod ended;
pub mod isolation;
pub mod logging;
pub mod mismatch;
pub mod network;
pub mod node_state;
pub mod quiet;
pub mod removed;
pub mod replay;
pub mod similar_names;
pub mod survey;
pub mod tf;
pub mod topic;
pub mod upstream;
pub mod version;

use super::finding::Cause;

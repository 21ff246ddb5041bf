//! The ROS graph in shared memory: which nodes and endpoints exist, which processes are alive, and which endpoints
//! match.
//!
//! Each domain has one registry file, which every context maps. It contains a table of contexts and a dense directory
//! of slots, one for each node and endpoint. Each slot has a hot cell (what peers touch for every sample) and a detail
//! (what graph queries show). A context claims a slot by compare-and-swap, and is then the only one that writes it.
//! Generation counters show publishers and readers when they have to search for peers again. The kernel releases a
//! context's lock when its process dies. Another context that notices this takes the lock and cleans up.
//!
//! Start at [`Registry`] in `registry.rs`, and at `membership/lifecycle.rs`, where a context joins and leaves.
//! `parts.rs` lists what a member can do, and `layout` describes the file. Folders may use each other, but no files
//! import each other in a circle.

mod cleanup;
mod diagnostics;
mod error;
mod extensions;
mod graph;
mod layout;
mod liveness;
mod matching;
mod membership;
mod memory;
mod parts;
mod process;
mod registry;
mod removed_files;
mod wakeup;

pub use diagnostics::distribution::set_distribution;
pub use diagnostics::entity_stats::{Departed, EntityStats};
pub use diagnostics::loss_cause::{LossCause, LossCauses};
pub use diagnostics::observer::{ContextLife, ContextView, ObserveError, Observer, has_survivors};
pub use diagnostics::reader_stats::{AgeSum, Skips, TakeCounts};
pub use error::{ClaimError, JoinError};
pub use extensions::{COUNTER_COUNT, Consumers, Counters, PlayerLock, RunView, Turns};
pub use graph::end_state::{Days, Ending, Endings, EntityState};
pub use graph::entity::{Kind, Registration, SlotId, gid};
pub use graph::identity::{Gid, TypeHash};
pub use graph::lookup::{Found, Graph};
pub use graph::own_slot::OwnSlot;
pub use graph::slots::Slots;
pub use graph::snapshot::{Detail, Usage};
pub use layout::{
    Dropped, End, Gone, HotCell, KnownCell, KnownSlot, Position, ProxyLosses, ReaderState, Release, SlotState,
    SlotWords, WriterState,
};
pub use matching::hash::{TopicHash, match_key};
pub use matching::hot_qos::{ArrayUse, FLAG_PASSIVE, FLAG_REMOTE, FLAG_UNKNOWN_HISTORY, HotQos, Interest};
pub use matching::qos;
pub use matching::qos::{
    Durability, History, KEEP_ALL_DEPTH, Liveliness, PolicyKind, Qos, Reliability, SERVICE_DEPTH, is_lossless, kept,
    qos_compatible,
};
pub use matching::scope::{Reach, Scope};
pub use membership::domain_files::{AbandonedDomain, JoinOptions};
pub use memory::closed_writers::Lingering;
pub use memory::followers::{FOLLOWERS, Followers, NEWCOMERS, follower_slot};
pub use memory::hazards::HazardScan;
pub use memory::retention::{Rank, ReaderFacts, Retention, SampleKind, WriterFacts, retention};
pub use memory::shortage::{Shortage, Unread};
pub use process::Process;
pub use registry::Registry;
pub use removed_files::detection::FileCheck;
pub use wakeup::announce::{Announcer, GraphChanges};
pub use wakeup::invitations::{Invitation, Invitations};
pub use wakeup::waker::Waker;

//! The ROS graph in shared memory: which nodes and endpoints exist, which processes are alive, and which endpoints
//! match.
//!
//! Each domain has one registry file, which every context maps. It contains a table of contexts and a dense directory
//! of slots, one for each node and endpoint. Each slot has a hot cell (what peers touch for every sample) and a detail
//! (what graph queries show). A context claims a slot by compare-and-swap, and is then the only one that writes it.
//! Generation counters tell publishers and readers when to search for peers again. The kernel releases a context's lock
//! when its process dies. Another context that notices this takes the lock and cleans up.
//!
//! Each folder is one concept, and lists its files in order of dependency. Folders may use each other, but no files
//! import each other in a circle.
//!
//! | module | what it holds |
//! |---|---|
//! | `layout` | the registry file: where everything is, and checked access to it |
//! | `graph` | nodes and endpoints: their identities, and reading and writing their slots |
//! | `matching` | QoS profiles, hashes of names, and the search for an endpoint's peers |
//! | `wakeup` | notifying other contexts of samples and of changes in the graph |
//! | `registry` | [`Registry`]: a context's membership, on which all that a member does builds |
//! | `membership` | joining and leaving a domain |
//! | `liveness` | which processes are alive |
//! | `cleanup` | cleaning up after processes that have left or died |
//! | `memory` | which samples are kept, and what gives way when shared memory is short |
//! | `removed_files` | keeping a domain together when its files are removed |
//! | `diagnostics` | observers, and the statistics that they read |
//! | `extensions` | shared counters, lock-step runs and work queues |
//! | `error` | why joining or claiming failed |
//! | `parts` | how a user of a [`Registry`] gets the types of these modules |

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
mod registry;
mod removed_files;
mod wakeup;

pub use diagnostics::entity_stats::{Departed, EntityStats};
pub use diagnostics::loss_cause::{LossCause, LossCauses};
pub use diagnostics::observer::{has_survivors, layout_version, ContextLife, ContextView, ObserveError, Observer};
pub use diagnostics::reader_stats::{AgeSum, Intake, Skips};
pub use diagnostics::version::{set_distribution, Version};
pub use error::{ClaimError, JoinError};
pub use extensions::{Consumers, Counters, PlayerLock, RunView, Turns, COUNTER_COUNT};
pub use graph::end_state::{Days, Ending, Endings, EntityState};
pub use graph::entity::{gid, Kind, Registration, SlotId};
pub use graph::identity::{Gid, TypeHash};
pub use graph::lookup::{Found, Graph};
pub use graph::own_slot::OwnSlot;
pub use graph::slots::Slots;
pub use graph::snapshot::{Detail, Usage};
pub use layout::{Dropped, Gone, HotCell, KnownCell, KnownSlot, Notice, Record, SlotState, SlotWords};
pub use liveness::Process;
pub use matching::hash::{match_key, TopicHash};
pub use matching::hot_qos::{ArrayUse, HotQos, Interest, FLAG_PASSIVE, FLAG_REMOTE};
pub use matching::qos;
pub use matching::qos::{
    qos_compatible, Durability, History, Liveliness, PolicyKind, Qos, Reliability, KEEP_ALL_DEPTH, SERVICE_DEPTH,
};
pub use membership::capability::{Capabilities, Capability};
pub use membership::domain_files::{Deserted, JoinOptions};
pub use memory::closed_writers::Lingering;
pub use memory::followers::{follower_slot, Followers, FOLLOWERS, NEWCOMERS};
pub use memory::hazards::HazardScan;
pub use memory::retention::{retention, Carries, Rank, ReaderFacts, Retention, WriterFacts};
pub use memory::shortage::{Shortage, Unread};
pub use registry::Registry;
pub use removed_files::detection::FileCheck;
pub use wakeup::announce::{Announcer, GraphChanges};
pub use wakeup::invitations::{Invitation, Invitations};
pub use wakeup::waker::Waker;

//! What only the tools need of the core. The plugin's C API uses none of these names.
//!
//! A tool joins a domain as a node does, with the types at the root of this crate. This module adds four things:
//!
//! | to | use |
//! |---|---|
//! | observe | [`DomainLocation`] finds a domain, [`Peers`] maps the memory of its contexts, and [`read_note`] reads their notes. [`is_lossless`] and the other rules give the answers that the nodes get |
//! | tap | [`Subscription::of_tap`](crate::Subscription::of_tap) reads publishers from their first message; [`JournalFile`] reads from disk |
//! | represent the endpoints of another computer | a [`Relay`] reads and acknowledges for a subscription; [`AsProxy`] publishes for a publisher |
//! | take part in a lock-step run | [`StepState`], [`SlowWait`] |
//!
//! The crate `shoal-client` builds the recorder's taps, the lock-step player and the observers on these.

// Observing
pub use crate::domain::matching::{
    TypeUser, advice_on_changed_type, changed_fields, ignores_own_context, is_lossless, kept, remote_identity,
};
pub use crate::domain::memory::peer_mappings::{AllViews, PeerMemory, Peers};
pub use crate::domain::neighbours;
pub use crate::domain::notes::read_note;
pub use crate::domain::place::{DomainLocation, DomainName, domain_id};
pub use crate::values::clock::wall_at;
pub use crate::values::config::file::{configured_journals, configured_qos};
pub use crate::values::config::qos::QosOverride;
pub use crate::values::config::text::{full_name as toml_name, read_text, toml_error};

// Tapping
pub use crate::domain::extensions::keys::{MAX_KEYS, installed_keys};
pub use crate::journal::stored::{JournalFile, JournalMessage, JournalTopic};
pub use crate::reading::data_reader::extensions::Origin;
pub use crate::reading::data_reader::setup::TapScope;
pub use crate::values::options::Start;

// Representing remote endpoints
pub use crate::domain::automatic_bridge;
pub use crate::domain::extensions::work_queue::open as open_work_queue;
pub use crate::entities::extensions::relay::{AsProxy, Relay};
pub use crate::reading::data_reader::relay::{LostHistory, Peeked, PublisherProgress, Replaced};
pub use crate::values::messages::Relayed;
pub use crate::values::options::Demand;

// Lock-step runs
pub use crate::domain::lock_step::gate::StepState;
pub use crate::domain::wakeup::adaptive_spin::SlowWait;

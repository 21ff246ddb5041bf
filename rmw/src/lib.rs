//! ROS 2 middleware semantics over shared memory: contexts, nodes, topics, services, waits and the graph.
//!
//! Plain Rust without ROS headers: the `ffi` crate translates the C API into calls of this crate.
//!
//! The crate has seven layers, one folder each, from the lowest to the highest. A file imports from its own layer and
//! from lower ones, and no files import each other in a circle.
//! 1. `values`: errors, clocks, messages, bounds, the configuration file.
//! 2. `journal`: files with the messages of a publisher.
//! 3. `domain`: the context, its view of other contexts' memory and of the graph, and how threads are woken.
//! 4. `writing`: the data writer, its matched readers, back-pressure, responses.
//! 5. `reading`: the data reader, and the reader of responses.
//! 6. `entities`: what ROS names, such as publishers, subscriptions, services, guard conditions and events; and the
//!    extensions of these.
//! 7. `waiting`: the wait, and the notifier that calls callbacks.
//!
//! The root exports what the plugin needs, and [`tools`] what only the tools need.
#![forbid(unsafe_code)]

mod domain;
mod entities;
mod journal;
mod reading;
pub mod tools;
mod values;
mod waiting;
mod writing;

pub use domain::callbacks::interface::Callback;
pub use domain::context::{Context, ContextOptions};
pub use domain::graph;
pub use domain::matching::{FindType, describe_process};
#[doc(hidden)]
pub use domain::wakeup::adaptive_spin::sleep_at_once;
pub use entities::client::Client;
pub use entities::endpoint::TOPIC_NAME_MAX;
pub use entities::events::Event;
pub use entities::events::status::{EventKind, LivelinessStatus, MatchedStatus, Status, Totals};
pub use entities::extensions::attachments::read_endpoint_note;
pub use entities::extensions::stream::Stream;
pub use entities::extensions::stream_reader::StreamReader;
pub use entities::extensions::stream_writer::StreamWriter;
pub use entities::extensions::subscription_bounds::SubscriptionBounds;
pub use entities::extensions::work_queue::WorkQueue;
pub use entities::guard_condition::GuardCondition;
pub use entities::node::{FailureReport, Node};
pub use entities::publisher::Publisher;
pub use entities::service::Service;
pub use entities::subscription::{ReservedGid, Subscription, SubscriptionOptions};
pub use reading::data_reader::bounds::SourceLag;
pub use reading::data_reader::fate::Fates;
pub use reading::data_reader::streams::StreamEvent;
pub use reading::data_reader::work::WorkItem;
pub use reading::loan::{Copier, Held, Holder};
pub use shoal_message::{CDR_LITTLE_ENDIAN, Encapsulation, Incoming, Key, KeyFields, cdr, filter};
pub use shoal_registry::{
    ArrayUse, Detail, Durability, Ending, Gid, History, KEEP_ALL_DEPTH, Kind, Liveliness, LossCause, PolicyKind, Qos,
    Reach, Reliability, Scope, SlotState, TypeHash, qos_compatible,
};
pub use shoal_shm::background;
pub use shoal_shm::futex::Deadline;
pub use shoal_shm::lock::{ForkSafe, fork_generation};
pub use shoal_shm::procfs;
pub use shoal_shm::ring::Payload;
pub use shoal_shm::segment::Snapshot;
pub use shoal_shm::sync::{Mutex, MutexGuard, SelfDeadlock};
pub use shoal_shm::wait::{ArmError, Interrupt, Outcome, Trigger};
pub use values::action_names;
pub use values::config::{discovery, ignored, network};
pub use values::error::{Error, ErrorKind, Result};
pub use values::machine;
pub use values::messages::{
    Attachment, AttachmentSink, Audience, AudienceMember, MessageInfo, Outgoing, ServiceInfo, SharedBytes, Sink, Stamp,
    TypeInfo, check_loanable,
};
pub use values::options::{JournalOptions, LagBounds, WhenBehind};
pub use values::plugin_label::Label;
pub use waiting::active::Wanted;
pub use waiting::anchor::{Anchor, outdate_caches};
pub use waiting::cache::{CachedWait, WaitCache};
pub use waiting::entries::WaitCounts;
pub use waiting::interrupt_mode::{InterruptMode, is_interrupted};
pub use waiting::wait::{wait, wait_in};
pub use waiting::waitable::Waitable;
pub use writing::data_writer::flow::{Offered, StreamState};
pub use writing::data_writer::progress::ReaderLag;
pub use writing::loan::LoanedBuffer;

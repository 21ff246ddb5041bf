//! The settings of a recording.

use crate::file::writer::Compression;
use crate::topic::selection::{Names, Selection, SelectionError};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

pub(crate) const DEFAULT_NODE_NAME: &str = "shoal_record";

/// The most messages that a publisher keeps for the recorder.
pub(super) const MAX_DEPTH: u32 = 65_536;

/// The default for `buffer`. It equals the limit that a publisher applies by itself to a recorder without a bound.
pub(super) const DEFAULT_BUFFER: u64 = 256 << 20;

/// The settings of a recording.
#[derive(Clone, Debug)]
pub struct RecordOptions {
    /// `ROS_DOMAIN_ID`.
    pub domain_id: usize,
    /// The folder of the bag. It must be new or empty, unless it is that of a black box.
    pub folder: PathBuf,
    /// The topics to record.
    pub topics: Selection,
    /// How the messages are compressed.
    pub compression: Compression,
    /// Begin another file once the open file has this many bytes.
    pub max_size: Option<u64>,
    /// Begin another file after this time.
    pub max_duration: Option<Duration>,
    /// Remove the oldest file when the bag has more files than this.
    pub max_files: Option<usize>,
    /// A message is written at most this long after it was taken, which bounds what a killed recorder loses.
    pub flush_interval: Duration,
    /// Stop when the disk has fewer free bytes than this.
    pub min_free: u64,
    /// Bytes of shared memory that each publisher may keep for the recorder while the disk is slow.
    pub buffer: u64,
    /// Begin paused.
    pub paused: bool,
    /// Keep the newest messages in memory, and write them only when a snapshot is requested.
    pub snapshots: Option<Snapshots>,
    /// Keep only the last seconds, in a bag that is complete at every moment. A snapshot saves that bag.
    pub black_box: Option<BlackBoxOptions>,
    /// The user has set the size of the snapshots or of the black box. What exceeds that size then counts as no loss.
    pub is_size_chosen: bool,
    /// No node counts or matches the recorder's subscriptions, and no bridge carries a topic for them.
    pub is_passive: bool,
    /// The full names of the topics to which [`is_passive`](Self::is_passive) does not apply.
    pub active_topics: BTreeSet<String>,
    /// Take log times from `/clock`. Nothing is written before the first `/clock` message.
    pub uses_sim_time: bool,
    /// Stop when a lock-step run that the recorder takes part in has ended.
    pub ends_with_lock_step: bool,
    /// Record only the topics that have a publisher at the start.
    pub is_fixed: bool,
    /// Record a topic only once it has a subscription.
    pub ignores_leaves: bool,
    /// A YAML file with QoS overrides for topics, as `ros2 bag record` reads it.
    pub profiles: Option<PathBuf>,
    /// Names and values for `custom_data` in `metadata.yaml`.
    pub custom_data: BTreeMap<String, String>,
    /// The name of the recorder's node.
    pub node_name: String,
    /// Offer rosbag2's control services as `/NAME/pause` and so on, and its split events.
    pub services: Option<String>,
}

/// The limits of the snapshot buffer.
#[derive(Clone, Copy, Debug)]
pub struct Snapshots {
    /// Keep the messages of this much time.
    pub span: Duration,
    /// Keep at most this many bytes.
    pub bytes: u64,
}

/// The settings of a black box.
#[derive(Clone, Debug)]
pub struct BlackBoxOptions {
    /// Keep at least the messages of this much time.
    pub span: Duration,
    /// The most bytes of one bag.
    pub bytes: u64,
    /// How many saved bags are kept for each kind of incident. `None`: three, and all that were requested.
    pub saved: Option<usize>,
    /// A folder in a tmpfs for the bag that is being written. Then only saved bags are written to the disk.
    pub memory: Option<PathBuf>,
}

impl RecordOptions {
    /// Whether a request for a snapshot has an effect.
    pub fn has_snapshots(&self) -> bool {
        self.snapshots.is_some() || self.black_box.is_some()
    }

    /// Makes a passive recorder subscribe to these topics as an ordinary one does.
    ///
    /// # Errors
    /// A name is invalid.
    pub fn with_active_topics(self, names: &[String]) -> Result<RecordOptions, SelectionError> {
        let names = Names { topics: names.iter().cloned().collect(), ..Names::default() };
        Ok(RecordOptions { active_topics: names.full()?.topics, ..self })
    }

    pub(super) fn is_passive_for(&self, topic: &str) -> bool {
        self.is_passive && !self.active_topics.contains(topic)
    }

    /// The default settings.
    pub fn new(domain_id: usize, folder: PathBuf, topics: Selection) -> RecordOptions {
        RecordOptions {
            domain_id,
            folder,
            topics,
            compression: Compression::None,
            max_size: None,
            max_duration: None,
            max_files: None,
            flush_interval: Duration::from_secs(1),
            min_free: 256 << 20,
            buffer: DEFAULT_BUFFER,
            paused: false,
            snapshots: None,
            black_box: None,
            is_size_chosen: false,
            is_passive: false,
            active_topics: BTreeSet::new(),
            uses_sim_time: false,
            ends_with_lock_step: false,
            is_fixed: false,
            ignores_leaves: false,
            profiles: None,
            custom_data: BTreeMap::new(),
            node_name: DEFAULT_NODE_NAME.into(),
            services: None,
        }
    }
}

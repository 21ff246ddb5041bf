//! The settings of a player.

use crate::record::options::DEFAULT_NODE_NAME;
use crate::topic::full_topic;
use crate::topic::selection::{Selection, SelectionError, full_name};
use shoal_client::StepOptions;
use std::path::PathBuf;
use std::time::Duration;

/// The settings of a player.
#[derive(Clone, Debug)]
pub struct PlayOptions {
    /// `ROS_DOMAIN_ID`.
    pub domain_id: usize,
    /// Folders of bags, files or journals. Their messages are merged by time.
    pub bags: Vec<PathBuf>,
    /// The topics to play.
    pub topics: Selection,
    /// Topics that get another name.
    pub remaps: Vec<Remap>,
    /// A YAML file with other QoS profiles for topics, as `ros2 bag play` reads it.
    pub profiles: Option<PathBuf>,
    /// Publish each topic as the installed version of its type, even if the recorded version has other fields.
    pub uses_installed_types: bool,
    /// The playback rate; 1 is the recorded speed.
    pub rate: f64,
    /// Begin again after the end.
    pub repeats: bool,
    /// Start this far into the bag. Messages that were latched before that time are published first.
    pub start_offset: Option<Duration>,
    /// Play no more than this time of the bag.
    pub duration: Option<Duration>,
    /// Play up to this time, in nanoseconds since 1970. With `duration`, the later end counts.
    pub until: Option<u64>,
    /// Wait this long before playback starts, and before each loop.
    pub delay: Duration,
    /// Publish the time of the bag on `/clock`.
    pub clock: Option<ClockOptions>,
    /// Begin paused.
    pub paused: bool,
    /// How many messages to read ahead.
    pub read_ahead: usize,
    /// At the end, wait this long until all reliable subscriptions have taken every message. Zero: no time limit.
    pub wait_for_acked: Option<Duration>,
    /// Send each message when the nodes have handled the previous one. `rate` and `delay` then have no effect.
    pub lock_step: Option<StepOptions>,
}

impl PlayOptions {
    /// The default settings.
    pub fn new(domain_id: usize, bag: PathBuf, topics: Selection) -> PlayOptions {
        PlayOptions {
            domain_id,
            bags: vec![bag],
            topics,
            remaps: Vec::new(),
            profiles: None,
            uses_installed_types: false,
            rate: 1.0,
            repeats: false,
            start_offset: None,
            duration: None,
            until: None,
            delay: Duration::ZERO,
            clock: None,
            paused: false,
            read_ahead: 1000,
            wait_for_acked: None,
            lock_step: None,
        }
    }

    /// Whether a lock-step run waits only for a recorder, as it does to cut or merge bags.
    pub(super) fn is_for_recorder(&self) -> bool {
        let is_recorder = |node: &String| node.trim_start_matches('/') == DEFAULT_NODE_NAME;
        self.lock_step.as_ref().is_some_and(|run| matches!(&run.wait_for[..], [node] if is_recorder(node)))
    }

    /// The name under which a topic of the bag is played.
    pub(super) fn name_of<'a>(&'a self, topic: &'a str) -> &'a str {
        self.remaps.iter().find(|remap| remap.from == topic).map_or(topic, |remap| &remap.to)
    }
}

/// When the time of the bag is published.
#[derive(Clone, Debug, PartialEq)]
pub enum ClockOptions {
    /// Periodically, at this frequency in Hz.
    Rate(f64),
    /// Before each message.
    BeforeAll,
    /// Before each message of these topics of the bag, by their full names.
    Before(Vec<String>),
}

/// A topic of the bag, and the name that it gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remap {
    pub(crate) from: String,
    pub(crate) to: String,
}

impl Remap {
    /// Reads `/old:=/new`.
    ///
    /// # Errors
    /// The text has no `:=`, or the new name is not a valid topic name.
    pub fn new(text: &str) -> Result<Remap, SelectionError> {
        let Some((from, to)) = text.split_once(":=") else {
            return Err(SelectionError::Remap { text: text.to_owned() });
        };
        Ok(Remap { from: full_topic(from), to: full_name(to)? })
    }
}

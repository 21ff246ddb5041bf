//! Checks a player's options against its bags, and words the resulting errors and warnings.

use super::clock;
use super::error::{PlayError, Result};
use super::options::{ClockOptions, PlayOptions};
use crate::read::bag::Bag;
use crate::read::embedded::Embedded;
use crate::read::gaps;
use crate::read::metadata::{self, Metadata, folder_of};
use crate::read::numbered::is_own;
use crate::read::topics::{Topic, Topics};
use crate::topic::overrides::{self, Override};
use crate::topic::{full_topic, offer};
use shoal_rmw::{Durability, History};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

const MAX_LISTED_TOPICS: usize = 20;

/// The warning for a bag with latched topics, at the first seek or repetition.
pub(super) const HISTORIES_STAY: &str = "a node that joins after a seek or a loop may also get latched messages that \
                                         were played before it; to avoid that, start the player again";

/// The paths of all bags, joined for an error message.
pub(super) fn named(options: &PlayOptions) -> PathBuf {
    options.bags.iter().map(|bag| bag.display().to_string()).collect::<Vec<_>>().join(" + ").into()
}

/// Fails if no topic can be played, or if a topic that the user named is not in the bags.
pub(super) fn has_topics(topics: &Topics, options: &PlayOptions) -> Result<()> {
    let missing = topics.wanted.missing(&topics.seen);
    if missing.is_empty() && !topics.list.is_empty() {
        return Ok(());
    }
    if missing.is_empty()
        && let Some(problem) = topics.problems.first()
    {
        return Err(PlayError::Unreadable { path: named(options), reason: problem.clone() });
    }
    let wanted = if missing.is_empty() { "that was asked for".to_owned() } else { missing.join(", ") };
    let names: BTreeSet<_> = topics.seen.iter().map(|(name, _)| name).collect();
    let mut found: Vec<_> = names.iter().take(MAX_LISTED_TOPICS).map(|name| name.escape_debug().to_string()).collect();
    if names.len() > MAX_LISTED_TOPICS {
        found.push(format!("{} more", names.len() - MAX_LISTED_TOPICS));
    }
    Err(PlayError::NoTopic { wanted, found: found.join(", ") })
}

/// A warning for each name in the options that matches no topic. Call this only once all topics are known.
pub(super) fn without_effect(topics: &Topics, options: &PlayOptions) -> Vec<String> {
    let is_replaced = |topic: &&Topic| options.clock.is_some() && options.name_of(&topic.name) == clock::TOPIC;
    let played: BTreeSet<_> = topics.list.iter().filter(|topic| !is_replaced(topic)).map(|topic| &topic.name).collect();
    let clocked = match &options.clock {
        Some(ClockOptions::Before(topics)) => &topics[..],
        _ => &[],
    };
    let named = (topics.overrides.keys().map(|name| ("the QoS override of", name)))
        .chain(options.remaps.iter().map(|remap| ("remapping", &remap.from)))
        .chain(clocked.iter().map(|name| ("--clock-topics", name)));
    let unused = named.filter(|(_, name)| !played.contains(name));
    let unused =
        unused.map(|(what, name)| format!("{what} {name} has no effect: no topic of that name is played from the bag"));
    let missing = topics.wanted.missing(&topics.seen).into_iter().map(|name| format!("the bag has no topic {name}"));
    let empty = overrides::without_effect(options.profiles.as_deref(), &topics.overrides);
    let mut notes: Vec<_> = missing.chain(unused).chain(empty).collect();
    notes.extend(topics.wanted.without_effect(&topics.seen));
    notes.extend(topics.wanted.overruled(&topics.seen));
    for (position, remap) in options.remaps.iter().enumerate() {
        let (from, to) = (&remap.from, &remap.to);
        if let Some(first) = options.remaps[..position].iter().find(|first| first.from == *from && first.to != *to) {
            notes.push(format!("remapping {from} to {to} has no effect: it is remapped to {} already", first.to));
        }
    }
    for topic in topics.list.iter().filter(|topic| played.contains(&topic.name)) {
        notes.extend(topics.overrides.get(&topic.name).into_iter().flat_map(|wanted| override_warnings(topic, wanted)));
    }
    notes
}

/// The warning for a playback that skips part of a file without its `metadata.yaml`. Older releases stored the QoS of
/// publishers that appeared during the recording only there, so the player may not know that a topic is latched.
pub(super) fn without_metadata(bags: &[Bag]) -> Option<String> {
    let files = bags.iter().filter(|bag| bag.metadata.is_none()).flat_map(|bag| bag.files());
    let mut alone = files.filter(|file| file.is_file() && !file.with_file_name(metadata::NAME).exists());
    let file = alone.find(|file| is_own(file) && !Embedded::of_path(file).is_some_and(|found| found.is_update))?;
    Some(format!(
        "{} has no metadata.yaml, so a topic that became latched during the recording lacks its skipped messages; \
         copy the whole folder of the bag, or play from the start",
        file.display()
    ))
}

/// The warning for a bag whose `metadata.yaml` gives a later start than the log time of its `first` message.
pub(super) fn later_start(bags: &[Bag], options: &PlayOptions, first: u64) -> Option<String> {
    let [bag] = bags else { return None };
    if options.start_offset.is_some() {
        return None;
    }
    let (listed, _) = bag.metadata.as_ref().and_then(Metadata::times)?;
    let offset = Duration::from_nanos(listed.checked_sub(first).filter(|offset| *offset > 0)?).as_secs_f64();
    Some(format!(
        "the bag is played from its first message, although metadata.yaml has a later starting_time; to begin there, \
         as `ros2 bag play` does, give --start-offset {offset}"
    ))
}

/// The warning for a seek in a bag whose log times begin again.
pub(super) const SEEK_ACROSS_EPISODES: &str =
    "the clock was reset while recording, so a seek skips the earlier log times in every episode";

/// A warning for each option that takes a time, for a bag whose log times begin again.
pub(super) fn across_episodes(options: &PlayOptions) -> Vec<String> {
    let mut effects = Vec::new();
    if options.start_offset.is_some() {
        effects.push("--start-offset skips the earlier log times in every episode");
    }
    if options.duration.is_some() || options.until.is_some() {
        effects.push("playback ends at the first message after its end time, and leaves out the episodes after that");
    }
    let note =
        |effect| format!("the clock was reset while recording, so {effect}; to play one episode, name its files");
    effects.into_iter().map(note).collect()
}

/// Warnings about messages of the selected topics that the recorder lost.
pub(super) fn recorded_losses(bags: &[Bag], topics: &Topics) -> Vec<String> {
    // A topic that has lost all its messages has no channel, so it is not in the list, and its type is not known.
    gaps::of_bags(bags, |name| topics.list.iter().any(|topic| topic.name == name) || topics.wanted.has(name, ""))
}

/// The warning for a bag whose `last` log time does not fit into a `/clock` message.
pub(super) fn clock_overflow(options: &PlayOptions, last: u64) -> Option<String> {
    let overflows = options.clock.is_some() && i32::try_from(last / 1_000_000_000).is_err();
    overflows.then(|| "/clock cannot follow the log times after January 2038, because its seconds have 32 bits".into())
}

/// The warning for log times that jump back by `nanoseconds`, in a bag that does not record a reset of the clock.
pub(super) fn step_back(nanoseconds: u64) -> String {
    format!(
        "the log times go back by {:.1} s, so the playback begins another episode there, and sets its clock back. To \
         merge the files of a bag by time instead, name each of them",
        nanoseconds as f64 / 1e9
    )
}

/// The warning for `nanoseconds` without a message, ending `offset` ns into the bag. `None`: the gap has no effect,
/// because a lock-step run skips it, and there is no periodic `/clock`.
pub(super) fn gap(options: &PlayOptions, nanoseconds: u64, offset: u64) -> Option<String> {
    let hours = nanoseconds as f64 / 3600e9;
    let length = if hours < 48.0 { format!("{hours:.1} hours") } else { format!("{:.0} days", hours / 24.0) };
    let effect = match (&options.lock_step, &options.clock) {
        (None, _) => format!("the player waits; --start-offset {} skips the gap", offset / 1_000_000_000),
        (Some(_), Some(ClockOptions::Rate(_))) => "/clock jumps over it, so each timer fires once for all of it".into(),
        (Some(_), _) => return None,
    };
    Some(format!("the played messages have a gap of {length}, and {effect}"))
}

/// A warning for each policy in which the player's publisher differs from what a user expects of the override.
fn override_warnings(topic: &Topic, wanted: &Override) -> Vec<String> {
    let name = &topic.name;
    let depth = topic.offer().depth;
    let mut notes = Vec::new();
    if wanted.qos.history != History::KeepAll && wanted.has_depth && depth != wanted.qos.depth {
        let why = if depth < wanted.qos.depth {
            "which is the largest depth"
        } else {
            "so that late joiners get the static transforms of all nodes"
        };
        notes.push(format!("the QoS override of {name}: depth {} is played as depth {depth}, {why}", wanted.qos.depth));
    }
    let recorded = offer::offer(name, &topic.type_name, &topic.profiles);
    if recorded.durability == Durability::TransientLocal && !wanted.has_durability {
        notes.push(format!(
            "the QoS override of {name} replaces the whole recorded profile, so the topic is no longer latched; add \
             durability: transient_local"
        ));
    }
    notes
}

/// The log times at which playback starts (`None`: at the first message of the bag) and ends.
pub(super) fn span(options: &PlayOptions, (first, last): (u64, u64)) -> Result<(Option<u64>, u64)> {
    let nanoseconds = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let (offset, length) = (options.start_offset.map(nanoseconds), last - first);
    if let Some(offset) = offset.filter(|offset| *offset > length) {
        return Err(PlayError::TooLate { offset: offset as f64 / 1e9, length: length as f64 / 1e9 });
    }
    let start = first + offset.unwrap_or(0);
    let until = options.duration.map(|time| start.saturating_add(nanoseconds(time))).max(options.until);
    match until {
        Some(until) if until < start => {
            Err(PlayError::TooEarly { until: until as f64 / 1e9, start: start as f64 / 1e9 })
        }
        _ => Ok((offset.map(|_| start), until.unwrap_or(u64::MAX))),
    }
}

/// Refuses to play a journal into itself, which would repeat its messages and push out the old ones.
pub(super) fn refuse_own_journals(bags: &[Bag], topics: &Topics, options: &PlayOptions) -> Result<()> {
    let files = bags.iter().flat_map(Bag::files).filter(|file| file.extension().is_some_and(|end| end == "journal"));
    let folders: BTreeSet<_> = files.map(|file| folder_of(file)).collect();
    let folders = folders.iter().filter_map(|folder| folder.canonicalize().ok());
    let own: Vec<_> = folders.filter(|folder| folder.ends_with(options.domain_id.to_string())).collect();
    let configured = if own.is_empty() { Vec::new() } else { shoal_rmw::tools::configured_journals()? };
    for (topic, journal) in configured {
        let is_read =
            journal.folder.canonicalize().is_ok_and(|root| own.iter().any(|folder| folder.starts_with(&root)));
        let topic = full_topic(&topic);
        if is_read && topics.list.iter().any(|played| options.name_of(&played.name) == topic) {
            return Err(PlayError::OwnJournal { topic });
        }
    }
    Ok(())
}

//! One topic on its way to DDS: its relays, and a [`Publication`] for each local publisher that matches them.
//!
//! The main loop sends [`Change`]s through a [`TopicHandle`]. The topic's thread alternates between [`Topic::update`]
//! and [`Topic::send`]. A *writer* is the DDS writer in a publisher's `Mirror`. After a publisher has left, its writer
//! *lingers* until the last messages are delivered. A relay stands for one DDS reader, except for a *prefetch* relay,
//! which fills a writer before a reader has its relay.

use super::lingering::{JournalPosition, LINGER, LingeringWriters};
use super::mirror::{Lookup, Mirror, Mirrors, TopicState};
use super::publication::Publication;
use super::relays::RelayId;
use crate::checkpoint::Checkpoint;
use crate::entity::Guid;
use crate::error::Result;
use crate::payload::Payload;
use crate::writer::WriterFactory;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::outbound::Outbound;
use shoal_bridge_core::losses;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::{Budget, Policy};
use shoal_bridge_core::time::{Time, least};
use shoal_bridge_core::traffic::Counter;
use shoal_rmw::tools::Relay;
use shoal_rmw::{Context, Gid, GuardCondition, Kind, Waitable};
use std::collections::{HashMap, HashSet};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time::Duration;

/// How often a topic checks what does not wake it: acknowledgements, and the main loop's verdict on a publisher.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

const UNKNOWN_NODE: &str =
    "the messages of a publisher that has ended at once stay off DDS, because a rule may deny its unknown node";

/// What is needed to give a writer to a publisher that has left before the bridge saw its node.
pub(super) struct Fallback {
    pub(super) factory: WriterFactory,
    /// A DDS reader, with the name that the topic has on DDS.
    pub(super) reader: Endpoint,
}

/// What the main loop asks of a topic.
pub(super) enum Change {
    /// Adds or replaces a relay. It has no fallback if a rule might deny an unknown node. With a time, the publishers
    /// that no other relay matches start with their messages since that time.
    Add(RelayId, Relay, Option<Box<Fallback>>, Option<Time>),
    Remove(RelayId),
    /// The writer of this publisher belongs to a participant that was replaced.
    Withdraw(Gid),
    /// A participant was replaced. Lingering writers may belong to it, so no publisher that continues a journal may
    /// take one of them over.
    ForgetJournals,
    /// The topic keeps this token until its writers have all messages so far. The main loop sees when it is dropped.
    CatchUp(Arc<()>),
}

/// The main loop's handle of a topic. Dropping it ends the topic.
pub(super) struct TopicHandle {
    readers: HashSet<RelayId>,
    /// `None`: the topic has to end.
    changes: Option<Sender<Change>>,
    wake_up: Arc<GuardCondition>,
}

impl TopicHandle {
    pub(super) fn add(&mut self, id: RelayId, relay: Relay, fallback: Option<Box<Fallback>>, since: Option<Time>) {
        self.readers.insert(id);
        self.send(Change::Add(id, relay, fallback, since));
    }

    /// Returns false if that was the last relay.
    pub(super) fn remove(&mut self, id: RelayId) -> bool {
        self.readers.remove(&id);
        self.send(Change::Remove(id));
        !self.readers.is_empty()
    }

    pub(super) fn wake(&self) {
        self.wake_up.trigger();
    }

    pub(super) fn send(&self, change: Change) {
        if let Some(changes) = &self.changes {
            // This fails only if the topic's thread has panicked, which ends the process.
            let _ = changes.send(change);
        }
        self.wake();
    }
}

impl Drop for TopicHandle {
    fn drop(&mut self) {
        self.changes = None;
        self.wake();
    }
}

pub(super) struct Topic {
    /// The handle was dropped.
    pub(super) has_ended: bool,
    changes: Receiver<Change>,
    wake_up: Arc<GuardCondition>,
    mirrors: Arc<Mirrors>,
    pub(super) outbound: Outbound<RelayId, Publication>,
    fallbacks: HashMap<Guid, Box<Fallback>>,
    state: TopicState,
    /// The publisher that last used up the topic's rate limits. The one after it goes first in the next `send`.
    last_spender: Gid,
    lingering: LingeringWriters,
    /// The publishers that have left and whose messages are all written, and since when. A relay that is added late may
    /// report such a publisher as a new one, which must then be ignored.
    retired: HashMap<Gid, Time>,
    /// See [`Change::CatchUp`].
    catch_up_tokens: Vec<Arc<()>>,
}

impl Topic {
    pub(super) fn new(
        name: &str,
        context: &Arc<Context>,
        mirrors: Arc<Mirrors>,
        policy: Policy,
        counter: Counter,
        checkpoint: Checkpoint,
    ) -> (TopicHandle, Self) {
        let (sender, changes) = channel();
        let wake_up = GuardCondition::new(context);
        let handle = TopicHandle { readers: HashSet::new(), changes: Some(sender), wake_up: wake_up.clone() };
        let topic = Self {
            has_ended: false,
            changes,
            wake_up,
            mirrors,
            outbound: Outbound::default(),
            fallbacks: HashMap::new(),
            state: TopicState {
                topic: name.to_owned(),
                checkpoint,
                budget: Budget::new(policy),
                counter,
                buffer: Payload::default(),
            },
            last_spender: Gid::default(),
            lingering: LingeringWriters::default(),
            retired: HashMap::new(),
            catch_up_tokens: Vec::new(),
        };
        (handle, topic)
    }

    /// The name in the domain.
    pub(super) fn name(&self) -> &str {
        &self.state.topic
    }

    /// When one of these is ready, the topic needs an [`update`](Self::update).
    pub(super) fn waitables(&self) -> impl Iterator<Item = Waitable<'_>> {
        self.outbound.relays.values().map(Waitable::Relay).chain([Waitable::Guard(&self.wake_up)])
    }

    /// Applies the main loop's changes, and reads the progress of the publishers.
    pub(super) fn update(&mut self, now: Time) -> Result<()> {
        self.apply_changes()?;
        let Outbound { relays, publications, .. } = &mut self.outbound;
        publications.retain(|gid, publication| {
            let crosses = !self.retired.contains_key(gid)
                && attach_mirror(now, publication, &self.mirrors, &self.fallbacks, &self.state);
            if !crosses {
                publication.publisher.forget(relays);
            }
            crosses
        });
        // A newly found writer may have been added with a prefetch relay, whose history has to be written first.
        self.apply_changes()?;
        self.outbound.report_losses(now, &self.state.topic, &self.state.counter);
        if self.has_ended {
            self.lingering.give_up(now, &self.state);
        }
        Ok(())
    }

    fn apply_changes(&mut self) -> Result<()> {
        loop {
            match self.changes.try_recv() {
                Ok(Change::Add(id, relay, fallback, since)) => {
                    self.lingering.has_new_reader |= id.guid().is_some() && history(relay.qos()) > 0;
                    if self.outbound.relays.contains_key(&id) {
                        // Only the old relay knows the publishers that have ended before the new one joined.
                        self.poll()?;
                    }
                    self.outbound.insert(id, relay);
                    if let (RelayId::Dds(guid), Some(fallback)) = (id, fallback) {
                        self.fallbacks.insert(guid, fallback);
                    }
                    // Poll after each relay, so that a publisher is read from the point where its oldest relay joined.
                    self.poll()?;
                    if let Some(since) = since {
                        self.go_back(id, since);
                    }
                }
                Ok(Change::Remove(id)) => self.remove_relay(id),
                Ok(Change::ForgetJournals) => self.lingering.forget_journals(),
                Ok(Change::Withdraw(publisher)) => {
                    if let Some(publication) = self.outbound.publications.get_mut(&publisher) {
                        publication.withdraw_writer();
                    }
                }
                Ok(Change::CatchUp(token)) => self.catch_up_tokens.push(token),
                Err(reason) => {
                    self.has_ended = reason == TryRecvError::Disconnected;
                    return self.poll();
                }
            }
        }
    }

    fn poll(&mut self) -> Result<()> {
        self.outbound.poll(|id, relay, publication| publication.add_relay(id, relay))?;
        Ok(())
    }

    /// Starts at `since` with each volatile publisher that matches only this relay, and of which nothing was written.
    fn go_back(&mut self, relay: RelayId, since: Time) {
        for publication in self.outbound.publications.values_mut() {
            if publication.publisher.join_points.keys().eq([&relay]) && !publication.has_written {
                publication.go_back(since);
            }
        }
    }

    fn remove_relay(&mut self, id: RelayId) {
        if let RelayId::Dds(guid) = id {
            self.fallbacks.remove(&guid);
        }
        // These publishers have lost their last relay. Nothing reads them now, so a writer's history would get stale.
        for mut publication in self.outbound.remove(id) {
            publication.record_progress(&self.state.checkpoint);
            let Publication { publisher, mirror, has_written, .. } = publication;
            let is_wanted = matches!(self.mirrors.find(&publisher.progress.gid), Lookup::Mirrored(_));
            let Some(mirror) = mirror else { continue };
            if is_wanted && has_written && history(&publisher.qos) > 0 {
                mirror.clear_history();
            }
        }
    }

    /// Whether [`send`](Self::send) has messages to write.
    pub(super) fn is_behind(&self) -> bool {
        self.outbound.publications.values().any(Publication::is_behind)
    }

    /// Whether a writer lacks messages, even if the topic has not found that writer yet.
    fn lacks_history(&self) -> bool {
        self.outbound.publications.values().any(|publication| {
            let is_mirrored = matches!(self.mirrors.find(&publication.publisher.progress.gid), Lookup::Mirrored(_));
            is_mirrored && publication.cursor.sequence < publication.publisher.progress.head
        })
    }

    /// Sends the new messages of all publishers. Returns the time at which to call this again even without a message.
    pub(super) fn send(&mut self, now: Time) -> Result<Option<Time>> {
        self.retire_publications(now);
        let Outbound { relays, publications, .. } = &mut self.outbound;
        let mut due = None;
        // Round robin by GID, starting after `last_spender`. A change of `spent_until` shows who used up the limits.
        for turn in [(Excluded(self.last_spender), Unbounded), (Unbounded, Included(self.last_spender))] {
            for (gid, publication) in publications.range_mut(turn) {
                publication.continue_journal(now, &mut self.lingering, relays, &self.state.topic);
                let spent = self.state.budget.spent_until(now);
                let next = publication.send(now, relays, &mut self.state)?;
                if self.state.budget.spent_until(now) != spent {
                    self.last_spender = *gid;
                }
                due = least([due, next, publication.mirror.is_none().then(|| now + POLL_INTERVAL)]);
                due = least([due, publication.confirm(now, relays)]);
            }
        }
        self.retire_publications(now);
        self.lingering
            .close_histories(now, || self.outbound.relays.keys().filter_map(RelayId::guid).copied().collect());
        self.lingering.expire(now, &self.state);
        if !self.catch_up_tokens.is_empty() && !self.lacks_history() {
            self.catch_up_tokens.clear();
        }
        Ok(least([due, (!self.lingering.is_empty()).then(|| now + POLL_INTERVAL)]))
    }

    /// Ends the publications whose publishers have left, and whose messages are all written.
    fn retire_publications(&mut self, now: Time) {
        let Outbound { relays, publications, .. } = &mut self.outbound;
        publications.retain(|gid, publication| {
            if !publication.is_complete() {
                return true;
            }
            publication.publisher.forget(relays);
            let sequence = publication.cursor.sequence;
            let Some(mirror) = publication.mirror.take() else { return false };
            if publication.has_written {
                let readers: Vec<Guid> = publication.dds_readers().copied().collect();
                let journal = if readers.is_empty() { None } else { publication.publisher.progress.journal };
                self.lingering.add(now, mirror, &readers, journal.map(|journal| JournalPosition { journal, sequence }));
                self.retired.retain(|_, since| now - *since < LINGER);
                self.retired.insert(*gid, now);
            }
            false
        });
    }

    /// Frees the memory of the last message.
    pub(super) fn shrink(&mut self) {
        self.state.buffer = Payload::default();
    }
}

/// Gives a publication its writer as soon as there is one. Returns false if the publisher does not cross.
fn attach_mirror(
    now: Time,
    publication: &mut Publication,
    mirrors: &Mirrors,
    fallbacks: &HashMap<Guid, Box<Fallback>>,
    state: &TopicState,
) -> bool {
    if publication.mirror.is_some() {
        return true;
    }
    let has_left = publication.publisher.progress.has_left;
    match mirrors.find(&publication.publisher.progress.gid) {
        Lookup::Mirrored(mirror) => publication.mirror = Some(mirror),
        Lookup::Hidden => return false,
        Lookup::Failed => {
            publication.skip_all_but_history(&state.counter);
            return !has_left;
        }
        // The publisher has left before the main loop saw it. Its messages cross through a writer of the bridge's node.
        Lookup::Unknown if has_left && publication.skip_history() => {
            let Some(fallback) = publication.dds_readers().find_map(|reader| fallbacks.get(reader)) else {
                if publication.dds_readers().next().is_some() {
                    losses::warn(now, &state.topic, UNKNOWN_NODE);
                }
                return false;
            };
            let endpoint =
                Endpoint { kind: Kind::Publisher, qos: publication.publisher.qos, ..fallback.reader.clone() };
            match Mirror::new(&fallback.factory, endpoint, &state.budget.policy, now) {
                Ok(mirror) => publication.mirror = Some(mirror),
                Err(reason) => {
                    losses::warn(now, &state.topic, &format!("the last messages of a publisher are lost: {reason}"));
                    return false;
                }
            }
        }
        Lookup::Unknown => {}
    }
    true
}

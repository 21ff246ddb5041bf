//! The thread that sends one topic to DDS.
//!
//! A DDS writer sends in the caller's thread, and a lossless one blocks while a reader is stalled. So each topic that has
//! DDS readers has a thread, and neither a camera nor a stalled reader delays another topic.

use super::mirror::{Lookup, Mirror, Mirrors};
use super::publication::{Publication, TopicLimits};
use crate::entity::{Endpoint, Gid, Guid};
use crate::error::Result;
use crate::fast_dds::DdsNode;
use crate::payload::Payload;
use shoal_bridge_core::memory::history;
use shoal_bridge_core::policy::{Budget, Policy};
use shoal_bridge_core::time::least;
use shoal_bridge_core::traffic::Counter;
use shoal_rmw::{wait, Context, GuardCondition, Kind, Relay, Waitable};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::mpsc::{channel, Receiver, Sender, TryRecvError};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The writer of a publisher that has left stays until its messages are acknowledged, but at most for this long.
const LINGER: Duration = Duration::from_secs(2);

/// How often the thread checks what does not wake it: acknowledgements, and the main loop's verdict on a publisher.
const POLL: Duration = Duration::from_millis(20);

/// The pause after an error.
const AFTER_ERROR: Duration = Duration::from_secs(1);

/// A DDS reader and its stand-in.
pub(super) struct RemoteReader {
    pub(super) relay: Relay,
    /// With the name that the topic has on DDS.
    pub(super) endpoint: Endpoint,
    /// The node for publishers that have left before the bridge saw their nodes. `None`: a rule might deny such a node.
    pub(super) fallback_node: Option<Arc<DdsNode>>,
}

/// Adds a reader, or with `None` removes it.
type Change = (Guid, Option<RemoteReader>);

/// The main loop's handle of the thread. Dropping it ends the thread.
pub(super) struct TopicThread {
    readers: HashSet<Guid>,
    /// `None`: the thread has to end.
    changes: Option<Sender<Change>>,
    wake_up: Arc<GuardCondition>,
    thread: Option<JoinHandle<()>>,
}

impl TopicThread {
    pub(super) fn start(
        context: &Arc<Context>,
        mirrors: Arc<Mirrors>,
        policy: Policy,
        counter: Counter,
    ) -> Result<Self> {
        let ((changes, received), wake_up) = (channel(), GuardCondition::new(context));
        let (readers, publications, lingering, buffer) = Default::default();
        let limits = TopicLimits { budget: Budget::new(policy), counter };
        let topic = Topic { mirrors, limits, readers, publications, lingering, buffer };
        let (context, guard) = (context.clone(), wake_up.clone());
        let thread =
            std::thread::Builder::new().name("topic".into()).spawn(move || topic.run(&context, &guard, &received))?;
        Ok(Self { readers: HashSet::new(), changes: Some(changes), wake_up, thread: Some(thread) })
    }

    pub(super) fn add(&mut self, guid: Guid, reader: RemoteReader) {
        self.readers.insert(guid);
        self.send((guid, Some(reader)));
    }

    /// Returns false if that was the last reader.
    pub(super) fn remove(&mut self, guid: Guid) -> bool {
        self.readers.remove(&guid);
        self.send((guid, None));
        !self.readers.is_empty()
    }

    pub(super) fn wake(&self) {
        self.wake_up.trigger();
    }

    fn send(&self, change: Change) {
        // This fails only if the thread has panicked, which ends the process.
        self.changes.iter().zip([change]).for_each(|(changes, change)| drop(changes.send(change)));
        self.wake();
    }
}

impl Drop for TopicThread {
    fn drop(&mut self) {
        self.changes = None;
        self.wake();
        // A later thread for this topic must find the histories of the writers cleared.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct Topic {
    mirrors: Arc<Mirrors>,
    limits: TopicLimits,
    readers: HashMap<Guid, RemoteReader>,
    publications: BTreeMap<Gid, Publication>,
    /// The writers of publishers that have left, and since when.
    lingering: Vec<(Arc<Mirror>, Instant)>,
    buffer: Payload,
}

impl Topic {
    fn run(mut self, context: &Arc<Context>, wake_up: &GuardCondition, changes: &Receiver<Change>) {
        loop {
            match changes.try_recv() {
                Ok((guid, Some(reader))) => drop(self.readers.insert(guid, reader)),
                Ok((guid, None)) => self.remove_reader(guid),
                Err(TryRecvError::Disconnected) => return,
                Err(TryRecvError::Empty) => {
                    if let Err(reason) = self.forward().and_then(|due| self.sleep(context, wake_up, due)) {
                        let name = self.readers.values().next().map(|reader| &reader.endpoint.name);
                        log::warn!("cannot send {:?} to DDS: {reason}", name.cloned().unwrap_or_default());
                        std::thread::sleep(AFTER_ERROR);
                    }
                }
            }
        }
    }

    fn sleep(&self, context: &Arc<Context>, wake_up: &GuardCondition, due: Option<Instant>) -> Result<()> {
        let relays = self.readers.values().map(|reader| Waitable::Relay(&reader.relay));
        let items: Vec<_> = relays.chain([Waitable::Guard(wake_up)]).collect();
        let timeout = due.map(|due| due.saturating_duration_since(Instant::now()));
        Ok(wait(context, &items, &mut vec![false; items.len()], timeout).map(drop)?)
    }

    fn remove_reader(&mut self, guid: Guid) {
        self.readers.remove(&guid);
        self.publications.retain(|_, publication| {
            publication.readers.remove(&guid);
            let is_outdated =
                publication.readers.is_empty() && publication.has_written && history(&publication.qos) > 0;
            publication.mirror.iter().filter(|_| is_outdated).for_each(|mirror| mirror.clear_history());
            !publication.readers.is_empty()
        });
    }

    /// Sends the new messages of all publishers, and returns when there is more to do without a new message.
    fn forward(&mut self) -> Result<Option<Instant>> {
        for (guid, RemoteReader { relay, .. }) in self.readers.iter_mut().filter(|(_, reader)| reader.relay.has_news())
        {
            for progress in relay.poll()? {
                let new = || Publication::new(progress, relay.qos_of(progress.slot).unwrap_or(*relay.qos()));
                self.publications.entry(progress.gid).or_insert_with(new).update(*guid, relay, progress);
            }
        }
        let (mut due, mut finished) = (None, Vec::new());
        for (gid, publication) in &mut self.publications {
            let Some(reader) = publication.readers.first().and_then(|guid| self.readers.get(guid)) else { continue };
            let may_cross = attach_mirror(publication, &self.mirrors, reader, &self.limits);
            let waits_for_mirror = may_cross && publication.mirror.is_none();
            let next = publication.send(&reader.relay, &mut self.limits, &mut self.buffer)?;
            due = least([due, next, waits_for_mirror.then(|| Instant::now() + POLL)]);
            let (slot, sent, is_finished) =
                (publication.progress.slot, publication.sent, !may_cross || publication.is_complete());
            for RemoteReader { relay, .. } in publication.readers.iter().filter_map(|guid| self.readers.get(guid)) {
                if is_finished {
                    relay.forget(slot);
                } else {
                    relay.confirm(slot, sent, sent);
                }
            }
            finished.extend(is_finished.then_some(*gid));
        }
        let written = finished.iter().filter_map(|gid| self.publications.remove(gid)).filter(|done| done.has_written);
        self.lingering.extend(written.filter_map(|done| Some((done.mirror?, Instant::now()))));
        self.lingering.retain(|(mirror, since)| since.elapsed() < LINGER && !mirror.writer.lock().is_acknowledged());
        Ok(least([due, (!self.lingering.is_empty()).then(|| Instant::now() + POLL)]))
    }
}

/// Gives a publication its writer as soon as there is one. Returns false if the publisher does not cross.
fn attach_mirror(
    publication: &mut Publication,
    mirrors: &Mirrors,
    reader: &RemoteReader,
    limits: &TopicLimits,
) -> bool {
    if publication.mirror.is_none() {
        match mirrors.find(&publication.progress.gid) {
            Lookup::Mirrored(mirror) => publication.mirror = Some(mirror),
            Lookup::Hidden => return false,
            Lookup::Failed if publication.progress.has_left => return false,
            Lookup::Failed => publication.skip_all_but_history(&limits.counter),
            // The publisher has left before the main loop saw it. Its messages cross through a writer of the bridge's node.
            Lookup::Unknown if publication.progress.has_left && !publication.is_complete() => {
                let endpoint = Endpoint { kind: Kind::Publisher, qos: publication.qos, ..reader.endpoint.clone() };
                let mirror =
                    reader.fallback_node.as_ref().map(|node| Mirror::new(node, endpoint, &limits.budget.policy));
                publication.mirror = mirror.and_then(Result::ok);
                return publication.mirror.is_some();
            }
            Lookup::Unknown => {}
        }
    }
    true
}

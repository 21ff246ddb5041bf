//! Publishes messages that have buffers on devices, such as images on a GPU.
//!
//! Each reader gets either *descriptors*, from which it imports (maps) the buffers through their back end (ROS's plugin
//! for that kind of device), or a *copy* of the buffers' bytes. The subscriptions' notes say what they accept. The copy
//! is omitted only if every reader gets descriptors, and an import is known to work for it. The publisher also imports
//! the buffers itself, which keeps their memory from being reused while the sample is unread. That import is the proof
//! for the readers in the publisher's [`Surroundings`]. Any other reader must have imported from this publisher before.
//!
//! A publish has these steps:
//! 1. The publisher lists its readers. If the generation of the topic's readers has changed, it reads their notes. A
//!    subscription changes that generation when it replaces its note. A reader without a note gets the copy.
//! 2. It makes descriptors for each reader that can use them, and imports the buffers itself. If the device has no room
//!    to keep them, the readers that have unread samples get the copy.
//! 3. It decides on the copy. A sample that is kept for a late joiner, a recorder or a bridge always has the copy. If
//!    the copy is only a precaution for a reader's first import, and copying fails, the sample is sent without it.
//! 4. Just before the commit it checks the generation again. After a change, it returns to step 1.
//!
//! A reader that joins between step 4 and the commit counts a sample without a copy as lost.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};

use shoal_message::devices::{
    Descriptor, Manifest, Process, PublisherNote, SubscriptionNote, Surroundings, decode, encode,
};
use shoal_rmw::{Audience, AudienceMember, Context, Gid, Mutex, Outgoing, Publisher, read_endpoint_note};

use super::backend::{Backend, DeviceField, Endpoint, Imported};
use super::importer::{Importer, own_surroundings, this_process};
use super::kept::{self, Kept, Store};
use crate::message::Typed;
use crate::typesupport::MessageType;

/// A publish starts over if its readers change meanwhile. The last try includes the copy, which suits any reader.
const MAX_TRIES: u32 = 4;

/// The part of a publisher whose type can have buffers. It loads the back ends at the first buffer on a device.
#[derive(Default)]
pub struct Sender(OnceLock<Box<Mutex<State>>>);

impl Sender {
    /// Publishes `typed`. `outgoing` serializes the same message with all its bytes.
    #[cold]
    #[inline(never)]
    pub fn publish(
        &self,
        publisher: &Publisher,
        message_type: &MessageType,
        typed: &Typed<'_>,
        outgoing: &dyn Outgoing,
    ) -> shoal_rmw::Result<u64> {
        let buffers = DeviceField::all_in(typed, message_type);
        if buffers.is_empty() {
            return self.publish_bytes(publisher, outgoing);
        }
        let state = self.0.get_or_init(|| Box::new(Mutex::new(State::new(publisher, message_type))));
        for tries_left in (0..MAX_TRIES).rev() {
            // The state is not locked during the send, which may wait for readers, and may call the user's callbacks.
            let Some(mut prepared) = state.lock().prepare(publisher, &buffers)? else { break };
            if tries_left == 0 {
                prepared.omit_copy_for = None;
            }
            if let Some(sequence) = prepared.send(publisher, typed, outgoing)? {
                state.lock().keep_buffers(publisher, sequence, Some(prepared));
                return Ok(sequence);
            }
        }
        self.publish_bytes(publisher, outgoing)
    }

    fn publish_bytes(&self, publisher: &Publisher, outgoing: &dyn Outgoing) -> shoal_rmw::Result<u64> {
        let sequence = publisher.publish(outgoing)?;
        if let Some(state) = self.0.get() {
            state.lock().keep_buffers(publisher, sequence, None);
        }
        Ok(sequence)
    }
}

/// A message that is sent with descriptors.
struct Prepared {
    manifest: Manifest,
    /// The publisher's own imports of the buffers.
    imports: Vec<Imported>,
    /// The size of all buffers.
    bytes: usize,
    /// The copy may be omitted as long as the audience has this generation. `None`: the copy is required.
    omit_copy_for: Option<u64>,
    /// A subscription in other surroundings has not imported a buffer yet, so the copy is included as a precaution.
    has_untested_reader: bool,
}

impl Prepared {
    /// `Ok(None)`: the readers have changed meanwhile, and nothing was sent.
    fn send(
        &self,
        publisher: &Publisher,
        typed: &Typed<'_>,
        outgoing: &dyn Outgoing,
    ) -> shoal_rmw::Result<Option<u64>> {
        let attachment = self.manifest.attach_to(typed.without_devices()?);
        let send = |omit_copy_for| publisher.publish_attached(outgoing, &attachment, omit_copy_for);
        if self.has_untested_reader && self.omit_copy_for.is_some() {
            // A copy that is only a precaution must not fail the publish, for example if it exceeds shared memory.
            return send(None).or_else(|_| send(self.omit_copy_for));
        }
        send(self.omit_copy_for)
    }
}

/// A subscription that accepts buffers on devices.
struct Peer {
    note: SubscriptionNote,
    /// The back ends that can share buffers with the subscription.
    compatible: Vec<&'static Backend>,
}

struct State {
    own: Endpoint,
    process: Process,
    surroundings: Surroundings,
    context: Weak<Context>,
    importer: Importer,
    /// The generation of the audience for which `peers` was read.
    generation: Option<u64>,
    peers: HashMap<Gid, Peer>,
    store: Option<Arc<Store>>,
    note: Option<PublisherNote>,
}

impl State {
    fn new(publisher: &Publisher, message_type: &MessageType) -> State {
        let own = Endpoint::publisher(publisher.gid(), message_type);
        State {
            importer: Importer::new(Backend::for_endpoint(&own, |_| true)),
            own,
            process: this_process(),
            surroundings: own_surroundings(),
            context: Arc::downgrade(publisher.context()),
            generation: None,
            peers: HashMap::new(),
            store: None,
            note: None,
        }
    }

    /// Decides what each reader gets. `None`: all get copies.
    fn prepare(&mut self, publisher: &Publisher, buffers: &[DeviceField<'_>]) -> shoal_rmw::Result<Option<Prepared>> {
        let audience = publisher.audience()?;
        self.refresh(publisher.context(), &audience);
        let mut imports = None;
        let mut readers = Vec::new();
        let mut reasons = Vec::new();
        let mut depth = 0;
        let bytes = buffers.iter().map(|buffer| buffer.size).sum();
        let has_room = self.store.as_ref().is_none_or(|store| store.has_room(bytes));
        for member in &audience.members {
            let descriptors = if has_room || !member.has_unread {
                self.descriptors(&audience, member, buffers)
            } else {
                Err("it is further behind than the device has room for".into())
            };
            let result = descriptors.and_then(|descriptors| {
                // The publisher imports the buffers once, when the first reader gets descriptors.
                let imported = imports.get_or_insert_with(|| self.import_own(&audience, member, buffers));
                imported.as_ref().map_err(|reason| format!("its publisher cannot keep the buffer: {reason}"))?;
                Ok(descriptors)
            });
            reasons.push((member.gid, result.as_ref().err().cloned()));
            if let Ok(descriptors) = result {
                readers.push((member.gid, descriptors));
                depth = depth.max(member.depth.unwrap_or(0));
            }
        }
        let must_copy = Self::reason_to_copy(&audience, readers.len());
        let has_untested_reader = self.peers.values().any(|Peer { note, .. }| {
            !note.surroundings.are_shared_with(&self.surroundings) && note.import_from(self.own.gid).is_none()
        });
        let copy_reason = must_copy.or(has_untested_reader.then_some("a subscription has not imported a buffer yet"));
        self.write_note(publisher.context(), PublisherNote { readers: reasons, copy: copy_reason.map(str::to_owned) });
        if readers.is_empty() && must_copy.is_some() {
            return Ok(None);
        }
        let kept_for = kept::kept_for(depth);
        let backends = Backend::advertisement(&self.importer.backends);
        Ok(Some(Prepared {
            manifest: Manifest { process: self.process, backends, kept_for, readers },
            imports: imports.and_then(Result::ok).unwrap_or_default(),
            bytes,
            omit_copy_for: must_copy.is_none().then_some(audience.generation),
            has_untested_reader,
        }))
    }

    /// Releases the buffers of samples that were read. Reloads the subscriptions' notes if the audience has changed.
    fn refresh(&mut self, context: &Context, audience: &Audience) {
        if let Some(store) = &self.store {
            store.release_read(audience);
        }
        if self.generation == Some(audience.generation) {
            return;
        }
        self.generation = Some(audience.generation);
        let mut known = std::mem::take(&mut self.peers);
        for &AudienceMember { gid, .. } in &audience.members {
            let note = read_endpoint_note(context.dir(), gid).and_then(|bytes| decode::<SubscriptionNote>(&bytes));
            let Some(note) = note else { continue };
            let discover = || {
                let backends = self.importer.backends.iter().copied();
                backends.filter(|backend| backend.discover(&self.own.peer(gid), &note.backends)).collect()
            };
            let compatible = known.remove(&gid).map_or_else(discover, |peer| peer.compatible);
            self.peers.insert(gid, Peer { note, compatible });
        }
    }

    /// The descriptors for one reader, or why that reader gets a copy.
    fn descriptors(
        &self,
        audience: &Audience,
        member: &AudienceMember,
        buffers: &[DeviceField<'_>],
    ) -> Result<Vec<Descriptor>, String> {
        let peer = self.peers.get(&member.gid).ok_or("it accepts no buffer back end")?;
        if !audience.allows_attachments {
            return Err("its publisher has a journal, keys, a stream or a work queue".into());
        }
        if member.depth.is_none() {
            return Err("it must not miss a message, as with KEEP_ALL or in a lock-step run".into());
        }
        if let Some(reason) = &peer.note.refusal {
            return Err(reason.clone());
        }
        if let Some(Err(reason)) = peer.note.import_from(self.own.gid) {
            return Err(format!("an import has failed: {reason}"));
        }
        let describe = |buffer: &DeviceField<'_>| {
            let backend = Backend::owner_of(&self.importer.backends, buffer);
            let backend = backend.ok_or("the back end of the buffer is not installed for its publisher")?;
            let name = &backend.name;
            if !peer.note.backends.iter().any(|(accepted, _)| accepted == name) {
                return Err(format!("it does not accept the back end {name}"));
            }
            if !peer.compatible.iter().any(|compatible| compatible.name == *name) {
                return Err(format!("the back end {name} cannot reach it, for example on another device"));
            }
            backend.describe(buffer, &self.own.peer(member.gid))
        };
        buffers.iter().map(describe).collect()
    }

    /// Imports the buffers as `member` will. This makes new descriptors, because an import may consume one.
    fn import_own(
        &mut self,
        audience: &Audience,
        member: &AudienceMember,
        buffers: &[DeviceField<'_>],
    ) -> Result<Vec<Imported>, String> {
        let descriptors = self.descriptors(audience, member, buffers)?;
        self.importer.import_own(self.own.clone(), self.process, descriptors)
    }

    /// Why the sample must include the copy, given how many readers get descriptors. `None` if it need not.
    fn reason_to_copy(audience: &Audience, with_descriptors: usize) -> Option<&'static str> {
        if !audience.allows_attachments {
            Some("it has a journal, keys, a stream or a work queue")
        } else if with_descriptors < audience.members.len() {
            Some("a subscription gets copies")
        } else if audience.expects_more {
            Some("it keeps messages for a late joiner, a recorder or a bridge")
        } else {
            None
        }
    }

    fn write_note(&mut self, context: &Context, note: PublisherNote) {
        if self.note.as_ref() != Some(&note) {
            let is_written = context.set_endpoint_note(self.own.gid, Some(&encode(&note)));
            // If shared memory is full, the next publish tries again.
            self.note = is_written.then_some(note);
        }
    }

    /// Keeps the buffers of a sample that was just sent, and releases those of samples that are now too old.
    fn keep_buffers(&mut self, publisher: &Publisher, sequence: u64, prepared: Option<Prepared>) {
        if let Some(Prepared { manifest, imports, bytes, .. }) =
            prepared.filter(|prepared| !prepared.imports.is_empty())
        {
            let readers = manifest.readers.iter().map(|(gid, _)| *gid).collect();
            let kept = Kept { _buffers: imports, bytes, readers, until: sequence + manifest.kept_for };
            self.store.get_or_insert_with(|| Store::new(publisher)).add(kept);
        }
        if let Some(store) = &self.store {
            store.release_expired(sequence);
        }
    }
}

impl Drop for State {
    fn drop(&mut self) {
        if let Some(context) = self.context.upgrade() {
            context.set_endpoint_note(self.own.gid, None);
        }
        kept::release_ended();
    }
}

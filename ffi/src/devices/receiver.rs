//! Takes messages for a subscription that accepts buffers on devices, such as images on a GPU.
//!
//! A sample's attachment has the message without its buffers, and a descriptor of each buffer. A take imports (maps)
//! the buffers through their back end, ROS's plugin for that kind of device, and moves them into the message. If that
//! fails, the take uses the sample's CPU copy of the whole message, or counts a loss if there is none.
//!
//! The subscription's note lists its back ends and the results of its imports, and can request CPU copies. Publishers
//! read the note to decide what to send.
//!
//! If a subscription sets a content filter at run time, its earlier samples may have no CPU copy. The crate `rmw` lets
//! these samples pass the filter. The take then imports, copies and filters them, so a rejected sample uses up a
//! reception sequence number.

use std::sync::{Arc, Weak};

use shoal_message::cdr::DecodeError;
use shoal_message::devices::{Manifest, SubscriptionNote, encode};
use shoal_rmw::filter::SampleFilter;
use shoal_rmw::{Attachment, Context, Gid, Holder, MessageInfo, Mutex, Subscription};

use super::backend::{Backend, Endpoint, Imported, incoming};
use super::importer::{Importer, own_surroundings};
use crate::log;
use crate::message::Target;
use crate::typesupport::{MessageType, Scratch};

/// The note lists import results for at most this many publishers, and drops the oldest first.
const MAX_PUBLISHERS: usize = 256;

/// Reasons why a subscription requests CPU copies.
const FILTERED: &str = "it has a content filter";
const TAKES_BYTES: &str = "it takes serialized or zero-copy messages";

const TOO_LATE: &str = "the subscription was further behind than its publisher keeps buffers; take faster";

type TakeResult = shoal_rmw::Result<Option<MessageInfo>>;

/// Makes a message from the CDR body without its buffers, and from these buffers.
type Assemble<'a> = &'a mut dyn FnMut(&[u8], Vec<Imported>) -> Result<(), String>;

/// The part of a subscription that accepts at least one installed back end.
pub struct Receiver {
    message_type: Arc<MessageType>,
    state: Mutex<State>,
}

impl Receiver {
    /// Call this before the subscription joins its topic, so that no publisher finds the subscription without its note.
    ///
    /// `accepted` is the subscription's `acceptable_buffer_backends`. Unknown names are not an error, because every
    /// subscription also accepts CPU memory. Returns `None` if no back end applies.
    pub fn new(
        context: &Arc<Context>,
        gid: Gid,
        topic: &str,
        message_type: &Arc<MessageType>,
        accepted: &str,
        filter: Option<Arc<dyn SampleFilter>>,
    ) -> Option<Box<Receiver>> {
        let names: Vec<_> = accepted.split(',').map(str::trim).filter(|name| !["", "cpu"].contains(name)).collect();
        if names.is_empty() || !message_type.plan.has_buffers() {
            return None;
        }
        let own = Endpoint::subscription(gid, message_type);
        let backends = Backend::for_endpoint(&own, |name| names.contains(&name) || names.contains(&"any"));
        for name in names.iter().filter(|name| **name != "any" && backends.iter().all(|it| it.name != **name)) {
            log::warn(&format!("{topic}: there is no buffer back end {name}, so its buffers arrive in CPU memory"));
        }
        if backends.is_empty() {
            return None;
        }
        let mut state = State {
            own,
            context: Arc::downgrade(context),
            note: SubscriptionNote {
                backends: Backend::advertisement(&backends),
                surroundings: own_surroundings(),
                ..SubscriptionNote::default()
            },
            written: None,
            filter: None,
            importer: Importer::new(backends),
        };
        state.set_filter(filter);
        state.write_note(context);
        Some(Box::new(Receiver { message_type: message_type.clone(), state: Mutex::new(state) }))
    }

    pub fn set_filter(&self, subscription: &Subscription, filter: Option<Arc<dyn SampleFilter>>) {
        let state = &mut *self.state.lock();
        state.set_filter(filter);
        state.publish_note_if_changed(subscription);
    }

    /// Takes a message, and leaves its buffers on their devices if the sample has descriptors for this subscription.
    #[cold]
    #[inline(never)]
    pub fn take(&self, subscription: &Subscription, target: &Target<'_>) -> TakeResult {
        let state = &mut *self.state.lock();
        let consume: Holder = &mut |message, _| target.fill(message);
        if state.filter.is_some() {
            return self.take_copy(state, subscription, None, consume);
        }
        let assemble: Assemble = &mut |bare_body, buffers| {
            target.fill(incoming(bare_body)).map_err(|error| error.to_string())?;
            // SAFETY: the target is a message of the subscription's type, which this call may write.
            unsafe { Imported::install(buffers, &self.message_type, target.address().cast_mut().cast()) }
        };
        state.recover();
        let sink = &mut |attachment: Attachment<'_>| state.receive(&attachment, assemble);
        let taken = subscription.take_attached(sink, None, consume);
        state.publish_note_if_changed(subscription);
        taken
    }

    /// Takes a message with all its bytes, like [`Subscription::take_held`], and requests CPU copies from now on.
    #[inline(never)]
    pub fn take_bytes(&self, subscription: &Subscription, min_bytes: Option<usize>, consume: Holder<'_>) -> TakeResult {
        let state = &mut *self.state.lock();
        state.note.refusal.get_or_insert_with(|| TAKES_BYTES.into());
        self.take_copy(state, subscription, min_bytes, consume)
    }

    /// Takes a message for a subscription that has requested CPU copies. A sample that was sent before the request has
    /// only descriptors. It is imported, serialized and filtered here, and the loop continues if the filter rejects it.
    fn take_copy(
        &self,
        state: &mut State,
        subscription: &Subscription,
        min_bytes: Option<usize>,
        consume: Holder<'_>,
    ) -> TakeResult {
        state.recover();
        loop {
            let mut copy = None;
            let assemble: Assemble = &mut |bare_body, buffers| {
                copy = Some(self.serialize(bare_body, buffers)?);
                Ok(())
            };
            let sink =
                &mut |attachment: Attachment<'_>| Ok(!attachment.has_message && state.receive(&attachment, assemble)?);
            let taken = subscription.take_attached(sink, min_bytes, consume);
            state.publish_note_if_changed(subscription);
            let Some(body) = copy else { return taken };
            if state.filter.as_ref().is_none_or(|filter| filter.accepts(incoming(&body))) {
                consume(incoming(&body), None)?;
                return taken;
            }
        }
    }

    /// The whole CDR body of a message, from the body without its buffers and from these buffers.
    fn serialize(&self, bare_body: &[u8], buffers: Vec<Imported>) -> Result<Vec<u8>, String> {
        let mut message = Scratch::new(&self.message_type).map_err(|error| error.to_string())?;
        message.fill(incoming(bare_body)).map_err(|error| error.to_string())?;
        // SAFETY: a message of this type that only this call has.
        unsafe { Imported::install(buffers, &self.message_type, message.as_mut_ptr()) }?;
        message.body().map_err(|error| error.to_string())
    }
}

struct State {
    own: Endpoint,
    context: Weak<Context>,
    importer: Importer,
    note: SubscriptionNote,
    /// The last version of the note that was written successfully.
    written: Option<SubscriptionNote>,
    filter: Option<Arc<dyn SampleFilter>>,
}

impl State {
    /// Imports the buffers and assembles the message. `Ok(false)`: that failed, and the take must use the CPU copy.
    fn receive(&mut self, attachment: &Attachment<'_>, assemble: Assemble<'_>) -> shoal_rmw::Result<bool> {
        match self.import(attachment).and_then(|(bare_body, buffers)| assemble(bare_body, buffers)) {
            Ok(()) => Ok(true),
            Err(_) if attachment.has_message => Ok(false),
            Err(reason) => {
                self.note.loss = Some(reason.clone());
                Err(DecodeError::Device(reason).into())
            }
        }
    }

    fn import<'a>(&mut self, attachment: &'a Attachment<'_>) -> Result<(&'a [u8], Vec<Imported>), String> {
        let (manifest, bare_body) = Manifest::split(&attachment.bytes).ok_or("its descriptors are damaged")?;
        let Manifest { process, backends, kept_for, readers } = manifest;
        let own = readers.into_iter().find(|(reader, _)| *reader == self.own.gid);
        let (_, descriptors) = own.ok_or("it was sent while the subscription joined")?;
        // The publisher releases the buffers once it has sent `kept_for` newer samples.
        let check_kept = || if (attachment.newer)() < kept_for { Ok(()) } else { Err(TOO_LATE) };
        check_kept()?;
        let publisher = self.own.peer(attachment.publisher);
        if self.note.import_from(publisher.gid).is_none() {
            for backend in &self.importer.backends {
                backend.discover(&publisher, &backends);
            }
        }
        let imported = self.importer.import(publisher, process, descriptors);
        // Check again, because a back end might not notice that the memory was reused during the import.
        check_kept()?;
        self.record_import(attachment.publisher, imported.as_ref().map(|_| ()).map_err(String::clone));
        Ok((bare_body, imported?))
    }

    fn record_import(&mut self, publisher: Gid, result: Result<(), String>) {
        let imports = &mut self.note.imports;
        match imports.iter_mut().find(|(known, _)| *known == publisher) {
            Some((_, last)) => *last = result,
            None => imports.push((publisher, result)),
        }
        if imports.len() > MAX_PUBLISHERS {
            drop(imports.remove(0));
        }
    }

    /// Accepts descriptors again from the publishers for which an import had blocked and has now returned.
    fn recover(&mut self) {
        while let Some(publisher) = self.importer.recover() {
            self.note.imports.retain(|(known, _)| *known != publisher);
        }
    }

    /// Also requests CPU copies while there is a filter, which has to read the buffers' contents.
    fn set_filter(&mut self, filter: Option<Arc<dyn SampleFilter>>) {
        self.note.refusal = filter.is_some().then(|| FILTERED.into());
        self.filter = filter;
    }

    fn publish_note_if_changed(&mut self, subscription: &Subscription) {
        if self.written.as_ref() != Some(&self.note) {
            self.write_note(subscription.context());
            subscription.announce_note();
        }
    }

    /// If shared memory is too full for the note, publishers send CPU copies, and the next take tries again.
    fn write_note(&mut self, context: &Context) {
        let is_written = context.set_endpoint_note(self.own.gid, Some(&encode(&self.note)));
        self.written = is_written.then(|| self.note.clone());
    }
}

impl Drop for State {
    fn drop(&mut self) {
        if let Some(context) = self.context.upgrade() {
            context.set_endpoint_note(self.own.gid, None);
        }
    }
}

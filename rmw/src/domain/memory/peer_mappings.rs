//! Read-only mappings of other contexts' [segments](shoal_shm::segment). A segment is mapped when it is first read, and
//! the readers of one context share the mapping: [`Peers`] has weak references to all mappings, each reader owns those
//! that it uses in [`AllViews`], and [`PeerMemory`] borrows those of one peer for one read.
//!
//! If a file is truncated, its mapping "loses pages", which then read as zeros. Such a mapping is no longer "whole".

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::{Arc, Weak};

use elsa::FrozenVec;
use shoal_registry::Registry;
use shoal_shm::ring::{Payload, Segments};
use shoal_shm::segment::{ContextFile, DomainDir, OpenError, View, has_lost_pages};
use shoal_shm::sync::{AtomicU64, Mutex};

use crate::values::error::{Error, Result};

/// With more mapped segments of one peer than this, a reader drops them all and maps again what it needs.
const VIEWS_PER_PEER: usize = 64;

type Open = fn(&DomainDir, &str) -> std::result::Result<View, OpenError>;

/// One context's mappings, by the peer's context id and the segment number.
pub struct Peers {
    dir: Arc<DomainDir>,
    /// Where removed segments are reported. An observer has none.
    registry: Option<Arc<Registry>>,
    open: Mutex<HashMap<(u64, u16), Weak<View>>>,
}

impl Peers {
    /// The mappings of a process that has not joined the domain.
    pub fn new(dir: Arc<DomainDir>) -> Self {
        Self { dir, registry: None, open: Mutex::new(HashMap::new()) }
    }

    pub(crate) fn of_member(registry: &Arc<Registry>) -> Self {
        Self { registry: Some(registry.clone()), ..Self::new(registry.dir().clone()) }
    }

    /// Maps the memory of a context for one call of `read`.
    pub(crate) fn read<R>(&self, context: u64, read: impl FnOnce(&PeerMemory<'_>) -> R) -> R {
        read(&PeerViews::new(context).memory(self))
    }

    fn view(&self, context: u64, segment: u16) -> std::result::Result<Arc<View>, OpenError> {
        let known = self.open.lock().get(&(context, segment)).and_then(Weak::upgrade);
        if let Some(view) = known.filter(|view| view.is_whole()) {
            return Ok(view);
        }
        // Map without holding the lock, so that no reader waits while another reader maps. Two readers may then map the
        // same file.
        let view = Arc::new(self.open_with(View::open, context, segment)?);
        let mut open = self.open.lock();
        if open.len() == open.capacity() {
            // Remove the entries of mappings that are gone, but only when the table is full. Doing it for each new
            // mapping would cost too much with many peers.
            open.retain(|_, known| known.strong_count() > 0);
        }
        open.insert((context, segment), Arc::downgrade(&view));
        Ok(view)
    }

    /// Maps a segment, also if somebody has removed its file.
    fn open_with(&self, open: Open, context: u64, segment: u16) -> std::result::Result<View, OpenError> {
        let name = ContextFile::Segment(segment).name(context);
        match (open(&self.dir, &name), &self.registry) {
            // A marker shows that no file was removed, and spares the slow search in the owner's open files.
            (Err(OpenError::Missing { .. }), Some(registry))
                if !self.dir.is_system_v(&name) && registry.file_check().may_recover(context, &name) =>
            {
                open(&self.dir, &name)
            }
            (opened, _) => opened,
        }
    }
}

/// The mappings that hold the messages that one subscription has on loan. The mappings are private to the subscription,
/// so a user who writes into a loaned message does not change it for other subscriptions.
#[derive(Default)]
pub(crate) struct LoanViews(Vec<(u64, u16, Arc<View>)>);

impl LoanViews {
    /// The mapping of one segment; `None` if it cannot be mapped, for whatever reason.
    pub(crate) fn view(&mut self, peers: &Peers, context: u64, segment: u16) -> Option<&Arc<View>> {
        // Pages that the user has written to, or that were lost, no longer show what the publisher writes.
        self.0.retain(|(.., view)| !view.is_edited() && view.is_whole());
        if let Some(index) = self.0.iter().position(|known| (known.0, known.1) == (context, segment)) {
            return Some(&self.0[index].2);
        }
        let view = Arc::new(peers.open_with(View::open_to_edit, context, segment).ok()?);
        if self.0.len() >= VIEWS_PER_PEER {
            self.0.remove(0);
        }
        self.0.push((context, segment, view));
        self.0.last().map(|(.., view)| view)
    }

    /// Drops the mappings of contexts that are not needed any more.
    pub(crate) fn retain(&mut self, is_needed: impl Fn(u64) -> bool) {
        self.0.retain(|(context, ..)| is_needed(*context));
    }
}

/// One reader's mappings of one peer.
#[derive(Default)]
pub(crate) struct PeerViews {
    context: u64,
    views: FrozenVec<Box<(u16, Arc<View>)>>,
}

impl PeerViews {
    pub(crate) fn new(context: u64) -> Self {
        Self { context, views: FrozenVec::new() }
    }

    /// Gives access to the peer's memory for one read. First drops all mappings if there are many, because segments
    /// that the peer has removed would otherwise stay mapped. It also does so if a mapping has lost pages.
    pub(crate) fn memory<'a>(&'a mut self, peers: &'a Peers) -> PeerMemory<'a> {
        if self.views.len() > VIEWS_PER_PEER || !self.is_whole() {
            self.views = FrozenVec::new();
        }
        PeerMemory {
            peers,
            views: self,
            resource_error: Cell::new(None),
            is_missing: Cell::new(false),
            last_body: Cell::new(None),
        }
    }

    #[inline]
    fn is_whole(&self) -> bool {
        !has_lost_pages() || self.is_each_whole()
    }

    #[cold]
    fn is_each_whole(&self) -> bool {
        self.views.iter().all(|(_, view)| view.is_whole())
    }
}

/// One reader's mappings of all its peers.
#[derive(Default)]
pub struct AllViews {
    /// Sorted by context.
    of_each: Vec<PeerViews>,
}

impl AllViews {
    /// Gives access to one peer's memory for one read.
    #[inline]
    pub fn memory<'a>(&'a mut self, context: u64, peers: &'a Peers) -> PeerMemory<'a> {
        match self.of_each.binary_search_by_key(&context, |views| views.context) {
            Ok(at) => self.of_each[at].memory(peers),
            Err(at) => self.insert(at, context).memory(peers),
        }
    }

    #[cold]
    fn insert(&mut self, at: usize, context: u64) -> &mut PeerViews {
        self.of_each.insert(at, PeerViews::new(context));
        &mut self.of_each[at]
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.of_each.is_empty()
    }

    /// Drops the mappings of contexts that are not needed any more.
    pub fn retain(&mut self, is_needed: impl Fn(u64) -> bool) {
        self.of_each.retain(|views| is_needed(views.context));
    }
}

/// A peer's memory, in the form that the ring reader needs. Segments are mapped on first use.
pub struct PeerMemory<'a> {
    peers: &'a Peers,
    views: &'a PeerViews,
    /// The error of a mapping that failed for lack of descriptors or memory, although the segment may exist.
    resource_error: Cell<Option<OpenError>>,
    /// Whether the file of a segment was not found.
    is_missing: Cell<bool>,
    /// The segment of the last body that was read from a chunk, and the offset of its end.
    last_body: Cell<Option<(u16, usize)>>,
}

impl PeerMemory<'_> {
    fn view(&self, segment: u16) -> Option<&Arc<View>> {
        if let Some((_, view)) = self.views.views.iter().find(|(number, _)| *number == segment) {
            return Some(view);
        }
        self.map(segment)
    }

    #[cold]
    fn map(&self, segment: u16) -> Option<&Arc<View>> {
        let view = match self.peers.view(self.views.context, segment) {
            Ok(view) => view,
            Err(OpenError::Missing { .. }) => {
                let name = ContextFile::Segment(segment).name(self.views.context);
                // If the marker exists, no file was removed: the segment may be in another IPC namespace.
                self.is_missing.set(!self.peers.dir.is_system_v(&name));
                if let Some(registry) = self.peers.registry.as_ref().filter(|_| self.is_missing()) {
                    registry.file_check().report_missing_segment(self.views.context, &name);
                }
                return None;
            }
            Err(error) => {
                if error.is_refusal() {
                    self.resource_error.set(Some(error));
                } else if let Some(registry) = &self.peers.registry {
                    registry.file_check().check_access();
                }
                return None;
            }
        };
        Some(&self.views.views.push_get(Box::new((segment, view))).1)
    }

    /// Whether a read found nothing because the file of a segment is gone.
    pub(crate) fn is_missing(&self) -> bool {
        self.is_missing.get()
    }

    /// Call this after a read found a sample. Returns an error if the file was truncated during the read, which may
    /// then have returned zeros. The sample stays unread, and the next read finds it gone.
    #[inline(always)]
    pub(crate) fn check_not_truncated(&self) -> Result<()> {
        if has_lost_pages() {
            return self.check_last_body();
        }
        Ok(())
    }

    /// A lost page need not be part of this body: another thread may have touched a page that the peer had freed. Only
    /// the file's length shows whether the body was affected.
    #[cold]
    fn check_last_body(&self) -> Result<()> {
        let Some((segment, end)) = self.last_body.get() else { return Ok(()) };
        let has_body = |view: Arc<View>| view.len() >= end;
        if self.view(segment).is_some_and(|view| view.is_whole())
            || self.peers.view(self.views.context, segment).is_ok_and(has_body)
        {
            return Ok(());
        }
        let path = self.peers.dir.path_of(&ContextFile::Segment(segment).name(self.views.context));
        Err(Error::Other(format!("{} was truncated while a message was read from it", path.display())))
    }

    /// Call this after a read found nothing. Returns an error if a mapping failed for lack of descriptors or memory, in
    /// which case the sample may exist.
    pub(crate) fn check_mapped(&self) -> Result<()> {
        self.resource_error.take().map_or(Ok(()), |resource_error| Err(resource_error.into()))
    }
}

impl Segments for PeerMemory<'_> {
    #[inline]
    fn words(&self, segment: u16, offset: u64, count: usize) -> Option<&[AtomicU64]> {
        self.view(segment)?.words(usize::try_from(offset).ok()?, count)
    }

    fn bytes(&self, segment: u16, offset: u64, len: usize) -> Option<Payload<'_>> {
        let offset = usize::try_from(offset).ok()?;
        let body = Payload::in_whole_view(self.view(segment)?, offset, len)?;
        self.last_body.set(Some((segment, offset + len)));
        Some(body)
    }
}

//! Owned copies of the data in slots, read only from the mapped file. Both members and observers of a domain use this
//! module.
//!
//! Each copy is read under the slot's directory word, which acts as a seqlock. So a copy never mixes the data of two
//! entities that used the same slot.

use crate::graph::entity::{Kind, SlotId, gid};
use crate::graph::identity::{Gid, TypeHash};
use crate::layout::{ContextState, DetailWords, Map, SlotState, Word, seqlock};
use crate::matching::hot_qos::{FLAG_PASSIVE, FLAG_REMOTE};
use crate::matching::qos::Qos;
use crate::matching::scope::Scope;
use shoal_shm::sync::Ordering;

/// An owned copy of everything that a node or endpoint has registered.
#[derive(Clone, Debug, PartialEq)]
pub struct Detail {
    /// The entity's index in the directory, and the incarnation of that slot.
    pub slot: SlotId,
    /// Node, publisher, subscription, service or client.
    pub kind: Kind,
    /// The state of the slot: JOINING, LIVE or CLOSED.
    pub state: SlotState,
    /// Index of the owning context.
    pub ctx: u16,
    /// Id of the owning context.
    pub ctx_id: u64,
    /// The endpoint's number within its context.
    pub endpoint: u32,
    /// The endpoint's node.
    pub node: Option<SlotId>,
    /// Topic, service or node name.
    pub name: String,
    /// An endpoint's type name. A node has its [`namespace`](Self::namespace) in this place.
    pub type_name: String,
    /// Version and value of the type hash.
    pub type_hash: TypeHash,
    /// The resolved QoS profile.
    pub qos: Qos,
    /// The entity's GID, as [`gid`] computes it.
    pub gid: Gid,
    /// The caller's flags, as registered.
    pub flags: u64,
    /// See [`Registration::site`](crate::Registration::site).
    pub site: u64,
    /// The scope of the owning context.
    pub scope: Scope,
}

impl Detail {
    /// The namespace of a node.
    pub fn namespace(&self) -> &str {
        &self.type_name
    }

    /// The fully qualified name of a node.
    pub fn full_name(&self) -> String {
        format!("{}/{}", self.namespace().trim_end_matches('/'), self.name)
    }

    /// Whether this is a passive subscription, or the node of such subscriptions. A passive subscription stays in the
    /// state JOINING. So publishers send to it, but no graph query, event or bridge sees it.
    pub fn is_passive(&self) -> bool {
        self.flags & FLAG_PASSIVE != 0
    }

    /// Whether this is a node whose death matters: it is not hidden, and does not stand for a node of another computer.
    pub fn is_local_visible_node(&self) -> bool {
        let is_hidden = self.name.starts_with('_') || self.namespace().contains("/_");
        self.kind == Kind::Node && !is_hidden && self.flags & FLAG_REMOTE == 0
    }
}

/// How full a domain is.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Usage {
    /// Context entries that are not free: live contexts, and dead ones whose samples are still wanted.
    pub contexts: usize,
    /// Slots that are not free.
    pub slots: usize,
    /// Slots whose pages are reserved.
    pub slots_reserved: usize,
}

/// A private copy of a slot. All its words belong to one entity, but their values are not validated yet.
pub(crate) struct Copied {
    pub(crate) word: Word,
    pub(crate) words: DetailWords,
    pub(crate) owner: (u16, u32),
    pub(crate) ctx_id: u64,
    pub(crate) scope: Scope,
}

impl Map {
    /// The data of every visible slot, whether or not its owner is alive.
    pub(crate) fn details(&self) -> impl Iterator<Item = Detail> + '_ {
        (0..self.slots() as u32).filter_map(|index| self.detail_of(index))
    }

    /// The data of one slot. `None` if the slot is not visible or holds invalid values.
    pub(crate) fn detail_of(&self, index: u32) -> Option<Detail> {
        parse(index, &self.copy(index)?)
    }

    pub(crate) fn usage(&self) -> Usage {
        let is_free = |w: Word| w.state() == Some(SlotState::Free);
        let is_taken = |i: &usize| self.context(*i).is_some_and(|e| e.word().state() != Some(ContextState::Free));
        Usage {
            contexts: (0..self.header().contexts_high()).filter(is_taken).count(),
            slots: self.directory().flatten().filter(|cell| !is_free(Word(cell.load(Ordering::Relaxed)))).count(),
            slots_reserved: self.slots(),
        }
    }

    /// Copies a visible slot. `None` if the slot is reused during the copy.
    pub(crate) fn copy(&self, index: u32) -> Option<Copied> {
        let cell = self.cell(index)?;
        let (source, hot) = (self.detail(index)?, self.hot(index)?);
        let copy = |word| {
            let words = DetailWords::copy(source);
            Some(Copied { word, words, owner: hot.owner(), ctx_id: hot.ctx_id(), scope: hot.qos().scope() })
        };
        seqlock::read(cell, copy).map(|(word, copied)| Copied { word, ..copied })
    }
}

pub(crate) fn parse(index: u32, c: &Copied) -> Option<Detail> {
    let kind = c.word.kind()?;
    let (ctx, endpoint) = c.owner;
    Some(Detail {
        slot: SlotId { index, incarnation: c.word.incarnation() },
        kind,
        state: c.word.state()?,
        ctx,
        ctx_id: c.ctx_id,
        endpoint,
        node: c.words.node(),
        name: c.words.name()?,
        type_name: c.words.type_name()?,
        type_hash: c.words.type_hash(),
        qos: c.words.qos()?,
        gid: gid(c.ctx_id, kind, endpoint),
        flags: c.words.flags(),
        site: c.words.site(),
        scope: c.scope,
    })
}

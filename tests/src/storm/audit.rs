//! Counts what a domain contains. The counting process joins the domain for a moment.

use super::board::Board;
use super::survivors::LARGE;
use super::talk::{DOMAIN, streams};
use shoal_registry::{Detail, JoinOptions, Kind, Observer, Registry};
use shoal_shm::ring::RingDesc;
use shoal_shm::segment::{Access, ContextFile, DomainDir};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;

/// How many unused bytes each context may keep: in its arena, and as spares of an endpoint (`shoal_shm::arena`).
const IDLE: u64 = 1 << 20;

/// The size of the responses that the server keeps for a client. A victim leaves at most 30 of them unread, in a ring
/// of 32 slots of 256 bytes.
const RESPONSES: u64 = 32 * 256;

/// The contents of a domain.
#[derive(Clone, Copy, Debug, Default)]
pub struct Audit {
    pub contexts: u64,
    pub slots: u64,
    pub life_bytes: u64,
    pub files: u64,
    /// The size of all files except the registry, which never shrinks.
    pub bytes: u64,
    /// How many of these bytes are unexplained: see [`explained`].
    pub unexplained: u64,
}

impl Audit {
    /// Joins the domain, removes dead contexts and counts everything except its own context.
    pub fn of_domain(root: &Path) -> Self {
        let options = JoinOptions {
            root: root.into(),
            access: Access::Owner,
            domain: DOMAIN.to_string(),
            enclave: "/".into(),
            scope: Default::default(),
        };
        let registry = Registry::join(&options).expect("a domain that can be joined");
        registry.sweep_now();
        let usage = registry.graph().usage();
        let dir = DomainDir::open_or_create(root, Access::Owner, &options.domain).expect("its directory");
        let observer = Observer::open(root, Access::Owner, &options.domain).expect("an observer");
        let life_bytes = observer.live_context_count() as u64 - 1;
        let files = dir.names().expect("its files");
        let sizes = sizes_by_context(&dir);
        let slots = registry.graph().snapshot();
        let unexplained = sizes.iter().map(|(id, bytes)| bytes.saturating_sub(explained(&registry, &slots, *id))).sum();
        Self {
            contexts: usage.contexts as u64 - 1,
            slots: usage.slots as u64,
            life_bytes,
            files: files.len() as u64,
            bytes: sizes.values().sum(),
            unexplained,
        }
    }

    /// Whether the counts show nothing that victims have left.
    pub fn is_like(&self, before: &Self) -> bool {
        let counts = |audit: &Self| (audit.contexts, audit.slots, audit.life_bytes);
        counts(self) == counts(before) && self.unexplained == 0
    }

    fn words(&self) -> [u64; 6] {
        [self.contexts, self.slots, self.life_bytes, self.files, self.bytes, self.unexplained]
    }

    /// Stores the result for [`read`](Self::read).
    pub fn write(&self, board: &Board) {
        for (word, value) in board.audit.iter().zip(self.words()) {
            word.store(value, Ordering::Release);
        }
    }

    /// The result that was stored last.
    pub fn read(board: &Board) -> Self {
        let [contexts, slots, life_bytes, files, bytes, unexplained] =
            std::array::from_fn(|index| board.audit[index].load(Ordering::Acquire));
        Self { contexts, slots, life_bytes, files, bytes, unexplained }
    }
}

/// The size of each context's files. Files with any other name count for context 0.
fn sizes_by_context(dir: &DomainDir) -> BTreeMap<u64, u64> {
    let mut sizes = BTreeMap::new();
    dir.for_each_size("", |name, size| {
        if name != "registry" {
            *sizes.entry(ContextFile::owner_of(name).unwrap_or(0)).or_default() += size;
        }
    });
    sizes
}

/// The most bytes that a context may hold at rest: its rings, which never shrink, and the chunks in them. It may also
/// have as many unused bytes, or [`IDLE`] if that is more. A context that is not in the graph may hold nothing. If the
/// hazard of a killed reader still protected memory of a survivor, there would be more bytes than this.
fn explained(registry: &Registry, slots: &[Detail], id: u64) -> u64 {
    let own: Vec<_> = slots.iter().filter(|slot| slot.ctx_id == id).collect();
    if own.is_empty() {
        return 0;
    }
    let in_use: u64 = own.iter().map(|slot| held_by(registry, slot)).sum();
    in_use + in_use.max(IDLE)
}

/// How many bytes an endpoint needs for the messages that it keeps.
fn held_by(registry: &Registry, slot: &Detail) -> u64 {
    let ring = registry.graph().hot(slot.slot.index).map_or(0, |hot| hot.ring().load(Ordering::Acquire));
    let Some(ring) = RingDesc::checked(ring) else { return 0 };
    let (each, chunks) = match (slot.kind, slot.name.as_str()) {
        (Kind::Service, _) => (RESPONSES, 0),
        // The publisher holds its history, plus the sample that is being written.
        (Kind::Publisher, "/large") => (0, (u64::from(streams()[2].1.depth) + 1) * LARGE as u64),
        _ => (0, 0),
    };
    ring.capacity() * (ring.stride() as u64 + each) + chunks
}

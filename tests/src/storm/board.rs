//! Counters through which the processes of a storm communicate. They are in shared memory, but not in `/dev/shm`.

use crate::payload::Mark;
use shoal_shm::crash::Action;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// How many victims can exist at a time, including stopped ones.
pub const SLOTS: usize = 24;
/// The highest supported number of crash points.
pub const MAX_POINTS: usize = 128;
/// The highest supported number of kinds of victims.
pub const MAX_KINDS: usize = 32;
/// Stands for "no crash point".
pub const NONE: u32 = u32::MAX;
/// How many items of the survivors' queue are tracked. Fewer than this are in flight.
pub const ITEMS: usize = 512;

/// The number of topics on which the survivors talk.
pub const STREAMS: usize = 4;

/// The kinds of errors that a storm looks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A sample, request or response did not arrive.
    Lost,
    /// A message arrived twice, or was never sent.
    Doubled,
    /// A message arrived after a later one.
    Disordered,
    /// The bytes of a message differ from what was sent.
    Corrupt,
    /// A process made no progress for too long.
    Hang,
    /// Something still exists that should have been removed.
    Leftover,
    /// A call failed that must not fail.
    Failed,
}

/// All kinds of faults, with the words for the report.
pub const FAULTS: [(Fault, &str); 7] = [
    (Fault::Lost, "losses"),
    (Fault::Doubled, "duplicates"),
    (Fault::Disordered, "out of order"),
    (Fault::Corrupt, "corrupt"),
    (Fault::Hang, "hangs"),
    (Fault::Leftover, "leftovers"),
    (Fault::Failed, "failed calls"),
];

/// The part for one victim. The driver writes the plan before it forks the victim. The victim and the survivors write
/// the rest.
pub struct Slot {
    /// Identifies the victim. Modulo [`SLOTS`] it is the index of this slot.
    pub life: AtomicU64,
    pub kind: AtomicU32,
    /// The crash point at which the victim dies or stops, or [`NONE`].
    pub point: AtomicU32,
    /// How many times the victim has to reach the crash point before it dies or stops there.
    pub pass: AtomicU32,
    pub stop: AtomicU32,
    /// The crash point that the victim reached last.
    pub last: AtomicU32,
    /// Not 0: the victim has died or stopped at the planned crash point.
    pub landed: AtomicU32,
    /// How many messages the victim has sent. It counts a message after the call has returned.
    pub sent: AtomicU64,
    /// How many of the victim's messages the survivors have received. The upper 32 bits hold the victim's `life`,
    /// so `fetch_max` ignores a delayed update for the slot's previous victim.
    got: AtomicU64,
    /// The PID to kill, or 0 for the victim's own PID.
    pub pid: AtomicU32,
}

impl Slot {
    /// Gives the slot to a new victim, whose `life` is higher than all earlier ones.
    pub fn begin(&self, life: u64) {
        // Store `life` before `sent`. If `receive` then loads the reset `sent`, it also loads the new `life`.
        self.life.store(life, Ordering::Release);
        self.sent.store(0, Ordering::Release);
        self.got.store(life << 32, Ordering::Release);
        self.last.store(NONE, Ordering::Relaxed);
        self.landed.store(0, Ordering::Relaxed);
        self.pid.store(0, Ordering::Relaxed);
    }

    /// Counts a received message. Returns how many its victim has sent, or `None` if the slot has a new victim.
    pub fn receive(&self, mark: Mark) -> Option<u64> {
        let sent = self.sent.load(Ordering::Acquire);
        let is_current = self.life.load(Ordering::Acquire) == mark.life;
        self.got.fetch_max(mark.life << 32 | mark.number, Ordering::AcqRel);
        is_current.then_some(sent)
    }

    /// How many of the victim's messages the survivors have received.
    pub fn got(&self) -> u64 {
        self.got.load(Ordering::Acquire) & u64::from(u32::MAX)
    }
}

/// Tracks the items of the survivors' queue whose numbers are equal modulo [`ITEMS`]: the last one that was claimed,
/// and the last one that was acknowledged.
pub struct Item {
    pub claimed: AtomicU64,
    pub acked: AtomicU64,
}

/// All counters. They begin as zero.
pub struct Board {
    /// Not 0: survivors have to finish their work and leave.
    pub over: AtomicU32,
    /// Not 0: survivors must not create or destroy anything for now.
    pub quiet: AtomicU32,
    /// A bit for each survivor that has left.
    pub left: AtomicU32,
    pub slots: [Slot; SLOTS],
    /// How often each kind of victim has reached each crash point.
    pub passes: [[AtomicU64; MAX_POINTS]; MAX_KINDS],
    faults: [AtomicU64; FAULTS.len()],
    /// How many rounds each survivor has made.
    pub rounds: [AtomicU64; 8],
    /// How many samples the talker has sent on each topic.
    pub talked: [AtomicU64; STREAMS],
    pub items: [Item; ITEMS],
    /// The result of the last audit.
    pub audit: [AtomicU64; 6],
}

impl Board {
    /// The slot of a victim.
    pub fn slot(&self, life: u64) -> &Slot {
        &self.slots[life as usize % SLOTS]
    }

    /// Whether survivors have to leave.
    pub fn is_over(&self) -> bool {
        self.over.load(Ordering::Acquire) != 0
    }

    /// Whether survivors must not change the graph for now.
    pub fn is_quiet(&self) -> bool {
        self.quiet.load(Ordering::Acquire) != 0
    }

    /// Whether a survivor has left.
    pub fn has_left(&self, survivor: usize) -> bool {
        self.left.load(Ordering::Acquire) & 1 << survivor != 0
    }

    /// Counts a fault and prints it.
    pub fn fault(&self, fault: Fault, text: impl std::fmt::Display) {
        let index = FAULTS.iter().position(|(known, _)| *known == fault).expect("each is in the table");
        // If something is wrong, the same fault occurs often. Print only the first few.
        if self.faults[index].fetch_add(1, Ordering::AcqRel) < 10 {
            eprintln!("\nstorm: {}: {text}", FAULTS[index].1);
        }
    }

    /// How many faults of each kind there were.
    pub fn faults(&self) -> [u64; FAULTS.len()] {
        std::array::from_fn(|index| self.faults[index].load(Ordering::Acquire))
    }

    /// Counts a round of a survivor and returns how many it has made.
    pub fn round(&self, survivor: usize) -> u64 {
        self.rounds[survivor].fetch_add(1, Ordering::Release) + 1
    }
}

/// The state that the crash-point hook [`pass`] needs. A process belongs to only one storm.
struct Observed {
    board: &'static Board,
    slot: &'static Slot,
    points: &'static [String],
}

static OBSERVED: OnceLock<Observed> = OnceLock::new();

/// From now on, counts how often this process reaches each crash point, and kills or stops it there as planned.
pub fn observe(board: &'static Board, slot: &'static Slot, points: &'static [String]) {
    if OBSERVED.set(Observed { board, slot, points }).is_ok() {
        shoal_shm::crash::observe(pass);
    }
}

fn pass(name: &'static str) -> Action {
    let Some(Observed { board, slot, points }) = OBSERVED.get() else { return Action::Go };
    let Ok(point) = points.binary_search_by(|known| known.as_str().cmp(name)) else { return Action::Go };
    board.passes[slot.kind.load(Ordering::Relaxed) as usize][point].fetch_add(1, Ordering::Relaxed);
    slot.last.store(point as u32, Ordering::Relaxed);
    let planned = slot.point.load(Ordering::Relaxed) == point as u32;
    if !planned || slot.pass.fetch_sub(1, Ordering::Relaxed) != 1 {
        return Action::Go;
    }
    slot.landed.store(1, Ordering::Release);
    match slot.stop.load(Ordering::Relaxed) {
        0 => Action::Kill,
        _ => Action::Stop,
    }
}

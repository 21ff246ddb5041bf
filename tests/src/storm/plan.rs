//! Plans how each victim dies.

use super::board::{Board, MAX_POINTS, NONE, Slot};
use super::victims::VICTIMS;
use shoal_test_support::Rng;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The options of a storm.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many processes to kill.
    pub kills: u64,
    /// The seed of the random numbers.
    pub seed: u64,
}

/// A random time up to `most`. Each order of magnitude is equally likely.
fn moment(random: &mut Rng, most: Duration) -> Duration {
    let doublings = (most.as_micros() as u64).max(2).ilog2();
    let end = 2 << random.u32(..=doublings);
    Duration::from_micros(random.u64(..end).min(most.as_micros() as u64))
}

/// The plan for one victim.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    pub kind: usize,
    /// The crash point at which the victim dies or stops, and how many times the victim has to reach that point.
    pub point: Option<(usize, u32)>,
    /// How long the victim is stopped before its death: at its crash point, or when it would be killed.
    pub stopped: Option<Duration>,
    /// Whether the victim continues for a moment after the stop.
    pub continued: bool,
    /// How long after its start the victim is killed in any case.
    pub after: Duration,
    /// Whether the victim has its own PID namespace.
    pub nested: bool,
}

/// Longer than any victim needs to finish its work.
const WHOLE_LIFE: Duration = Duration::from_secs(20);

/// How long a victim has time to reach its crash point before it is killed elsewhere.
const TOO_LATE: Duration = Duration::from_secs(5);

impl Plan {
    /// Makes a random plan. Half of the victims die at a crash point, preferably where few have died yet.
    pub fn draw(random: &mut Rng, board: &Board, landed: &[u64], namespaces: bool, may_stop: bool) -> Self {
        let by_point = random.bool();
        let (kind, point) = match by_point.then(|| rarest(random, board, landed)).flatten() {
            Some((kind, point, passes)) => (kind, Some((point, passes))),
            None => (random.usize(..VICTIMS.len()), None),
        };
        let stopped = (may_stop && random.u64(..40) == 0).then(|| Duration::from_millis(200 + random.u64(..1800)));
        let after = if point.is_some() { TOO_LATE } else { moment(random, Duration::from_millis(40)) };
        let nested = namespaces && stopped.is_none() && random.u64(..16) == 0;
        Self { kind, point, stopped, continued: random.bool(), after, nested }
    }

    /// A plan without a kill. It shows which crash points this kind of victim reaches.
    pub fn explore(kind: usize) -> Self {
        Self { kind, point: None, stopped: None, continued: false, after: WHOLE_LIFE, nested: false }
    }

    /// Writes the plan to the victim's slot.
    pub fn write(&self, slot: &Slot) {
        let (point, pass) = self.point.map_or((NONE, 0), |(point, pass)| (point as u32, pass));
        slot.kind.store(self.kind as u32, Ordering::Relaxed);
        slot.point.store(point, Ordering::Relaxed);
        slot.pass.store(pass, Ordering::Relaxed);
        slot.stop.store(u32::from(self.stopped.is_some()), Ordering::Relaxed);
    }
}

/// Chooses a crash point where few victims have died, a kind of victim that reaches it, and how many times it has to do
/// so.
fn rarest(random: &mut Rng, board: &Board, landed: &[u64]) -> Option<(usize, usize, u32)> {
    let passes = |kind: usize, point: usize| board.passes[kind][point].load(Ordering::Relaxed);
    let known = |point: &usize| (0..VICTIMS.len()).any(|kind| passes(kind, *point) > 0);
    // Draw two points and take the one with fewer kills. This way the other points get some, too.
    let points: Vec<usize> = (0..landed.len().min(MAX_POINTS)).filter(known).collect();
    let draw = |random: &mut Rng| random.choice(&points).copied();
    let (one, two) = (draw(random)?, draw(random)?);
    let point = if landed[one] < landed[two] { one } else { two };
    let kinds: Vec<usize> = (0..VICTIMS.len()).filter(|kind| passes(*kind, point) > 0).collect();
    let kind = kinds[random.usize(..kinds.len())];
    // Most victims reach a point only a few times. If one does not reach it often enough, it is killed elsewhere.
    let end = 1 << random.u64(..5);
    let pass = 1 + random.u32(..end);
    Some((kind, point, pass))
}

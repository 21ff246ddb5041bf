//! How a seed disturbs a run.
//!
//! The scheduler itself is the same for all seeds. A seed only *holds* threads back: at operations, such as a publish,
//! and at preemption points, such as a lock. A hold is a switch or a stall. A switch lets the other threads run first,
//! and takes no time. A stall, which includes a late start, takes virtual time.
//!
//! Each pass through a preemption point is a *hit*, and gets a random number, its *ticket*. The hit is *drawn* for a
//! hold if the ticket is below a threshold, the *chance*. The chance `CERTAIN` draws every hit.
//!
//! Different races need different holds, so each seed draws its own mix of these:
//!
//! - Priorities, as in probabilistic concurrency testing (PCT), let a thread be overtaken: it is switched as soon as a
//!   thread with a higher priority is ready, and waits until those threads have nothing left to do.
//! - Random switches make threads alternate. The switched thread waits in the same way.
//! - A stall until the next sleeping thread wakes finds races with that thread. A stall anywhere provokes timeouts.
//!
//! No seed varies discovery, losses in transport, the order of single accesses to memory, the date, the number of CPUs
//! or the order of a directory's entries. A thread sanitizer finds races between single accesses, and also works inside
//! a run.

use crate::point::Hold;
use crate::protocol::preemption::{CERTAIN, mix};
use crate::scheduler::{Candidate, Candidates, ThreadId};
use fastrand::Rng;
use std::collections::{HashMap, HashSet};

/// A stall counts against its thread's limit for this many times its length. A real node hits thousands of preemption
/// points per second, so independent stalls would add up until every timeout expires.
const RECOVERY_FACTOR: u64 = 10;
/// There are far fewer operations than preemption points, so a stall is this many times more likely at an operation.
const OPERATION_WEIGHT: u32 = 12;
/// Each switch takes real time. After this many, the chance of another is halved, then divided by three, and so on.
const MANY_SWITCHES: u32 = 3000;

/// The same for the stalls that last until a sleeping thread wakes, which take virtual time.
const MANY_SLEEPERS: u32 = 30;
/// Such a stall gives the woken thread this many nanoseconds for its work.
const SLEEPER_WORK_TIME: u64 = 300_000;

/// The longest delays, in nanoseconds.
#[derive(Clone, Copy)]
pub struct Limits {
    pub stall: u64,
    pub start_delay: u64,
}

pub struct Strategy {
    random: Rng,
    /// The random number from which the priorities and the tickets are derived.
    key: u64,
    limits: Limits,
    /// The longest single stall. Up to ten of them may add up, within the user's limit.
    longest_stall: u64,
    has_priorities: bool,
    /// The threads whose latest switch was a random one. While that lasts, they have the lowest priority.
    lowered: HashSet<ThreadId>,
    /// A thread is switched at one in this many hits, if another thread could run.
    switch_one_in: u32,
    /// Whether to make no random switch while another thread is still switched out, which would end that switch.
    is_exclusive: bool,
    /// Any thread is stalled at one in this many hits.
    stall_one_in: u32,
    /// See [`PreemptionPoints`](crate::protocol::preemption::PreemptionPoints).
    pub is_drawn_by_location: bool,
    pub early_hits: u32,
    switches: u32,
    sleepers: u32,
    /// For each thread, the time at which its past stalls stop counting against the limit.
    recovered_at: HashMap<ThreadId, u64>,
}

impl Strategy {
    /// Seed 0 disturbs nothing.
    pub fn draw(seed: u64, limits: Limits) -> Option<Self> {
        if seed == 0 {
            return None;
        }
        let mut random = Rng::with_seed(seed);
        let longest_stall = pick(&mut random, [0, limits.stall / 500, limits.stall / 25, limits.stall, limits.stall]);
        let start_delay = pick(&mut random, [0, limits.start_delay]);
        Some(Self {
            key: random.u64(..),
            limits: Limits { stall: limits.stall.min(10 * longest_stall), start_delay },
            longest_stall,
            has_priorities: pick(&mut random, [true, true, false]),
            lowered: HashSet::new(),
            switch_one_in: pick(&mut random, [3, 6, 12, 30, 150]),
            is_exclusive: pick(&mut random, [true, true, false]),
            stall_one_in: pick(&mut random, [40, 200, 1000]),
            is_drawn_by_location: pick(&mut random, [false, false, true]),
            early_hits: pick(&mut random, [2, 16, 500]),
            switches: 0,
            sleepers: 0,
            recovered_at: HashMap::new(),
            random,
        })
    }

    /// The key for the tickets of a process, by its first thread.
    pub fn key_of(&self, process: ThreadId) -> u64 {
        mix(!self.key, process.0)
    }

    fn priority(&self, thread: ThreadId) -> u64 {
        mix(self.key, thread.0)
    }

    fn is_lowered(&self, candidate: &Candidate) -> bool {
        candidate.is_switched && self.lowered.contains(&candidate.id)
    }

    /// Whether a ready thread has a higher priority. Switched threads resume in the order of their switches, so all
    /// switched threads must have a higher priority too, or this one would queue behind a lower one.
    fn is_outranked(&self, thread: ThreadId, Candidates { ready, .. }: &Candidates) -> bool {
        let is_higher =
            |candidate: &Candidate| self.priority(candidate.id) > self.priority(thread) && !self.is_lowered(candidate);
        self.has_priorities
            && ready.iter().any(is_higher)
            && ready.iter().filter(|candidate| candidate.is_switched).all(is_higher)
    }

    /// The stall that lets the next sleeper run, if it is not too long.
    fn stall_for_sleeper(&self, candidates: &Candidates) -> Option<u64> {
        Some(candidates.time_to_sleeper.saturating_add(SLEEPER_WORK_TIME))
            .filter(|length| *length <= self.longest_stall)
    }

    /// The threshold for a hold: a hit is drawn if its random ticket is below this number.
    pub fn chance(&self, thread: ThreadId, candidates: &Candidates) -> u32 {
        let of_switch = CERTAIN / self.switch_one_in;
        let chance = if self.is_outranked(thread, candidates) {
            CERTAIN / (1 + self.switches / (10 * MANY_SWITCHES))
        } else if self.is_exclusive && candidates.ready.iter().any(|candidate| self.is_lowered(candidate)) {
            0
        } else if !candidates.ready.is_empty() {
            of_switch / (1 + self.switches / MANY_SWITCHES)
        } else {
            self.stall_for_sleeper(candidates).map_or(0, |_| of_switch / (1 + self.sleepers / MANY_SLEEPERS))
        };
        chance.max(self.stall_chance())
    }

    fn stall_chance(&self) -> u32 {
        if self.limits.stall == 0 {
            return 0;
        }
        CERTAIN / self.stall_one_in
    }

    /// The hold for a ticket that is drawn.
    pub fn hold(&mut self, thread: ThreadId, candidates: &Candidates, ticket: u32, now: u64) -> Option<Hold> {
        if ticket < self.stall_chance() {
            return self.any_stall(thread, now);
        }
        if candidates.ready.is_empty() {
            self.sleepers += 1;
            return self.stall(thread, self.stall_for_sleeper(candidates)?, now);
        }
        self.switches += 1;
        if self.is_outranked(thread, candidates) {
            self.lowered.remove(&thread);
        } else {
            self.lowered.insert(thread);
        }
        Some(Hold::Switch)
    }

    pub fn hold_at_operation(&mut self, thread: ThreadId, candidates: &Candidates, now: u64) -> Option<Hold> {
        // A first ticket decides about a random stall, and a second one about the other holds.
        let ticket = self.random.u32(..CERTAIN);
        if ticket / OPERATION_WEIGHT < self.stall_chance() {
            return self.any_stall(thread, now);
        }
        if self.random.u32(..CERTAIN) >= self.chance(thread, candidates) {
            return None;
        }
        self.hold(thread, candidates, ticket, now)
    }

    fn any_stall(&mut self, thread: ThreadId, now: u64) -> Option<Hold> {
        let length = self.mostly_short(self.longest_stall);
        self.stall(thread, length, now)
    }

    /// `None` if the thread's recent stalls leave no room for this one.
    fn stall(&mut self, thread: ThreadId, length: u64, now: u64) -> Option<Hold> {
        let recovered_at = self.recovered_at.entry(thread).or_default();
        let used = recovered_at.saturating_sub(now) / RECOVERY_FACTOR;
        if length == 0 || used + length > self.limits.stall {
            return None;
        }
        *recovered_at = now + (used + length) * RECOVERY_FACTOR;
        Some(Hold::Stall(length))
    }

    /// Draws a program's start delay. The programs that started it have `used` part of the limit. Delays near the limit
    /// are frequent, because a test often waits almost that long for a program.
    pub fn start_delay(&mut self, used: u64) -> u64 {
        let limit = self.limits.start_delay.saturating_sub(used);
        match self.random.u32(..5) {
            0 => self.random.u64(limit - limit / 4..=limit),
            1 => self.random.u64(..=limit),
            2 => self.mostly_short(limit),
            _ => 0,
        }
    }

    /// A random time up to `limit` that is usually much shorter, so that a run with many of them still makes progress.
    fn mostly_short(&mut self, limit: u64) -> u64 {
        let scale = limit >> self.random.u32(..8);
        self.random.u64(scale / 2..=scale)
    }
}

fn pick<T: Copy, const N: usize>(random: &mut Rng, choices: [T; N]) -> T {
    choices[random.u32(..N as u32) as usize]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::{NEVER, SECOND, START};

    const LIMITS: Limits = Limits { stall: SECOND, start_delay: 3 * SECOND };

    fn ready(candidates: &[Candidate]) -> Candidates {
        Candidates { ready: candidates.to_vec(), time_to_sleeper: NEVER }
    }

    fn strategies() -> impl Iterator<Item = Strategy> {
        (1..=1000).map(|seed| Strategy::draw(seed, LIMITS).unwrap())
    }

    #[test]
    fn programs_that_start_each_other_share_the_limit_of_the_delay() {
        for mut strategy in strategies() {
            assert!((0..20).fold(0, |used, _| used + strategy.start_delay(used)) <= LIMITS.start_delay);
        }
    }

    #[test]
    fn a_tenth_of_the_seeds_start_a_program_very_late() {
        let late = strategies().map(|mut strategy| strategy.start_delay(0)).filter(|delay| *delay > 2 * SECOND);
        assert!(late.count() > 100);
    }

    #[test]
    fn the_stalls_of_a_busy_thread_do_not_add_up_to_a_standstill() {
        for mut strategy in strategies() {
            let mut stall = |now| strategy.hold(ThreadId(0), &ready(&[]), 0, now).map_or(0, Hold::length);
            let end = (0..500).fold(START, |now, _| now + stall(now));
            assert!(end - START < LIMITS.stall * 12 / 10, "{} ns", end - START);
        }
    }

    #[test]
    fn a_thread_that_is_overtaken_stays_behind() {
        for strategy in strategies().filter(|strategy| strategy.has_priorities) {
            let mut threads = [0, 1, 2].map(ThreadId);
            threads.sort_by_key(|thread| strategy.priority(*thread));
            let [low, middle, high] = threads;
            let [woken, switched] = [(high, false), (low, true)].map(|(id, is_switched)| Candidate { id, is_switched });
            assert_eq!(strategy.chance(middle, &ready(&[woken])), CERTAIN);
            assert!(strategy.chance(middle, &ready(&[woken, switched])) < CERTAIN);
            assert!(strategy.chance(high, &ready(&[Candidate { id: low, ..woken }])) < CERTAIN);
        }
    }

    #[test]
    fn without_limits_a_seed_only_switches() {
        for seed in 1..=50 {
            let mut strategy = Strategy::draw(seed, Limits { stall: 0, start_delay: 0 }).unwrap();
            assert_eq!(strategy.chance(ThreadId(0), &Candidates { time_to_sleeper: 1, ..ready(&[]) }), 0);
            let candidates = ready(&[Candidate { id: ThreadId(1), is_switched: false }]);
            assert_eq!(
                (strategy.start_delay(0), strategy.hold(ThreadId(0), &candidates, 0, START)),
                (0, Some(Hold::Switch))
            );
        }
    }
}

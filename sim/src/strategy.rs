//! How a seed disturbs a run.
//!
//! Races between nodes need long delays. Races inside a node need priorities and more scheduling points. No single mix
//! finds both, so each seed draws its own.

use fastrand::Rng;
use std::fmt;

/// The longest delays, in nanoseconds.
#[derive(Clone, Copy)]
pub struct Limits {
    pub stall: u64,
    pub start_delay: u64,
}

/// Which of the ready threads runs next.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Order {
    /// The thread that has been ready for the longest time.
    Arrival,
    Random,
    /// The thread with the highest of random priorities. In one of so many turns, that thread drops to the lowest.
    Priorities(u32),
}

pub struct Strategy {
    random: Rng,
    pub order: Order,
    limits: Limits,
    /// One of so many scheduling points stalls its thread.
    stall_rarity: u32,
    /// Another thread may run after at most so many readings of a clock.
    max_fuel: Option<u32>,
}

impl Strategy {
    /// Seed 0 disturbs nothing.
    pub fn draw(seed: u64, limits: Limits) -> Self {
        let mut random = Rng::with_seed(seed);
        if seed == 0 {
            let limits = Limits { stall: 0, start_delay: 0 };
            return Self { random, order: Order::Arrival, limits, stall_rarity: 1, max_fuel: None };
        }
        let order = pick(&mut random, [Order::Random, Order::Priorities(30), Order::Priorities(1000)]);
        let stall = pick(&mut random, [0, limits.stall, limits.stall, limits.stall]);
        let start_delay = pick(&mut random, [0, limits.start_delay]);
        let stall_rarity = pick(&mut random, [10, 30, 100, 1000]);
        let max_fuel = pick(&mut random, [None, Some(2), Some(10), Some(100)]);
        Self { random, order, limits: Limits { stall, start_delay }, stall_rarity, max_fuel }
    }

    /// For how long a thread that could run now is stalled. Usually zero. Its recent stalls have `used` a part of the
    /// limit.
    pub fn stall(&mut self, used: u64) -> u64 {
        if self.limits.stall == 0 || self.random.u32(..self.stall_rarity) != 0 {
            return 0;
        }
        self.delay(self.limits.stall.saturating_sub(used))
    }

    /// The programs that have started this one have `used` a part of the limit.
    pub fn start_delay(&mut self, used: u64) -> u64 {
        self.delay(self.limits.start_delay.saturating_sub(used))
    }

    /// A time up to `limit`. Short times are more likely, so that a run with many delays still gets on.
    fn delay(&mut self, limit: u64) -> u64 {
        let scale = limit >> self.random.u32(..8);
        self.random.u64(..=scale)
    }

    /// After how many readings of a clock another thread may run.
    pub fn fuel(&mut self) -> u32 {
        self.max_fuel.map_or(u32::MAX, |max| self.random.u32(1..=max))
    }

    /// A number below `count`.
    pub fn below(&mut self, count: u32) -> u32 {
        self.random.u32(..count)
    }
}

fn pick<T: Copy, const N: usize>(random: &mut Rng, choices: [T; N]) -> T {
    choices[random.u32(..N as u32) as usize]
}

impl fmt::Display for Strategy {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self.order {
            Order::Arrival => "threads in order of arrival",
            Order::Random => "threads in random order",
            Order::Priorities(_) => "random priorities",
        })?;
        if self.limits.start_delay > 0 {
            f.write_str(", late starts")?;
        }
        if self.limits.stall > 0 {
            write!(f, ", a stall at 1 of {} scheduling points", self.stall_rarity)?;
        }
        Ok(())
    }
}

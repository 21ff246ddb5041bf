//! Measures memory and copying speed.

use std::time::{Duration, Instant};

/// How many bytes per second memcpy copies between two buffers of this length.
pub fn copy_rate(len: usize) -> f64 {
    let (from, mut to) = (vec![1_u8; len], vec![0_u8; len]);
    let (start, mut bytes) = (Instant::now(), 0_u64);
    while start.elapsed() < Duration::from_millis(200) {
        for _ in 0..16 {
            to.copy_from_slice(std::hint::black_box(&from));
            std::hint::black_box(&mut to);
            bytes += len as u64;
        }
    }
    bytes as f64 / start.elapsed().as_secs_f64()
}

/// Three values that are measured again and again during a run.
#[derive(Default)]
pub struct Series(Vec<[u64; 3]>);

impl Series {
    pub fn add(&mut self, figures: [u64; 3]) {
        self.0.push(figures);
    }

    pub fn most(&self, index: usize) -> u64 {
        self.0.iter().map(|figures| figures[index]).max().unwrap_or(0)
    }

    /// The difference between the maximum and the value after a tenth of the run.
    pub fn growth(&self, index: usize) -> u64 {
        let settled = self.0.get(self.0.len() / 10).map_or(0, |figures| figures[index]);
        self.most(index).saturating_sub(settled)
    }

    /// Describes each value at the beginning, in the middle and at the end.
    pub fn describe(&self, names: [&str; 3]) -> String {
        let at = |index: usize, place: usize| self.0.get(place).map_or(0, |figures| figures[index] / 1024);
        let last = self.0.len().saturating_sub(1);
        let one = |index: usize| {
            let [first, middle, end] = [0, last / 2, last].map(|place| at(index, place));
            format!("{}: {first}, {middle}, {end} KiB", names[index])
        };
        [0, 1, 2].map(one).join("; ")
    }
}

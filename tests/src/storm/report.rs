//! Counts and prints the results of a storm.

use super::audit::Audit;
use super::board::{Board, FAULTS, Fault};
use super::plan::Options;
use super::survivors::SURVIVORS;
use super::victims::VICTIMS;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Instant;

/// With at least this many kills for each crash point, a storm has to kill somebody at each of them: half of the
/// victims are sent to points with few kills. A shorter storm may miss a point by chance.
const KILLS_PER_POINT: u64 = 100;

/// The counts of a storm.
pub struct KillCounts {
    started: Instant,
    /// How many victims were killed at each crash point.
    pub landed: Vec<u64>,
    at_random: u64,
    of_kind: Vec<u64>,
    nested: u64,
    ended: u64,
    pub stops: u64,
    audits: Option<(Audit, Audit)>,
}

impl KillCounts {
    pub fn new(points: usize, kinds: usize) -> Self {
        let started = Instant::now();
        let (landed, of_kind) = (vec![0; points], vec![0; kinds]);
        Self { started, landed, at_random: 0, of_kind, nested: 0, ended: 0, stops: 0, audits: None }
    }

    /// How many victims were killed.
    pub fn kills(&self) -> u64 {
        self.of_kind.iter().sum()
    }

    /// Counts the end of a victim. It was killed at a crash point, killed elsewhere, or ended normally.
    pub fn death(&mut self, killed: bool, point: Option<usize>, kind: usize, nested: bool) {
        if !killed {
            self.ended += 1;
            return;
        }
        self.of_kind[kind] += 1;
        self.nested += u64::from(nested);
        match point {
            Some(point) => self.landed[point] += 1,
            None => self.at_random += 1,
        }
    }

    /// Compares the domain before the first victim with the one after the last.
    pub fn compare(&mut self, board: &Board, before: Audit, after: Audit) {
        if !after.is_like(&before) {
            board.fault(Fault::Leftover, format_args!("before: {before:?}, after: {after:?}"));
        }
        self.audits = Some((before, after));
    }

    /// Reports the files that are left after all processes have ended.
    pub fn left(&self, board: &Board, root: &Path) {
        let mut todo = vec![root.to_path_buf()];
        while let Some(dir) = todo.pop() {
            for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
                board.fault(Fault::Leftover, format_args!("{} is left behind", path.display()));
                if path.is_dir() {
                    todo.push(path);
                }
            }
        }
    }

    /// Prints the results and returns whether the storm has passed.
    pub fn print(&self, options: Options, points: &[String], board: &Board) -> bool {
        println!("{:<34} {:>8}", "crash point", "kills");
        for (point, kills) in points.iter().zip(&self.landed) {
            println!("{point:<34} {kills:>8}");
        }
        println!("{:<34} {:>8}\n", "anywhere", self.at_random);
        println!("{:<34} {:>8}", "kind of victim", "kills");
        for ((name, _), kills) in VICTIMS.iter().zip(&self.of_kind) {
            println!("{name:<34} {kills:>8}");
        }
        let seconds = self.started.elapsed().as_secs_f64();
        let (kills, nested, ended, stops) = (self.kills(), self.nested, self.ended, self.stops);
        println!(
            "\n{kills} kills in {seconds:.0} s ({nested} in PID namespaces of their own), {stops} stops, {ended} normal ends; seed {}",
            options.seed
        );
        let rounds = SURVIVORS
            .iter()
            .zip(&board.rounds)
            .map(|((name, ..), rounds)| format!("{name} {}", rounds.load(Ordering::Relaxed)));
        let talked: u64 = board.talked.iter().map(|stream| stream.load(Ordering::Relaxed)).sum();
        println!(
            "rounds of the survivors: {}; {talked} samples from the talker",
            rounds.collect::<Vec<_>>().join(", ")
        );
        if let Some((before, after)) = self.audits {
            println!("the domain before: {before:?}\n       and after:  {after:?}");
        }
        self.verdict(options, points, board)
    }

    fn verdict(&self, options: Options, points: &[String], board: &Board) -> bool {
        let demanded = options.kills >= KILLS_PER_POINT * points.len() as u64;
        let unreached: Vec<_> =
            points.iter().zip(&self.landed).filter(|(_, kills)| **kills == 0).map(|(point, _)| point).collect();
        if !unreached.is_empty() {
            let few = if demanded { "" } else { " (the storm was too short to require it)" };
            println!("no victim was killed at: {unreached:?}{few}");
        }
        let faults = FAULTS.iter().zip(board.faults()).map(|((_, name), count)| format!("{count} {name}"));
        println!("{}", faults.collect::<Vec<_>>().join(", "));
        (unreached.is_empty() || !demanded) && board.faults().iter().sum::<u64>() == 0
    }
}

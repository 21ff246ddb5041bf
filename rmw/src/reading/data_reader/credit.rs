//! Holding credit, for flow control: publishers count a sample that was taken as unread, until the user reports it as
//! consumed.

use std::collections::VecDeque;

use super::sources::{SourceId, Sources};
use crate::values::error::{Error, Result};

/// The samples that were taken and not consumed yet, oldest first.
#[derive(Default)]
pub(super) struct HeldCredit {
    runs: VecDeque<Run>,
    count: u64,
}

/// Successive samples of one publisher.
struct Run {
    source: SourceId,
    first: u64,
    last: u64,
}

impl HeldCredit {
    /// Holds the credit of a sample that the user has just taken.
    #[cold]
    #[inline(never)]
    pub(super) fn hold(&mut self, sources: &mut Sources, index: usize, sequence: u64) {
        sources.add_held(index, sequence);
        self.count += 1;
        let source = sources[index].id;
        match self.runs.back_mut() {
            Some(run) if run.source == source && run.last + 1 == sequence => run.last = sequence,
            _ => self.runs.push_back(Run { source, first: sequence, last: sequence }),
        }
    }

    /// Returns the credit of the `count` oldest samples to their publishers.
    pub(super) fn release(&mut self, sources: &mut Sources, mut count: u64) -> Result<()> {
        let held = self.count;
        self.count = held.checked_sub(count).ok_or_else(|| {
            Error::InvalidArgument(format!("{count} samples consumed, but only {held} were taken and not yet consumed"))
        })?;
        while let Some(run) = self.runs.front_mut().filter(|_| count > 0) {
            let (source, released) = (run.source, count.min(run.last - run.first + 1));
            count -= released;
            run.first += released;
            if run.first > run.last {
                self.runs.pop_front();
            }
            if let Some(index) = sources.find(source) {
                sources.release_held(index, self.runs.iter().find(|run| run.source == source).map(|run| run.first));
            }
        }
        Ok(())
    }
}

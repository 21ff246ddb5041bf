//! What is wrong with a file.

/// The first faults of a file are listed, up to this number. Further faults are only counted.
const MAX_LISTED_FAULTS: usize = 100;

/// A fault in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The file offset of the faulty record.
    pub at: u64,
    /// What is wrong there.
    pub what: String,
}

/// Faults in the order in which they were found.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {
    pub(crate) first: Vec<Fault>,
    pub(crate) count: u64,
}

impl Faults {
    pub(crate) fn add(&mut self, at: u64, what: impl Into<String>) {
        self.count += 1;
        if self.first.len() < MAX_LISTED_FAULTS {
            self.first.push(Fault { at, what: what.into() });
        }
    }
}

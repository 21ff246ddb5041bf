//! The user's options for a journal, the files in which a publisher keeps its messages.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::values::error::{Error, Result};

/// Where a publisher keeps its messages on disk, and how many.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JournalOptions {
    /// The journal's folder, which is created if it is missing. Subscriptions must be able to read the folder by the
    /// same path.
    pub folder: PathBuf,
    /// The most bytes that are kept. `None`: no bound. The newest message is always kept.
    pub bytes: Option<u64>,
    /// How long messages are kept. `None`: no bound.
    pub age: Option<Duration>,
    /// Whether publishing returns only after the message is flushed to disk, so that a power cut loses nothing.
    pub sync: bool,
}

impl JournalOptions {
    /// Validates the options, and returns them with an absolute path.
    pub(crate) fn checked(&self) -> Result<JournalOptions> {
        let wrong = |what: &str| Err(Error::InvalidArgument(format!("a journal cannot have {what}")));
        if self.folder == Path::new("") {
            return wrong("an empty name for its folder; give a path");
        }
        if self.bytes == Some(0) {
            return wrong("a bound of 0 bytes; give at least 1, or no bound");
        }
        if self.age == Some(Duration::ZERO) {
            return wrong("a bound of 0 on the age; give at least a nanosecond, or no bound");
        }
        let folder = std::path::absolute(&self.folder)
            .map_err(|error| Error::InvalidArgument(format!("the folder {}: {error}", self.folder.display())))?;
        Ok(JournalOptions { folder, ..self.clone() })
    }

    /// The bound on the age in nanoseconds; 0: none.
    pub(crate) fn age_ns(&self) -> u64 {
        self.age.map_or(0, |age| u64::try_from(age.as_nanos()).unwrap_or(u64::MAX))
    }
}

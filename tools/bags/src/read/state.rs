//! Whether a file of `shoal record` is still written, was left open, or is closed.

use crate::check::closing::footer;
use crate::file::lock;
use std::fs::File;
use std::path::Path;

/// Whether the recorder has finished a file.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum State {
    Growing,
    /// The recorder has ended without closing the file.
    Open,
    Closed,
}

/// The state of a file of `shoal record`. A file that cannot be opened has no topics, so it counts as closed.
pub(super) fn state_of(path: &Path) -> State {
    let Ok(file) = File::open(path) else { return State::Closed };
    if lock::is_held(&file).unwrap_or(false) {
        State::Growing
    } else if matches!(footer(&file), Ok(Some(_))) {
        State::Closed
    } else {
        State::Open
    }
}

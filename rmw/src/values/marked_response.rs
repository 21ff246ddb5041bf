//! Marked responses: a change of the protocol that older releases do not understand, and that has no other purpose.
//! `cargo xtask mixed` switches it on. So its tests pass only if capabilities really switch a feature off for the
//! peers that lack it. In every other build these functions compile to nothing.

use shoal_registry::{Capabilities, Capability};

const IS_BUILT_IN: bool = Capabilities::OWN.has(Capability::TestOnly);

/// The bit that a service sets in the number of the request that it answers.
const MARK: i64 = 1 << 62;

/// For a service: the request's number as a client with these capabilities expects it.
#[inline]
pub(crate) fn mark(sequence: i64, client: impl FnOnce() -> Capabilities) -> i64 {
    if IS_BUILT_IN && client().has(Capability::TestOnly) {
        sequence | MARK
    } else {
        sequence
    }
}

/// For a client: the request's number, whether or not the service has marked it.
#[inline]
pub(crate) fn unmark(sequence: i64) -> i64 {
    if IS_BUILT_IN {
        sequence & !MARK
    } else {
        sequence
    }
}

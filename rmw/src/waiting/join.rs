//! Creates a context together with the notifier that calls its callbacks.

use std::sync::Arc;

use super::notify::notifier::Notifier;
use crate::domain::context::{Context, ContextOptions};
use crate::values::error::Result;

impl Context {
    /// Joins a domain.
    ///
    /// # Errors
    /// Security is enforced, or the domain cannot be joined (another user's, another layout version, no memory), or
    /// the file that `SHOAL_CONFIG` names is wrong.
    pub fn new(options: ContextOptions) -> Result<Arc<Self>> {
        let notifier = Notifier::new();
        let gate = notifier.gate.clone();
        let read_ahead = notifier.read_ahead.clone();
        Self::join(options, notifier, gate, read_ahead)
    }
}

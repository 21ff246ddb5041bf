//! The topics on which a context has freed a publisher with unread keys. That happens under locks, so the context logs
//! it later.

use parking_lot::Mutex;
use std::collections::BTreeMap;

/// How many ended publishers with keys are kept at least, because each may have a key that the others lack.
pub(crate) const KEYED_KEPT: u32 = 256;

/// Each topic, and whether it was logged.
#[derive(Default)]
pub(crate) struct DroppedKeys(Mutex<BTreeMap<String, bool>>);

impl DroppedKeys {
    pub(crate) fn note(&self, topic: String) {
        self.0.lock().entry(topic).or_default();
    }

    /// Logs each topic once. The caller must hold no lock, because the logger may wait for another thread.
    pub(crate) fn log(&self) {
        while let Some(topic) = self.next_to_log() {
            log::warn!(
                "{topic}: a subscription has not read the last {KEYED_KEPT} publishers that have ended, and loses the \
                 keys of earlier ones. Keep one publisher for all keys, or subscribe with KEEP_ALL"
            );
        }
    }

    fn next_to_log(&self) -> Option<String> {
        let mut topics = self.0.lock();
        let (topic, is_logged) = topics.iter_mut().find(|(_, is_logged)| !**is_logged)?;
        *is_logged = true;
        Some(topic.clone())
    }
}

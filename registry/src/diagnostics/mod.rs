//! What `shoal` and other observers read of a domain, and the statistics that members record for them. Start at
//! `observer`, which inspects a domain without joining it.

pub(crate) mod distribution;
pub(crate) mod entity_stats;
pub(crate) mod loss_cause;
pub(crate) mod observer;
pub(crate) mod reader_stats;

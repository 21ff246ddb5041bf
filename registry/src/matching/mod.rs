//! Which endpoints match: those with the same name and type, and with compatible QoS profiles. Start at `qos`, which
//! has the rules. `peer_search` finds the peers of the slots that change.

pub(crate) mod hash;
pub(crate) mod hot_qos;
pub(crate) mod peer_search;
pub mod qos;
pub(crate) mod scope;

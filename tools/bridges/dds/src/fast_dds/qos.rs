//! Converts QoS profiles between the domain and the RMW API.

use super::sys;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_rmw::{Durability, History, Liveliness, Qos, Reliability};

const SECOND: u64 = 1_000_000_000;

/// Fast DDS stores the seconds of a duration in 32 bits, and uses the largest value for an infinite duration.
const INFINITE_SECONDS: u64 = i32::MAX as u64;

pub(super) fn to_rmw(Endpoint { name, qos, .. }: &Endpoint) -> sys::rmw_qos_profile_t {
    // A duration that is too long becomes zero, which selects the default of Fast DDS: infinite.
    let time = |nanos: i64| {
        let nanos = Some(nanos.unsigned_abs()).filter(|nanos| nanos / SECOND < INFINITE_SECONDS).unwrap_or(0);
        sys::rmw_time_t { sec: nanos / SECOND, nsec: nanos % SECOND }
    };
    let [history, reliability, durability, _] = qos.policy_numbers();
    sys::rmw_qos_profile_t {
        history: history.into(),
        depth: if qos.history == History::KeepAll { 0 } else { qos.depth.min(i32::MAX as u32) as usize },
        reliability: reliability.into(),
        durability: durability.into(),
        deadline: time(qos.deadline),
        lifespan: time(qos.lifespan),
        liveliness: match qos.liveliness {
            Liveliness::Automatic => sys::RMW_QOS_POLICY_LIVELINESS_AUTOMATIC,
            _ => sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_TOPIC,
        },
        liveliness_lease_duration: time(qos.lease),
        avoid_ros_namespace_conventions: !name.starts_with('/'),
    }
}

/// DDS does not announce the history policy, so the result has the default history.
pub(super) fn from_rmw(qos: &sys::rmw_qos_profile_t) -> Qos {
    let time = |time: sys::rmw_time_t| match (time.sec, time.nsec) {
        (0, 0) | (INFINITE_SECONDS.., _) => Qos::INFINITE,
        (seconds, nanos) => (seconds * SECOND + nanos.min(SECOND)) as i64,
    };
    Qos {
        reliability: match qos.reliability {
            sys::RMW_QOS_POLICY_RELIABILITY_BEST_EFFORT => Reliability::BestEffort,
            _ => Reliability::Reliable,
        },
        // The two durabilities above TRANSIENT_LOCAL, which ROS does not have, are reported as unknown.
        durability: match qos.durability {
            sys::RMW_QOS_POLICY_DURABILITY_VOLATILE => Durability::Volatile,
            _ => Durability::TransientLocal,
        },
        liveliness: match qos.liveliness {
            sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_TOPIC => Liveliness::ManualByTopic,
            _ => Liveliness::Automatic,
        },
        deadline: time(qos.deadline),
        lifespan: time(qos.lifespan),
        lease: time(qos.liveliness_lease_duration),
        ..Qos::DEFAULT
    }
}

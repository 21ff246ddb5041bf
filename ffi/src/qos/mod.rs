//! Converts between `rmw_qos_profile_t` and the QoS profiles of `shoal_rmw`, which have no system defaults. Start at
//! [`resolve`], which every new endpoint calls.

mod best_available;
mod compatible;

use shoal_rmw::{Durability, History, Liveliness, Qos, Reliability};

pub use best_available::{for_publisher, for_service, for_subscription, wants_best_available};
pub use compatible::check_compatible;

use crate::boundary::Failure;
use crate::distribution::MANUAL_BY_NODE;
use crate::sys;

/// The depth when the QoS profile leaves it to the system. The default QoS profile of ROS 2 has the same.
const DEFAULT_DEPTH: u32 = 10;

/// The depth that users see in a KEEP_ALL QoS profile. It has no effect.
const REPORTED_KEEP_ALL_DEPTH: u32 = 4095;

const SECOND: u64 = 1_000_000_000;

/// RMW_DURATION_INFINITE: `i64::MAX` nanoseconds.
const INFINITE: sys::rmw_time_t = sys::rmw_time_t { sec: 9_223_372_036, nsec: 854_775_807 };

/// Replaces each system default of a QoS profile by its value: KEEP_LAST 10, reliable, volatile, automatic liveliness,
/// and no durations. Policies that are "best available" must have been replaced before.
pub fn resolve(profile: &sys::rmw_qos_profile_t) -> Result<Qos, Failure> {
    let history = history(profile.history)?;
    Ok(Qos {
        history,
        depth: depth(history, profile.depth),
        reliability: reliability(profile.reliability)?,
        is_lenient: false,
        durability: durability(profile.durability)?,
        liveliness: liveliness(profile.liveliness)?,
        deadline: nanoseconds(profile.deadline),
        lifespan: nanoseconds(profile.lifespan),
        lease: nanoseconds(profile.liveliness_lease_duration),
    })
}

/// Converts a QoS profile to its C struct. No policy of the result is a system default.
pub fn to_profile(qos: &Qos) -> sys::rmw_qos_profile_t {
    sys::rmw_qos_profile_t {
        history: match qos.history {
            // Only a bridge's proxy for a latched DDS publisher has depth 0: DDS does not announce the history.
            History::KeepLast if qos.depth == 0 => sys::RMW_QOS_POLICY_HISTORY_UNKNOWN,
            History::KeepLast => sys::RMW_QOS_POLICY_HISTORY_KEEP_LAST,
            History::KeepAll => sys::RMW_QOS_POLICY_HISTORY_KEEP_ALL,
        },
        depth: qos.depth as usize,
        reliability: match qos.reliability {
            Reliability::BestEffort => sys::RMW_QOS_POLICY_RELIABILITY_BEST_EFFORT,
            Reliability::Reliable => sys::RMW_QOS_POLICY_RELIABILITY_RELIABLE,
        },
        durability: match qos.durability {
            Durability::Volatile => sys::RMW_QOS_POLICY_DURABILITY_VOLATILE,
            Durability::TransientLocal => sys::RMW_QOS_POLICY_DURABILITY_TRANSIENT_LOCAL,
        },
        deadline: to_rmw_time(qos.deadline),
        lifespan: to_rmw_time(qos.lifespan),
        liveliness: match qos.liveliness {
            Liveliness::Automatic => sys::RMW_QOS_POLICY_LIVELINESS_AUTOMATIC,
            Liveliness::ManualByNode => MANUAL_BY_NODE,
            Liveliness::ManualByTopic => sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_TOPIC,
        },
        liveliness_lease_duration: to_rmw_time(qos.lease),
        avoid_ros_namespace_conventions: false,
    }
}

/// Converts a duration to nanoseconds. Zero (unspecified), infinite and durations that do not fit become
/// [`Qos::INFINITE`].
fn nanoseconds(time: sys::rmw_time_t) -> i64 {
    let total = time.sec.checked_mul(SECOND).and_then(|s| s.checked_add(time.nsec));
    match total.and_then(|t| i64::try_from(t).ok()) {
        None | Some(0) => Qos::INFINITE,
        Some(ns) => ns,
    }
}

fn to_rmw_time(ns: i64) -> sys::rmw_time_t {
    match u64::try_from(ns) {
        Ok(ns) if ns != i64::MAX as u64 => sys::rmw_time_t { sec: ns / SECOND, nsec: ns % SECOND },
        _ => INFINITE,
    }
}

fn depth(history: History, asked: usize) -> u32 {
    match (history, asked) {
        (History::KeepAll, _) => REPORTED_KEEP_ALL_DEPTH,
        (History::KeepLast, 0) => DEFAULT_DEPTH,
        (History::KeepLast, n) => u32::try_from(n).unwrap_or(u32::MAX),
    }
}

fn history(policy: sys::rmw_qos_history_policy_e) -> Result<History, Failure> {
    match policy {
        sys::RMW_QOS_POLICY_HISTORY_SYSTEM_DEFAULT | sys::RMW_QOS_POLICY_HISTORY_KEEP_LAST => Ok(History::KeepLast),
        sys::RMW_QOS_POLICY_HISTORY_KEEP_ALL => Ok(History::KeepAll),
        other => Err(unusable("history", other)),
    }
}

fn reliability(policy: sys::rmw_qos_reliability_policy_e) -> Result<Reliability, Failure> {
    match policy {
        sys::RMW_QOS_POLICY_RELIABILITY_SYSTEM_DEFAULT | sys::RMW_QOS_POLICY_RELIABILITY_RELIABLE => {
            Ok(Reliability::Reliable)
        }
        sys::RMW_QOS_POLICY_RELIABILITY_BEST_EFFORT => Ok(Reliability::BestEffort),
        other => Err(unusable("reliability", other)),
    }
}

fn durability(policy: sys::rmw_qos_durability_policy_e) -> Result<Durability, Failure> {
    match policy {
        sys::RMW_QOS_POLICY_DURABILITY_SYSTEM_DEFAULT | sys::RMW_QOS_POLICY_DURABILITY_VOLATILE => {
            Ok(Durability::Volatile)
        }
        sys::RMW_QOS_POLICY_DURABILITY_TRANSIENT_LOCAL => Ok(Durability::TransientLocal),
        other => Err(unusable("durability", other)),
    }
}

fn liveliness(policy: sys::rmw_qos_liveliness_policy_e) -> Result<Liveliness, Failure> {
    match policy {
        sys::RMW_QOS_POLICY_LIVELINESS_SYSTEM_DEFAULT | sys::RMW_QOS_POLICY_LIVELINESS_AUTOMATIC => {
            Ok(Liveliness::Automatic)
        }
        sys::RMW_QOS_POLICY_LIVELINESS_MANUAL_BY_TOPIC => Ok(Liveliness::ManualByTopic),
        policy if policy == MANUAL_BY_NODE => Ok(Liveliness::ManualByNode),
        other => Err(unusable("liveliness", other)),
    }
}

#[cold]
#[track_caller]
fn unusable(policy: &str, value: u32) -> Failure {
    Failure::invalid(format!("the QoS profile has {policy} policy {value}, which cannot be used; choose another one"))
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn system_default() -> sys::rmw_qos_profile_t {
        // SAFETY: all fields are integers or a bool, and zero is "system default" for each policy.
        unsafe { std::mem::zeroed() }
    }

    #[test]
    fn system_defaults_are_the_default_profile_of_ros() {
        assert_eq!(resolve(&system_default()).unwrap(), Qos::default());
    }

    #[test]
    fn a_resolved_profile_survives_the_way_through_c() {
        let qos = Qos {
            history: History::KeepAll,
            depth: REPORTED_KEEP_ALL_DEPTH,
            reliability: Reliability::BestEffort,
            is_lenient: false,
            durability: Durability::TransientLocal,
            liveliness: Liveliness::ManualByTopic,
            deadline: 1_500_000_000,
            lifespan: 1,
            lease: Qos::INFINITE,
        };
        assert_eq!(resolve(&to_profile(&qos)).unwrap(), qos);
        assert_eq!(resolve(&to_profile(&Qos::default())).unwrap(), Qos::default());
    }

    #[test]
    fn unknown_policies_are_refused_by_name_and_value() {
        let unknown = sys::rmw_qos_profile_t { reliability: 3, ..system_default() };
        let failure = resolve(&unknown).unwrap_err();
        assert_eq!(failure.code(), sys::RMW_RET_INVALID_ARGUMENT);
        assert!(failure.message().unwrap().contains("reliability policy 3"));
        for bad in [
            sys::rmw_qos_profile_t { history: 3, ..system_default() },
            sys::rmw_qos_profile_t { durability: 3, ..system_default() },
            sys::rmw_qos_profile_t { liveliness: 4, ..system_default() },
        ] {
            assert!(resolve(&bad).is_err());
        }
    }

    #[test]
    fn none_and_endless_are_the_same_and_nothing_overflows() {
        for endless in [
            sys::rmw_time_t { sec: 0, nsec: 0 },
            INFINITE,
            sys::rmw_time_t { sec: u64::MAX, nsec: u64::MAX },
            sys::rmw_time_t { sec: 0, nsec: u64::MAX },
        ] {
            assert_eq!(nanoseconds(endless), Qos::INFINITE);
        }
        assert_eq!(nanoseconds(sys::rmw_time_t { sec: 1, nsec: 2_500_000_000 }), 3_500_000_000);
        let back = to_rmw_time(3_500_000_000);
        assert_eq!((back.sec, back.nsec), (3, 500_000_000));
        let infinite = to_rmw_time(Qos::INFINITE);
        assert_eq!((infinite.sec, infinite.nsec), (INFINITE.sec, INFINITE.nsec));
    }
}

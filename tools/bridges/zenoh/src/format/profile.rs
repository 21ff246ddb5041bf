//! QoS profiles in Zenoh's liveliness tokens:
//! `reliability:durability:history,depth:deadline:lifespan:liveliness,lease`, with the numbers of `rmw/types.h`. Times
//! are `seconds,nanoseconds`. Default values are left out.

use shoal_rmw::{Durability, History, Liveliness, Qos, Reliability};

const SECOND: i64 = 1_000_000_000;

/// `rmw_zenoh_cpp` leaves this marker for "best available" in a deadline or a lease.
const BEST_AVAILABLE: i64 = i64::MAX - 1;

/// The default profile. A token leaves out each value that equals the value here.
const DEFAULT: Qos = Qos { depth: 42, ..Qos::DEFAULT };

fn numbers(qos: &Qos) -> [i64; 11] {
    let [deadline, lifespan, lease] =
        [qos.deadline, qos.lifespan, qos.lease].map(|time| [time / SECOND, time % SECOND]);
    let [history, reliability, durability, liveliness] = qos.policy_numbers().map(i64::from);
    [
        reliability,
        durability,
        history,
        qos.depth.into(),
        deadline[0],
        deadline[1],
        lifespan[0],
        lifespan[1],
        liveliness,
        lease[0],
        lease[1],
    ]
}

const SEPARATORS: [char; 10] = [':', ':', ',', ':', ',', ':', ',', ':', ',', ','];

/// Writes a profile.
pub fn to_text(qos: &Qos) -> String {
    let mut text = String::new();
    for (index, (number, default)) in numbers(qos).into_iter().zip(numbers(&DEFAULT)).enumerate() {
        text.extend(index.checked_sub(1).map(|before| SEPARATORS[before]));
        if number != default {
            text.push_str(&number.to_string());
        }
    }
    text
}

/// Parses a QoS profile. Unknown numbers, "system default" and "best available" count as the default. `None`: the text
/// is invalid.
pub fn from_text(text: &str) -> Option<Qos> {
    let mut read = numbers(&DEFAULT);
    let mut rest = text;
    for (index, number) in read.iter_mut().enumerate() {
        let end = SEPARATORS.get(index).map_or(Some(rest.len()), |separator| rest.find(*separator))?;
        if end > 0 {
            *number = rest[..end].parse().ok()?;
        }
        rest = rest.get(end + 1..).unwrap_or_default();
    }
    let time = |seconds: i64, nanos: i64| match seconds.saturating_mul(SECOND).saturating_add(nanos) {
        ..=0 | BEST_AVAILABLE => Qos::INFINITE,
        time => time,
    };
    Some(Qos {
        reliability: if read[0] == 2 { Reliability::BestEffort } else { Reliability::Reliable },
        is_lenient: false,
        durability: if read[1] == 1 { Durability::TransientLocal } else { Durability::Volatile },
        history: if read[2] == 2 { History::KeepAll } else { History::KeepLast },
        depth: u32::try_from(read[3]).unwrap_or(u32::MAX).max(1),
        deadline: time(read[4], read[5]),
        lifespan: time(read[6], read[7]),
        liveliness: match read[8] {
            2 => Liveliness::ManualByNode,
            3 => Liveliness::ManualByTopic,
            _ => Liveliness::Automatic,
        },
        lease: time(read[9], read[10]),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_are_written_as_rmw_zenoh_does() {
        let latched = Qos { durability: Durability::TransientLocal, depth: 5, ..Qos::default() };
        let odd = Qos {
            reliability: Reliability::BestEffort,
            history: History::KeepAll,
            depth: 42,
            deadline: 1_500_000_000,
            liveliness: Liveliness::ManualByTopic,
            lease: 3_000_000_000,
            ..Qos::default()
        };
        for (qos, text) in [
            (Qos::default(), "::,10:,:,:,,"),
            (latched, ":1:,5:,:,:,,"),
            (odd, "2::2,:1,500000000:,:3,3,0"),
            (DEFAULT, "::,:,:,:,,"),
        ] {
            assert_eq!(to_text(&qos), text);
            assert_eq!(from_text(text), Some(qos), "{text}");
        }
    }

    #[test]
    fn best_available_asks_for_nothing_special() {
        let text = "4:4:,10:9223372036,854775806:,:5,9223372036,854775806";
        assert_eq!(from_text(text), Some(Qos::default()));
    }

    #[test]
    fn what_is_no_profile_is_refused() {
        for text in ["", "::,10", "::,ten:,:,:,,", "::,10:,:,:,,x"] {
            assert_eq!(from_text(text), None, "{text}");
        }
    }
}

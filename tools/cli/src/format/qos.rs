//! QoS profiles and the states of contexts, in the words that `ls` and JSON use.

use shoal_registry::{ContextLife, Durability, History, Liveliness, Qos, Reliability};

/// A QoS profile. Deadline, lifespan, lease and liveliness appear only if they differ from the default.
pub fn qos(q: &Qos, knows_history: bool) -> String {
    let mut words = vec![reliability(q).to_owned(), durability(q).to_owned()];
    words.extend(knows_history.then(|| history(q)));
    for (name, ns) in [("deadline", q.deadline), ("lifespan", q.lifespan), ("lease", q.lease)] {
        if ns != Qos::INFINITE {
            words.push(format!("{name}({}ms)", ns as f64 / 1e6));
        }
    }
    if q.liveliness != Liveliness::Automatic {
        words.push(liveliness(q).to_owned());
    }
    words.join(" ")
}

pub fn reliability(q: &Qos) -> &'static str {
    match q.reliability {
        Reliability::Reliable => "reliable",
        Reliability::BestEffort => "best_effort",
    }
}

pub fn durability(q: &Qos) -> &'static str {
    match q.durability {
        Durability::Volatile => "volatile",
        Durability::TransientLocal => "transient_local",
    }
}

pub fn liveliness(q: &Qos) -> &'static str {
    match q.liveliness {
        Liveliness::Automatic => "automatic",
        Liveliness::ManualByNode => "manual_by_node",
        Liveliness::ManualByTopic => "manual_by_topic",
    }
}

pub fn history(q: &Qos) -> String {
    match q.history {
        History::KeepLast => format!("keep_last({})", q.depth),
        History::KeepAll => "keep_all".to_owned(),
    }
}

pub fn life(life: ContextLife) -> &'static str {
    match life {
        ContextLife::Alive => "alive",
        ContextLife::Left => "left",
        ContextLife::Dead => "dead",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_names_what_is_unusual() {
        assert_eq!(qos(&Qos::default(), true), "reliable volatile keep_last(10)");
        let odd = Qos { history: History::KeepAll, deadline: 5_000_000, ..Qos::default() };
        assert_eq!(qos(&odd, true), "reliable volatile keep_all deadline(5ms)");
        let fast = Qos { deadline: 500_000, ..Qos::default() };
        assert_eq!(qos(&fast, false), "reliable volatile deadline(0.5ms)");
    }
}

//! Content filters come before the depth.

use super::domain::Publisher;
use super::network::LinkFaults;
use super::simulate;
use super::site::{Site, filter};
use crate::filter::FilterQueues;
use shoal_bridge_core::local::cursor::{Cursor, Limits};
use shoal_bridge_core::time::Time;
use shoal_rmw::{Durability, Qos, Reliability};
use shoal_test_support::Rng;
use std::time::Duration;

const SHALLOW: Qos = Qos { depth: 1, ..Qos::DEFAULT };
const BURST: u64 = 256;

/// A site with a subscription for each filter. An empty expression is no filter.
fn site(qos: Qos, bytes_per_second: f64, filters: &[&str]) -> Site {
    let link = LinkFaults::steady(Duration::from_millis(5), bytes_per_second);
    let mut site = Site::new(qos, link, Rng::with_seed(1));
    site.set_filters(filters);
    site
}

/// Sends a burst each second. Returns the last bytes of the numbers that have crossed, and how many messages are lost.
fn send_bursts(mut publisher: Publisher, site: Site, bursts: u64) -> (Vec<u8>, u64) {
    let mut sites = [site];
    simulate(&mut publisher, &mut sites, Time(0) + Duration::from_mins(1), |publisher| {
        if publisher.now > Time(0) {
            for _ in 0..BURST {
                publisher.publish(8);
            }
            publisher.end_day();
        }
        publisher.is_finished = publisher.sent() == bursts * BURST;
        (!publisher.is_finished).then(|| publisher.now + Duration::from_secs(1))
    });
    (sites[0].taken().iter().map(|(sequence, _)| *sequence as u8).collect(), sites[0].lost())
}

fn crossed(qos: Qos, filters: &[&str]) -> (Vec<u8>, u64) {
    send_bursts(Publisher::new(qos, Time(0)), site(qos, 1e8, filters), 2)
}

#[test]
fn rejected_messages_replace_nothing_and_are_not_lost() {
    for qos in [SHALLOW, Qos { reliability: Reliability::BestEffort, ..SHALLOW }] {
        assert_eq!(crossed(qos, &["low = 3"]), (vec![3, 3], 0));
    }
}

#[test]
fn each_subscription_has_its_own_depth() {
    assert_eq!(crossed(SHALLOW, &["low = 3", "low BETWEEN 5 AND 9"]), (vec![3, 9, 3, 9], 8));
    assert_eq!(crossed(SHALLOW, &["low = 3", ""]), (vec![3, 0, 3, 0], 2 * (BURST - 2)));
}

#[test]
fn the_newest_latched_message_crosses_for_late_joiners() {
    assert_eq!(crossed(Qos { durability: Durability::TransientLocal, ..SHALLOW }, &["low = 3"]), (vec![3, 0, 3, 0], 0));
}

/// The receiver keeps the history for late joiners, so it has to learn of each gap in that history.
#[test]
fn a_rejected_message_that_is_evicted_during_an_outage_is_lost_only_if_it_is_latched() {
    for (is_latched, lost) in [(true, 2), (false, 0)] {
        let mut publisher = Publisher::new(Qos::DEFAULT, Time(0));
        let mut queues = FilterQueues::new(is_latched);
        for _ in 0..3 {
            publisher.publish(8);
        }
        // The feed filters the messages in one round, and sends them in the next.
        for evicted in [0, 2] {
            publisher.evicted = evicted;
            queues.restart(0, [(1, filter("low = 3").compile().expect("a valid filter"))].into());
            queues.read(&publisher, &[(1, 0)].into(), Some(10)).expect("reading works");
        }
        let mut cursor = Cursor::default();
        let sent = queues.message(&mut cursor, &publisher, &Limits::default(), &mut Vec::new()).expect("reading works");
        assert_eq!((sent.map(|sent| sent.sequence), cursor.dropped), (Some(3), lost));
    }
}

#[test]
fn the_depth_counts_the_accepted_messages_of_each_key() {
    let mut publisher = Publisher::new(SHALLOW, Time(0));
    publisher.is_keyed = true;
    let site = site(SHALLOW, 1e8, &["low BETWEEN 1 AND 6"]).with_two_keys();
    assert_eq!(send_bursts(publisher, site, 1), (vec![5, 6], 4));
}

#[test]
fn a_new_filter_replaces_the_old_one() {
    let site = site(SHALLOW, 1e8, &["low = 3"]).with_change(Time(0) + Duration::from_millis(1500), "low = 5");
    assert_eq!(send_bursts(Publisher::new(SHALLOW, Time(0)), site, 2), (vec![3, 5], 0));
}

#[test]
fn a_filter_that_accepts_everything_gets_recent_messages_on_a_slow_link() {
    let qos = Qos { depth: 5, ..Qos::DEFAULT };
    let [plain, filtered] =
        ["", "low >= 0"].map(|filter| super::run_at(site(qos, 500e3, &[filter]), qos, (300, 100_000)));
    assert!(plain.lost() > 200);
    assert_eq!((filtered.taken(), filtered.lost()), (plain.taken(), plain.lost()));
}

//! The feed protocol in a simulation: one publisher, and two other sites that read it.
//!
//! A seed chooses the QoS, the links and the faults: loss, delay, reordering, outages, restarts of either side, and frames
//! with wrong numbers. No clock is read, so a seed always gives the same run. `SHOAL_TEST_SCALE=5` makes 10,000 runs.
//!
//! - `domain`: the publisher, and a subscription with its proxy
//! - `network`: one direction of a link
//! - `allowance`: how late a long message may arrive
//! - `filters`: subscriptions with content filters
//! - `site`: the two ends of one feed, and what has to hold for its subscription

mod allowance;
mod domain;
mod filters;
mod network;
mod site;

use domain::Publisher;
use network::LinkFaults;
use shoal_bridge_core::time::{Time, least};
use shoal_rmw::{Durability, History, Qos, Reliability};
use shoal_test_support::{Rng, rounds};
use site::Site;
use std::time::Duration;

const RUNS: u64 = 2000;

/// The seeds of runs with rare events.
/// - 4800: an entry with wrong numbers takes the place of a message, and the next entry follows before any receipt.
/// - 8030: a fast link carries a backlog of more than 100 full frames at once.
/// - 37,716: a short outage begins while many bytes are in flight.
const RARE: [u64; 3] = [4800, 8030, 37_716];

/// The publisher sends for so long, and faults happen until then.
const STORM: Duration = Duration::from_secs(20);

/// The stream has to end at each site within this time after the last fault.
const RECOVERY: Duration = Duration::from_secs(15);

fn millis(rng: &mut Rng, most: u64) -> Duration {
    Duration::from_millis(rng.u64(..=most))
}

fn qos(rng: &mut Rng) -> Qos {
    let lifespan = if rng.u8(..4) == 0 { rng.i64(200..2000) * 1_000_000 } else { Qos::INFINITE };
    let durability = [Durability::Volatile, Durability::Volatile, Durability::TransientLocal][rng.usize(..3)];
    let base = Qos { lifespan, durability, depth: [1, 10, 1000][rng.usize(..3)], ..Qos::DEFAULT };
    match rng.u8(..3) {
        0 => Qos { history: History::KeepAll, ..base },
        1 => Qos { reliability: Reliability::BestEffort, ..base },
        _ => base,
    }
}

/// Runs until each site has the end of the stream. `publish` sends what is due, and returns when it sends again.
fn simulate(
    publisher: &mut Publisher,
    sites: &mut [Site],
    end: Time,
    mut publish: impl FnMut(&mut Publisher) -> Option<Time>,
) {
    let mut next_message = Some(publisher.now);
    while sites.iter().any(|site| !site.is_done()) {
        if next_message.is_some_and(|at| at <= publisher.now) {
            next_message = publish(publisher);
        }
        let next = sites.iter_mut().fold(next_message, |next, site| least([next, site.step(publisher)]));
        let is_done = sites.iter().all(Site::is_done);
        assert!(is_done || next.is_some_and(|next| next < end), "the stream has stopped");
        // Each step takes a moment, so a step that achieves nothing cannot stop the time.
        publisher.now = next.unwrap_or(end).max(publisher.now + Duration::from_micros(10));
    }
}

fn stormy_run(seed: u64) {
    let mut rng = Rng::with_seed(seed);
    let (qos, begun) = (qos(&mut rng), Time(1 << 50));
    let (mut publisher, calm) = (Publisher::new(qos, begun), begun + STORM);
    // The second site has a filter that accepts everything, so the same has to hold for it.
    let mut sites = ["", "low >= 0"].map(|filter| {
        let link_faults = LinkFaults::random(&mut rng, begun, calm);
        let mut site = Site::new(qos, link_faults, rng.fork()).with_faults(begun, calm);
        site.set_filters(&[filter]);
        site
    });
    if seed % 3 == 1 {
        let start = begun + Duration::from_millis(seed * 7919 % 15_000);
        sites = sites.map(|site| site.with_fallback(start..start + Duration::from_secs(4)));
    }
    let (pause, longest) = (rng.u64(100..1000), [100, 100, 3000, 20_000][rng.usize(..4)]);
    simulate(&mut publisher, &mut sites, calm + RECOVERY, |publisher| {
        for _ in 0..rng.u8(1..4) {
            publisher.publish(rng.usize(8..=longest));
        }
        if rng.u8(..20) == 0 {
            publisher.end_day();
        }
        publisher.is_finished = publisher.now >= calm;
        (!publisher.is_finished).then(|| calm.min(publisher.now + millis(&mut rng, pause)))
    });
    for site in &sites {
        site.check_end(&publisher);
    }
}

#[test]
fn feeds_keep_the_promises_of_their_qos_through_any_faults() {
    let fails = |seed: &u64| std::panic::catch_unwind(|| stormy_run(*seed)).is_err();
    let failed: Vec<_> = RARE.into_iter().chain(0..rounds(RUNS)).filter(fails).take(10).collect();
    assert!(failed.is_empty(), "with the seeds {failed:?}");
}

/// Sends so many messages at 30 Hz over a link without faults.
fn steady_run(qos: Qos, (count, length): (u64, usize), link_faults: LinkFaults) -> Site {
    run_at(Site::new(qos, link_faults, Rng::with_seed(1)), qos, (count, length))
}

fn run_at(site: Site, qos: Qos, (count, length): (u64, usize)) -> Site {
    let (mut publisher, mut sites) = (Publisher::new(qos, Time(0)), [site]);
    simulate(&mut publisher, &mut sites, Time(0) + Duration::from_secs(400), |publisher| {
        publisher.publish(length);
        publisher.is_finished = publisher.sent() == count;
        (!publisher.is_finished).then(|| publisher.now + Duration::from_millis(33))
    });
    let [site] = sites;
    site
}

/// How many of 300 messages arrive, and the age of the oldest one while the camera runs steadily.
fn camera(depth: u32, length: usize, link_faults: LinkFaults) -> (usize, Duration) {
    let site = steady_run(Qos { depth, ..Qos::DEFAULT }, (300, length), link_faults);
    let steady = site.taken().iter().filter(|(sequence, _)| (100..290).contains(sequence));
    (site.taken().len(), steady.map(|(_, age)| *age).max().expect("some arrive"))
}

#[test]
fn long_messages_cross_a_link_of_any_rate_once() {
    for (count, bytes_per_second) in [(10, 20e3), (1, 6e3), (1, 500.0)] {
        let site =
            steady_run(Qos::DEFAULT, (count, 150_000), LinkFaults::steady(Duration::from_millis(5), bytes_per_second));
        assert_eq!(
            (site.taken().len() as u64, site.carried() as u64),
            (count, count * 150_000),
            "at {bytes_per_second}"
        );
    }
}

#[test]
fn a_reliable_or_latched_message_that_meets_a_full_memory_arrives_when_there_is_room() {
    let best_effort = Qos { reliability: Reliability::BestEffort, ..Qos::DEFAULT };
    let latched = Qos { durability: Durability::TransientLocal, ..best_effort };
    for (qos, taken) in [(Qos::DEFAULT, 3), (latched, 3), (best_effort, 0)] {
        let site = Site::new(qos, LinkFaults::steady(Duration::from_millis(5), 1e8), Rng::with_seed(1));
        let site = run_at(site.with_full_memory(Time(0)..Time(0) + Duration::from_secs(20)), qos, (3, 100_000));
        assert_eq!((site.taken().len() as u64, site.lost(), site.carried()), (taken, 3 - taken, 300_000), "{qos:?}");
    }
}

#[test]
fn a_message_beyond_the_quota_of_the_receiver_is_counted_there_without_crossing() {
    let site = steady_run(Qos::DEFAULT, (3, (1 << 20) + 1), LinkFaults::steady(Duration::from_millis(5), 1e8));
    assert_eq!((site.taken().len(), site.lost(), site.carried()), (0, 3, 0));
}

#[test]
fn best_effort_goes_in_datagrams_also_if_the_round_trip_is_longer_than_its_period() {
    let qos = Qos { reliability: Reliability::BestEffort, ..Qos::DEFAULT };
    let site = steady_run(qos, (300, 100), LinkFaults::steady(Duration::from_millis(50), 1e6));
    assert!(site.taken().len() == 300 && site.datagrams() > 280, "{} datagrams", site.datagrams());
}

#[test]
fn a_long_round_trip_costs_a_shallow_history_no_messages() {
    let (arrived, oldest) = camera(1, 300_000, LinkFaults::steady(Duration::from_millis(25), 100e6));
    assert!(arrived >= 295 && oldest < Duration::from_millis(40), "{arrived} messages, {oldest:?}");
}

#[test]
fn a_slow_link_is_filled_with_recent_messages() {
    // The link carries 5 messages a second.
    let (arrived, oldest) = camera(5, 100_000, LinkFaults::steady(Duration::from_millis(5), 500e3));
    assert!(arrived >= 48 && oldest < Duration::from_millis(700), "{arrived} messages, {oldest:?}");
}

#[test]
fn long_best_effort_messages_do_not_queue_up_to_their_depth_but_a_burst_is_complete() {
    let slow = LinkFaults::steady(Duration::from_millis(5), 500e3);
    let qos = Qos { depth: 100, reliability: Reliability::BestEffort, ..Qos::DEFAULT };
    let site = steady_run(qos, (300, 100_000), slow.clone());
    let oldest = site.taken().iter().filter(|(sequence, _)| *sequence > 100).map(|(_, age)| *age).max();
    assert!(site.taken().len() >= 48 && oldest < Some(Duration::from_millis(600)), "{oldest:?}");

    let mut sites = [Site::new(qos, slow, Rng::with_seed(1))];
    simulate(&mut Publisher::new(qos, Time(0)), &mut sites, Time(0) + STORM, |publisher| {
        for _ in 0..20 {
            publisher.publish(100_000);
        }
        publisher.is_finished = true;
        None
    });
    assert_eq!(sites[0].taken().len(), 20);
}

#[test]
fn the_messages_that_wait_for_the_first_answer_on_a_long_link_are_not_lost() {
    let qos = Qos { depth: 1, ..Qos::DEFAULT };
    let mut sites = [Site::new(qos, LinkFaults::steady(Duration::from_millis(75), 1e8), Rng::with_seed(1))];
    sites[0].burst = Some(Duration::from_millis(20));
    simulate(&mut Publisher::new(qos, Time(0)), &mut sites, Time(0) + STORM, |publisher| {
        publisher.publish(8);
        publisher.is_finished = publisher.sent() == 50;
        (!publisher.is_finished).then(|| publisher.now + Duration::from_millis(10))
    });
    assert_eq!((sites[0].taken().len(), sites[0].lost()), (50, 0));
}

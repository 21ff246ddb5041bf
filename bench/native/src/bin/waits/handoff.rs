//! Measures the time from a publish until the reader's wait returns, at several rates. One reader spins for a moment
//! before it sleeps, the other sleeps at once. The comparison shows what spinning gains and what it costs.

use super::common::{Child, Summary, TOPIC, profile, publisher};
use shoal_bench_harness::clock::{cpu, now};
use shoal_rmw::{InterruptMode, Outcome, Result, Subscription, SubscriptionOptions, Waitable, sleep_at_once, wait_in};
use shoal_test_fixtures::bytes_type;
use shoal_tests::own::{Number, join};
use shoal_tests::process::shared;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// How many samples per second to publish.
const RATES: [u64; 4] = [100, 1_000, 10_000, 100_000];

/// The most samples of one run.
const MAX_SAMPLES: usize = 1 << 20;

/// The longest time for one rate, in seconds. Slow rates send fewer samples.
const MAX_SECONDS_PER_RATE: u64 = 5;

struct Counters {
    count: AtomicU64,
    cpu: AtomicU64,
    times: [AtomicU64; MAX_SAMPLES],
}

struct Measured {
    times: Summary,
    /// The reader's CPU time per sample, in µs.
    cpu: f64,
}

/// Measures and prints the times. Returns false if a sample did not arrive.
pub fn run(samples: usize) -> bool {
    let mut good = true;
    for rate in RATES {
        let count = (samples as u64).min(rate * MAX_SECONDS_PER_RATE).min(MAX_SAMPLES as u64);
        let measured = [false, true].map(|sleeps| measure(rate, count, sleeps));
        let [Some(spins), Some(sleeps)] = measured else {
            println!("  {rate:6} a second: FAILED: samples are missing");
            good = false;
            continue;
        };
        let ratio = (spins.times.p50 / sleeps.times.p50, spins.cpu / sleeps.cpu);
        println!("  {rate:6} a second             {}  cpu {:6.2}", spins.times, spins.cpu);
        println!("         without spinning      {}  cpu {:6.2}", sleeps.times, sleeps.cpu);
        println!("         with spinning: {:.2} times the latency, {:.2} times the CPU time", ratio.0, ratio.1);
    }
    good
}

fn measure(rate: u64, count: u64, sleeps: bool) -> Option<Measured> {
    let counters: &'static Counters = shared();
    let reader = Child::start(|| read(counters, sleeps));
    let writer = Child::start(|| write(rate, count));
    if !writer.end() || !reader.end() || counters.count.load(Relaxed) != count {
        return None;
    }
    let times = counters.times[..count as usize].iter().map(|time| time.load(Relaxed)).collect();
    Some(Measured { times: Summary::of(times), cpu: counters.cpu.load(Relaxed) as f64 / 1000.0 / count as f64 })
}

fn write(rate: u64, count: u64) -> Result<()> {
    let (_context, node) = join("writer")?;
    let publisher = publisher(&node, 1)?;
    let (start, period) = (now(), 1_000_000_000 / rate);
    for number in 1..=count {
        let due = start + number * period;
        while now() < due {
            // A sleep ends a little late. Spin for the rest of the time.
            let left = due.saturating_sub(now());
            if left > 200_000 {
                std::thread::sleep(Duration::from_nanos(left - 100_000));
            }
        }
        publisher.publish(&Number(now()))?;
    }
    publisher.stream().finish()
}

fn read(counters: &Counters, sleeps: bool) -> Result<()> {
    let (context, node) = join("reader")?;
    let subscription = Subscription::new(&node, TOPIC, bytes_type(), profile(), SubscriptionOptions::default())?;
    if sleeps {
        sleep_at_once();
    }
    let items = [Waitable::Subscription(&subscription)];
    let mut begun = 0;
    while wait_in(InterruptMode::UntilResumed, &context, &items, &mut [false], None)? == Outcome::Ready {
        let mut sent = 0;
        let taken = subscription.take(&mut |sample| {
            sent = Number::of(sample).unwrap_or(0);
            Ok(())
        })?;
        let at = counters.count.load(Relaxed);
        if taken.is_some() && at < MAX_SAMPLES as u64 {
            counters.times[at as usize].store(now().saturating_sub(sent), Relaxed);
            counters.count.store(at + 1, Relaxed);
        }
        if at == 0 {
            begun = cpu();
        }
    }
    counters.cpu.store(cpu() - begun, Relaxed);
    Ok(())
}

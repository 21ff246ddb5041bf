//! A publisher, a recorder with the usual flush interval, and a follower, each in a process of its own.

use super::roles::{Counters, Options, TIMEOUT, record, wait, with_publisher};
use shoal_bags::{McapFollower, Next, PollCounts};
use shoal_bench_native::{exit_code, start};
use shoal_rmw::{Outcome, Publisher, Result};
use shoal_tests::payload::{Mark, Message};
use shoal_tests::process::shared;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant, UNIX_EPOCH};

/// How a publisher sends.
struct Pace {
    name: &'static str,
    /// The size of a message in bytes.
    size: usize,
    /// The time between two messages.
    pause: Duration,
    /// How many messages the publisher may be ahead of the follower. The publisher keeps more than that for the
    /// recorder, so no message may be lost. "Full rate" is therefore as fast as the recorder and the follower can read.
    ahead: u64,
}

const PACES: [Pace; 3] = [
    Pace { name: "64 B at full rate", size: 64, pause: Duration::ZERO, ahead: 60_000 },
    Pace { name: "64 B every second", size: 64, pause: Duration::from_secs(1), ahead: 60_000 },
    Pace { name: "1 MiB every 10 ms", size: 1 << 20, pause: Duration::from_millis(10), ahead: 16 },
];

/// Prints how late the follower was. Returns false unless it got each message once, in order, and then the end.
pub(super) fn measure(options: &Options, bag: &Path) -> bool {
    let time = Duration::from_secs(options.seconds.into());
    PACES.iter().all(|pace| {
        println!("{}, for {time:?}:", pace.name);
        let counters: &'static Counters = shared();
        let roles = [
            start(|| with_publisher(counters, "numbers", |publisher| send(counters, publisher, pace, time))),
            start(|| record(counters, 1, bag)),
            start(|| follow(counters, &bag.join("bag_0.mcap"))),
        ];
        roles.map(exit_code) == [Some(0); 3] && std::fs::remove_dir_all(bag).is_ok()
    })
}

fn send(counters: &Counters, publisher: &Publisher, pace: &Pace, time: Duration) -> Result<bool> {
    let publish =
        || publisher.publish(&Message::new(Mark { life: 0, number: counters.sent.fetch_add(1, Relaxed) }, pace.size));
    let is_within = |ahead| counters.sent.load(Relaxed) <= counters.followed.load(Relaxed) + ahead;
    let mut succeeded = wait(|| counters.joined.load(Relaxed) == 1);
    // From the first message, the recorder learns how many messages the publisher may keep for it.
    publish()?;
    succeeded &= wait(|| is_within(0));
    // The recorder has just flushed, so the next message waits longest.
    let begun = Instant::now();
    while succeeded && begun.elapsed() < time {
        publish()?;
        std::thread::sleep(pace.pause);
        succeeded = wait(|| is_within(pace.ahead));
    }
    Ok(succeeded)
}

fn follow(counters: &Counters, file: &Path) -> i32 {
    assert!(wait(|| file.exists()), "the recorder makes no file");
    let mut follower = McapFollower::open(file).expect("the file opens");
    let (mut sum, mut longest) = (Duration::ZERO, Duration::ZERO);
    let outcome = loop {
        let message = match follower.next(Some(TIMEOUT)).expect("the file is not damaged") {
            Next::Message(message) => message,
            Next::Nothing(outcome) => break outcome,
        };
        let delay = (UNIX_EPOCH + Duration::from_nanos(message.publish_time)).elapsed().unwrap_or_default();
        sum += delay;
        longest = longest.max(delay);
        let mark = Mark::of(&message.data[4..]).expect("a whole message");
        assert_eq!(mark.number, counters.followed.fetch_add(1, Relaxed), "each message, in order");
    };
    let (read, sent, PollCounts { all, empty, short }) =
        (follower.messages(), counters.sent.load(Relaxed), follower.polls());
    println!("  {read} of {sent} messages in order, then {outcome:?}");
    println!("  from publishing to reading: {:.0?} on average, at most {longest:.0?}", sum.div_f64(read.max(1) as f64));
    println!("  {all} polls of the file: {empty} found nothing new, {short} were short reads");
    i32::from(outcome != Outcome::EndOfStream || read != sent)
}

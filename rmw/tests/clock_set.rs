//! Somebody sets the wall clock while two processes talk: periods last as long as before, samples keep their order, and
//! reported times follow the clock.
//!
//! This program replaces `clock_gettime` for the whole process, so it has no other tests.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use common::queues::{Other, claim, queue, wait_for, worker};
use common::*;
use parking_lot::Mutex;
use shoal_rmw::{
    Context, Event, EventKind, LagBounds, Liveliness, Node, Outcome, Publisher, Qos, Status, Totals, WhenBehind,
};
use shoal_test_fixtures as common;
use shoal_test_support::say;

const HALF_AN_HOUR: Duration = Duration::from_secs(1800);
const MOMENT: Duration = Duration::from_millis(20);

/// By how many seconds the wall clock of this process was set.
static SET_BY: AtomicI64 = AtomicI64::new(0);

/// Replaces libc's function in the whole program, also for the standard library.
#[unsafe(no_mangle)]
extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> libc::c_int {
    // SAFETY: the kernel checks the pointer, and has written the time where it reports success.
    unsafe {
        let result = libc::syscall(libc::SYS_clock_gettime, clock, time);
        if result == 0 && matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE) {
            (*time).tv_sec += SET_BY.load(Ordering::Relaxed);
        }
        result as libc::c_int
    }
}

fn wall() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_nanos() as i64
}

#[derive(Clone, Copy, Debug)]
struct Step {
    seconds: i64,
    here: bool,
    there: bool,
    /// Whether the clock is set before there is any endpoint, and not in the middle of the exchange.
    first: bool,
}

/// This process and another one, which publishes.
struct Pair {
    step: Step,
    /// The sum of the steps so far.
    set_by: i64,
    other: Other,
    context: Arc<Context>,
    node: Arc<Node>,
}

impl Pair {
    /// Each call sets the clocks by one more step.
    fn set_clocks(&mut self) {
        self.set_by += self.step.seconds;
        if self.step.here {
            SET_BY.store(self.set_by, Ordering::Relaxed);
        }
        if self.step.there {
            self.other.ask(&format!("set {}", self.set_by));
        }
    }

    fn in_the_middle(&mut self) {
        if !self.step.first {
            self.set_clocks();
        }
    }
}

fn with_each_step(test: impl Fn(&mut Pair)) {
    // All threads share the clock.
    static ALONE: Mutex<()> = Mutex::new(());
    let _alone = ALONE.lock();
    for seconds in [3600, -3600, -86_400] {
        for (here, there) in [(true, true), (true, false), (false, true)] {
            for first in [true, false] {
                let step = Step { seconds, here, there, first };
                println!("{step:?}");
                SET_BY.store(0, Ordering::Relaxed);
                let domain = domain();
                let (other, context) = (Other::in_role("child", domain), context(domain));
                let node = node(&context, "here");
                let mut pair = Pair { step, set_by: 0, other, context, node };
                if first {
                    pair.set_clocks();
                }
                test(&mut pair);
                pair.other.dies();
            }
        }
    }
    SET_BY.store(0, Ordering::Relaxed);
}

/// A profile whose deadline, lifespan and lease are all `period`.
fn lasting(period: Duration) -> Qos {
    let period = period.as_nanos() as i64;
    let liveliness = Liveliness::ManualByTopic;
    Qos { deadline: period, lifespan: period, lease: period, liveliness, ..depth(10) }
}

fn profile(topic: &str) -> Qos {
    match topic {
        "/half_an_hour" => lasting(HALF_AN_HOUR),
        "/moment" => lasting(MOMENT),
        "/latched" => latched(10),
        _ => depth(10),
    }
}

/// The other process.
#[test]
#[ignore = "role"]
fn child() {
    let context = context(parent_domain());
    let node = node(&context, "there");
    let (worker, service) = (worker(&context), service(&node, "/answer"));
    let mut publishers: HashMap<String, Arc<Publisher>> = HashMap::new();
    say("joined");
    for line in std::io::stdin().lines().map_while(Result::ok) {
        let answer = match line.split(' ').collect::<Vec<_>>()[..] {
            ["set", seconds] => {
                SET_BY.store(seconds.parse().expect("a number"), Ordering::Relaxed);
                String::new()
            }
            ["send", topic, number] => {
                let new = || publisher(&node, topic, profile(topic));
                let publisher = publishers.entry(topic.into()).or_insert_with(new);
                send(publisher, [number.parse().expect("a byte")]).to_string()
            }
            ["fails", topic, seconds] => {
                let timeout = Duration::from_secs(seconds.parse().expect("a number"));
                let publisher = &publishers[topic];
                let events = [EventKind::DeadlineMissed, EventKind::Liveliness].map(|kind| publisher.event(kind));
                format!("{:?}", events.map(|event| comes(&context, event, timeout)))
            }
            ["claim"] => format!("{:?}", claim(&worker).map(|(body, _)| body)),
            ["answer"] => {
                let request = service.take(&mut |_| Ok(())).expect("taking works").expect("a request");
                service.respond(request.client, request.sequence, &Bytes(vec![1])).expect("responding works");
                String::new()
            }
            _ => panic!("{line}"),
        };
        say(answer);
    }
}

fn comes(context: &Arc<Context>, event: Event<'_>, timeout: Duration) -> bool {
    events::wait_for(context, event, timeout) == Outcome::Ready
}

fn shed_after(age: Duration) -> LagBounds {
    LagBounds { age: Some(age), when_behind: WhenBehind::Shed, ..LagBounds::default() }
}

#[test]
fn periods_of_half_an_hour_do_not_end_when_the_clock_is_set() {
    with_each_step(|pair| {
        let topic = "/half_an_hour";
        let [reader, bounded] = [(); 2].map(|()| subscription(&pair.node, topic, profile(topic)));
        bounded.bounds().set(shed_after(HALF_AN_HOUR)).expect("a bound");
        let (deadline, liveliness) = (reader.event(EventKind::DeadlineMissed), reader.event(EventKind::Liveliness));
        pair.other.ask("send /half_an_hour 1");
        pair.in_the_middle();
        let none = Status::Counted(Totals { total: 0, change: 0 });
        assert_eq!(deadline.take().expect("a status"), none, "the deadline of what was sent before");
        pair.other.ask("send /half_an_hour 2");
        assert_eq!(deadline.take().expect("a status"), none, "the deadline of what was sent after");
        let Status::Liveliness(found) = liveliness.take().expect("a status") else { panic!("liveliness") };
        assert_eq!((found.alive, found.not_alive), (1, 0), "the lease");
        assert_eq!(pair.other.ask("fails /half_an_hour 0"), "[false, false]", "the publisher's deadline and lease");
        assert_eq!(take_all(&reader), [[1], [2]], "the lifespan");
        assert_eq!(take_all(&bounded), [[1], [2]], "the bound of age");
    });
}

#[test]
fn short_periods_end_in_time_when_the_clock_is_set() {
    with_each_step(|pair| {
        let reader = subscription(&pair.node, "/moment", profile("/moment"));
        let bounded = subscription(&pair.node, "/any", profile("/any"));
        bounded.bounds().set(shed_after(MOMENT)).expect("a bound");
        let (deadline, liveliness) = (reader.event(EventKind::DeadlineMissed), reader.event(EventKind::Liveliness));
        pair.other.ask("send /any 1");
        pair.other.ask("send /moment 1");
        pair.in_the_middle();
        assert!(comes(&pair.context, deadline, A_DAY), "the deadline");
        assert_eq!(take(&reader).map(|(body, _)| body), None, "the lifespan");
        assert_eq!(wait_for(&pair.context, &bounded, A_DAY), Outcome::Shed, "the bound of age");
        loop {
            assert!(comes(&pair.context, liveliness, A_DAY), "the lease");
            let Status::Liveliness(found) = liveliness.take().expect("a status") else { panic!("liveliness") };
            if found.not_alive == 1 {
                break;
            }
        }
        let fails = format!("fails /moment {}", A_DAY.as_secs());
        assert_eq!(pair.other.ask(&fails), "[true, true]", "the publisher's deadline and lease");
    });
}

#[test]
fn claimed_work_goes_to_another_worker_when_its_lease_is_over_and_not_before() {
    with_each_step(|pair| {
        let worker = worker(&pair.context);
        let long = queue(&pair.context, HALF_AN_HOUR);
        send(&long, [1]);
        assert_eq!(pair.other.ask("claim"), "Some([1])");
        pair.in_the_middle();
        assert_eq!(claim(&worker).map(|(body, _)| body), None, "the other process has it");
        drop(long);
        let short = queue(&pair.context, MOMENT);
        send(&short, [2]);
        assert_eq!(pair.other.ask("claim"), "Some([2])");
        pair.set_clocks();
        assert_eq!(wait_for(&pair.context, &worker, A_DAY), Outcome::Ready);
        assert_eq!(claim(&worker).map(|(body, _)| body), Some(vec![2]));
    });
}

#[test]
fn samples_of_two_processes_come_in_the_order_in_which_they_were_sent() {
    with_each_step(|pair| {
        let (reader, publisher) =
            (subscription(&pair.node, "/any", depth(10)), publisher(&pair.node, "/any", depth(10)));
        send(&publisher, [1]);
        pair.other.ask("send /any 2");
        pair.in_the_middle();
        send(&publisher, [3]);
        pair.other.ask("send /any 4");
        send(&publisher, [5]);
        assert_eq!(take_all(&reader), [[1], [2], [3], [4], [5]]);
    });
}

#[test]
fn waits_end_when_their_time_is_up_and_not_before() {
    with_each_step(|pair| {
        let reader = subscription(&pair.node, "/any", depth(10));
        let (context, sleeper) = (pair.context.clone(), reader.clone());
        let (tell, told) = std::sync::mpsc::channel();
        let waiter = std::thread::spawn(move || {
            tell.send(this_thread()).expect("the test waits");
            wait_for(&context, &sleeper, HALF_AN_HOUR)
        });
        until_it_sleeps(told.recv().expect("a thread"));
        pair.in_the_middle();
        pair.other.ask("send /any 1");
        assert_eq!(waiter.join().expect("it waits"), Outcome::Ready);
        assert_eq!(take_all(&reader), [[1]]);
        assert_eq!(wait_for(&pair.context, &reader, MOMENT), Outcome::TimedOut);
    });
}

#[test]
fn received_times_follow_the_clock_of_the_receiver() {
    with_each_step(|pair| {
        let reader = subscription(&pair.node, "/any", depth(10));
        let client = client(&pair.node, "/answer");
        let one_clock = pair.step.here && pair.step.there;
        let talk = |pair: &mut Pair| {
            let before = wall();
            pair.other.ask("send /any 1");
            client.send(&Bytes(vec![1])).expect("a request");
            pair.other.ask("answer");
            let (_, sample) = take(&reader).expect("a sample");
            let response = client.take(&mut |_| Ok(())).expect("taking works").expect("a response");
            let after = wall();
            for (source, received) in [
                (sample.source_timestamp, sample.received_timestamp),
                (response.source_timestamp, response.received_timestamp),
            ] {
                assert!(before <= received && received <= after, "{before} <= {received} <= {after}");
                assert!(!one_clock || before <= source && source <= received, "{before} <= {source} <= {received}");
            }
        };
        talk(pair);
        pair.other.ask("send /latched 1");
        pair.other.ask("send /any 1");
        pair.in_the_middle();
        let before = wall();
        let late = subscription(&pair.node, "/latched", latched(10));
        let after = wall();
        let received = take(&late).expect("history").1.received_timestamp;
        assert!(before <= received && received <= after, "history is received by joining");
        assert!(take(&reader).expect("a sample").1.received_timestamp <= after, "sent before, taken after");
        talk(pair);
    });
}

//! A warm loop allocates nothing and makes no system call but futex while other endpoints come and go.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::{
    Client, EventKind, GuardCondition, Node, Publisher, Qos, Service, Stream, Subscription, TypeInfo, Waitable, wait,
};
use shoal_test_fixtures::queues::keep_all;
use shoal_test_fixtures::{Bytes, bytes_type, client, context, depth, domain, node, publisher, service, subscription};
use shoal_test_fixtures::{files, parent_domain, send, start_child};
use shoal_test_support::{listen, patience, say, until};

use super::Policy;
use crate::system_calls::Calls;
use crate::{WARM_UP, allocations};

const HOUR: i64 = 3_600_000_000_000;

/// The endpoints of a control loop, which talks to itself.
struct Loop {
    own: Arc<Node>,
    /// A node of another context.
    other: Arc<Node>,
    publisher: Arc<Publisher>,
    subscription: Arc<Subscription>,
    client: Arc<Client>,
    service: Arc<Service>,
    guard: Arc<GuardCondition>,
    message: Bytes,
}

impl Loop {
    fn warm(qos: Qos) -> Loop {
        let domain = domain();
        let [own, other] = ["own", "other"].map(|name| node(&context(domain), name));
        let (publisher, subscription) = (publisher(&own, "/t", qos), subscription(&own, "/t", qos));
        let (service, client, guard) = (service(&own, "/s"), client(&own, "/s"), GuardCondition::new(own.context()));
        let warm = Loop { own, other, publisher, subscription, client, service, guard, message: Bytes(vec![1; 8]) };
        for _ in 0..WARM_UP {
            warm.cycle();
        }
        warm
    }

    fn cycle(&self) {
        self.publisher.publish(&self.message).expect("there is room");
        self.client.send(&self.message).expect("there is room");
        self.guard.trigger();
        self.wait();
        assert!(self.subscription.take(&mut |_| Ok(())).expect("it lives").is_some());
        let request = self.service.take(&mut |_| Ok(())).expect("it lives").expect("a request");
        self.service.respond(request.client, request.sequence, &self.message).expect("there is room");
        assert!(self.client.take(&mut |_| Ok(())).expect("it lives").is_some());
    }

    /// Waits for all endpoints, for the events that rclcpp always asks for, and for deadlines.
    fn wait(&self) {
        let items = [
            Waitable::Subscription(&self.subscription),
            Waitable::Service(&self.service),
            Waitable::Client(&self.client),
            Waitable::Guard(&self.guard),
            Waitable::Event(self.publisher.event(EventKind::IncompatibleQos)),
            Waitable::Event(self.publisher.event(EventKind::IncompatibleType)),
            Waitable::Event(self.publisher.event(EventKind::DeadlineMissed)),
            Waitable::Event(self.subscription.event(EventKind::IncompatibleQos)),
            Waitable::Event(self.subscription.event(EventKind::IncompatibleType)),
            Waitable::Event(self.subscription.event(EventKind::DeadlineMissed)),
        ];
        wait(self.own.context(), &items, &mut [false; 10], Some(patience())).expect("it lives");
    }

    #[track_caller]
    fn costs_nothing(&self, when: &str) {
        let mut allocated = 0;
        let call = Calls::AllButFutex.first_in(|| allocated = allocations(|| self.cycle()));
        assert_eq!((allocated, call), (0, None), "allocations and the first system call {when}");
    }

    /// Lets peers come and go, in the loop's own context and in another one.
    #[track_caller]
    fn is_not_disturbed_by<P: Any>(&self, peers: impl Fn(&Arc<Node>) -> P) {
        for node in [&self.own, &self.other] {
            let peers = peers(node);
            self.costs_nothing("after peers have come");
            drop(peers);
            self.costs_nothing("after peers have gone");
        }
    }
}

fn with_durations() -> Qos {
    Qos { deadline: HOUR, lifespan: HOUR, ..depth(10) }
}

fn publisher_of_another_type(node: &Arc<Node>) -> Arc<Publisher> {
    let ty = TypeInfo { name: "test/msg/Other".into(), ..bytes_type() };
    Publisher::new(node, "/t", ty, depth(1)).expect("a publisher")
}

#[test]
fn eight_subscriptions_that_come_and_go_cost_a_loop_nothing() {
    for qos in [depth(10), with_durations()] {
        Loop::warm(qos).is_not_disturbed_by(|node| [(); 8].map(|()| subscription(node, "/t", qos)));
    }
}

#[test]
fn publishers_that_come_and_go_cost_a_loop_nothing() {
    for qos in [depth(10), with_durations()] {
        let warm = Loop::warm(qos);
        warm.is_not_disturbed_by(|node| [(); 3].map(|()| publisher(node, "/t", qos)));
        warm.is_not_disturbed_by(publisher_of_another_type);
    }
}

#[test]
fn clients_and_services_that_come_and_go_cost_a_loop_nothing() {
    Loop::warm(depth(10)).is_not_disturbed_by(|node| (client(node, "/s"), service(node, "/s")));
}

#[test]
fn a_reliable_keep_all_loop_keeps_its_tables_while_others_come_and_go() {
    let warm = Loop::warm(keep_all());
    warm.is_not_disturbed_by(publisher_of_another_type);
    // With this small window the publisher reads the subscription's table in each cycle.
    let _stream = Stream::new(&warm.publisher, 1, 8, &[]).expect("a stream");
    for _ in 0..WARM_UP {
        warm.cycle();
    }
    warm.is_not_disturbed_by(|node| subscription(node, "/t", depth(1)));
}

#[test]
fn a_publisher_allocates_nothing_when_its_subscription_catches_up() {
    let node = node(&context(domain()), "n");
    let (publisher, subscription) = (publisher(&node, "/t", depth(100)), subscription(&node, "/t", depth(100)));
    let message = Bytes(vec![1; 1000]);
    let publish = || assert!(publisher.publish(&message).is_ok());
    for _ in 0..100 {
        publish();
    }
    while subscription.take(&mut |_| Ok(())).expect("it lives").is_some() {}
    assert_eq!(allocations(publish), 0);
}

/// Has a subscription, and a file of its own.
#[test]
#[ignore = "role"]
fn viewer() {
    let node = node(&context(parent_domain()), "viewer");
    let (_viewer, own) = (subscription(&node, "/t", depth(1)), publisher(&node, "/own", depth(1)));
    send(&own, [1]);
    say("joined");
    listen();
}

/// With intra-process communication, rclcpp counts the subscriptions in each publish.
#[test]
fn a_real_time_thread_that_counts_subscriptions_does_not_clean_up_after_a_killed_one() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "n"), "/t", depth(1));
    let mut viewer = start_child("churn::viewer", domain);
    viewer.hears("joined");
    let before = files(domain);
    viewer.kill();
    Policy::fifo().during(|| {
        until("the subscription to be gone", || publisher.matched_subscriptions().expect("it lives") == 0);
        assert_eq!(files(domain), before);
    });
    // A thread that was found to be a real-time thread never asks the kernel again.
    let is_cleaned_up = || publisher.matched_subscriptions().is_ok() && files(domain) != before;
    std::thread::scope(|scope| drop(scope.spawn(|| until("an ordinary thread to clean up", is_cleaned_up))));
}

#[test]
fn a_real_time_thread_counts_subscriptions_without_system_calls_before_and_after_a_kill() {
    let domain = domain();
    let publisher = publisher(&node(&context(domain), "n"), "/t", depth(1));
    let mut viewers = [(); 2].map(|()| start_child("churn::viewer", domain));
    for viewer in &mut viewers {
        viewer.hears("joined");
    }
    Calls::All.prepare();
    Policy::fifo().during(|| {
        // As in a control loop, the first wait asks the kernel how the thread is scheduled.
        let guard = GuardCondition::new(publisher.context());
        wait(publisher.context(), &[Waitable::Guard(&guard)], &mut [false], Some(Duration::ZERO)).expect("it lives");
        let count = || {
            let mut count = 0;
            assert_eq!(Calls::All.first_in(|| count = publisher.matched_subscriptions().expect("it lives")), None);
            count
        };
        assert_eq!(count(), 2);
        // The cached count expires during this pause.
        std::thread::sleep(Duration::from_millis(600));
        assert_eq!(count(), 2);
        viewers[0].kill();
        until("the killed subscription to be gone", || count() == 1);
    });
}

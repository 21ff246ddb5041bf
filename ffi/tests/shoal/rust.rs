//! The roles of shoal_reader.c, shoal_writer.c and shoal_interrupt.c in Rust: this executable, started again.

use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::{Context, Interrupt, InterruptMode, Outcome, Subscription, Waitable, wait_in};
use shoal_test_fixtures::*;
use shoal_test_support::{parameter, patience};

/// A role prints this before its first line. All lines before it come from the test harness.
pub const BEGIN: &str = "the role begins";

/// The environment variable that tells a process of this executable its role.
pub const ROLE: &str = "SHOAL_TEST_ROLE";

/// Plays the role that the environment names.
#[test]
#[ignore = "role"]
fn role() {
    let role: String = parameter(ROLE);
    println!("\n{BEGIN}");
    let context = context(0);
    match role.split(' ').collect::<Vec<_>>()[..] {
        ["read", topic, enough] => read(&context, topic, number(enough)),
        ["write", topic, count, then] => write(&context, topic, number(count), then),
        ["interrupt", topic] => interrupt(&context, topic),
        _ => panic!("no such role: {role}"),
    }
    drop(context);
    println!("done");
    std::process::exit(0);
}

fn number(text: &str) -> u64 {
    text.parse().expect("a number")
}

fn wait_for(context: &Arc<Context>, subscription: &Subscription, timeout: Duration) -> Outcome {
    let items = [Waitable::Subscription(subscription)];
    wait_in(InterruptMode::UntilResumed, context, &items, &mut [false], Some(timeout)).expect("waiting works")
}

fn name(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::EndOfStream => "END_OF_STREAM",
        Outcome::Broken => "BROKEN",
        Outcome::EndOfDay => "END_OF_DAY",
        Outcome::TimedOut => "TIMED_OUT",
        Outcome::Interrupted => "INTERRUPTED",
        Outcome::Ready | Outcome::Shed => "?",
    }
}

fn read(context: &Arc<Context>, topic: &str, enough: u64) {
    let subscription = subscription(&node(context, "reader"), topic, depth(1000));
    assert_eq!(wait_for(context, &subscription, Duration::ZERO), Outcome::TimedOut);
    println!("reading");
    let mut count = 0;
    loop {
        let has_enough = enough != 0 && count >= enough;
        let outcome = wait_for(context, &subscription, if has_enough { Duration::from_secs(1) } else { patience() });
        match outcome {
            Outcome::Ready => {
                let (body, _) = take(&subscription).expect("a sample");
                println!("sample {}", String::from_utf8_lossy(&body));
                count += 1;
            }
            Outcome::TimedOut => return println!("TIMED_OUT"),
            _ => {
                let event = subscription.streams().take_event().expect("the context lives").expect("an event");
                assert_eq!(event.outcome, outcome);
                if event.publisher.is_none() {
                    return println!("topic {}", name(outcome));
                }
                println!("publisher {} {}", name(outcome), event.last_sequence);
            }
        }
    }
}

fn write(context: &Arc<Context>, topic: &str, count: u64, then: &str) {
    let publisher = publisher(&node(context, "writer"), topic, depth(1000));
    while publisher.matched_subscriptions().expect("the context lives") == 0 {
        std::thread::yield_now();
    }
    let publish = || {
        for number in 1..=count {
            send(&publisher, number.to_string());
        }
    };
    if count == 0 {
        loop {
            send(&publisher, "more");
        }
    }
    publish();
    println!("sent");
    match then {
        "silent" => std::thread::sleep(patience()),
        "days" => {
            publisher.stream().end_of_day().expect("the stream goes on");
            context.end_of_day().expect("the stream goes on");
            publish();
            publisher.stream().finish().expect("it finishes");
        }
        "finish" => publisher.stream().finish().expect("it finishes"),
        _ => assert_eq!(then, "destroy"),
    }
}

fn interrupt(context: &Arc<Context>, topic: &str) {
    let subscription = subscription(&node(context, "interrupted"), topic, depth(1000));
    let interrupt = Interrupt::new(&[libc::SIGINT]).expect("it can be caught");
    println!("armed");
    let mut taking = false;
    let outcome = loop {
        match wait_for(context, &subscription, patience()) {
            Outcome::Ready if take(&subscription).is_some() && !taking => {
                taking = true;
                println!("taking");
            }
            Outcome::Ready => {}
            outcome => break outcome,
        }
    };
    println!("{}", name(outcome));
    assert!(interrupt.interrupted());
    assert_eq!(wait_for(context, &subscription, patience()), Outcome::Interrupted, "until it is resumed");
    interrupt.resume();
    assert_ne!(wait_for(context, &subscription, Duration::ZERO), Outcome::Interrupted);
}

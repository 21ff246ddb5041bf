//! What a step includes, in which order nodes run, and how a run fails.

use std::time::Duration;

use shoal_client::{LockStep, StepError, StepOptions};
use shoal_rmw::tools::StepState;
use shoal_rmw::{Context, Outcome, Waitable, wait};

use super::nodes::{Player, start, texts};
use crate::common::{context, depth, domain, node, send, subscription, take};
use shoal_test_support::{patience, slowed};

const STEP_TIMEOUT: Duration = Duration::from_millis(1500);

fn with_timeout(timeout: Duration) -> StepOptions {
    StepOptions { timeout: Some(timeout), ..StepOptions::default() }
}

/// Runs steps until one fails. The timeout is short, so on a busy machine a run may fail before its first step.
fn first_failure(player: &Player, nodes: &[&str], is_expected: impl Fn(&StepError) -> bool) -> String {
    drop(player.begin(nodes, StepOptions::default()).expect("the nodes spin"));
    let mut run = std::iter::repeat_with(|| player.begin(nodes, with_timeout(slowed(STEP_TIMEOUT))))
        .flatten()
        .next()
        .expect("a run");
    let error = std::iter::repeat_with(|| player.step(&mut run, "x")).find_map(Result::err).expect("a failure");
    assert!(is_expected(&error), "{error}");
    error.to_string()
}

#[test]
fn nodes_run_in_the_order_of_their_names_and_a_depth_of_one_loses_nothing() {
    let nodes = [("a", "burst"), ("b", "join"), ("c", "relay")];
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let domain = domain();
        let _nodes = order.map(|index| start(domain, nodes[index].0, nodes[index].1));
        let player = Player::new(domain);
        let mut run = player.begin(&["a", "/b", "c"], StepOptions::default()).expect("the run begins");
        for number in 0..50 {
            player.step(&mut run, &number.to_string()).expect("a step");
            assert_eq!(texts(&player.out), ["ab", "ab", "ab", "cb"].map(|way| format!("{number}{way}")), "{order:?}");
        }
        run.finish(&|| false).expect("the run ends");
        assert_eq!(run.take_warnings(), [""; 0]);
    }
}

#[test]
fn a_step_includes_the_work_of_every_kind_of_executor() {
    let domain = domain();
    let kinds = [("a", "events"), ("b", "guard"), ("c", "poll"), ("d", "caller"), ("e", "relay"), ("f", "server")];
    let _nodes = kinds.map(|(name, kind)| start(domain, name, kind));
    let player = Player::new(domain);
    let mut run = player.begin(&kinds.map(|(name, _)| name), StepOptions::default()).expect("the run begins");
    for number in 0..30 {
        player.step(&mut run, &number.to_string()).expect("a step");
        // The caller goes on in its second turn, after the server's turn.
        assert_eq!(texts(&player.middle), ["a", "b", "c", "e", "d"].map(|name| format!("{number}{name}")));
    }
    drop(run);
    player.reaches("free", &["a", "b", "c", "d", "e"]);
}

#[test]
fn the_name_of_a_thread_may_end_inside_a_letter() {
    let domain = domain();
    let _node = start(domain, "a", "cut name");
    let player = Player::new(domain);
    let mut run = player.begin(&["a"], with_timeout(patience())).expect("the run begins");
    player.step(&mut run, "1").expect("a step");
    assert_eq!(texts(&player.middle), ["1a"]);
}

/// Sends two messages in one step to a slow loop `a` and to a relay `b`. The loop's turn has to include both.
fn check_turn_of_a_loop(kind: &str, earlier_steps: usize) {
    let domain = domain();
    let _nodes = [start(domain, "b", "relay"), start(domain, "a", kind)];
    let player = Player::new(domain);
    // After this message, the loop sleeps for a whole period.
    player.reaches("free", &["a"]);
    let mut run = player.begin(&["a", "b"], StepOptions::default()).expect("the run begins");
    for _ in 0..earlier_steps {
        player.step(&mut run, "0").expect("a step");
    }
    texts(&player.middle);
    send(&player.input, "1");
    player.step(&mut run, "2").expect("a step");
    assert_eq!(texts(&player.middle), ["1a", "2a", "1b", "2b"]);
}

#[test]
fn the_first_step_waits_for_a_loop_that_sleeps() {
    check_turn_of_a_loop("slow loop", 0);
}

#[test]
fn a_loop_keeps_its_turn_while_it_sleeps_after_an_asynchronous_request() {
    check_turn_of_a_loop("slow caller", 1);
}

#[test]
fn a_step_includes_the_callback_of_a_matched_event() {
    let domain = domain();
    let _node = start(domain, "a", "lazy");
    let player = Player::new(domain);
    let mut run = player.begin(&["a"], StepOptions::default()).expect("the run begins");
    let output = subscription(&node(&player.context, "_reader"), "/lazy", depth(10));
    run.settle(&|| false).expect("a step");
    player.step(&mut run, "1").expect("a step");
    assert_eq!(texts(&output), ["1"]);
}

#[test]
fn a_wait_reports_the_clock_first_and_one_topic_at_a_time_and_the_depth_returns_after_the_run() {
    let domain = domain();
    let (player, context) = (Player::new(domain), context(domain));
    let (node, source) = (node(&context, "a"), node(&player.context, "source"));
    let topics = ["/b", "/clock", "/a"];
    let inputs = topics.map(|topic| subscription(&node, topic, depth(1)));
    let outputs = topics.map(|topic| crate::common::publisher(&source, topic, depth(1)));
    let spin = |context: &std::sync::Arc<Context>| {
        let (items, mut order) = (inputs.each_ref().map(|input| Waitable::Subscription(input)), Vec::new());
        while context.step_state() != StepState::Ended {
            let mut ready = [false; 3];
            if wait(context, &items, &mut ready, Some(Duration::from_millis(50))).expect("a wait") == Outcome::Ready {
                assert_eq!(context.step_state(), StepState::Running);
                let taken = (0..3).filter(|index| ready[*index] && take(&inputs[*index]).is_some());
                order.push(taken.map(|index| topics[index]).collect::<String>());
            }
        }
        order
    };
    let order = std::thread::scope(|scope| {
        let spinner = scope.spawn(|| spin(&context));
        let mut run = player.begin(&["a"], StepOptions::default()).expect("the run begins");
        for output in outputs.iter().chain(&outputs) {
            send(output, "x");
        }
        run.settle(&|| false).expect("a step");
        drop(run);
        spinner.join().expect("the node")
    });
    assert_eq!(order, ["/clock", "/clock", "/a", "/a", "/b", "/b"]);
    for text in ["old", "new"] {
        send(&outputs[0], text);
    }
    assert_eq!(texts(&inputs[0]), ["new"]);
}

#[test]
fn a_node_that_hangs_is_named_and_can_be_left_out() {
    let domain = domain();
    let _nodes = [start(domain, "a", "hang"), start(domain, "b", "relay")];
    let player = Player::new(domain);
    let said = first_failure(&player, &["a", "b"], |error| matches!(error, StepError::Hung(..)));
    let timeout = slowed(STEP_TIMEOUT);
    assert!(said.starts_with(&format!("/a has not finished a step within {timeout:?}")), "{said}");
    player.reaches("free", &["b"]);
    let options = StepOptions { leave_out: vec!["a*".into(), "typo".into()], ..StepOptions::default() };
    let mut run = player.begin(&["b"], options).expect("the run begins");
    texts(&player.middle);
    player.step(&mut run, "1").expect("a step");
    assert_eq!(texts(&player.middle), ["1b"]);
    assert_eq!(run.take_warnings(), ["--leave-out typo matches no node at the start of the run"]);
}

#[test]
fn a_node_that_is_blocked_in_a_callback_is_named_with_its_unread_topic() {
    let domain = domain();
    let _node = start(domain, "a", "deadlock");
    let said = first_failure(&Player::new(domain), &["a"], |error| matches!(error, StepError::Unread(..)));
    assert!(said.starts_with("/a has not taken its messages of /in"), "{said}");
}

#[test]
fn a_node_that_dies_ends_the_run_also_if_it_has_nothing_to_take() {
    let domain = domain();
    let player = Player::new(domain);
    let _node = start(domain, "a", "exit");
    let mut run = player.begin(&["a"], StepOptions::default()).expect("the run begins");
    assert!(matches!(player.step(&mut run, "1"), Err(StepError::Gone(name)) if name == "/a"));
    drop(run);
    let mut idle = start(domain, "b", "join");
    let mut run = player.begin(&["b"], StepOptions::default()).expect("the run begins");
    idle.kill();
    assert!(matches!(run.finish(&|| false), Err(StepError::Gone(name)) if name == "/b"));
}

#[test]
fn a_node_that_publishes_outside_the_steps_is_named() {
    let domain = domain();
    let _nodes = [start(domain, "a", "wall timer"), start(domain, "b", "join")];
    let player = Player::new(domain);
    let mut run = player.begin(&["a", "b"], StepOptions::default()).expect("the run begins");
    let mut warnings = Vec::new();
    shoal_test_support::until("a warning", || {
        player.step(&mut run, "x").expect("a step");
        warnings = run.take_warnings();
        !warnings.is_empty()
    });
    // On a busy machine any step may be long.
    warnings.retain(|warning| !warning.contains("has kept the other nodes waiting"));
    assert!(warnings.len() == 1 && warnings[0].starts_with("/a publishes /middle outside the steps"), "{warnings:?}");
}

#[test]
fn a_node_whose_long_callback_holds_up_heartbeats_is_named() {
    let domain = domain();
    let _nodes = [start(domain, "a", "wall timer"), start(domain, "b", "join"), start(domain, "c", "long callback")];
    let player = Player::new(domain);
    let mut run = player.begin(&["a", "b", "c"], StepOptions::default()).expect("the run begins");
    shoal_test_support::until("the warning", || {
        player.step(&mut run, "x").expect("a step");
        run.take_warnings().iter().any(|warning| warning.starts_with("/c has kept the other nodes waiting"))
    });
}

#[test]
fn a_subscription_that_is_not_spun_any_more_is_named_and_does_not_hold_up_the_run() {
    let domain = domain();
    let _node = start(domain, "a", "helper");
    let player = Player::new(domain);
    let mut run = player.begin(&["a"], StepOptions::default()).expect("the run begins");
    for number in 0..3 {
        player.step(&mut run, &number.to_string()).expect("a step");
    }
    assert_eq!(texts(&player.middle), ["0a", "1a", "2a"]);
    assert_eq!(run.take_warnings(), ["/a does not take its messages of /in, so the steps go on without that"]);
}

#[test]
fn a_run_without_nodes_a_missing_node_a_second_player_and_a_stop_are_reported() {
    let domain = domain();
    let player = Player::new(domain);
    let missing =
        player.begin(&["nobody"], with_timeout(Duration::from_millis(50))).err().expect("nobody is there").to_string();
    assert!(missing.starts_with("nobody did not start to spin within 50ms"), "{missing}");
    let mut run = player.begin(&[], StepOptions::default()).expect("the run begins");
    assert!(matches!(LockStep::new(&context(domain), StepOptions::default()), Err(StepError::OtherPlayer)));
    run.finish(&|| false).expect("the run ends");
    assert!(run.take_warnings()[0].starts_with("no node has taken part"));
    drop(run);
    let _node = start(domain, "a", "hang");
    let mut run = player.begin(&["a"], StepOptions::default()).expect("the run begins");
    send(&player.input, "x");
    assert!(matches!(run.settle(&|| true), Err(StepError::Stopped)));
}

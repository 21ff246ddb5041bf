//! Players and nodes that are killed at random moments of a run.

use std::time::Duration;

use shoal_client::{StepError, StepOptions};
use shoal_test_support::{Rng, rounds, say};

use super::nodes::{Player, start};
use crate::common::{domain, parent_domain, start_child, watchdog};

const NODES: [(&str, &str); 4] = [("a", "relay"), ("b", "events"), ("c", "guard"), ("d", "burst")];

/// Plays until a node is killed.
#[test]
#[ignore = "role"]
fn play() {
    watchdog();
    let player = Player::new(parent_domain());
    let mut run = player.begin(&NODES.map(|(name, _)| name), StepOptions::default()).expect("the run begins");
    say("playing");
    match std::iter::repeat_with(|| player.step(&mut run, "x")).find_map(Result::err) {
        Some(StepError::Gone(name)) => say(name),
        other => panic!("{other:?}"),
    }
}

/// `SHOAL_TEST_SCALE=25` makes 1,000 kills.
#[test]
fn no_node_stays_blocked_after_the_player_or_another_node_is_killed() {
    let (domain, mut random) = (domain(), Rng::with_seed(36));
    let mut nodes = NODES.map(|(name, kind)| start(domain, name, kind));
    let probe = Player::new(domain);
    for round in 0..rounds(40) {
        watchdog();
        let mut player = start_child("kills::play", domain);
        player.hears("playing");
        std::thread::sleep(Duration::from_micros(random.u64(..15_000)));
        if round % 2 == 0 {
            player.kill();
        } else {
            let victim = random.usize(..NODES.len());
            let (name, kind) = NODES[victim];
            nodes[victim].kill();
            player.hears(&format!("/{name}"));
            player.finish();
            nodes[victim] = start(domain, name, kind);
        }
        probe.reaches(&round.to_string(), &NODES.map(|(name, _)| name));
    }
}

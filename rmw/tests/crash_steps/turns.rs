//! Players and nodes that die in a lock-step run.

use shoal_client::{StepError, StepOptions};

use super::scene::Scene;
use super::victim::Stage;
use crate::lock_step::nodes::{Player, Relay, start, texts};

/// A victim that plays one step to the nodes `a` and `b`, and ends the run.
pub fn play(stage: &Stage) {
    let player = Player::new(stage.domain);
    let mut run = player.begin(&["a", "b"], StepOptions::default()).expect("the run begins");
    stage.arm();
    player.step(&mut run, "x").expect("a step");
}

/// A victim that dies in the turn in which it passes a message on.
pub fn take_turns(stage: &Stage) {
    let relay = Relay::new(stage.domain, "a", "/in", "/middle");
    relay.spin(None, |message| {
        relay.pass_on(message);
        stage.arm();
    });
}

#[test]
fn nodes_run_freely_after_their_player_dies_and_the_next_player_can_begin() {
    for step in ["turn.given", "turn.run_ended"] {
        let scene = Scene::new();
        let _nodes = ["a", "b"].map(|name| start(scene.domain, name, "relay"));
        scene.start("player", step).dies();
        let next = Player::new(scene.domain);
        next.reaches("free", &["a", "b"]);
        let mut run = next.begin(&["a", "b"], StepOptions::default()).expect("the run begins");
        texts(&next.middle);
        next.step(&mut run, "1").expect("a step");
        assert_eq!(texts(&next.middle), ["1a", "1b"], "{step}");
    }
}

#[test]
fn a_node_that_dies_before_it_wakes_the_player_ends_the_run() {
    let scene = Scene::new();
    let victim = scene.start("node in lock-step", "turn.finished");
    let _other = start(scene.domain, "b", "relay");
    let player = Player::new(scene.domain);
    let mut run = player.begin(&["a", "b"], StepOptions::default()).expect("the run begins");
    let stepped = player.step(&mut run, "x");
    victim.dies();
    let ended = stepped.and_then(|()| run.finish(&|| false));
    assert!(matches!(ended, Err(StepError::Gone(name)) if name == "/a"));
    drop(run);
    player.reaches("free", &["b"]);
}

//! Services that die while they answer.

use std::sync::Arc;

use shoal_rmw::{Client, Outcome, Service, Waitable, wait};

use super::scene::{Scene, Sleeper};
use super::victim::{Stage, Victim};
use crate::common::services::{request, response};
use crate::common::{Bytes, client, context, node, service};

/// A victim that answers each request with the bytes of the request. After the word "die", it dies while it answers.
pub fn serve(stage: &Stage) {
    let context = context(stage.domain);
    let service = service(&node(&context, "victim"), "/s");
    stage.say("ready");
    loop {
        if stage.hear() == "die" {
            stage.arm();
        }
        while answer(&service) {}
        stage.say("answered");
    }
}

fn answer(service: &Service) -> bool {
    let Some((body, info)) = request(service) else { return false };
    service.respond(info.client, info.sequence, &Bytes(body)).expect("responding works");
    true
}

/// Everything that a client can take: each response's request, and its body.
fn responses(client: &Client) -> Vec<(i64, Vec<u8>)> {
    std::iter::from_fn(|| response(client)).map(|(body, sequence)| (sequence, body)).collect()
}

fn ask(client: &Client, question: u8) {
    client.send(&Bytes(vec![question; 300])).expect("sending works");
}

fn answer_to(sequence: i64, question: u8) -> (i64, Vec<u8>) {
    (sequence, vec![question; 300])
}

const NOTHING: [(i64, Vec<u8>); 0] = [];

/// A service that has answered one request of each client. The clients have not taken their answers yet.
struct Answered {
    scene: Scene,
    victim: Victim,
    clients: Vec<Arc<Client>>,
}

fn answered(step: &'static str, count: u8) -> Answered {
    let scene = Scene::new();
    let mut victim = scene.start("server", step);
    victim.expect("ready");
    let clients: Vec<_> = (0..count).map(|_| client(&scene.node, "/s")).collect();
    for (client, question) in clients.iter().zip(1..) {
        ask(client, question);
    }
    victim.tell("answer");
    victim.expect("answered");
    Answered { scene, victim, clients }
}

/// A client asks for the first time, and its service dies while it answers. This client must get no answer, and all
/// others must get theirs.
fn newcomer_gets_no_answer(step: &'static str, others: u8) {
    let Answered { scene, victim, clients } = answered(step, others);
    let newcomer = client(&scene.node, "/s");
    ask(&newcomer, 99);
    victim.tell("die");
    victim.dies();
    let halves = clients.split_at(clients.len() / 2);
    let have_answers = |clients: &[Arc<Client>], first: u8| {
        for (client, question) in clients.iter().zip(first..) {
            assert_eq!(responses(client), [answer_to(1, question)], "{step}: client {question}");
        }
    };
    have_answers(halves.0, 1);
    assert_eq!(responses(&newcomer), NOTHING, "{step}");
    scene.sweep_dead_processes();
    have_answers(halves.1, 1 + halves.0.len() as u8);
    for client in clients.iter().chain([&newcomer]) {
        assert_eq!(responses(client), NOTHING, "{step}: nothing comes, and nothing comes again");
    }
    scene.is_clean_after_a_look(step);
}

#[test]
fn a_table_of_responses_whose_service_dies_while_it_grows_is_whole() {
    for step in ["responses.table_copied", "responses.table_named"] {
        // The first table has four entries.
        for others in [0, 4] {
            newcomer_gets_no_answer(step, others);
        }
    }
}

#[test]
fn a_response_whose_service_dies_before_its_head_moves_was_never_sent() {
    for step in ["responses.entry_filled", "responses.entry_named", "responses.ring_named"] {
        for others in [0, 2] {
            newcomer_gets_no_answer(step, others);
        }
    }
}

/// Kills a service at `step` while it sends its second answer to a client. The client has taken the first answer, and
/// sleeps.
fn killed_answering_again(step: &'static str) -> (Scene, Arc<Client>, Sleeper) {
    let Answered { scene, victim, clients } = answered(step, 1);
    let client = clients[0].clone();
    assert_eq!(responses(&client), [answer_to(1, 1)], "{step}");
    let waiting = client.clone();
    let sleeper = scene.sleeper(move |context| {
        wait(context, &[Waitable::Client(&waiting)], &mut [false], None).expect("waiting works")
    });
    scene.until_asleep(&sleeper);
    ask(&client, 2);
    victim.tell("die");
    victim.dies();
    assert!(sleeper.is_asleep() && !client.has_data(), "{step}: nobody was told");
    scene.sweep_dead_processes();
    (scene, client, sleeper)
}

#[test]
fn a_response_whose_service_dies_before_it_tells_is_taken_once_after_the_next_look_for_the_dead() {
    let step = "responses.head_moved";
    let (scene, client, sleeper) = killed_answering_again(step);
    assert_eq!(sleeper.wakes(), Outcome::Ready);
    assert_eq!(responses(&client), [answer_to(2, 2)]);
    scene.is_clean_after_a_look(step);
    assert_eq!(responses(&client), NOTHING, "nothing comes again");
}

#[test]
fn a_second_response_whose_service_dies_before_its_head_moves_was_never_sent() {
    let step = "responses.ring_named";
    let (scene, client, sleeper) = killed_answering_again(step);
    assert_eq!(responses(&client), NOTHING);
    // The client still waits, and a living service can answer it.
    let next = service(&scene.node, "/s");
    ask(&client, 3);
    assert!(answer(&next));
    assert_eq!(sleeper.wakes(), Outcome::Ready);
    assert_eq!(responses(&client), [answer_to(3, 3)]);
    scene.is_clean_after_a_look(step);
}

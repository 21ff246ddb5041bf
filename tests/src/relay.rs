//! A small stress for `shoal sim --seeds`: talkers come and are killed, and each listener has to get every message whose
//! `publish` has returned, once and in order.
//!
//! The listeners never poll, so a lost wake-up shows as a missing message.

use crate::own::{Number, ended, join};
use crate::process::{die_with_parent, fork_into, shared, signal};
use nix::sys::signal::Signal;
use nix::sys::wait::waitpid;
use nix::unistd::Pid;
use shoal_rmw::{Publisher, Qos, Result, Subscription, SubscriptionOptions, Waitable, wait};
use shoal_test_fixtures::bytes_type;
use shoal_test_support::Rng;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread::sleep;
use std::time::{Duration, Instant};

const TOPIC: &str = "/relay";
const LISTENERS: usize = 2;
const TALKERS: usize = 8;
/// How many messages a talker sends. They all fit into its history.
const MESSAGES: u64 = 10;
/// Far longer than the stalls of a seed.
const PATIENCE: Duration = Duration::from_secs(60);

/// Counters in shared memory.
struct Board {
    listening: AtomicU64,
    /// How often a message was skipped or came twice.
    disorders: AtomicU64,
    sent: [AtomicU64; TALKERS],
    heard: [[AtomicU64; TALKERS]; LISTENERS],
}

impl Board {
    fn has_arrived(&self, talker: usize) -> bool {
        self.heard.iter().all(|heard| heard[talker].load(Relaxed) >= self.sent[talker].load(Relaxed))
    }
}

/// Runs the stress, and returns whether nothing was lost.
pub fn run(seed: u64) -> bool {
    let board: &'static Board = shared();
    let listeners: [Pid; LISTENERS] = std::array::from_fn(|index| start("a listener", || listen(board, index)));
    let mut random = Rng::with_seed(seed);
    let is_whole = comes("the listeners", || board.listening.load(Relaxed) == LISTENERS as u64)
        && (0..TALKERS).all(|talker| live_and_die(board, talker, &mut random))
        && comes("the messages of the killed talkers", || (0..TALKERS).all(|talker| board.has_arrived(talker)));
    for listener in listeners {
        kill(listener);
    }
    println!("sent {:?}, heard {:?}", board.sent, board.heard);
    is_whole && board.disorders.load(Relaxed) == 0
}

/// Kills a talker in the middle of its work, or after its messages have arrived without the help of anybody else.
fn live_and_die(board: &'static Board, talker: usize, random: &mut Rng) -> bool {
    let pid = start("a talker", || talk(board, talker));
    let is_finishing = random.bool();
    let count = if is_finishing { MESSAGES } else { random.u64(1..=MESSAGES) };
    let is_whole = comes("a talker's progress", || board.sent[talker].load(Relaxed) >= count)
        && (!is_finishing || comes("the messages of an idle talker", || board.has_arrived(talker)));
    kill(pid);
    is_whole
}

fn start(who: &str, role: impl FnOnce() -> Result<bool>) -> Pid {
    let body = || {
        die_with_parent();
        ended(role(), who)
    };
    fork_into(body).expect("a process")
}

fn kill(pid: Pid) {
    signal(pid, Signal::SIGKILL);
    let _ = waitpid(pid, None);
}

fn comes(what: &str, is_there: impl Fn() -> bool) -> bool {
    let start = Instant::now();
    while !is_there() {
        if start.elapsed() > PATIENCE {
            println!("FAILED: waited in vain for {what}");
            return false;
        }
        sleep(Duration::from_millis(1).max(start.elapsed() / 4));
    }
    true
}

fn qos() -> Qos {
    Qos { depth: (TALKERS as u64 * MESSAGES) as _, ..Qos::default() }
}

fn talk(board: &Board, talker: usize) -> Result<bool> {
    let (_context, node) = join("talker")?;
    let publisher = Publisher::new(&node, TOPIC, bytes_type(), qos())?;
    for number in 0..MESSAGES {
        publisher.publish(&Number(talker as u64 * MESSAGES + number))?;
        board.sent[talker].fetch_add(1, Relaxed);
        sleep(Duration::from_millis(1));
    }
    sleep(2 * PATIENCE);
    Ok(false)
}

fn listen(board: &Board, index: usize) -> Result<bool> {
    let (context, node) = join("listener")?;
    let subscription = Subscription::new(&node, TOPIC, bytes_type(), qos(), SubscriptionOptions::default())?;
    board.listening.fetch_add(1, Relaxed);
    loop {
        wait(&context, &[Waitable::Subscription(&subscription)], &mut [false], None)?;
        let mut number = None;
        subscription.take(&mut |incoming| {
            number = Number::of(incoming);
            Ok(())
        })?;
        let Some(number) = number else { continue };
        let heard = &board.heard[index][(number / MESSAGES) as usize];
        if heard.load(Relaxed) != number % MESSAGES {
            println!("FAILED: listener {index} has got message {number} after {heard:?} of that talker");
            board.disorders.fetch_add(1, Relaxed);
        }
        heard.fetch_add(1, Relaxed);
    }
}

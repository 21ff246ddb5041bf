//! The producer and the consumers. Each exits with 0 if its checks passed.

use super::board::Board;
use crate::own::{Number, ended, join};
use crate::payload::mix;
use shoal_rmw::{
    ErrorKind, InterruptMode, Outcome, Publisher, Result, Subscription, SubscriptionOptions, Waitable, wait_in,
};
use shoal_test_fixtures::bytes_type;
use shoal_test_fixtures::queues::keep_all;
use shoal_test_support::slowed;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// How long a consumer has time to acknowledge an item.
pub const LEASE: Duration = Duration::from_millis(250);

const TOPIC: &str = "/work";
const WINDOW: usize = 256;

/// How long to wait for the other processes.
const PATIENCE: Option<Duration> = Some(Duration::from_secs(60));

pub fn produce(board: &Board, items: u64) -> i32 {
    ended(send(board, items), "the producer")
}

fn send(board: &Board, items: u64) -> Result<bool> {
    let (_context, node) = join("producer")?;
    let publisher = Publisher::new(&node, TOPIC, bytes_type(), keep_all())?;
    publisher.stream().make_queue(WINDOW, LEASE)?;
    for number in 1..=items {
        // All consumers that have joined before the last item have to see the end.
        while number == items && board.calm.load(Relaxed) == 0 {
            std::thread::sleep(Duration::from_millis(1));
        }
        while let Err(error) = publisher.publish(&Number(number)) {
            if error.kind() != ErrorKind::Timeout {
                return Err(error);
            }
        }
    }
    publisher.stream().finish()?;
    Ok(true)
}

/// Imitates the work on an item.
fn work_for(time: Duration) {
    let begin = Instant::now();
    while begin.elapsed() < time {
        std::hint::spin_loop();
    }
}

pub fn consume(board: &Board, index: usize, items: u64) -> i32 {
    ended(work(board, index, items), "a consumer")
}

fn work(board: &Board, index: usize, items: u64) -> Result<bool> {
    let (context, node) = join("consumer")?;
    let worker = Subscription::new(&node, TOPIC, bytes_type(), keep_all(), SubscriptionOptions::default())?;
    worker.work_queue().share()?;
    board.joined[index].store(1, Relaxed);
    loop {
        let waited = wait_in(
            InterruptMode::UntilResumed,
            &context,
            &[Waitable::Subscription(&worker)],
            &mut [false],
            PATIENCE.map(slowed),
        )?;
        match waited {
            Outcome::Ready => {}
            Outcome::EndOfStream => {
                board.ended.fetch_add(1, Relaxed);
                return Ok(true);
            }
            // None of these outcomes is expected. `EndOfDay` and `Shed` cannot happen: the producer ends no day, and
            // there are no bounds.
            Outcome::Broken | Outcome::TimedOut | Outcome::Interrupted | Outcome::EndOfDay | Outcome::Shed => {
                eprintln!("consumer {index}: {waited:?}");
                return Ok(false);
            }
        }
        let mut number = 0;
        let claimed = worker.work_queue().claim(&mut |incoming| {
            number = Number::of(incoming).unwrap_or(0);
            Ok(())
        })?;
        let Some((_, item)) = claimed else { continue };
        if number != item.sequence || !(1..=items).contains(&number) {
            eprintln!("consumer {index}: item {} says {number}", item.sequence);
            return Ok(false);
        }
        board.claimed[number as usize - 1].fetch_add(1, Relaxed);
        work_for(Duration::from_micros(mix(number) % 60));
        board.current[index].store(number, Relaxed);
        if worker.work_queue().acknowledge(&item)? {
            board.acked[number as usize - 1].fetch_add(1, Relaxed);
            board.done.fetch_add(1, Relaxed);
        } else {
            board.late.fetch_add(1, Relaxed);
        }
        board.current[index].store(0, Relaxed);
    }
}

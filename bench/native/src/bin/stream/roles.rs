//! The producer and the consumer of a stream, with the options and counters that they share. Each process exits with 0
//! if its checks passed.

use shoal_rmw::{
    InterruptMode, Offered, Outcome, Publisher, Result, Stream, Subscription, SubscriptionOptions, Waitable, wait_in,
};
use shoal_test_fixtures::bytes_type;
use shoal_test_fixtures::queues::keep_all;
use shoal_tests::own::{ended, join};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

#[derive(clap::Parser, Clone, Copy)]
#[command(about = "Send bytes through a stream, and measure throughput, memory and what is left if a side is killed")]
pub struct Options {
    /// How many bytes to send
    #[arg(long, default_value_t = 10 << 30)]
    pub bytes: u64,
    /// How many chunks may be in flight
    #[arg(long, default_value_t = 8)]
    pub window: usize,
    /// The size of a chunk in bytes
    #[arg(long, default_value_t = 64 << 10)]
    pub chunk: usize,
}

impl Options {
    pub(super) fn chunks(&self) -> u64 {
        self.bytes.div_ceil(self.chunk as u64)
    }
}

/// Counters that the processes share. They are not in `/dev/shm`.
pub struct Counters {
    pub(super) sent: AtomicU64,
    pub(super) consumed: AtomicU64,
    pub(super) peak: AtomicU64,
    /// How the stream ended for the consumer: [`NOT_ENDED`], [`FINISHED`] or [`BROKEN`].
    pub(super) ended: AtomicU64,
    /// The number of the last chunk, as the end of the stream reported it.
    pub(super) last: AtomicU64,
    pub(super) abandoned: AtomicU64,
}

pub(super) const NOT_ENDED: u64 = 0;
pub(super) const FINISHED: u64 = 1;
pub(super) const BROKEN: u64 = 2;

const TOPIC: &str = "/bytes";
const WORD: usize = 8;

/// How long to wait for the other side.
const TIMEOUT: Option<Duration> = Some(Duration::from_secs(60));

pub fn produce(counters: &Counters, options: Options) -> i32 {
    ended(send(counters, options), "the producer")
}

pub fn consume(counters: &Counters, options: Options) -> i32 {
    ended(receive(counters, options), "the consumer")
}

fn send(counters: &Counters, options: Options) -> Result<bool> {
    let (context, node) = join("producer")?;
    let publisher = Publisher::new(&node, TOPIC, bytes_type(), keep_all())?;
    let stream = Stream::new(&publisher, options.window, options.chunk, &[])?;
    let mut chunk = vec![0; options.chunk];
    for number in 1..=options.chunks() {
        chunk[..WORD].copy_from_slice(&number.to_le_bytes());
        let end = options.chunk - WORD;
        chunk[end..].copy_from_slice(&number.to_le_bytes());
        let offered = loop {
            match stream.offer(&chunk)? {
                Offered::Full => {}
                offered => break offered,
            }
            let items = [Waitable::Guard(stream.credit())];
            if wait_in(InterruptMode::UntilResumed, &context, &items, &mut [false], TIMEOUT)? != Outcome::Ready {
                return Ok(false);
            }
        };
        if offered == Offered::Finished {
            counters.abandoned.store(1, Relaxed);
            return Ok(true);
        }
        counters.sent.store(number, Relaxed);
        counters.peak.fetch_max(stream.state()?.peak, Relaxed);
    }
    stream.finish()?;
    Ok(true)
}

fn receive(counters: &Counters, options: Options) -> Result<bool> {
    let (context, node) = join("consumer")?;
    let subscription = Subscription::new(&node, TOPIC, bytes_type(), keep_all(), SubscriptionOptions::default())?;
    subscription.streams().hold_credit()?;
    let mut buffer = vec![0; options.chunk];
    let mut next = 1_u64;
    loop {
        let items = [Waitable::Subscription(&subscription)];
        match wait_in(InterruptMode::UntilResumed, &context, &items, &mut [false], TIMEOUT)? {
            Outcome::Ready => {}
            Outcome::EndOfDay | Outcome::Shed => panic!("the producer ends no day, and there are no bounds"),
            outcome @ (Outcome::EndOfStream | Outcome::Broken) => {
                let last = subscription.streams().take_event()?.map_or(0, |event| event.last_sequence);
                counters.last.store(last, Relaxed);
                counters.ended.store(if outcome == Outcome::Broken { BROKEN } else { FINISHED }, Relaxed);
                return Ok(true);
            }
            Outcome::TimedOut | Outcome::Interrupted => return Ok(false),
        }
        while take(&subscription, &mut buffer)? {
            let number = next.to_le_bytes();
            if buffer[..WORD] != number || buffer[buffer.len() - WORD..] != number {
                eprintln!("the consumer: this is not chunk {next}");
                return Ok(false);
            }
            counters.consumed.store(next, Relaxed);
            next += 1;
            subscription.streams().consumed(1)?;
        }
    }
}

/// Copies the next chunk into the buffer, as a real consumer would.
fn take(subscription: &Subscription, buffer: &mut [u8]) -> Result<bool> {
    let taken = subscription.take(&mut |incoming| {
        incoming.body.copy_to(buffer);
        Ok(())
    })?;
    Ok(taken.is_some())
}

//! The processes of a run, with the options and counters that they share: the cameras, the recorder and the readers of
//! the bag. Each process exits with 0 if its checks passed.

use shoal_bags::{
    End, Event, McapFollower, Next, PlayOptions, Player, RecordOptions, Recorder, Selection, repair, validate,
};
use shoal_rmw::{Outcome, Publisher, Qos, Result};
use shoal_test_fixtures::bytes_type;
use shoal_tests::own::{ended, join};
use shoal_tests::payload::{Mark, Message};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// The frame rate of each camera in Hz.
pub const RATE: u32 = 30;

/// The size of an image in bytes.
pub const IMAGE: usize = 6 << 20;

#[derive(clap::Parser)]
#[command(about = "Record cameras to a bag and read it, compared with dd and rosbags")]
pub struct Options {
    /// How many cameras send images of 6 MiB at 30 Hz
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub cameras: u32,
    /// How many seconds the cameras send
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    pub seconds: u32,
    /// How often the recorder and dd take turns
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    pub rounds: u32,
    /// The folder for the bag. It needs free space for twice the size of the bag
    #[arg(long, default_value = "target/record")]
    pub folder: PathBuf,
    /// Instead, follow a file while it is written: at full rate, at 1 Hz, and with large messages
    #[arg(long)]
    pub follow: bool,
    /// A Python that has rosbags and mcap, such as target/readers/bin/python
    #[arg(long)]
    pub python: Option<PathBuf>,
}

impl Options {
    /// How many images are sent.
    pub fn images(&self) -> u64 {
        u64::from(self.cameras) * u64::from(self.seconds) * u64::from(RATE)
    }
}

/// The counters that the processes of a run share.
#[derive(Default)]
pub struct Counters {
    /// Topics that the recorder has joined.
    pub joined: AtomicU64,
    /// Publishers that have sent everything.
    pub finished: AtomicU64,
    /// Messages that the follower has read.
    pub followed: AtomicU64,
    /// Messages that were sent.
    pub sent: AtomicU64,
    /// Messages in the bag.
    pub recorded: AtomicU64,
    /// Not 0: the recorder has exited.
    pub is_over: AtomicU64,
}

/// The pause between two checks of the shared counters.
const PAUSE: Duration = Duration::from_millis(2);

/// How long to wait for the other side.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

/// Waits until `is_true` returns true. Returns false on a time-out.
pub(super) fn wait(is_true: impl Fn() -> bool) -> bool {
    let start = Instant::now();
    while !is_true() && start.elapsed() < TIMEOUT {
        std::thread::sleep(PAUSE);
    }
    is_true()
}

pub(super) fn send(counters: &Counters, options: &Options, number: u32) -> i32 {
    with_publisher(counters, &format!("camera_{number}"), |publisher| {
        let image = Message::new(Mark { life: number.into(), number: 1 }, IMAGE);
        if !wait(|| counters.joined.load(Relaxed) == u64::from(options.cameras)) {
            return Ok(false);
        }
        let start = Instant::now();
        for frame in 0..options.seconds * RATE {
            std::thread::sleep(
                (start + Duration::from_secs(1) * frame / RATE).saturating_duration_since(Instant::now()),
            );
            publisher.publish(&image)?;
            counters.sent.fetch_add(1, Relaxed);
        }
        Ok(true)
    })
}

/// Runs `send` with a new publisher. Then notifies the recorder, even after a failure, and keeps the publisher until
/// the recorder has read everything.
pub(super) fn with_publisher(counters: &Counters, name: &str, send: impl FnOnce(&Publisher) -> Result<bool>) -> i32 {
    let sent = join(name).and_then(|(_, node)| {
        let publisher = Publisher::new(&node, &format!("/{name}"), bytes_type(), Qos::default())?;
        Ok((send(&publisher)?, publisher))
    });
    counters.finished.fetch_add(1, Relaxed);
    let is_read = wait(|| counters.is_over.load(Relaxed) == 1);
    ended(sent.map(|(succeeded, _)| succeeded && is_read), name)
}

pub(super) fn record(counters: &Counters, publishers: u32, bag: &Path) -> i32 {
    let topics = Selection::new(&[], true, None, None).expect("all topics");
    let recorder = match Recorder::new(RecordOptions::new(0, bag.to_owned(), topics)) {
        Ok(recorder) => recorder,
        Err(error) => {
            eprintln!("the recorder: {error}");
            return 1;
        }
    };
    let control = recorder.control();
    let report = recorder.run(&mut |event| match event {
        Event::Joined { .. } => {
            counters.joined.fetch_add(1, Relaxed);
        }
        Event::Progress(_) if counters.finished.load(Relaxed) == u64::from(publishers) => control.stop(),
        _ => {}
    });
    counters.recorded.store(report.messages, Relaxed);
    counters.is_over.store(1, Relaxed);
    let synced = File::open(bag.join("bag_0.mcap")).and_then(|file| file.sync_data());
    i32::from(synced.is_err() || !matches!(report.end, End::Stopped))
}

/// Reads all messages of a file.
pub(super) fn read(file: &Path, count: u64) -> i32 {
    let Ok(mut follower) = McapFollower::open(file) else { return 1 };
    loop {
        match follower.next(Some(TIMEOUT)) {
            Ok(Next::Message(_)) => {}
            Ok(Next::Nothing(Outcome::EndOfStream)) => return i32::from(follower.messages() != count),
            _ => return 1,
        }
    }
}

/// Publishes all messages of a bag as fast as possible.
pub(super) fn play(bag: &Path, count: u64) -> i32 {
    let topics = Selection::new(&[], true, None, None).expect("all topics");
    let options = PlayOptions { rate: 1000.0, ..PlayOptions::new(0, bag.to_owned(), topics) };
    let report = Player::new(options).and_then(|mut player| player.run(&mut |_| {})).expect("the bag can be played");
    i32::from(report.messages != count)
}

pub(super) fn check(file: &Path, count: u64) -> i32 {
    let found = validate(file).expect("the file can be read");
    i32::from(!found.is_whole() || found.messages() != count)
}

/// Truncates the file in the middle of its last image, and repairs the file.
pub(super) fn cut_and_repair(file: &Path, count: u64) -> i32 {
    let cut = |file: File| file.set_len(file.metadata()?.len() - IMAGE as u64);
    File::options().write(true).open(file).and_then(cut).expect("the file can be cut");
    let found = repair(file, false).expect("the file can be repaired").after;
    i32::from(!found.is_whole() || found.messages() != count - 1)
}

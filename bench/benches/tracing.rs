//! Measures what the events of ros2_tracing cost: `cargo bench -p shoal-bench --bench tracing`.
//!
//! A process publishes messages of 64 bytes and takes them. Processes without libtracetools, with it, and with a
//! session of LTTng that records the events take turns. `TRACETOOLS` names another libtracetools than that of ROS.

use std::path::Path;
use std::process::{Command, Stdio};

use libc::{RTLD_LAZY, RTLD_NOLOAD};
use libloading::os::unix::Library;
use nix::sys::time::TimeValLike;
use nix::time::{ClockId, clock_gettime};
use shoal_bench::rmw_api::{Message, MessageType, Profile, Publisher, Rmw, Session, Subscription};
use shoal_test_support::TempDir;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// Tells a process of this program which of [`STATES`] to measure.
const STATE: &str = "SHOAL_BENCH_TRACING";

const STATES: [&str; 3] = ["without libtracetools", "events disabled", "events recorded"];
const ROUNDS: usize = 9;
const BATCHES: usize = 200;
const BATCH: usize = 1000;

/// A string of this length serializes to a message of 64 bytes.
const TEXT: usize = 59;

fn main() -> Result<()> {
    match std::env::var(STATE) {
        Ok(state) => measure(&state),
        Err(_) => compare(),
    }
}

/// Prints the CPU time of one message, from publish to take, in nanoseconds.
fn measure(state: &str) -> Result<()> {
    if state != STATES[0] {
        load_tracetools(state == STATES[2])?;
    }
    let program = std::env::current_exe()?;
    let plugin = program.with_file_name("librmw_shoal.so");
    let session = Session::new(Rmw::load(&plugin)?, 0, "bench")?;
    let ty = MessageType::load("std_msgs", "String")?;
    let subscription = Subscription::new(&session, "/t", ty, Profile::last(1))?;
    let publisher = Publisher::new(&session, "/t", ty, Profile::last(1))?;
    let (mut sent, mut got) = (Message::new(ty)?, Message::new(ty)?);
    sent.set_text(&[b'x'; TEXT]);
    let mut batch = || -> Result<i64> {
        let start = clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID)?;
        for _ in 0..BATCH {
            publisher.publish(&sent)?;
            if !subscription.take(&mut got)? {
                return Err("a message is lost".into());
            }
        }
        Ok((clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID)? - start).num_nanoseconds())
    };
    let times = (0..BATCHES).map(|_| batch()).collect::<Result<Vec<i64>>>()?;
    println!("{}", median(times) as f64 / BATCH as f64);
    Ok(())
}

/// Loads libtracetools for as long as the process lives, as librcl does.
fn load_tracetools(must_record: bool) -> Result<()> {
    let name = std::env::var("TRACETOOLS").unwrap_or_else(|_| "libtracetools.so".into());
    // SAFETY: the library's constructors have no preconditions, and tracetools.h declares the function with this
    // signature.
    let records = unsafe {
        let library = Library::new(Path::new(&name))?;
        // The plugin searches for the library under this name.
        Library::open(Some("libtracetools.so"), RTLD_LAZY | RTLD_NOLOAD).map_err(
            |_| "link this libtracetools with -Wl,-soname,libtracetools.so; else the plugin does not see it",
        )?;
        let records = library.get::<unsafe extern "C" fn() -> bool>(b"ros_trace_enabled_rmw_publish")?();
        std::mem::forget(library);
        records
    };
    if records == must_record {
        Ok(())
    } else if records {
        Err("another session records the events; end it with `lttng destroy`".into())
    } else {
        Err("LTTng does not reach this libtracetools; both must have the same version of LTTng".into())
    }
}

fn median<T: PartialOrd + Copy>(mut values: Vec<T>) -> T {
    values.sort_by(|a, b| a.partial_cmp(b).expect("numbers"));
    values[values.len() / 2]
}

fn compare() -> Result<()> {
    let mut times = STATES.map(|_| Vec::new());
    for _ in 0..ROUNDS {
        for (state, times) in STATES.iter().zip(&mut times) {
            times.extend(in_a_process(state)?);
        }
    }
    let first = median(times[0].clone());
    for (state, times) in STATES.iter().zip(times) {
        if times.is_empty() {
            println!("{state:24} not measured");
        } else {
            println!("{state:24} {:6.0} ns  x {:.3}", median(times.clone()), median(times) / first);
        }
    }
    Ok(())
}

/// Measures the CPU time per message in a new process; `None` if LTTng cannot record that process's events.
fn in_a_process(state: &str) -> Result<Option<f64>> {
    let _session = if state == STATES[2] {
        let Some(session) = Recording::start() else { return Ok(None) };
        Some(session)
    } else {
        None
    };
    // With its own `SHOAL_DIR`, the process discovers no other nodes.
    let dir = TempDir::in_shared_memory();
    let mut process = Command::new(std::env::current_exe()?);
    let output = process.env(STATE, state).env("SHOAL_DIR", dir.path()).stderr(Stdio::inherit()).output()?;
    Ok(String::from_utf8(output.stdout)?.trim().parse().ok())
}

/// A session of LTTng that keeps the newest events in memory.
struct Recording;

impl Recording {
    fn start() -> Option<Recording> {
        let session = lttng(&["create", "shoal-bench", "--snapshot"]).then_some(Recording)?;
        let works = lttng(&["enable-event", "--userspace", "ros2:*"]) && lttng(&["start"]);
        works.then_some(session)
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        lttng(&["destroy", "shoal-bench"]);
    }
}

fn lttng(arguments: &[&str]) -> bool {
    let run = Command::new("lttng").args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status();
    run.is_ok_and(|status| status.success())
}

//! Runs the bridge in a second process, the worker, and replaces a worker that crashes or makes no progress.
//!
//! The worker writes a byte (a *beat*) to its standard output each second. Without beats, the supervisor decides by the
//! worker's CPU time whether it hangs or is only slow. The kernel kills the worker when the supervisor exits.

use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getppid};
use shoal_client::ending_signals;
use shoal_rmw::procfs;
use signal_hook::iterator::Signals;
use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

/// The environment variable that passes the supervisor's process ID to the worker.
const PID_VAR: &str = "SHOAL_BRIDGE_SUPERVISOR";

/// The variable that limits the number of glibc's heaps.
const HEAPS_VAR: &str = "MALLOC_ARENA_MAX";

/// The supervisor counts waits of this length instead of reading a clock, so that a suspend does not make it replace
/// the worker.
const POLL: Duration = Duration::from_secs(1);

/// A worker is replaced after this many waits without a beat in which it was neither using nor waiting for a CPU.
const MAX_IDLE_WAITS: u32 = 6;

/// The length of a wait in the kernel's ticks of CPU time, which have 10 ms.
const POLL_TICKS: u64 = 100;

/// A busy worker is replaced after this many ticks without progress. Reading a large graph or resolving a host name can
/// be slow. Time in which the worker waits for a CPU does not count: a new worker would have even more to do.
const BUSY_TICKS: u64 = 45 * POLL_TICKS;

/// A worker that uses at most this many ticks of CPU time during one wait counts as idle.
const IDLE_TICKS: u64 = 3;

/// A worker that was asked to exit is killed after this many waits.
const MAX_SHUTDOWN_WAITS: u32 = 6;

/// The shortest pause before a new worker starts.
const MIN_RESTART_PAUSE: Duration = Duration::from_millis(100);

/// The pause doubles up to this time while workers keep failing quickly.
const MAX_RESTART_PAUSE: Duration = Duration::from_secs(5);

/// Returns the supervisor's process ID if this process is a worker. From then on, the kernel kills the worker when the
/// supervisor ends.
///
/// # Errors
/// The supervisor has ended.
pub fn join() -> io::Result<Option<u32>> {
    let Some(supervisor) = std::env::var(PID_VAR).ok().and_then(|pid| pid.parse().ok()) else {
        return Ok(None);
    };
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
    if u32::try_from(getppid().as_raw()) != Ok(supervisor) {
        return Err(io::Error::other(format!("{PID_VAR} names no parent; unset it")));
    }
    Ok(Some(supervisor))
}

/// Tells the supervisor that this worker makes progress.
pub fn beat() {
    let mut out = io::stdout().lock();
    // The write fails only if the supervisor has ended, and then the kernel is about to kill this worker.
    let _ = out.write_all(b".").and_then(|()| out.flush());
}

/// Calls `handler` in a thread of its own for each signal that ends a bridge.
///
/// # Errors
/// The signal handlers or the thread cannot be set up.
pub fn on_signals(mut handler: impl FnMut(Signal) + Send + 'static) -> io::Result<()> {
    let mut signals = Signals::new(ending_signals())?;
    std::thread::Builder::new().name("signals".into()).spawn(move || {
        for signal in signals.forever().filter_map(|number| Signal::try_from(number).ok()) {
            handler(signal);
        }
    })?;
    Ok(())
}

enum Event {
    Beat,
    /// The worker has closed its standard output.
    Ended,
    Signal,
}

/// How a worker has ended.
struct End {
    status: ExitStatus,
    has_worked: bool,
    was_asked_to_exit: bool,
    /// For how many seconds the worker had made no progress when the supervisor killed it.
    hung_for: Option<u32>,
}

/// Runs workers with the arguments of this process until one is asked to end. Returns the exit status for this process.
/// Calls `on_beat` whenever a worker reports progress.
///
/// # Errors
/// A worker cannot be started.
pub fn supervise(mut on_beat: impl FnMut()) -> io::Result<u8> {
    let program = std::env::current_exe()?;
    let (sender, events) = channel();
    let signals = sender.clone();
    on_signals(move |signal| {
        if signal == Signal::SIGHUP {
            log::warn!("the bridge ends on SIGHUP, as when its terminal is closed. To keep it, start it with nohup");
        } else {
            log::info!("the bridge ends on {signal}");
        }
        drop(signals.send(Event::Signal));
    })?;
    let mut has_worked = false;
    let mut pause = MIN_RESTART_PAUSE;
    loop {
        let begun = Instant::now();
        let end = watch(start(&program, sender.clone())?, &events, &mut on_beat)?;
        has_worked |= end.has_worked;
        match end {
            End { was_asked_to_exit: true, .. } => return Ok(0),
            End { status, .. } if status.success() => {
                log::info!("the bridge ends, because its worker process has got a signal");
                return Ok(0);
            }
            // The first worker has rejected the settings and printed why, so a restart would not help.
            End { status, .. } if !has_worked && status.code() == Some(2) => return Ok(2),
            End { hung_for: Some(seconds), .. } => {
                log::warn!("the bridge has made no progress for {seconds} s, and starts again")
            }
            End { status, .. } => log::warn!("the bridge has ended with {status}, and starts again"),
        }
        pause =
            if begun.elapsed() > 2 * MAX_RESTART_PAUSE { MIN_RESTART_PAUSE } else { MAX_RESTART_PAUSE.min(2 * pause) };
        if events.recv_timeout(pause).is_ok() {
            return Ok(0);
        }
    }
}

fn start(program: &Path, sender: Sender<Event>) -> io::Result<Child> {
    let mut command = Command::new(program);
    command.args(std::env::args_os().skip(1)).env(PID_VAR, std::process::id().to_string()).stdout(Stdio::piped());
    // glibc gives busy threads heaps of their own, and each heap keeps the memory of its largest burst. With one heap, the
    // burst after an outage reuses the memory of the previous burst, whichever thread handles it.
    if std::env::var_os(HEAPS_VAR).is_none() {
        command.env(HEAPS_VAR, "1");
    }
    let cannot = |reason| io::Error::other(format!("cannot start {}: {reason}", program.display()));
    let mut worker = command.spawn().map_err(cannot)?;
    let mut beats = worker.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    std::thread::Builder::new().name("beats".into()).spawn(move || {
        while beats.read_exact(&mut [0]).is_ok() {
            let _ = sender.send(Event::Beat);
        }
        sender.send(Event::Ended)
    })?;
    Ok(worker)
}

/// What a worker has done since it last reported progress.
#[derive(Default)]
struct Stall {
    waits: u32,
    idle_waits: u32,
    /// The time in which the worker was not waiting for a CPU.
    ticks: u64,
}

impl Stall {
    fn add_wait(&mut self, used_ticks: u64, wants_cpu: bool) {
        self.waits += 1;
        self.idle_waits += u32::from(used_ticks <= IDLE_TICKS && !wants_cpu);
        self.ticks += if wants_cpu { used_ticks.min(POLL_TICKS) } else { POLL_TICKS };
    }

    /// A worker that has not reported progress yet may be idle, because it waits for the network.
    fn is_too_long(&self, has_worked: bool) -> bool {
        self.ticks >= BUSY_TICKS || (has_worked && self.idle_waits >= MAX_IDLE_WAITS)
    }
}

fn watch(mut worker: Child, events: &Receiver<Event>, mut on_beat: impl FnMut()) -> io::Result<End> {
    let mut has_worked = false;
    let mut hung_for = None;
    // How many waits have passed since the worker was asked to exit.
    let mut shutdown_waits = None;
    let mut stall = Stall::default();
    let mut ticks = 0;
    loop {
        match events.recv_timeout(POLL) {
            Ok(Event::Beat) => {
                has_worked = true;
                on_beat();
                stall = Stall::default();
            }
            Ok(Event::Signal) => {
                shutdown_waits.get_or_insert(0);
                kill(Pid::from_raw(worker.id() as i32), Signal::SIGTERM)?;
            }
            Ok(Event::Ended) | Err(RecvTimeoutError::Disconnected) => break,
            Err(RecvTimeoutError::Timeout) => {
                let before = std::mem::replace(&mut ticks, cpu_ticks(worker.id()).unwrap_or(0));
                stall.add_wait(ticks.saturating_sub(before), wants_cpu(worker.id()));
                shutdown_waits = shutdown_waits.map(|waits| waits + 1);
                if shutdown_waits == Some(MAX_SHUTDOWN_WAITS) {
                    log::warn!("the bridge does not end, and is killed");
                }
                if stall.is_too_long(has_worked) || shutdown_waits >= Some(MAX_SHUTDOWN_WAITS) {
                    hung_for.get_or_insert(stall.waits);
                    worker.kill()?;
                }
            }
        }
    }
    Ok(End { status: worker.wait()?, has_worked, was_asked_to_exit: shutdown_waits.is_some(), hung_for })
}

/// The CPU time of a process.
fn cpu_ticks(pid: u32) -> Option<u64> {
    Some(procfs::Stat::read(format!("/proc/{pid}/stat"))?.cpu_ticks)
}

/// Whether a thread of a process can run. On an overloaded computer, a worker that does not hang may get little CPU time.
fn wants_cpu(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.filter_map(|thread| procfs::Stat::read(thread.path().join("stat"))).any(|stat| stat.is_runnable())
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::{Process, until};

    #[test]
    fn a_worker_gets_45_seconds_of_cpu_time_also_on_an_overloaded_computer() {
        let seconds_until_replaced = |used_ticks, wants_cpu, has_worked| {
            let mut stall = Stall::default();
            while !stall.is_too_long(has_worked) {
                stall.add_wait(used_ticks, wants_cpu);
            }
            stall.waits
        };
        assert_eq!(seconds_until_replaced(10, true, true), 450, "with a tenth of a core");
        assert_eq!(seconds_until_replaced(200, true, true), 45, "with two cores");
        assert_eq!(seconds_until_replaced(0, false, true), 6, "blocked");
        assert_eq!(seconds_until_replaced(0, false, false), 45, "blocked at its start");
    }

    #[test]
    fn a_process_that_computes_wants_cpu_time_and_one_that_waits_does_not() {
        let waiting = Process::start(Command::new("sleep").arg("600"));
        until("its sleep", || !wants_cpu(waiting.id()));
        assert!(wants_cpu(std::process::id()));
    }

    #[test]
    fn a_worker_whose_name_ends_inside_a_letter_is_seen_to_compute() {
        let script = r"printf 'bridge\303' > /proc/$$/comm; while :; do :; done";
        let worker = Process::start(Command::new("sh").args(["-c", script]));
        let name = format!("/proc/{}/comm", worker.id());
        until("its new name", || std::fs::read(&name).is_ok_and(|name| name.starts_with(b"bridge\xc3")));
        assert!(cpu_ticks(worker.id()).is_some());
        until("it computes", || wants_cpu(worker.id()));
    }
}

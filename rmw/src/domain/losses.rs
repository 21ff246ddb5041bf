//! Reports lost messages: records them in the registry for observers, and logs their cause with advice. The log matters
//! because most programs do not handle the message-lost event, and services and clients have none.
//!
//! The first loss of each [`LossCause`] is logged at once. Later ones are logged with their total, once per
//! [`LOG_PERIOD_NS`], and when the endpoint is destroyed. A thread that must not block, such as a real-time thread,
//! leaves the logging to the background thread of the context's [`LossLog`].

use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use shoal_message::cdr::DecodeError;
use shoal_registry::{Kind, Registry, SlotId};
use shoal_shm::background::{self, is_real_time};
use shoal_shm::segment::DomainDir;
use shoal_shm::sync::{AtomicU64, Mutex, Ordering};

use crate::values::clock::mono_ns;
use crate::values::lists::WeakList;

pub(crate) use shoal_registry::LossCause;

/// The time between two lines about further losses of one endpoint, in nanoseconds.
const LOG_PERIOD_NS: u64 = 60_000_000_000;

/// If the background thread has not written a line after this many nanoseconds, the line is handed over again.
const RETRY_PERIOD_NS: u64 = 1_000_000_000;

const NEVER: u64 = u64::MAX;

/// The losses of one endpoint.
pub(crate) struct Losses {
    slot: SlotId,
    /// `None`: the registry is damaged.
    endpoint: Option<Endpoint>,
    /// When a line is due, in ns of CLOCK_MONOTONIC.
    due_at: AtomicU64,
    tally: Mutex<Tally>,
}

/// What a log line needs of its endpoint. It is a copy, because the last line is written after the slot is released.
struct Endpoint {
    kind: Kind,
    name: String,
    depth: u32,
    /// The folder with the domain's files.
    dir: Arc<DomainDir>,
}

/// The number of lost messages for each cause, and how many of those have been logged.
#[derive(Clone, Default)]
struct Tally {
    totals: [u64; LossCause::ALL.len()],
    logged: [u64; LossCause::ALL.len()],
    /// The earliest time for the next line about a cause that was already logged.
    next_line_at: u64,
    /// The total of [`LossCause::Bounds`] may include messages that the endpoint would not have delivered.
    may_skip_unwanted: bool,
    /// The first errors of [`LossCause::Undecodable`] and of [`LossCause::Device`].
    decode_error: String,
    device_error: String,
}

impl Losses {
    pub(crate) fn new(registry: &Registry, slot: SlotId, log: &LossLog) -> Arc<Self> {
        let detail = registry.graph().detail(slot);
        let dir = registry.dir().clone();
        let endpoint = detail.map(|it| Endpoint { kind: it.kind, name: it.name, depth: it.qos.depth, dir });
        let losses = Arc::new(Self { slot, endpoint, due_at: AtomicU64::new(NEVER), tally: Mutex::default() });
        log.endpoints.add(Arc::downgrade(&losses));
        losses
    }

    /// Records lost messages in the registry, and schedules a log line if `is_logged`.
    #[cold]
    pub(crate) fn add(&self, registry: &Registry, count: u64, cause: LossCause, is_logged: bool) {
        if count == 0 {
            return;
        }
        registry.record_lost(self.slot, count, cause);
        if is_logged {
            let tally = &mut *self.tally.lock();
            self.update_total(tally, cause, tally.totals[cause as usize].saturating_add(count));
        }
        // Another thread may be waiting for the lost event.
        registry.doorbell().wake();
    }

    /// Schedules a log line with this total, without recording a loss in the registry.
    #[cold]
    pub(crate) fn log_total(&self, total: u64, cause: LossCause) {
        self.update_total(&mut self.tally.lock(), cause, total);
    }

    /// The cause of losing a message with this error. Keeps the first error of each cause for its log line.
    #[cold]
    pub(crate) fn cause_of(&self, error: &DecodeError) -> LossCause {
        let tally = &mut *self.tally.lock();
        let (cause, first_error, error): (_, _, &dyn std::fmt::Display) = match error {
            DecodeError::Device(reason) => (LossCause::Device, &mut tally.device_error, reason),
            _ => (LossCause::Undecodable, &mut tally.decode_error, error),
        };
        if first_error.is_empty() {
            *first_error = error.to_string();
        }
        cause
    }

    /// Records that the endpoint discards some messages anyway: a filter rejects them, or a bridge has repeated them.
    /// Lag bounds skip messages without checking that, so their total is then only an upper bound.
    #[cold]
    pub(crate) fn expect_unwanted(&self) {
        self.tally.lock().may_skip_unwanted = true;
    }

    /// Logs the requests or responses that the endpoint has dropped, or that another process has evicted.
    #[inline]
    pub(crate) fn log_drops(self: &Arc<Self>, registry: &Registry, log: &LossLog) {
        let drops = registry.graph().writer(self.slot.index).map_or(0, |state| state.drops());
        if drops > 0 {
            self.log_total(drops, LossCause::Dropped);
            self.log(log);
        }
    }

    fn update_total(&self, tally: &mut Tally, cause: LossCause, total: u64) {
        let logged = tally.logged[cause as usize];
        // Overwriting beyond the depth is normal, and the user may not mind, so `Depth` is logged only once.
        if total > tally.totals[cause as usize] && (cause != LossCause::Depth || logged == 0) {
            tally.totals[cause as usize] = total;
            self.due_at.fetch_min(if logged == 0 { 0 } else { tally.next_line_at }, Ordering::Relaxed);
        }
    }

    /// Logs what is due. The caller holds no lock of the endpoint, because the logger may publish.
    #[inline]
    pub(crate) fn log(self: &Arc<Self>, log: &LossLog) {
        if self.claim_due_line() {
            self.log_slow(log);
        }
    }

    #[cold]
    fn log_slow(self: &Arc<Self>, log: &LossLog) {
        if is_real_time() {
            log.send(LogRequest::Losses(Arc::downgrade(self)));
        } else {
            self.write();
        }
    }

    /// Like [`log`](Self::log), for a thread that must not wait for the logger.
    #[inline]
    pub(crate) fn log_later(self: &Arc<Self>, log: &LossLog) {
        if self.claim_due_line() {
            log.send(LogRequest::Losses(Arc::downgrade(self)));
        }
    }

    /// Whether a line is due. If so, postpones `due_at`, so that only this thread writes the line.
    #[inline]
    fn claim_due_line(&self) -> bool {
        let due_at = self.due_at.load(Ordering::Relaxed);
        due_at != NEVER && self.claim(due_at)
    }

    #[cold]
    fn claim(&self, due_at: u64) -> bool {
        let now = mono_ns();
        due_at <= now
            && self.due_at.compare_exchange(due_at, now + RETRY_PERIOD_NS, Ordering::Relaxed, Ordering::Relaxed).is_ok()
    }

    fn write(&self) {
        let mut tally = self.tally.lock();
        self.due_at.store(NEVER, Ordering::Relaxed);
        tally.next_line_at = mono_ns().saturating_add(LOG_PERIOD_NS);
        let copy = tally.clone();
        tally.logged = tally.totals;
        // A real-time thread may be waiting for the lock.
        drop(tally);
        self.write_new_totals(&copy);
    }

    fn write_new_totals(&self, tally: &Tally) {
        let Some(endpoint) = &self.endpoint else { return };
        for cause in LossCause::ALL {
            if tally.totals[cause as usize] > tally.logged[cause as usize] {
                log::warn!("{}", line(endpoint, cause, tally));
            }
        }
    }
}

impl Drop for Losses {
    fn drop(&mut self) {
        let tally = std::mem::take(self.tally.get_mut());
        self.write_new_totals(&tally);
    }
}

/// What happened to the messages of an endpoint, and what to do.
fn line(endpoint: &Endpoint, cause: LossCause, tally: &Tally) -> String {
    let total = tally.totals[cause as usize];
    let larger = endpoint.dir.advice_to_enlarge();
    let name = &endpoint.name;
    let (role, what, result) = match endpoint.kind {
        Kind::Service => ("the server", "request", ", so their clients get no response"),
        Kind::Client => ("a client", "response", ", so those calls never complete"),
        _ => ("a subscription", "message", ""),
    };
    let lost = format!("{role} of {name} has lost {what}s ({total} so far){result}");
    let at_most = format!("{role} of {name} has lost {what}s (at most {total} so far){result}");
    match cause {
        LossCause::Overflow => format!("{lost}, because more came than its queue holds. Take them sooner"),
        LossCause::Bounds => format!(
            "{}, because it was further behind than the file of SHOAL_CONFIG allows. It goes on with newer ones. Take \
             them sooner, or raise those bounds",
            if tally.may_skip_unwanted { at_most } else { lost }
        ),
        LossCause::Shortage => format!("{lost}, because shared memory was short. Take them sooner, or {larger}"),
        LossCause::Damaged if endpoint.dir.capacity().has_other_ipc_namespace() => format!(
            "{lost}, because it cannot read the shared memory of their sender, which may have been beyond a full \
             /dev/shm in another IPC namespace. Restart the sender, or {larger}"
        ),
        LossCause::Damaged => format!(
            "{lost}, because it cannot read the shared-memory file of their sender, which is damaged, removed or \
             closed to it. Restart the sender, and run `shoal doctor`"
        ),
        LossCause::Journal => format!(
            "{lost}, because their journal no longer has them. Take them sooner, or raise the journal's size and age"
        ),
        LossCause::Keys => format!(
            "{at_most}, because their publisher had no room for all its keys. Take them sooner, use fewer keys, or \
             {larger}"
        ),
        LossCause::Undecodable => format!(
            "a {what} on {name} is dropped ({total} so far), because it cannot be deserialized: {}. Build its sender \
             with the same definition of the type",
            tally.decode_error
        ),
        LossCause::Device => format!("{lost}, because their GPU buffers cannot be imported: {}", tally.device_error),
        // The total is neither exact nor a bound: a bridge does not know which part of a lost history a late joiner
        // would have kept, and `rmw_zenoh_cpp` hides some losses.
        LossCause::OnTheWay | LossCause::Interruption => format!(
            "{role} of {name} has lost {what}s{result}, because a bridge could not pass them on. `shoal why {name}` \
             shows the link"
        ),
        LossCause::Ended => format!(
            "{at_most}, because too many of their senders had ended before it took them. Take them sooner, or {larger}"
        ),
        LossCause::Unfiltered => format!(
            "{at_most}, because they were dropped before its filter saw them. Give its process more CPU time, or \
             {larger}"
        ),
        LossCause::Dropped if endpoint.kind == Kind::Client => format!(
            "a client of {name} drops its oldest requests ({total} so far), because the server has not taken them and \
             shared memory is short. Wait for responses before sending more, or {larger}"
        ),
        LossCause::Dropped => format!(
            "the server of {name} drops its oldest responses ({total} so far), because a client has not taken them \
             and shared memory is short. Spin that client, or {larger}"
        ),
        LossCause::Depth => format!(
            "a subscription of {name} has skipped messages ({total} so far), because more came than its depth of {} \
             holds. If it needs every message, as a recorder does, take them sooner or use a larger depth. A recorder \
             should not copy the depth of a publisher, which Fast DDS shows as 0",
            endpoint.depth
        ),
        LossCause::LeftOut => format!(
            "a subscription of {name} gets nothing of some of its publishers, because its depth of {} holds only the \
             newest of their {total} latched messages. Use a depth of {total} to get them all (ros2 topic echo \
             --qos-depth {total})",
            endpoint.depth
        ),
    }
}

/// A context's endpoints with their losses, and the background thread that logs for them.
#[derive(Default)]
pub(crate) struct LossLog {
    /// Started on first use. `None` if that has failed.
    thread: OnceLock<Option<LogThread>>,
    endpoints: WeakList<Losses>,
}

enum LogRequest {
    /// Weak, because an endpoint that is destroyed first writes its line itself.
    Losses(Weak<Losses>),
    Line(String),
}

struct LogThread {
    queue: SyncSender<LogRequest>,
    /// Disconnects when the thread exits.
    end: Mutex<Receiver<()>>,
}

impl LossLog {
    /// How many requests can be queued. If the queue is full, an endpoint's line stays due and is retried.
    const QUEUE_LEN: usize = 64;
    /// Small, because `mlockall` makes the whole stack resident. The logger needs most of this.
    const STACK_BYTES: usize = 256 << 10;
    /// How long dropping a context waits for the thread. It is limited because the caller may hold the logger's lock.
    const FINISH_TIMEOUT: Duration = Duration::from_secs(1);

    /// Writes all pending lines now, even those that are queued or rate-limited.
    pub(crate) fn flush(&self) {
        for losses in self.endpoints.alive() {
            if losses.due_at.load(Ordering::Relaxed) != NEVER {
                losses.write();
            }
        }
    }

    /// Logs a warning for a thread that holds the lock of an endpoint.
    pub(crate) fn warn_later(&self, line: String) {
        self.send(LogRequest::Line(line));
    }

    #[cold]
    fn send(&self, due: LogRequest) {
        if let Some(thread) = self.thread.get_or_init(Self::start_thread) {
            let _ = thread.queue.try_send(due);
        }
    }

    fn start_thread() -> Option<LogThread> {
        let (queue, receiver) = sync_channel(Self::QUEUE_LEN);
        let (running, end) = channel();
        let builder = std::thread::Builder::new().name("shoal-log".into()).stack_size(Self::STACK_BYTES);
        let started = background::spawn(builder, move || {
            let _running = running;
            background::drop_real_time_priority();
            for due in receiver {
                match due {
                    LogRequest::Losses(losses) => {
                        if let Some(losses) = losses.upgrade() {
                            losses.write();
                        }
                    }
                    LogRequest::Line(line) => log::warn!("{line}"),
                }
            }
        });
        started.ok().map(|_| LogThread { queue, end: Mutex::new(end) })
    }

    /// Lets the thread write the line that it has begun, because the process may be about to exit.
    pub(crate) fn finish(&mut self) {
        if let Some(LogThread { queue, end }) = self.thread.take().flatten() {
            drop(queue);
            let _ = end.lock().recv_timeout(Self::FINISH_TIMEOUT);
        }
    }
}

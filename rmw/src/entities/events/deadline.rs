//! Deadlines: each period that passes without a sample is a miss. Misses are computed when a thread asks for them. A
//! thread that waits for a miss sleeps until the next period ends.

use shoal_registry::Qos;
use shoal_shm::sync::Mutex;

use super::status::Count;
use crate::reading::data_reader::DataReader;
use crate::reading::data_reader::arrivals::Arrivals;
use crate::values::clock::mono_ns;

/// Counts the periods since the last sample. Times are in ns of CLOCK_MONOTONIC.
struct Periods {
    period: u64,
    /// When the last sample came. `None` while no sample is due.
    last: Option<u64>,
    /// How many periods since the last sample were counted as missed.
    counted: u64,
    missed: Count,
}

impl Periods {
    fn new(period: u64) -> Self {
        Self { period, last: None, counted: 0, missed: Count::default() }
    }

    fn elapse(&mut self, now: u64) {
        let Some(last) = self.last else { return };
        let passed = now.saturating_sub(last) / self.period;
        self.missed.add(passed.saturating_sub(self.counted));
        self.counted = self.counted.max(passed);
    }

    /// Records a sample. The periods that ended before the sample count as missed.
    fn sample(&mut self, at: u64) {
        self.elapse(at);
        self.restart(at);
    }

    /// Records a sample that follows samples whose times are unknown. A period may or may not have passed without a
    /// sample, so no miss is counted.
    fn restart(&mut self, at: u64) {
        if self.last.is_none_or(|last| last < at) {
            self.last = Some(at);
            self.counted = 0;
        }
    }

    fn stop(&mut self) {
        self.last = None;
        self.counted = 0;
    }

    fn next_due_time(&self) -> Option<u64> {
        Some(self.last?.saturating_add(self.period.saturating_mul(self.counted + 1)))
    }
}

/// The deadline of a QoS profile in ns. `None` if the deadline is unspecified or infinite.
fn period(qos: &Qos) -> Option<u64> {
    u64::try_from(qos.deadline).ok().filter(|ns| *ns > 0 && qos.deadline != Qos::INFINITE)
}

/// The deadline that a publisher offers. It counts from the publisher's last sample, and starts with the first one.
pub(super) struct OfferedDeadline(Option<Mutex<Periods>>);

impl OfferedDeadline {
    pub(super) fn new(qos: &Qos) -> Self {
        Self(period(qos).map(|period| Mutex::new(Periods::new(period))))
    }

    #[inline]
    pub(super) fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Records that a sample was published. Returns true for the first sample: from then on, waiting threads must also
    /// watch the clock.
    pub(super) fn published(&self) -> bool {
        self.0.as_ref().is_some_and(Self::begin_period)
    }

    #[cold]
    #[inline(never)]
    fn begin_period(periods: &Mutex<Periods>) -> bool {
        let mut periods = periods.lock();
        let first = periods.last.is_none();
        periods.sample(mono_ns());
        first
    }

    pub(super) fn next_due_time(&self) -> Option<u64> {
        self.0.as_ref()?.lock().next_due_time()
    }

    /// Calls `f` with the number of deadlines that were missed until now.
    pub(super) fn with_count<R: Default>(&self, f: impl FnOnce(&mut Count) -> R) -> R {
        let Some(periods) = &self.0 else { return R::default() };
        let periods = &mut *periods.lock();
        periods.elapse(mono_ns());
        f(&mut periods.missed)
    }
}

/// The deadline that a subscription requests. It counts from the last sample of any matched publisher, and starts with
/// the first one. As on Fast DDS, it keeps running when the publishers are gone: a watchdog has to notice that too.
pub(super) struct RequestedDeadline(Option<Mutex<ReceivedPeriods>>);

struct ReceivedPeriods {
    periods: Periods,
    arrivals: Arrivals,
}

impl RequestedDeadline {
    pub(super) fn new(qos: &Qos) -> Self {
        let watch =
            |period| Mutex::new(ReceivedPeriods { periods: Periods::new(period), arrivals: Arrivals::default() });
        Self(period(qos).map(watch))
    }

    pub(super) fn next_due_time(&self) -> Option<u64> {
        self.0.as_ref()?.lock().periods.next_due_time()
    }

    /// Calls `f` with the number of deadlines that were missed until now.
    pub(super) fn with_count<R: Default>(&self, data_reader: &DataReader, f: impl FnOnce(&mut Count) -> R) -> R {
        let Some(watch) = &self.0 else { return R::default() };
        let watch = &mut *watch.lock();
        watch.update(data_reader);
        f(&mut watch.periods.missed)
    }
}

impl ReceivedPeriods {
    fn update(&mut self, data_reader: &DataReader) {
        data_reader.read_arrivals(&mut self.arrivals);
        let (arrivals, now) = (&self.arrivals, mono_ns());
        if !arrivals.is_open {
            self.periods.stop();
            return;
        }
        for &time in &arrivals.times {
            // Times are capped at `now`, because a broken publisher may report a time in the future.
            if time > arrivals.complete_after {
                self.periods.sample(time.min(now));
            } else {
                self.periods.restart(time.min(now));
            }
        }
        if let Some(time) = arrivals.last_taken {
            self.periods.restart(time.min(now));
        }
        self.periods.elapse(now);
    }
}

#[cfg(test)]
mod tests {
    use super::super::status::Totals;
    use super::*;

    #[test]
    fn each_period_without_a_sample_is_one_miss() {
        let mut p = Periods::new(10);
        p.elapse(1_000);
        assert_eq!((p.missed.counts(), p.next_due_time()), ((0, 0), None), "nothing was due before the first sample");
        p.sample(100);
        assert_eq!(p.next_due_time(), Some(110));
        p.elapse(109);
        assert_eq!(p.missed.counts(), (0, 0));
        p.elapse(110);
        p.elapse(115);
        assert_eq!((p.missed.counts(), p.next_due_time()), ((1, 0), Some(120)));
        p.sample(145);
        assert_eq!(p.missed.take(), Totals { total: 4, change: 4 });
        p.sample(120);
        assert_eq!(p.next_due_time(), Some(155), "an older sample of another publisher changes nothing");
        p.restart(200);
        assert_eq!(p.missed.take(), Totals { total: 4, change: 0 }, "what lies between unseen samples is no miss");
        p.stop();
        p.elapse(10_000);
        assert_eq!((p.missed.counts(), p.next_due_time()), ((4, 4), None));
    }
}

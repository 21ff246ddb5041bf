//! Reads the kernel's statistics of a link's TCP connection, measures its throughput, and caps its retransmission
//! back-off.

use std::fmt;
use std::os::fd::{AsRawFd, OwnedFd};
use std::time::{Duration, Instant};

const PERIOD: Duration = Duration::from_secs(1);

/// The bytes that the peer has not acknowledged, whether or not they were sent. `None`: the kernel does not report it.
#[allow(unsafe_code, reason = "no crate that the bridge uses has a safe form of this call")]
pub(super) fn unacknowledged(socket: &OwnedFd) -> Option<usize> {
    let mut count: libc::c_int = 0;
    // SAFETY: The descriptor is open while it is borrowed. TIOCOUTQ writes one `int`, and `count` is a valid place for
    // it.
    let status = unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut count) };
    usize::try_from(count).ok().filter(|_| status == 0)
}

/// The state of a connection. The counts are totals since its start.
#[derive(Clone, Copy)]
pub(super) struct Info {
    pub(super) round_trip: Duration,
    pub(super) least_round_trip: Duration,
    pub(super) since_acknowledgement: Duration,
    pub(super) acknowledged_bytes: u64,
    pub(super) segments: u32,
    pub(super) retransmitted_segments: u32,
}

/// `None`: the kernel does not report it.
#[allow(unsafe_code, reason = "no crate that the bridge uses has a safe form of this call")]
pub(super) fn info(socket: &OwnedFd) -> Option<Info> {
    let mut length = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `tcp_info` has only integers. The descriptor is open, and the kernel writes at most `length` bytes.
    let (status, info) = unsafe {
        let mut info: libc::tcp_info = std::mem::zeroed();
        let place = (&raw mut info).cast();
        (libc::getsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, libc::TCP_INFO, place, &raw mut length), info)
    };
    (status == 0).then_some(Info {
        round_trip: Duration::from_micros(info.tcpi_rtt.into()),
        least_round_trip: Duration::from_micros(info.tcpi_min_rtt.into()),
        since_acknowledgement: Duration::from_millis(info.tcpi_last_ack_recv.into()),
        acknowledged_bytes: info.tcpi_bytes_acked,
        segments: info.tcpi_data_segs_out,
        retransmitted_segments: info.tcpi_total_retrans,
    })
}

/// Caps TCP's retransmission time-out at one second or four round trips, whichever is longer. Needs Linux 6.15.
#[allow(unsafe_code, reason = "no crate that the bridge uses has a safe form of this call")]
pub(super) fn limit_pauses(socket: &OwnedFd, round_trip: Duration) {
    const TCP_RTO_MAX_MS: libc::c_int = 44;
    let millis = (4 * round_trip).as_millis().clamp(1000, 120_000) as libc::c_int;
    let (place, length) = ((&raw const millis).cast(), size_of_val(&millis) as libc::socklen_t);
    // SAFETY: The descriptor is open, and the kernel reads one `int`.
    unsafe { libc::setsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, TCP_RTO_MAX_MS, place, length) };
}

/// The measurements of one period.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    bits_per_second: f64,
    tcp: Info,
    has_bbr: bool,
    /// Messages were waiting for the link at each check.
    pub(crate) was_busy: bool,
}

/// Measures what a connection carries, for the status and for the reports of lost messages.
#[derive(Default)]
pub(super) struct Meter {
    /// When the period began, and how many bytes had been acknowledged by then.
    start: Option<(Instant, u64)>,
    was_idle: bool,
    /// The time since which every check has found unacknowledged bytes.
    waiting_since: Option<Instant>,
}

impl Meter {
    /// A lower bound for how long the peer has left bytes unacknowledged.
    pub(super) fn silence(&mut self, now: Instant, tcp: Info, unacknowledged: usize) -> Duration {
        if unacknowledged == 0 {
            self.waiting_since = None;
            return Duration::ZERO;
        }
        tcp.since_acknowledgement.min(now - *self.waiting_since.get_or_insert(now))
    }

    /// Call this several times a second. Returns a reading at the end of each period.
    pub(super) fn check(&mut self, now: Instant, tcp: Info, has_bbr: bool, is_busy: bool) -> Option<Reading> {
        self.was_idle |= !is_busy;
        let (began, before) = *self.start.get_or_insert((now, tcp.acknowledged_bytes));
        if now - began < PERIOD {
            return None;
        }
        self.start = Some((now, tcp.acknowledged_bytes));
        let bits_per_second = 8.0 * (tcp.acknowledged_bytes - before) as f64 / (now - began).as_secs_f64();
        Some(Reading { bits_per_second, tcp, has_bbr, was_busy: !std::mem::take(&mut self.was_idle) })
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Info { round_trip, least_round_trip, segments, retransmitted_segments, .. } = self.tcp;
        let [round_trip, least] = [round_trip, least_round_trip].map(|time| time.as_secs_f64() * 1e3);
        let megabits = self.bits_per_second / 1e6;
        write!(f, "TCP carried {megabits:.2} Mbit/s, with a round trip of {round_trip:.1} ms (least: {least:.1} ms)")?;
        if retransmitted_segments > 0 {
            let control = if self.has_bbr { "with BBR" } else { "without BBR (kernel module tcp_bbr)" };
            write!(f, ". It has sent {retransmitted_segments} of {segments} segments again, and runs {control}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_states_the_rate_of_its_period_and_names_bbr_only_after_retransmissions() {
        let (mut meter, begun) = (Meter::default(), Instant::now());
        let mut check = |millis, acknowledged_bytes, retransmitted_segments, is_busy| {
            let tcp = Info {
                round_trip: Duration::from_millis(400),
                least_round_trip: Duration::from_millis(6),
                since_acknowledgement: Duration::ZERO,
                acknowledged_bytes,
                segments: 900,
                retransmitted_segments,
            };
            let reading = meter.check(begun + Duration::from_millis(millis), tcp, false, is_busy);
            reading.map(|reading| (reading.to_string(), reading.was_busy))
        };
        let rate = "TCP carried 2.00 Mbit/s, with a round trip of 400.0 ms (least: 6.0 ms)";
        assert_eq!(check(0, 1000, 0, false), None);
        assert_eq!(check(1000, 251_000, 0, true), Some((rate.into(), false)));
        let losses = "It has sent 7 of 900 segments again, and runs without BBR (kernel module tcp_bbr)";
        assert_eq!(check(3000, 751_000, 7, true), Some((format!("{rate}. {losses}"), true)));
    }
}

//! Simulated time, and the time stamps in the headers of messages.

use super::decode::{parse_frame_id, read_time};
use super::domain::{CLOCK, Domain, Endpoint};
use shoal_client::peek::SamplePreview;
use shoal_message::{ByteOrder, CdrCursor};
use shoal_registry::Kind;

/// The newest message of `/clock`.
#[derive(Clone, Copy, Debug)]
pub struct SimTime {
    /// The simulated time in ns.
    pub now: i64,
    /// When the message was sent, in ns of CLOCK_MONOTONIC.
    sent_at: u64,
    /// The real-time factor since the previous measurement. `None`: the clock is new, or was set back.
    pub factor: Option<f64>,
}

impl SimTime {
    /// `None`: nothing was published on `/clock`.
    pub fn of(domain: &Domain) -> Option<SimTime> {
        let publishers = domain.endpoints(Kind::Publisher, CLOCK);
        let publisher = publishers.max_by_key(|publisher| publisher.newest().map(|newest| newest.sent_at))?;
        let newest = publisher.newest()?;
        let now = time_in(&newest)?;
        let previous = if domain.has_rates() { publisher.newest_before() } else { None };
        let factor = previous.and_then(|before| {
            let passed = now.checked_sub(time_in(&before)?).filter(|passed| *passed >= 0)?;
            Some(passed as f64 / newest.sent_at.saturating_sub(before.sent_at).max(1) as f64)
        });
        Some(SimTime { now, sent_at: newest.sent_at, factor })
    }

    /// An estimate of the simulated time at which a message was sent. It is never later than the newest tick.
    fn when(&self, sent_at: u64) -> i64 {
        let earlier = self.sent_at.saturating_sub(sent_at) as f64 * self.factor.unwrap_or(0.0);
        self.now.saturating_sub(earlier as i64)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Clock {
    Wall,
    Simulated,
}

/// A time stamp, compared with the time at which its message was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    pub is_zero: bool,
    /// The clock that is nearer to the stamp.
    pub clock: Clock,
    /// How old the stamp was by that clock, in ns.
    pub age: i64,
}

impl Stamp {
    /// `sent_at` is in ns of CLOCK_MONOTONIC, and `wall_time` is the same moment by the wall clock.
    pub fn new(stamp: i64, sent_at: u64, wall_time: i64, sim_time: Option<SimTime>) -> Stamp {
        let by = |clock, now: i64| Stamp { is_zero: stamp == 0, clock, age: now.saturating_sub(stamp) };
        let wall = by(Clock::Wall, wall_time);
        let simulated = sim_time.map(|time| by(Clock::Simulated, time.when(sent_at)));
        simulated.filter(|simulated| simulated.age.unsigned_abs() < wall.age.unsigned_abs()).unwrap_or(wall)
    }

    /// The `header.stamp` of a publisher's newest message. `None` without a header.
    pub fn of(sender: Endpoint<'_>) -> Option<Stamp> {
        if !begins_with_header(&sender.detail.type_name) {
            return None;
        }
        let newest = with_body(sender.newest(), sender.newest_before())?;
        Some(Stamp::new(time_in(&newest)?, newest.sent_at, newest.sent_by_our_clock(), SimTime::of(sender.domain)))
    }

    pub fn known_age(self) -> Option<i64> {
        (!self.is_zero).then_some(self.age)
    }
}

/// The first of the two whose body is readable. While a publisher writes a large message, its last one is gone.
fn with_body(newest: Option<SamplePreview>, previous: Option<SamplePreview>) -> Option<SamplePreview> {
    [newest, previous].into_iter().flatten().find(|message| message.start.is_some())
}

/// The time with which a message begins: seconds and nanoseconds of 32 bits each.
fn time_in(message: &SamplePreview) -> Option<i64> {
    read_time(&mut CdrCursor::new(&message.start?, ByteOrder::Little))
}

/// Whether the first field of this type is a `std_msgs/Header`.
pub fn begins_with_header(ty: &str) -> bool {
    const SENSORS: [&str; 20] = [
        "BatteryState",
        "CameraInfo",
        "CompressedImage",
        "FluidPressure",
        "Illuminance",
        "Image",
        "Imu",
        "JointState",
        "Joy",
        "LaserScan",
        "MagneticField",
        "MultiDOFJointState",
        "MultiEchoLaserScan",
        "NavSatFix",
        "PointCloud",
        "PointCloud2",
        "Range",
        "RelativeHumidity",
        "Temperature",
        "TimeReference",
    ];
    match ty.split_once("/msg/") {
        Some(("geometry_msgs", name)) => name.ends_with("Stamped") || name == "PoseArray",
        Some(("nav_msgs", name)) => matches!(name, "Odometry" | "OccupancyGrid" | "Path" | "GridCells"),
        Some(("sensor_msgs", name)) => SENSORS.contains(&name),
        _ => false,
    }
}

/// The `header.frame_id` of a publisher's newest message. `None` without a header.
pub fn frame_id(publisher: Endpoint<'_>) -> Option<String> {
    /// Enough for a stamp and the name of a frame.
    const HEADER_BYTES: usize = 256;
    if !begins_with_header(&publisher.detail.type_name) {
        return None;
    }
    parse_frame_id(&publisher.newest_body(HEADER_BYTES)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_previous_message_counts_only_if_the_newest_has_no_body() {
        let message = |sent_at, start| Some(SamplePreview { size: 8, sent_at, source_timestamp: 0, gap: None, start });
        let chosen = |newest, previous| with_body(message(2, newest), message(1, previous)).map(|it| it.sent_at);
        let body = Some([0; 8]);
        assert_eq!([chosen(body, body), chosen(None, body), chosen(None, None)], [Some(2), Some(1), None]);
    }

    #[test]
    fn a_stamp_is_read_as_it_is_serialized() {
        let mut start = [0; 8];
        start[..4].copy_from_slice(&1_700_000_000_i32.to_le_bytes());
        start[4..].copy_from_slice(&250_000_000_u32.to_le_bytes());
        let message = SamplePreview { size: 8, sent_at: 0, source_timestamp: 0, gap: None, start: Some(start) };
        assert_eq!(time_in(&message), Some(1_700_000_000_250_000_000));
        assert!(begins_with_header("sensor_msgs/msg/Image") && !begins_with_header("std_msgs/msg/String"));
        assert!(begins_with_header("geometry_msgs/msg/PoseStamped") && !begins_with_header("geometry_msgs/msg/Pose"));
    }
}

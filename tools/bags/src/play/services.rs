//! The services of rosbag2's player. Each service responds after the player has handled the request.

use super::control::{ALL_STEPS, Control, PlayRequests, RATES};
use crate::services::interfaces::{Fields, Value};
use crate::services::server::Call;

/// The name of the node that has these services in rosbag2.
pub(super) const OWNER: &str = "rosbag2_player";

pub(super) struct PlayerHandle {
    pub(super) control: Control,
    pub(super) times: (u64, u64),
    /// The time at which the playback has started.
    pub(super) start: u64,
}

pub(super) static CALLS: [Call<PlayerHandle>; 10] = [
    Call { name: "pause", fields: &[], answer: |handle, _| handle.request(|requests| requests.paused = true) },
    Call { name: "resume", fields: &[], answer: |handle, _| handle.request(|requests| requests.paused = false) },
    Call {
        name: "toggle_paused",
        fields: &[],
        answer: |handle, _| handle.request(|requests| requests.paused = !requests.paused),
    },
    Call { name: "stop", fields: &[], answer: |handle, _| handle.request(|requests| requests.stop = true) },
    Call {
        name: "is_paused",
        fields: &[],
        answer: |handle, _| Fields::of("paused", Value::Bits(handle.now().paused.into())),
    },
    Call { name: "get_rate", fields: &[], answer: |handle, _| Fields::of("rate", Value::Float(handle.now().rate)) },
    Call { name: "set_rate", fields: &["rate"], answer: PlayerHandle::set_rate },
    Call { name: "play_next", fields: &[], answer: PlayerHandle::play_next },
    Call { name: "burst", fields: &["num_messages"], answer: PlayerHandle::burst },
    Call { name: "seek", fields: &["time.sec", "time.nanosec"], answer: PlayerHandle::seek },
];

impl PlayerHandle {
    /// The current requests, once the player has applied them.
    fn now(&self) -> PlayRequests {
        self.control.confirm().0
    }

    fn request(&self, change: impl FnOnce(&mut PlayRequests)) -> Fields {
        self.control.request(change);
        self.control.confirm();
        Fields::outcome(Ok(()))
    }

    fn set_rate(&self, request: &Fields) -> Fields {
        match request.float("rate") {
            rate if RATES.contains(&rate) => self.request(|requests| requests.rate = rate),
            rate => Fields::outcome(Err(format!("{rate} is not between {} and {}", RATES.start(), RATES.end()))),
        }
    }

    /// Plays up to `steps` messages during a pause. Returns how many were played.
    fn step(&self, steps: u64) -> u64 {
        let (_, before) = self.control.confirm();
        self.control.request(|requests| requests.steps = steps);
        self.control.confirm().1 - before
    }

    fn play_next(&self, _: &Fields) -> Fields {
        let has_played = self.step(1) > 0;
        Fields::outcome(if has_played { Ok(()) } else { Err("the player is not paused, or at the end".into()) })
    }

    /// Plays `num_messages` messages during a pause. As in rosbag2, zero means the rest of the bag.
    fn burst(&self, request: &Fields) -> Fields {
        let requested = request.bits("num_messages");
        let steps = if requested == 0 { ALL_STEPS } else { requested };
        Fields::of("actually_burst", Value::Bits(self.step(steps)))
    }

    /// As in rosbag2, a time before the bag rewinds to the start of the playback.
    fn seek(&self, request: &Fields) -> Fields {
        let seconds = i64::from(request.bits("time.sec") as i32);
        let time = u64::try_from(seconds * 1_000_000_000 + request.bits("time.nanosec") as i64).ok();
        let (first, last) = self.times;
        let time = time.filter(|time| *time >= first).unwrap_or(self.start);
        if time > last {
            return Fields::outcome(Err(format!("the bag has the times from {first} to {last} ns, and not {time}")));
        }
        self.control.seek(time);
        self.control.confirm();
        Fields::outcome(Ok(()))
    }
}

//! The end of a run: SIGINT to all processes, then SIGTERM, then SIGKILL.

use super::signals::{Signal, Signals};
use super::world::World;
use crate::linux::procfs::Status;
use crate::outcome::Reason;
use crate::protocol::{NEVER, SECOND};

/// The virtual time that the processes get after each signal. `ros2 launch` takes up to ten seconds itself.
const GRACE_SECONDS: u64 = 15;

/// After the end of the command, the other processes get this much virtual time to take its last messages.
const DRAIN_TIME: u64 = SECOND / 100;

pub struct Ending {
    pub reason: Reason,
    /// When the next signal is due.
    pub next_time: u64,
    signals_sent: u8,
}

impl Ending {
    pub fn begin(world: &World, reason: Reason) -> Self {
        let pause = if reason == Reason::CommandEnded { DRAIN_TIME } else { 0 };
        Self { reason, next_time: world.now() + pause, signals_sent: 0 }
    }

    /// Queues the signals that are due. Returns false when nothing is left to try.
    pub fn escalate(&mut self, world: &mut World, signals: &mut Signals) -> bool {
        if world.now() < self.next_time {
            return true;
        }
        if self.signals_sent == 3 {
            self.next_time = NEVER;
            return false;
        }
        for pid in world.members.pids() {
            let number = match self.signals_sent {
                // A shell starts its background jobs with SIGINT ignored.
                0 if !Status::of(pid).has_signal("SigIgn", libc::SIGINT) => libc::SIGINT,
                0 | 1 => libc::SIGTERM,
                _ => libc::SIGKILL,
            };
            if self.signals_sent > 0 {
                let program = world.members.processes[&pid].program.clone();
                let name = if number == libc::SIGKILL { "SIGKILL" } else { "SIGTERM" };
                world.journal.say(format_args!("{program} has not ended within {GRACE_SECONDS} s, and gets {name}"));
            }
            if number == libc::SIGINT {
                signals.interrupted.insert(pid);
            }
            signals.queue(Signal::new(pid, number));
        }
        self.signals_sent += 1;
        self.next_time = world.now() + GRACE_SECONDS * SECOND;
        true
    }
}

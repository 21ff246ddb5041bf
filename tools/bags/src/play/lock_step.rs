//! Plays in lock-step: the next message is due when the nodes have handled the previous one.
//!
//! If the player starts paused (the *first pause*), the nodes run freely until it resumes. From then on, the player
//! *settles* after each message or clock tick: it gives the nodes turns until they have nothing left to do.

use super::clock::Clock;
use super::control::{Control, Item};
use super::position::Position;
use super::report::{PlayEnd, PlayEvent};
use super::ticks::Ticks;
use shoal_client::{LockStep, StepError};
use std::time::{Duration, Instant};

/// During a pause, the nodes get turns this often, so that they answer service calls.
const PAUSED_PERIOD: Duration = Duration::from_millis(10);

/// During the first pause, the nodes get the clock this often.
const FIRST_PAUSE_PERIOD: Duration = Duration::from_millis(25);

type OnEvent<'a> = &'a mut dyn FnMut(PlayEvent);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// Waiting for the nodes that the user has named to start spinning.
    Waiting,
    /// The named nodes spin, and all nodes run freely. This lasts until the end of the first pause.
    Ready,
    Stepping,
}

/// Paces a player by a lock-step run.
pub(super) struct Stepper {
    run: LockStep,
    phase: Phase,
    ticks: Ticks,
    /// The nodes have handled everything that the player has published, and have discovered all of its publishers.
    is_settled: bool,
    /// The participants that were reported to the user.
    announced: Option<Vec<String>>,
}

impl Stepper {
    /// `period` is that of `/clock`.
    pub(super) fn new(run: LockStep, period: Option<Duration>) -> Stepper {
        Stepper { run, phase: Phase::Waiting, ticks: Ticks::new(period), is_settled: false, announced: None }
    }

    pub(super) fn waits_for_nodes(&self) -> bool {
        self.phase == Phase::Waiting
    }

    pub(super) fn on_item(&mut self, item: &Item) {
        match item {
            Item::Begin(Some(time)) | Item::Jump(time) => self.ticks.restart(*time),
            Item::Topic(_) => self.is_settled = false,
            _ => {}
        }
    }

    /// Returns true if the next message is due. The caller then sends it, and calls [`settle`](Self::settle). Otherwise
    /// this call has waited for the nodes, made a step with a clock tick, or slept, and the caller tries again.
    ///
    /// # Errors
    /// The playback has to end, with this outcome. The reason has already been reported.
    pub(super) fn advance(
        &mut self,
        at: &mut Position,
        clock: Option<&mut Clock>,
        control: &Control,
        on_event: OnEvent<'_>,
    ) -> Result<bool, PlayEnd> {
        let Some(next) = &at.next else {
            control.wait(None, true);
            return Ok(false);
        };
        // A node's exit is an error only if another message remains to be played.
        if let (Some(node), Some(_)) = (self.run.ended().first(), next.topic) {
            return self.report(Err(StepError::Gone(node.name.clone())), on_event).map(|()| false);
        }
        let time = next.time;
        let is_playing = !at.requests.paused || at.requests.steps > 0;
        if self.phase == Phase::Waiting {
            self.wait_for_nodes(clock, control, on_event)?;
        } else if self.phase == Phase::Ready && !is_playing {
            self.let_nodes_run(clock, control, on_event)?;
        } else if !self.is_settled {
            self.settle(control, on_event)?;
        } else if !is_playing {
            control.wait(Some(Instant::now() + PAUSED_PERIOD), false);
            self.settle(control, on_event)?;
        } else if let (Some(tick), Some(clock)) = (self.ticks.towards(time), clock) {
            clock.publish(tick);
            at.jump(tick, Instant::now());
            self.settle(control, on_event)?;
        } else {
            at.jump(time, Instant::now());
            return Ok(true);
        }
        Ok(false)
    }

    fn wait_for_nodes(
        &mut self,
        mut clock: Option<&mut Clock>,
        control: &Control,
        on_event: OnEvent<'_>,
    ) -> Result<(), PlayEnd> {
        let mut has_started = false;
        let waited = self.run.wait_for_nodes_with_clock(&|| control.is_stopped(), &mut |node| {
            let Some(clock) = &mut clock else { return };
            if !has_started {
                has_started = true;
                let text = format!("{node} waits for /clock before it spins, so the clock starts before the steps");
                on_event(PlayEvent::Remark(text));
            }
            clock.publish(self.ticks.early());
        });
        self.phase = Phase::Ready;
        self.report(waited, on_event)
    }

    /// One iteration of the first pause. `/clock` stands at the time of the first step, as in an ordinary playback.
    fn let_nodes_run(
        &mut self,
        clock: Option<&mut Clock>,
        control: &Control,
        on_event: OnEvent<'_>,
    ) -> Result<(), PlayEnd> {
        let checked = self.run.check_nodes();
        self.report(checked, on_event)?;
        if self.announced.is_none() {
            self.announce(on_event);
        }
        if let Some(clock) = clock {
            clock.publish(self.ticks.early());
        }
        control.wait(Some(Instant::now() + FIRST_PAUSE_PERIOD), false);
        Ok(())
    }

    fn announce(&mut self, on_event: OnEvent<'_>) {
        let participants = self.run.participants();
        if self.announced.as_ref() != Some(&participants) {
            on_event(PlayEvent::InLockStep(self.announced.insert(participants).clone()));
        }
    }

    /// Lets the nodes handle what was published. Fails as [`advance`](Self::advance) does.
    pub(super) fn settle(&mut self, control: &Control, on_event: OnEvent<'_>) -> Result<(), PlayEnd> {
        let settled = self.run.settle(&|| control.is_stopped());
        self.is_settled = settled.is_ok();
        // Whether a node's exit is an error is decided later, by `advance` or `finish`.
        if matches!(settled, Err(StepError::Gone(_))) {
            return self.report(Ok(()), on_event);
        }
        self.report(settled, on_event)?;
        if self.phase != Phase::Stepping {
            self.phase = Phase::Stepping;
            self.announce(on_event);
        }
        Ok(())
    }

    /// Ends the run after the last message, so the nodes run freely again. Fails as [`advance`](Self::advance) does.
    pub(super) fn finish(mut self, control: &Control, on_event: OnEvent<'_>) -> Result<(), PlayEnd> {
        if self.phase == Phase::Waiting {
            self.wait_for_nodes(None, control, on_event)?;
        }
        let finished = loop {
            // Fail at once after a crash, because the other nodes may be waiting for the crashed one.
            if let Some(node) = self.run.ended().iter().find(|node| !node.has_shut_down) {
                let text =
                    format!("{} has ended during the run, after the last message and without a shutdown", node.name);
                on_event(PlayEvent::Warning(text));
                return Err(PlayEnd::Failed);
            }
            match self.run.finish(&|| control.is_stopped()) {
                Err(StepError::Gone(_)) => {}
                finished => break finished,
            }
        };
        for node in self.run.ended() {
            on_event(PlayEvent::Warning(format!("{} has shut down after the last message was sent", node.name)));
        }
        self.report(finished, on_event)
    }

    fn report(&mut self, result: Result<(), StepError>, on_event: OnEvent<'_>) -> Result<(), PlayEnd> {
        for warning in self.run.take_warnings() {
            on_event(PlayEvent::Warning(warning));
        }
        result.map_err(|error| match error {
            StepError::Stopped => PlayEnd::Stopped,
            error => {
                on_event(PlayEvent::Warning(error.to_string()));
                PlayEnd::Failed
            }
        })
    }
}

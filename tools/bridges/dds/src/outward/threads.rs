//! The threads that send topics to DDS.
//!
//! A large message takes milliseconds to write, and a lossless writer blocks while a reader is stalled. So each topic
//! that carries messages has its own thread. One more thread waits for all the idle topics.

use super::topic::Topic;
use crate::error::{Error, Result};
use shoal_bridge_core::inbox::Inbox;
use shoal_bridge_core::time::{Time, least, now};
use shoal_rmw::{Context, GuardCondition, Waitable, wait};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::{Builder, JoinHandle, Scope};
use std::time::Duration;

/// A topic's thread ends after this time without messages.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause after an error.
const ERROR_BACKOFF: Duration = Duration::from_secs(1);

enum Command {
    Add(Box<Topic>),
    Stop,
}

/// Dropping this waits for all threads. Drop the handles of the topics first.
pub(super) struct Threads {
    commands: Inbox<Command>,
    thread: Option<JoinHandle<()>>,
}

impl Threads {
    pub(super) fn start(context: &Arc<Context>) -> Result<Self> {
        let wake_up = GuardCondition::new(context);
        let (commands, received) = Inbox::new(wake_up.clone());
        let idle = IdleTopics { context: context.clone(), wake_up, commands: commands.clone(), topics: Vec::new() };
        let thread = Builder::new().name("quiet-topics".into());
        let thread = thread.spawn(move || std::thread::scope(|scope| idle.run(scope, received)))?;
        Ok(Self { commands, thread: Some(thread) })
    }

    pub(super) fn add(&self, topic: Topic) {
        self.commands.send(Command::Add(Box::new(topic)));
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.commands.send(Command::Stop);
        // This fails only if the thread has panicked, which ends the process.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

struct IdleTopics {
    context: Arc<Context>,
    wake_up: Arc<GuardCondition>,
    commands: Inbox<Command>,
    /// Each topic with the time at which it has something to do. `Time::default()` is in the past, and means at once.
    topics: Vec<(Box<Topic>, Option<Time>)>,
}

impl IdleTopics {
    fn run<'scope>(mut self, scope: &'scope Scope<'scope, '_>, commands: Receiver<Command>) {
        loop {
            for command in commands.try_iter() {
                let Command::Add(topic) = command else { return };
                self.topics.push((topic, Some(Time::default())));
            }
            let start = now();
            for (topic, due) in std::mem::take(&mut self.topics) {
                if due.is_some_and(|due| due <= start) {
                    self.serve(topic, scope);
                } else {
                    self.topics.push((topic, due));
                }
            }
            if let Err(reason) = self.sleep() {
                log::warn!("cannot wait for local publishers: {reason}");
                std::thread::sleep(ERROR_BACKOFF);
            }
        }
    }

    /// Updates a topic that is due. If it has messages to send (`is_behind`), it moves to a thread of its own.
    fn serve<'scope>(&mut self, mut topic: Box<Topic>, scope: &'scope Scope<'scope, '_>) {
        let updated = topic.update(now());
        if topic.has_ended {
            return;
        }
        if updated.is_ok() && topic.is_behind() {
            // Hand the topic over only after the spawn has succeeded. Otherwise this thread sends the messages itself.
            let (hand_over, received) = sync_channel(1);
            let (context, commands) = (self.context.clone(), self.commands.clone());
            let work = move || {
                for topic in received {
                    serve_until_idle(topic, &context, &commands);
                }
            };
            if Builder::new().name("topic".into()).spawn_scoped(scope, work).is_ok() {
                let _ = hand_over.send(topic);
                return;
            }
        }
        let due = updated.and_then(|()| topic.send(now())).unwrap_or_else(|reason| {
            warn(&topic, &reason);
            Some(now() + ERROR_BACKOFF)
        });
        self.topics.push((topic, due));
    }

    /// Waits until a topic has something to do, and makes each such topic due.
    fn sleep(&mut self) -> Result<()> {
        let of_topics = self.topics.iter().flat_map(|(topic, _)| topic.waitables());
        let items: Vec<_> = of_topics.chain([Waitable::Guard(&self.wake_up)]).collect();
        let mut ready = vec![false; items.len()];
        let due = self.topics.iter().filter_map(|(_, due)| *due).min();
        wait(&self.context, &items, &mut ready, due.map(|due| due - now()))?;
        let mut rest = &ready[..];
        for (topic, due) in &mut self.topics {
            let (own, others) = rest.split_at(topic.waitables().count());
            if own.contains(&true) {
                *due = Some(Time::default());
            }
            rest = others;
        }
        Ok(())
    }
}

fn warn(topic: &Topic, reason: &Error) {
    log::warn!("cannot send {:?} to DDS: {reason}", topic.name());
}

fn serve_until_idle(mut topic: Box<Topic>, context: &Arc<Context>, commands: &Inbox<Command>) {
    let mut idle_at = now() + IDLE_TIMEOUT;
    while !topic.has_ended {
        if topic.is_behind() {
            idle_at = now() + IDLE_TIMEOUT;
        } else if now() >= idle_at {
            topic.shrink();
            return commands.send(Command::Add(topic));
        }
        if let Err(reason) = send_and_wait(&mut topic, context, idle_at) {
            warn(&topic, &reason);
            std::thread::sleep(ERROR_BACKOFF);
            // Update anyway, because that is what sets `has_ended`.
            let _ = topic.update(now());
        }
    }
}

fn send_and_wait(topic: &mut Topic, context: &Arc<Context>, latest: Time) -> Result<()> {
    let due = least([topic.send(now())?, Some(latest)]);
    let items: Vec<_> = topic.waitables().collect();
    wait(context, &items, &mut vec![false; items.len()], due.map(|due| due - now()))?;
    topic.update(now())
}

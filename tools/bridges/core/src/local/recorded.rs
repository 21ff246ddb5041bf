//! The open calls of local clients, which a bridge saves in a checkpoint and takes over from earlier bridges.
//!
//! This wraps [`ProxyServices`], and schedules a save after each change. A *group* is the remote services of one name.
//! A call is *open* from when the bridge takes its request until it is answered or given up. A call *may repeat* if a
//! service may safely get its request twice.

use super::action;
use super::checkpoint::{self, Checkpoints, Progress, group_id, inherit};
use super::services::{Call, ProxyServices};
use crate::endpoint::Endpoint;
use crate::files::{self, LeftFile};
use crate::time::{self, Time, least, timestamp};
use shoal_rmw::action_names::{CANCEL_GOAL, GET_RESULT};
use shoal_rmw::{Callback, Context, Gid, Node, Result};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

/// The checkpoint is written at most `SAVE_DELAY` after a change. An urgent change is written sooner, but saving then
/// takes at most 1/`SAVE_SHARE` of the bridge's time.
const SAVE_DELAY: Duration = Duration::from_millis(20);
const SAVE_SHARE: u32 = 4;

/// ROS cannot report a failed call to its client, so the bridge logs it.
pub fn warn_of_no_response(service: &str, reason: &str) {
    log::warn!("a request to {service:?} gets no response: {reason}");
}

/// The proxies of the remote services, with their checkpoint. `Id` identifies a remote service.
pub struct RecordedCalls<Id> {
    /// Use this directly only to send and close calls. All other changes need the methods here, which record them.
    pub services: ProxyServices<Id>,
    context: Arc<Context>,
    kind: String,
    name_of: fn(&str) -> String,
    takeover_timeout: Duration,
    /// When this bridge started, as a [`timestamp`].
    started: i64,
    /// Since when this bridge has offered each group, and the last request that it has taken of each client.
    progress: Progress,
    inherited: Checkpoints,
    save_at: Option<Time>,
    earliest_save: Time,
    /// The last attempt to write the checkpoint has failed.
    cannot_save: bool,
}

impl<Id: PartialEq> RecordedCalls<Id> {
    /// Bridges whose [files] are of the same `kind` continue each other's calls, if they reach the services within
    /// `takeover_timeout`. `name_of` returns the name of a group for the log.
    pub fn new(context: Arc<Context>, kind: String, name_of: fn(&str) -> String, takeover_timeout: Duration) -> Self {
        Self {
            services: ProxyServices::default(),
            context,
            kind,
            name_of,
            takeover_timeout,
            started: timestamp(),
            progress: Progress::default(),
            inherited: Checkpoints::default(),
            save_at: None,
            earliest_save: Time::default(),
            cannot_save: false,
        }
    }

    /// Reads the checkpoints of bridges that have ended. The calls that may be repeated are opened at once, because
    /// they have no time limit.
    pub fn inherit<'a>(&mut self, now: Time, files: impl Iterator<Item = LeftFile<'a>>) {
        self.inherited.find(&self.context, now, files.filter(|file| file.kind == self.kind));
        for call in self.inherited.take_calls(Call::may_repeat) {
            self.reopen(now, call);
        }
        self.expire_inherited(now);
    }

    fn expire_inherited(&mut self, now: Time) {
        for call in self.inherited.expire(&self.context, now - self.takeover_timeout) {
            let reason =
                format!("the bridge has restarted, and has not reached the service in {:?}", self.takeover_timeout);
            warn_of_no_response(&(self.name_of)(&call.group), &reason);
        }
    }

    /// Opens a call that an earlier proxy has taken.
    pub fn reopen(&mut self, now: Time, call: Call) {
        if call.request.is_empty() {
            let reason = "the bridge has restarted, and the request was too long to be kept for that";
            return warn_of_no_response(&(self.name_of)(&call.group), reason);
        }
        self.services.reopen(call);
        self.record_change(now);
    }

    /// Works like [`ProxyServices::add`], and opens the calls that have waited for the group.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn add(
        &mut self,
        now: Time,
        group: &str,
        id: Id,
        node: &Arc<Node>,
        endpoint: &Endpoint,
        on_request: Option<Callback>,
    ) -> Result<()> {
        let created = timestamp();
        if self.progress.adding_since.is_none() {
            // A client may call as soon as it sees the proxy, so the next bridge has to know of it before that.
            self.progress.adding_since = Some(created);
            self.write();
        }
        self.record_change(now);
        // How far an earlier bridge has taken the group's requests. `None`: none offered it, or it was taken over.
        let point = self.inherited.take_group(group);
        let may_be_awaited = matches!(action::service_of(group), Some(GET_RESULT | CANCEL_GOAL));
        // Clients may have earlier requests to pick up, if a previous bridge offered the group or a goal is running.
        let may_have_earlier = point.is_some() || may_be_awaited;
        if self.services.forwarder(group).is_some() || !may_have_earlier {
            self.services.add(group, id, node, endpoint, on_request)?;
            self.progress.offered.entry(group_id(group)).or_insert(created);
            return Ok(());
        }
        // Read the requests that the clients still have, and keep those that no bridge has recorded.
        let mut calls = self.services.resume(now, group, id, node, endpoint, on_request)?;
        let taken: Vec<_> = calls.iter().map(Call::id).collect();
        match &point {
            Some(point) => point.keep_unknown(&mut calls, &(self.name_of)(group)),
            // Keep repeatable requests since the bridge's start: clients send them while a server is unreachable, too.
            None => calls.retain(|call| {
                let since = if call.may_repeat() { self.started } else { created };
                let last = self.progress.taken.get(&call.info.client).copied().unwrap_or(0);
                call.info.source_timestamp >= since && call.info.sequence > last
            }),
        }
        self.progress.taken.extend(taken);
        self.progress.offered.insert(group_id(group), point.map_or(created, |point| point.since));
        // An earlier bridge may have sent a request that is older than this proxy. `inherit` marks it as sent.
        let calls =
            calls.into_iter().map(|call| if call.info.source_timestamp < created { inherit(now, call) } else { call });
        for call in self.inherited.take_calls(|call| *call.group == *group).into_iter().chain(calls) {
            self.reopen(now, call);
        }
        Ok(())
    }

    /// Works like [`ProxyServices::remove`], but the calls that may be repeated stay open for the next service.
    pub fn remove(&mut self, now: Time, group: &str, id: &Id) -> Vec<Call> {
        self.take_requests(now, group);
        let (kept, closed): (Vec<_>, _) = self.services.remove(now, group, id).into_iter().partition(Call::may_repeat);
        for call in kept {
            self.reopen(now, call);
        }
        if self.services.forwarder(group).is_none() {
            self.progress.offered.remove(&group_id(group));
            self.record_change(now);
        }
        closed
    }

    /// Opens a call for each request that the proxies of a group have received. Returns whether there was any.
    pub fn take_requests(&mut self, now: Time, group: &str) -> bool {
        let taken = self.services.take_requests(now, group);
        if taken.is_empty() {
            return false;
        }
        self.progress.taken.extend(taken);
        self.record_change(now);
        true
    }

    /// Records that the checkpoint is outdated.
    pub fn record_change(&mut self, now: Time) {
        self.save_at.get_or_insert(now + SAVE_DELAY);
    }

    /// Records that the checkpoint lacks a call which the next bridge could continue.
    pub fn record_urgent_change(&mut self) {
        self.save_at = least([self.save_at, Some(self.earliest_save)]);
    }

    /// Forgets the clients that have left, and writes the checkpoint so that its age shows that this bridge is alive.
    pub fn tidy(&mut self, now: Time, is_present: impl Fn(&Gid) -> bool) {
        self.expire_inherited(now);
        // The client of a call that waits may be newer than the bridge's view of the graph.
        let waiting: HashSet<_> = self.services.open_calls().map(|call| call.info.client).collect();
        self.services.tidy(&is_present);
        self.progress.taken.retain(|client, _| is_present(client) || waiting.contains(client));
        self.save();
    }

    /// When the checkpoint has to be written.
    pub fn due(&self) -> Option<Time> {
        self.save_at
    }

    /// Writes the checkpoint if that is [due](Self::due).
    pub fn save_if_due(&mut self, now: Time) {
        if self.save_at.is_some_and(|at| at <= now) {
            self.save();
        }
    }

    /// Writes the checkpoint, from which the next bridge continues the calls.
    pub fn save(&mut self) {
        let begun = time::now();
        self.save_at = None;
        self.progress.adding_since = None;
        self.write();
        if !self.cannot_save {
            self.inherited.remove_used(&self.context);
        }
        self.earliest_save = begun + SAVE_DELAY.min((time::now() - begun) * SAVE_SHARE);
    }

    fn write(&mut self) {
        let name = files::name(&self.kind, self.context.id());
        let written = checkpoint::write(&self.context, &name, &self.progress, self.services.open_calls());
        match &written {
            Err(reason) if !self.cannot_save => {
                log::warn!("cannot record the open calls, so a restart of the bridge would lose them: {reason}");
            }
            _ => {}
        }
        self.cannot_save = written.is_err();
    }
}

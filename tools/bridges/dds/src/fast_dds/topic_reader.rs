//! A DDS reader of serialized messages, as a safe wrapper of `rmw_fastrtps_cpp` (the plugin).

use super::interposition::type_support;
use super::listener::Listener;
use super::participant::{DdsNode, is_own};
use super::plugin::{Handle, c_string};
use super::{qos, sys};
use crate::entity::{Guid, SampleInfo};
use crate::error::Result;
use crate::keys;
use crate::payload::Payload;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::local::outbound::NOTABLE_WAIT;
use shoal_bridge_core::time::wall;
use std::cmp::Reverse;
use std::ptr::{from_mut, null_mut};
use std::sync::Arc;
use std::time::Duration;

/// A reader that ignores the writers of the bridge itself.
pub(crate) struct DdsReader {
    node: Arc<DdsNode>,
    handle: Handle<sys::rmw_subscription_t>,
    listener: Box<Listener>,
}

impl DdsReader {
    /// Threads of Fast DDS call `on_message`, in the order of each writer's messages. It must not call into DDS.
    pub(crate) fn new(
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
        on_message: impl FnMut(SampleInfo, Payload) + Send + 'static,
    ) -> Result<Self> {
        Self::pausing(node, endpoint, on_message, |_| false)
    }

    /// While `must_wait` returns true for the number of unread messages, they stay in the reader. A full reader
    /// acknowledges no more, so a KEEP_ALL writer then waits. The caller has to [resume](Self::resume) the reader.
    pub(crate) fn pausing(
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
        mut on_message: impl FnMut(SampleInfo, Payload) + Send + 'static,
        must_wait: impl Fn(usize) -> bool + Send + 'static,
    ) -> Result<Self> {
        let (plugin, rmw, name, qos) = (node.plugin, &node.plugin.0, c_string(&endpoint.name)?, qos::to_rmw(endpoint));
        let keys = keys::of(&endpoint.type_name);
        let ty = type_support::message(&endpoint.type_name, endpoint.type_hash, keys.is_some());
        // SAFETY: the node is valid, the type support is never freed, and the plugin copies the other arguments.
        let handle = plugin.created(type_support::with_keys(&keys, || unsafe {
            let mut options = rmw.rmw_get_default_subscription_options();
            options.ignore_local_publications = true;
            rmw.rmw_create_subscription(node.handle.get(), ty, name.as_ptr(), &qos, &options)
        }))?;
        let source = handle.clone();
        let take = move || {
            let (mut message, mut taken, mut info) = (Payload::default(), false, sys::rmw_message_info_t::default());
            let out = from_mut(&mut message).cast();
            // SAFETY: the listener is stopped before the subscription is destroyed. Its messages are `Payload`s.
            let code = unsafe { rmw.rmw_take_with_info(source.get(), out, &mut taken, &mut info, null_mut()) };
            let (writer, sequence) = (Guid(info.publisher_gid.data), info.publication_sequence_number);
            let waited = Duration::try_from_secs_f64(wall() - info.received_timestamp as f64 / 1e9).ok();
            let age = waited.filter(|waited| *waited > NOTABLE_WAIT && info.received_timestamp > 0).unwrap_or_default();
            let info = SampleInfo { writer, sequence, source_timestamp: info.source_timestamp, age };
            (plugin.check(code).is_ok() && taken).then_some((info, message))
        };
        let mut handle_message = move |(info, message): (SampleInfo, Payload)| {
            if !is_own(info.writer.participant()) {
                on_message(info, message);
            }
        };
        let mut sorted = Vec::new();
        let take_in_order = move || {
            if keys.is_some() && sorted.is_empty() {
                // Fast DDS returns the waiting messages key by key, and not in the order in which they were written.
                sorted.extend(std::iter::from_fn(&take));
                sorted.sort_by_key(|(info, _)| Reverse(info.sequence));
            }
            let next = if keys.is_some() { sorted.pop() } else { take() };
            next.map(&mut handle_message).is_some()
        };
        let listener = Listener::pausing(take_in_order, must_wait);
        let reader = Self { node: node.clone(), handle, listener };
        // SAFETY: the subscription is valid, and is destroyed before the listener is dropped.
        plugin.check(reader.listener.start(|callback, argument| unsafe {
            rmw.rmw_subscription_set_on_new_message_callback(reader.handle.get(), callback, argument)
        }))?;
        Ok(reader)
    }

    pub(crate) fn resume(&self) {
        self.listener.resume();
    }

    /// Fast DDS tracks the liveliness of writers only for a reader with a finite lease, and does not report which
    /// writer has lost it.
    pub(crate) fn writer_liveliness(&self) -> WriterCounts {
        let (plugin, mut event, mut taken) = (self.node.plugin, sys::rmw_event_t::default(), false);
        let mut status = sys::rmw_liveliness_changed_status_t::default();
        // SAFETY: the subscription is valid, `status` has the type of this event, and the event owns no resources.
        let read = unsafe {
            let kind = sys::RMW_EVENT_LIVELINESS_CHANGED;
            plugin
                .check(plugin.0.rmw_subscription_event_init(&mut event, self.handle.get(), kind))
                .and_then(|()| plugin.check(plugin.0.rmw_take_event(&event, from_mut(&mut status).cast(), &mut taken)))
        };
        if read.is_err() {
            return WriterCounts::default();
        }
        WriterCounts { alive: status.alive_count, not_alive: status.not_alive_count }
    }
}

/// The matched writers of a reader, by their liveliness.
#[derive(Clone, Copy, Default)]
pub(crate) struct WriterCounts {
    pub(crate) alive: i32,
    pub(crate) not_alive: i32,
}

impl Drop for DdsReader {
    fn drop(&mut self) {
        self.listener.stop();
        let plugin = self.node.plugin;
        // SAFETY: the subscription is valid, belongs to this node, and no take is in progress.
        plugin.destroyed(unsafe { plugin.0.rmw_destroy_subscription(self.node.handle.get(), self.handle.get()) });
    }
}

//! Services. A service reads requests from the clients' ring buffers, and writes responses into one ring buffer for
//! each client.

use std::sync::Arc;

use shoal_registry::{Gid, Kind, Qos, Registry, SlotId, gid};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::Mutex;

use crate::domain::callbacks::handle::CallbackHandle;
use crate::domain::callbacks::interface::{Callback, CallbackKind};
use crate::domain::callbacks::on_send::CallbackGuard;
use crate::domain::context::Context;
use crate::domain::matching::{is_lossless, warn_of_mismatch};
use crate::entities::endpoint::{EndpointSpec, register, unread_per_peer};
use crate::entities::node::Node;
use crate::reading::data_reader::DataReader;
use crate::reading::data_reader::setup::ReaderSetup;
use crate::values::error::Result;
use crate::values::messages::{Outgoing, ServiceInfo, Sink, TypeInfo};
use crate::values::options::Start;
use crate::writing::responses::Responses;

/// Answers the requests of one service.
pub struct Service {
    on_new: CallbackHandle,
    data_reader: DataReader,
    responses: Mutex<Responses>,
    // Keeps the node in the graph as long as its service exists.
    _node: Arc<Node>,
}

impl Service {
    /// Creates a service. A client that sees the service in the graph may send at once: the service will find the
    /// request.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(node: &Arc<Node>, name: &str, ty: TypeInfo, qos: Qos) -> Result<Arc<Self>> {
        Self::starting_at(node, name, ty, qos, Start::of(&qos))
    }

    /// Creates a service that also gets the earlier requests that its clients still have, whether or not another
    /// service has taken them. A client has at least its last request, and while no service exists as many as its
    /// depth. A restarted bridge uses this to continue the calls of its predecessor.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn with_earlier_requests(node: &Arc<Node>, name: &str, ty: TypeInfo, qos: Qos) -> Result<Arc<Self>> {
        Self::starting_at(node, name, ty, qos, Start::Oldest)
    }

    fn starting_at(node: &Arc<Node>, name: &str, ty: TypeInfo, qos: Qos, start: Start) -> Result<Arc<Self>> {
        let registered = register(node, EndpointSpec { kind: Kind::Service, name, ty: &ty, qos: &qos, flags: 0 })?;
        let context = node.context();
        let setup = ReaderSetup {
            writer_kind: Kind::Client,
            start,
            depth: u32::MAX,
            depth_per_writer: unread_per_peer(&qos),
            ..ReaderSetup::new(context, registered.slot, registered.channel, qos)
        };
        let data_reader = DataReader::join(setup, None, None)?;
        context.registry().slots().publish(registered.slot);
        warn_of_mismatch(context.registry(), registered.slot, Kind::Client, registered.channel, &qos);
        let responses = Mutex::new(Responses::new(context, registered.slot, is_lossless(&qos)));
        let on_new = CallbackHandle::new(context, registered.slot, CallbackKind::Messages);
        Ok(Arc::new(Self { on_new, data_reader, responses, _node: node.clone() }))
    }

    /// Takes the oldest request; `Ok(None)`: there is none.
    ///
    /// # Errors
    /// The error of `sink`, the function that receives the request. The request is consumed anyway. A request that
    /// `sink` cannot deserialize is no error: it counts as lost, and `sink` gets the next one.
    pub fn take(&self, sink: Sink<'_>) -> Result<Option<ServiceInfo>> {
        let Some(taken) = self.data_reader.take(sink)? else { return Ok(None) };
        let client = gid(taken.context_id, Kind::Client, taken.endpoint);
        if let Some(slot) = taken.source.slot() {
            self.responses.lock().remember(self.context(), client, slot);
        }
        Ok(Some(ServiceInfo {
            source_timestamp: taken.meta.source_timestamp,
            received_timestamp: taken.received,
            client,
            sequence: i64::try_from(taken.sequence).unwrap_or(i64::MAX),
        }))
    }

    /// Works like [`take`](Self::take), but appends the request to `out` as it was sent: the encapsulation header, then
    /// the body.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn take_serialized(&self, out: &mut Vec<u8>) -> Result<Option<ServiceInfo>> {
        self.take(&mut |request| {
            request.append_to(out);
            Ok(())
        })
    }

    /// Answers the request `sequence` of `client`. If the client is gone, the answer is dropped. This also works after
    /// a shutdown, which the request itself may have asked for.
    ///
    /// # Errors
    /// The response cannot be serialized, there is no shared memory for it, or a reliable KEEP_ALL client is still too
    /// far behind after a wait. Nothing was sent then.
    pub fn respond(&self, client: Gid, sequence: i64, message: &dyn Outgoing) -> Result<()> {
        let context = self.data_reader.context();
        let _calls = CallbackGuard(context);
        context.check_intact()?;
        // The lock is released before the warning is logged, and before `_calls` runs the callbacks.
        let sent = self.responses.lock().send(context, client, sequence, message);
        self.data_reader.losses().log_drops(context.registry(), context.loss_log());
        sent
    }

    /// Lets this service [respond](Self::respond) to a client whose request an earlier service of the same name has
    /// taken.
    pub fn take_over(&self, client: Gid) {
        let context = self.data_reader.context();
        if let Some(found) = context.registry().graph().entries_of(&[Kind::Client]).find(|entry| entry.gid == client) {
            self.responses.lock().remember(context, client, found.slot);
        }
    }

    /// Sets the callback for new requests, or clears it (`None`). The first call of the callback counts the requests
    /// that are already waiting and were not reported. This function returns once the previous callback is no longer
    /// running, unless it is called from that callback.
    ///
    /// # Errors
    /// The context was shut down (clearing still works) or belongs to a parent process; no thread can be started.
    pub fn on_new_request(&self, callback: Option<Callback>) -> Result<()> {
        self.on_new.set(callback, || Arc::new(self.data_reader.clone()))
    }

    /// Makes clients that send to this service wake the threads that sleep on `doorbell`, a futex word.
    pub(crate) fn listen(&self, doorbell: DoorbellId) {
        self.data_reader.listen(doorbell);
    }

    /// Whether [`take`](Self::take) would find a request now.
    pub fn has_data(&self) -> bool {
        self.data_reader.has_data()
    }

    pub(crate) fn data_reader(&self) -> &DataReader {
        &self.data_reader
    }

    pub(crate) fn slot(&self) -> SlotId {
        self.data_reader.slot()
    }

    pub(crate) fn registry(&self) -> &Arc<Registry> {
        self.data_reader.context().registry()
    }

    /// Whether another thread is in a callback of this service.
    pub fn is_in_use(&self) -> bool {
        self.on_new.is_called()
    }

    /// The context that the service belongs to.
    pub fn context(&self) -> &Arc<Context> {
        self.data_reader.context()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        // Remove the callback first. After `retire`, the service's registry slot may belong to another endpoint, so no
        // callback may use the data reader then.
        self.on_new.close();
        let memory = self.responses.get_mut().take_memory(self.data_reader.context());
        self.data_reader.retire(memory);
    }
}

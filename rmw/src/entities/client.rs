//! Clients. A client writes requests into its ring buffer, which the services read. It reads responses from a ring
//! buffer that each service keeps for it.

use std::sync::Arc;

use shoal_registry::{Gid, Kind, Qos, Registry, SlotId, SlotState, gid};
use shoal_shm::doorbell::DoorbellId;
use shoal_shm::sync::{AtomicBool, Ordering};

use crate::domain::callbacks::handle::CallbackHandle;
use crate::domain::callbacks::interface::{Callback, CallbackKind};
use crate::domain::callbacks::on_send::CallbackGuard;
use crate::domain::context::Context;
use crate::domain::matching::{Channel, requested_is_met, warn_of_mismatch};
use crate::entities::endpoint::{EndpointSpec, register, unread_per_peer};
use crate::entities::node::Node;
use crate::reading::response_reader::{Inbox, ResponseReader};
use crate::values::error::Result;
use crate::values::messages::{Outgoing, ServiceInfo, Sink, TypeInfo};
use crate::writing::data_writer::DataWriter;
use crate::writing::readers::WriterInfo;

/// Sends the requests of one service, and takes the responses to them.
pub struct Client {
    // This field is dropped first: no callback may read the registry slot after the data writer has released it.
    on_new: CallbackHandle,
    data_writer: DataWriter,
    inbox: Arc<Inbox>,
    gid: Gid,
    /// Whether the client has logged that a service of its name does not match.
    has_warned: AtomicBool,
    // Keeps the node in the graph as long as its client exists.
    _node: Arc<Node>,
}

impl Client {
    /// Creates a client and enters it into the graph.
    ///
    /// # Errors
    /// A name is over-long, or the registry is full.
    pub fn new(node: &Arc<Node>, service: &str, ty: TypeInfo, qos: Qos) -> Result<Arc<Self>> {
        let registered =
            register(node, EndpointSpec { kind: Kind::Client, name: service, ty: &ty, qos: &qos, flags: 0 })?;
        let context = node.context();
        context.registry().slots().publish(registered.slot);
        let gid = gid(context.registry().context_id(), Kind::Client, registered.endpoint);
        let info = WriterInfo {
            slot: registered.slot,
            channel: registered.channel,
            qos,
            readers: Kind::Service,
            relays: false,
        };
        let reader = ResponseReader::new(context, registered.slot, registered.channel, gid, unread_per_peer(&qos));
        let inbox = Arc::new(Inbox::new(context.clone(), reader));
        let on_new = CallbackHandle::new(context, registered.slot, CallbackKind::Messages);
        let data_writer = DataWriter::new(context, info, None);
        let client = Self { on_new, data_writer, inbox, gid, has_warned: AtomicBool::new(false), _node: node.clone() };
        client.warn_once_of_mismatch();
        Ok(Arc::new(client))
    }

    fn warn_once_of_mismatch(&self) {
        let (slot, channel) = (self.data_writer.slot(), self.data_writer.channel());
        if !self.has_warned.load(Ordering::Relaxed)
            && warn_of_mismatch(self.registry(), slot, Kind::Service, channel, self.qos())
        {
            self.has_warned.store(true, Ordering::Relaxed);
        }
    }

    /// Sends a request to the services that match. Returns its number, from 1.
    ///
    /// # Errors
    /// The request cannot be serialized, there is no shared memory for it, or a reliable KEEP_ALL service is still too
    /// far behind after a wait. Nothing was sent then.
    pub fn send(&self, message: &dyn Outgoing) -> Result<i64> {
        let _calls = CallbackGuard(self.data_writer.context());
        self.context().on_request(self.slot());
        let sequence = self.data_writer.send(message)?;
        self.inbox.losses.log_drops(self.registry(), self.context().loss_log());
        Ok(i64::try_from(sequence).unwrap_or(i64::MAX))
    }

    /// Takes the next response to a request of this client; `Ok(None)` when there is none.
    ///
    /// # Errors
    /// The error of `sink`, the function that receives the response. The response is consumed anyway. A response
    /// that `sink` cannot deserialize is no error: it counts as lost, and `sink` gets the next one.
    pub fn take(&self, sink: Sink<'_>) -> Result<Option<ServiceInfo>> {
        self.context().check()?;
        self.context().on_take(self.slot());
        let taken = self.inbox.reader.lock().take(self.context(), sink);
        self.inbox.losses.log(self.context().loss_log());
        taken
    }

    /// Works like [`take`](Self::take), but appends the response to `out` as it was sent: the encapsulation header,
    /// then the body.
    ///
    /// # Errors
    /// As [`take`](Self::take).
    pub fn take_serialized(&self, out: &mut Vec<u8>) -> Result<Option<ServiceInfo>> {
        self.take(&mut |response| {
            response.append_to(out);
            Ok(())
        })
    }

    /// Makes services that respond to this client wake the threads that sleep on `doorbell`, a futex word.
    pub(crate) fn listen(&self, doorbell: DoorbellId) {
        self.registry().own(self.data_writer.slot()).listen(doorbell);
    }

    /// Whether [`take`](Self::take) would find a response now.
    pub fn has_data(&self) -> bool {
        if !self.context().is_usable() {
            return false;
        }
        let has_data = self.inbox.reader.lock().has_data(self.context());
        self.inbox.losses.log(self.context().loss_log());
        has_data
    }

    /// Sets the callback for new responses, or clears it (`None`). The first call of the callback counts the responses
    /// that are already waiting and were not reported. This function returns once the previous callback is no longer
    /// running, unless it is called from that callback.
    ///
    /// # Errors
    /// The context was shut down (clearing still works) or belongs to a parent process; no thread can be started.
    pub fn on_new_response(&self, callback: Option<Callback>) -> Result<()> {
        self.on_new.set(callback, || self.inbox.clone())
    }

    /// Whether a request sent now will be answered: the graph has a service whose QoS profile is compatible with this
    /// client's, and the process of that service is alive. QoS profiles do not matter for responses.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn server_available(&self) -> Result<bool> {
        let context = self.data_writer.context();
        context.check()?;
        let registry = context.registry();
        let Channel { topic, match_key } = self.data_writer.channel();
        let mut available = false;
        registry.for_each_peer(Kind::Service, topic, match_key, |found| {
            let (owner, id) = (found.hot.owner().0, found.hot.ctx_id());
            available = available
                || (found.state == SlotState::Live
                    && requested_is_met(registry, self.qos(), found.slot, found.hot)
                    && registry.context_alive(owner, id));
        });
        if !available {
            self.warn_once_of_mismatch();
        }
        Ok(available)
    }

    pub(crate) fn slot(&self) -> SlotId {
        self.data_writer.slot()
    }

    pub(crate) fn registry(&self) -> &Arc<Registry> {
        self.data_writer.context().registry()
    }

    /// The client's GID, unique in the domain.
    pub fn gid(&self) -> Gid {
        self.gid
    }

    /// Whether another thread is in a callback of this client.
    pub fn is_in_use(&self) -> bool {
        self.on_new.is_called()
    }

    /// The context that the client belongs to.
    pub fn context(&self) -> &Arc<Context> {
        self.data_writer.context()
    }

    /// The client's QoS profile.
    pub fn qos(&self) -> &Qos {
        self.data_writer.qos()
    }
}

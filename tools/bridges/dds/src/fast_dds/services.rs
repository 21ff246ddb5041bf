//! Safe wrappers of the services and clients of `rmw_fastrtps_cpp` (the plugin), with serialized payloads.

use super::interposition::{sockets, type_support};
use super::listener::Listener;
use super::participant::DdsNode;
use super::plugin::{Handle, c_string};
use super::{qos, sys};
use crate::entity::{Guid, RequestId};
use crate::error::Result;
use crate::payload::Payload;
use crate::send_queue::Transmission;
use crate::writer::Responder;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::now;
use std::cell::RefCell;
use std::ptr::{from_mut, from_ref};
use std::sync::Arc;

pub(crate) struct DdsService {
    node: Arc<DdsNode>,
    handle: Handle<sys::rmw_service_t>,
    listener: Box<Listener>,
    last_response: RefCell<Transmission>,
}

impl DdsService {
    /// Threads of Fast DDS call `on_request`. It must not call into DDS.
    pub(crate) fn new(
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
        mut on_request: impl FnMut(RequestId, Payload) + Send + 'static,
    ) -> Result<Self> {
        let (plugin, rmw, name, qos) = (node.plugin, &node.plugin.0, c_string(&endpoint.name)?, qos::to_rmw(endpoint));
        let ty = type_support::service(&endpoint.type_name, endpoint.type_hash);
        // SAFETY: the node is valid, the type support is never freed, and the plugin copies the other arguments.
        let handle = plugin.created(unsafe { rmw.rmw_create_service(node.handle.get(), ty, name.as_ptr(), &qos) })?;
        let source = handle.clone();
        let listener = Listener::new(move || {
            let (mut request, mut taken, mut info) = (Payload::default(), false, sys::rmw_service_info_t::default());
            // SAFETY: the listener is stopped before the service is destroyed. Its requests are `Payload`s.
            let code =
                unsafe { rmw.rmw_take_request(source.get(), &mut info, from_mut(&mut request).cast(), &mut taken) };
            let has_request = plugin.check(code).is_ok() && taken;
            if has_request {
                let id = info.request_id;
                on_request(RequestId { client: Guid(id.writer_guid), sequence: id.sequence_number }, request);
            }
            has_request
        });
        let service = Self { node: node.clone(), handle, listener, last_response: RefCell::default() };
        // SAFETY: the service is valid, and is destroyed before the listener is dropped.
        plugin.check(service.listener.start(|callback, argument| unsafe {
            rmw.rmw_service_set_on_new_request_callback(service.handle.get(), callback, argument)
        }))?;
        Ok(service)
    }
}

impl Responder for DdsService {
    fn respond(&self, request: RequestId, response: &mut Payload) -> Result<()> {
        let plugin = self.node.plugin;
        let mut id = sys::rmw_request_id_t { writer_guid: request.client.0, sequence_number: request.sequence };
        // SAFETY: the service is valid, and its responses are `Payload`s.
        let send = || unsafe { plugin.0.rmw_send_response(self.handle.get(), &mut id, from_mut(response).cast()) };
        let (code, transmission) = sockets::with_transmission(Transmission::default(), send);
        self.last_response.replace(transmission);
        plugin.check(code)
    }

    fn is_sending(&self) -> bool {
        sockets::with_queues(|queues| queues.is_queued(&self.last_response.borrow(), now()))
    }
}

impl Drop for DdsService {
    fn drop(&mut self) {
        self.listener.stop();
        let plugin = self.node.plugin;
        // SAFETY: the service is valid, belongs to this node, and no take is in progress.
        plugin.destroyed(unsafe { plugin.0.rmw_destroy_service(self.node.handle.get(), self.handle.get()) });
    }
}

pub(crate) struct DdsClient {
    node: Arc<DdsNode>,
    handle: Handle<sys::rmw_client_t>,
    listener: Box<Listener>,
}

impl DdsClient {
    /// Threads of Fast DDS call `on_response` with the number of the request. It must not call into DDS.
    pub(crate) fn new(
        node: &Arc<DdsNode>,
        endpoint: &Endpoint,
        mut on_response: impl FnMut(i64, Payload) + Send + 'static,
    ) -> Result<Self> {
        let (plugin, rmw, name, qos) = (node.plugin, &node.plugin.0, c_string(&endpoint.name)?, qos::to_rmw(endpoint));
        let ty = type_support::service(&endpoint.type_name, endpoint.type_hash);
        // SAFETY: the node is valid, the type support is never freed, and the plugin copies the other arguments.
        let handle = plugin.created(unsafe { rmw.rmw_create_client(node.handle.get(), ty, name.as_ptr(), &qos) })?;
        let source = handle.clone();
        let listener = Listener::new(move || {
            let (mut response, mut taken, mut info) = (Payload::default(), false, sys::rmw_service_info_t::default());
            // SAFETY: the listener is stopped before the client is destroyed. Its responses are `Payload`s.
            let code =
                unsafe { rmw.rmw_take_response(source.get(), &mut info, from_mut(&mut response).cast(), &mut taken) };
            let has_response = plugin.check(code).is_ok() && taken;
            if has_response {
                on_response(info.request_id.sequence_number, response);
            }
            has_response
        });
        let client = Self { node: node.clone(), handle, listener };
        // SAFETY: the client is valid, and is destroyed before the listener is dropped.
        plugin.check(client.listener.start(|callback, argument| unsafe {
            rmw.rmw_client_set_on_new_response_callback(client.handle.get(), callback, argument)
        }))?;
        Ok(client)
    }

    /// Returns the number of the request.
    pub(crate) fn send_request(&self, request: &Payload) -> Result<i64> {
        let (plugin, mut sequence) = (self.node.plugin, 0);
        // SAFETY: the client is valid, and its requests are `Payload`s.
        let code = unsafe { plugin.0.rmw_send_request(self.handle.get(), from_ref(request).cast(), &mut sequence) };
        plugin.check(code).map(|()| sequence)
    }
}

impl Drop for DdsClient {
    fn drop(&mut self) {
        self.listener.stop();
        let plugin = self.node.plugin;
        // SAFETY: the client is valid, belongs to this node, and no take is in progress.
        plugin.destroyed(unsafe { plugin.0.rmw_destroy_client(self.node.handle.get(), self.handle.get()) });
    }
}

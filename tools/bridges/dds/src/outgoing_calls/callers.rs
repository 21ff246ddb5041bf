//! The mirrors of local clients. Fast DDS and Cyclone DDS identify calls in different ways, so a mirror is created for
//! the vendor of its service.

use super::Caller;
use crate::entity::WRITER_DISCOVERY;
use crate::error::Result;
use crate::events::{Event, Inbox};
use crate::fast_dds::{DdsClient, DdsNode, DdsReader, DdsWriter};
use crate::payload::Payload;
use crate::writer::Writer;
use shoal_bridge_core::endpoint::Endpoint;
use shoal_bridge_core::time::{Time, now};
use shoal_rmw::Gid;
use std::sync::Arc;

/// `client` has the name on DDS.
pub(crate) fn new_caller(
    gid: Gid,
    node: &Arc<DdsNode>,
    client: &Endpoint,
    is_for_cyclone: bool,
    inbox: Inbox,
) -> Result<Box<dyn Caller>> {
    if is_for_cyclone {
        return Ok(Box::new(CycloneCaller::new(gid, node, client, inbox)?));
    }
    let on_response = move |sequence, response| inbox.send(Event::DdsResponse(gid, sequence, response));
    Ok(Box::new(DdsClient::new(node, client, on_response)?))
}

impl Caller for DdsClient {
    fn ready_at(&self) -> Time {
        Time::default()
    }

    fn send(&mut self, request: Payload) -> Result<i64> {
        self.send_request(&request)
    }
}

/// A plain writer and reader. The bridge writes the header of `rmw_cyclonedds_cpp` itself.
struct CycloneCaller {
    requests: DdsWriter,
    _replies: DdsReader,
    created: Time,
    client_id: [u8; 8],
    sequence: i64,
}

impl CycloneCaller {
    fn new(gid: Gid, node: &Arc<DdsNode>, client: &Endpoint, inbox: Inbox) -> Result<Self> {
        let half = |prefix: &str, suffix: &str, type_suffix: &str| Endpoint {
            name: format!("{prefix}{}{suffix}", client.name),
            type_name: format!("{}_{type_suffix}", client.type_name),
            ..client.clone()
        };
        // The ID includes the time, so that this mirror ignores replies to an earlier mirror of the same client.
        let client_id = xxhash_rust::xxh3::xxh3_64_with_seed(&gid.0, now().0).to_le_bytes();
        let _replies = DdsReader::new(node, &half("rr", "Reply", "Response"), move |_, mut reply| {
            let Some(header) = reply.remove_cyclone_header().filter(|header| header.starts_with(&client_id)) else {
                return;
            };
            let sequence = std::array::from_fn(|index| header[client_id.len() + index]);
            inbox.send(Event::DdsResponse(gid, i64::from_le_bytes(sequence), reply));
        })?;
        let requests = DdsWriter::new(node, &half("rq", "Request", "Request"))?;
        Ok(Self { requests, _replies, created: now(), client_id, sequence: 0 })
    }
}

impl Caller for CycloneCaller {
    fn ready_at(&self) -> Time {
        self.created + WRITER_DISCOVERY
    }

    fn send(&mut self, mut request: Payload) -> Result<i64> {
        self.sequence += 1;
        let parts = [self.client_id, self.sequence.to_le_bytes()];
        request.insert_cyclone_header(std::array::from_fn(|index| parts.as_flattened()[index]));
        self.requests.write(&request, 0, &[])?;
        Ok(self.sequence)
    }
}

//! Serialized messages, as the bridge passes them between DDS and the domain.

use shoal_bridge_core::endpoint::{HEADER, Serialized};
use shoal_rmw::tools::Relayed;

/// `rmw_cyclonedds_cpp` puts a client ID and a sequence number before the body of each request and response.
pub(crate) type CycloneHeader = [u8; 16];

/// A serialized message, including its encapsulation header.
#[derive(Default)]
pub(crate) struct Payload(pub(crate) Vec<u8>);

impl Payload {
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn assign(&mut self, bytes: &[u8]) {
        bytes.clone_into(&mut self.0);
    }

    pub(crate) fn body(&self) -> &[u8] {
        self.0.get(HEADER..).unwrap_or_default()
    }

    pub(crate) fn is_little_endian(&self) -> bool {
        self.0.get(1).is_some_and(|kind| kind & 1 == 1)
    }

    /// `None`: the payload is too short to have such a header.
    pub(crate) fn remove_cyclone_header(&mut self) -> Option<CycloneHeader> {
        let header: CycloneHeader = *self.body().first_chunk()?;
        self.0.drain(HEADER..HEADER + header.len());
        Some(header)
    }

    /// The header's size is a multiple of 8, so the fields of the body stay aligned.
    pub(crate) fn insert_cyclone_header(&mut self, header: CycloneHeader) {
        let at = HEADER.min(self.0.len());
        self.0.splice(at..at, header);
    }

    /// The message in the form that the domain's endpoints send.
    pub(crate) fn outgoing(&self, relayed: Option<Relayed>) -> Serialized<'_> {
        Serialized::new(&self.0, relayed)
    }
}

//! The description of an endpoint, and of a serialized message, on either side of a bridge.

use shoal_rmw::tools::Relayed;
use shoal_rmw::{Encapsulation, Kind, Outgoing, Qos, Result, TypeHash, TypeInfo};
use std::time::Duration;

/// The size of the encapsulation header, with which every serialized message begins.
pub const HEADER: usize = size_of::<Encapsulation>();

/// A publisher, subscription, service or client.
#[derive(Clone, Debug, PartialEq)]
pub struct Endpoint {
    /// Which of the four it is.
    pub kind: Kind,
    /// The name of the topic or service, such as `/chatter`.
    pub name: String,
    /// Such as `std_msgs/msg/String`.
    pub type_name: String,
    /// The hash of the type.
    pub type_hash: TypeHash,
    /// The QoS profile.
    pub qos: Qos,
}

impl Endpoint {
    /// The endpoint's type, in the form that `shoal_rmw` takes.
    pub fn type_info(&self) -> TypeInfo {
        TypeInfo { name: self.type_name.clone(), hash: self.type_hash, fixed_size: None, loanable_size: None }
    }
}

/// A serialized message, in the form that the domain's endpoints send.
pub struct Serialized<'a> {
    /// The encapsulation header, and then the body.
    pub bytes: &'a [u8],
    /// The origin of a topic's message. `None` for a request or response.
    pub relayed: Option<Relayed>,
    /// How long the message has waited in the bridge.
    pub age: Duration,
}

impl<'a> Serialized<'a> {
    /// A message that has not waited.
    pub fn new(bytes: &'a [u8], relayed: Option<Relayed>) -> Self {
        Self { bytes, relayed, age: Duration::ZERO }
    }

    fn body(&self) -> &[u8] {
        self.bytes.get(HEADER..).unwrap_or_default()
    }
}

impl Outgoing for Serialized<'_> {
    fn size(&self) -> Result<usize> {
        Ok(self.body().len())
    }

    fn encapsulation(&self) -> Encapsulation {
        self.bytes.first_chunk().copied().unwrap_or_default()
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        out.copy_from_slice(self.body());
        Ok(out.len())
    }

    fn relayed(&self) -> Option<Relayed> {
        self.relayed
    }

    fn age(&self) -> Duration {
        self.age
    }
}

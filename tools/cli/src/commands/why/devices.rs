//! Whether buffers on devices, such as images on a GPU, travel as descriptors or as copies, and why.

use crate::diagnosis::cause::topic::Topic;
use crate::diagnosis::observe::Endpoint;
use crate::format::plain;
use serde_json::{json, Value};
use shoal_message::devices::{decode, PublisherNote, SubscriptionNote};
use shoal_registry::Kind;
use shoal_rmw::read_endpoint_note;

/// What has happened to the last message with such buffers at one endpoint.
pub struct DeviceBuffers {
    is_publisher: bool,
    /// Why the buffers were copied, if they were.
    copy: Option<String>,
    /// Why a subscription has last lost such a message.
    loss: Option<String>,
}

impl DeviceBuffers {
    /// `None` if the endpoint has not met a buffer on a device.
    pub fn of(topic: &Topic<'_>, end: Endpoint<'_>) -> Option<DeviceBuffers> {
        match end.detail.kind {
            Kind::Publisher => Some(DeviceBuffers { is_publisher: true, copy: publisher_note(end)?.copy, loss: None }),
            Kind::Subscription => {
                let has_lost = |_: &String| end.lost() > Some(0);
                let loss = note(end).and_then(|note| decode::<SubscriptionNote>(&note)?.loss).filter(has_lost);
                let readers = topic.senders.iter().copied().filter_map(publisher_note).flat_map(|note| note.readers);
                // Among several publishers, prefer one that sends copies.
                let copy = readers.filter(|(reader, _)| *reader == end.detail.gid).map(|(_, copy)| copy).max();
                (copy.is_some() || loss.is_some()).then(|| DeviceBuffers {
                    is_publisher: false,
                    copy: copy.flatten(),
                    loss,
                })
            }
            _ => None,
        }
    }

    pub fn sentences(&self) -> Vec<String> {
        let route = match (&self.copy, self.is_publisher) {
            (None, true) => "Its buffers stay on their device.".to_owned(),
            (None, false) => "It gets descriptors of buffers that stay on their device.".to_owned(),
            (Some(reason), true) => format!("It copies its buffers from their device once, because {reason}."),
            (Some(reason), false) => {
                format!("It gets copies of buffers on a device, because {reason}: see docs/guides/gpu-buffers.md.")
            }
        };
        let loss = self.loss.iter().map(|reason| format!("It has lost a message with such a buffer: {reason}."));
        std::iter::once(route).chain(loss).map(|sentence| plain(&sentence).to_string()).collect()
    }

    /// The value of the key `device_buffers`.
    pub fn json(&self) -> Value {
        let route = if self.copy.is_some() { "copies" } else { "descriptors" };
        json!({"route": route, "reason": self.copy, "last_loss": self.loss})
    }
}

fn note(end: Endpoint<'_>) -> Option<Vec<u8>> {
    read_endpoint_note(end.domain.observer().dir(), end.detail.gid)
}

fn publisher_note(publisher: Endpoint<'_>) -> Option<PublisherNote> {
    decode(&note(publisher)?)
}

//! Explains whether device buffers, such as images on a GPU, are passed by descriptor or copied, and why. Each endpoint
//! records that in a note.

use crate::diagnosis::cause::topic::Topic;
use crate::diagnosis::observe::Endpoint;
use crate::format::plain;
use serde_json::{Value, json};
use shoal_message::devices::{PublisherNote, decode};
use shoal_registry::Kind;

/// What has happened to the last message with such buffers at one endpoint.
pub struct DeviceBuffers {
    is_publisher: bool,
    /// Why the buffers were copied, if they were.
    copy: Option<String>,
    /// The reason for the subscription's most recent loss of such a message.
    loss: Option<String>,
}

impl DeviceBuffers {
    /// `None` if the endpoint has never sent or received a device buffer.
    pub fn of(topic: &Topic<'_>, endpoint: Endpoint<'_>) -> Option<DeviceBuffers> {
        match endpoint.detail.kind {
            Kind::Publisher => {
                Some(DeviceBuffers { is_publisher: true, copy: publisher_note(endpoint)?.copy, loss: None })
            }
            Kind::Subscription => {
                let loss = endpoint.device_loss();
                let readers = topic.senders.iter().copied().filter_map(publisher_note).flat_map(|note| note.readers);
                // `Some` sorts after `None`, so `max` prefers a publisher that sends copies.
                let copy = readers.filter(|(reader, _)| *reader == endpoint.detail.gid).map(|(_, copy)| copy).max();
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
                format!("It gets copies of buffers on a device, because {reason}: see docs/guides/zero-copy.md.")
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

fn publisher_note(publisher: Endpoint<'_>) -> Option<PublisherNote> {
    decode(&publisher.device_note()?)
}

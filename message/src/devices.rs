//! The formats in which processes describe buffers on devices, such as images on a GPU.
//!
//! A *back end* is ROS's plugin for one kind of device. It makes a *descriptor* of a buffer, from which another process
//! can *import* (map) the buffer. A subscription that cannot import gets a *copy* of the bytes instead. Everything is
//! encoded with `postcard`.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use shoal_registry::Gid;

/// The name and the metadata of each back end that an endpoint uses.
pub type Backends = Vec<(String, String)>;

/// The note of a subscription that accepts buffers on devices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubscriptionNote {
    /// The back ends that the subscription accepts.
    pub backends: Backends,
    /// Where the subscription runs.
    pub surroundings: Surroundings,
    /// Why the subscription requests copies although it has back ends, if it does.
    pub refusal: Option<String>,
    /// The result of the last import from each publisher.
    pub imports: Vec<(Gid, Result<(), String>)>,
    /// The reason for the most recent loss of a message that had descriptors and no copy.
    pub loss: Option<String>,
}

impl SubscriptionNote {
    /// The result of the last import from a publisher. `None` before the first import.
    pub fn import_from(&self, publisher: Gid) -> Option<&Result<(), String>> {
        self.imports.iter().find(|(known, _)| *known == publisher).map(|(_, result)| result)
    }
}

/// What decides whether a process can reach the buffers of another one. A back end passes file descriptors through Unix
/// sockets, and names a buffer by its process and the number of its device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Surroundings {
    /// The effective user.
    pub user: u32,
    /// The inodes of the IPC, mount, network, PID and user namespaces. `None` if they are not known.
    pub namespaces: Option<Vec<u64>>,
    /// The values of `CUDA_VISIBLE_DEVICES` and `CUDA_DEVICE_ORDER`, which number the devices.
    pub device_numbering: [Option<Vec<u8>>; 2],
}

impl Surroundings {
    /// Whether both are known to be the same.
    pub fn are_shared_with(&self, other: &Surroundings) -> bool {
        self.namespaces.is_some() && self == other
    }
}

/// The note in which a publisher reports to `shoal why` how it has sent its last message with buffers on devices.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublisherNote {
    /// For each subscription: why it got a copy, or `None` if it got descriptors.
    pub readers: Vec<(Gid, Option<String>)>,
    /// Why the publisher has copied the buffers to the CPU, if it has.
    pub copy: Option<String>,
}

/// Describes the buffers that the message of a sample has on devices.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The publisher's process.
    pub process: Process,
    /// The publisher's back ends.
    pub backends: Backends,
    /// The publisher may release the buffers once it has sent this many newer samples.
    pub kept_for: u64,
    /// For each subscription that gets descriptors, one descriptor for each buffer.
    pub readers: Vec<(Gid, Vec<Descriptor>)>,
}

/// A process, for other processes in the same PID namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    /// The inode of the PID namespace.
    pub namespace: Option<u64>,
    /// The PID there.
    pub pid: u32,
}

/// What a back end needs to find one buffer.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Descriptor {
    /// The buffer's position among all buffers of the message.
    pub position: usize,
    /// The buffer's size in bytes.
    pub size: usize,
    /// The name of the back end.
    pub backend: String,
    /// The CDR body of the back end's own descriptor message.
    pub body: Vec<u8>,
}

impl Manifest {
    /// Makes the attachment of a sample. `rest` is the CDR body of the message with empty buffers. It comes first,
    /// because tools read a header's stamp there. The manifest and the length of `rest` follow.
    pub fn attach_to(&self, mut rest: Vec<u8>) -> Vec<u8> {
        let len = rest.len() as u64;
        rest.extend(encode(self));
        rest.extend(len.to_le_bytes());
        rest
    }

    /// Splits an attachment into its manifest and the rest of the message. `None`: the attachment is damaged.
    pub fn split(attachment: &[u8]) -> Option<(Manifest, &[u8])> {
        let (both, len) = attachment.split_last_chunk()?;
        let (rest, manifest) = both.split_at_checked(u64::from_le_bytes(*len).try_into().ok()?)?;
        Some((decode(manifest)?, rest))
    }
}

/// Encodes a value of this module.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).unwrap_or_default()
}

/// Decodes a value of this module. `None`: the bytes are damaged.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_attachment_has_this_format_and_a_cut_one_is_refused() {
        let descriptor = Descriptor { position: 1, size: 2, backend: "b".into(), body: vec![3] };
        let manifest = Manifest {
            process: Process { namespace: Some(4), pid: 5 },
            backends: vec![("b".into(), "m".into())],
            kept_for: 6,
            readers: vec![(Gid([b'g'; 16]), vec![descriptor])],
        };
        let bytes = manifest.attach_to(b"rest".to_vec());
        let expected =
            b"rest\x01\x04\x05\x01\x01b\x01m\x06\x01gggggggggggggggg\x01\x01\x02\x01b\x01\x03\x04\0\0\0\0\0\0\0";
        assert_eq!(bytes, expected);
        assert_eq!(Manifest::split(&bytes), Some((manifest, &b"rest"[..])));
        assert!((0..bytes.len()).all(|len| Manifest::split(&bytes[..len]).is_none()));
    }
}

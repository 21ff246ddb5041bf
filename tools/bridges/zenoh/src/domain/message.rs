//! A message that came from the network, on its way into the domain.

use shoal_bridge_core::endpoint::HEADER;
use shoal_rmw::tools::Relayed;
use shoal_rmw::{Encapsulation, Error, Outgoing, Result};
use std::io::{Read, Seek, SeekFrom};
use std::time::Duration;
use zenoh::bytes::ZBytes;

/// A serialized message with its header. It is copied once, into shared memory.
pub(crate) struct Arrived<'a> {
    payload: &'a ZBytes,
    /// The offset of the message in the payload.
    at: usize,
    length: usize,
    header: Encapsulation,
    relayed: Option<Relayed>,
    age: Duration,
}

impl<'a> Arrived<'a> {
    /// Wraps a whole payload. `None`: the payload is shorter than an encapsulation header.
    pub(crate) fn new(payload: &'a ZBytes, relayed: Option<Relayed>) -> Option<Self> {
        Self::part(payload, 0, payload.len(), relayed)
    }

    /// As [`new`](Self::new), for one of several messages in a payload.
    pub(crate) fn part(payload: &'a ZBytes, at: usize, length: usize, relayed: Option<Relayed>) -> Option<Self> {
        let mut header = [0; HEADER];
        let fits = length >= HEADER && at.checked_add(length)? <= payload.len();
        let age = Duration::ZERO;
        (fits && read(payload, at, &mut header).is_ok()).then_some(Self { payload, at, length, header, relayed, age })
    }

    /// Makes the message count as this one of its publisher, sent so long ago.
    pub(crate) fn with_origin(self, relayed: Relayed, age: Duration) -> Self {
        Self { relayed: Some(relayed), age, ..self }
    }
}

fn read(payload: &ZBytes, at: usize, out: &mut [u8]) -> std::io::Result<()> {
    let mut reader = payload.reader();
    reader.seek(SeekFrom::Start(at as u64))?;
    reader.read_exact(out)
}

impl Outgoing for Arrived<'_> {
    fn size(&self) -> Result<usize> {
        Ok(self.length - HEADER)
    }

    fn encapsulation(&self) -> Encapsulation {
        self.header
    }

    fn write(&self, out: &mut [u8]) -> Result<usize> {
        let read = read(self.payload, self.at + HEADER, out);
        read.map_err(|reason| Error::Other(reason.to_string())).map(|()| out.len())
    }

    fn relayed(&self) -> Option<Relayed> {
        self.relayed
    }

    fn age(&self) -> Duration {
        self.age
    }
}

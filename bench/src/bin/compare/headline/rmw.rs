//! The headline rows on an RMW.

use shoal_bench::rmw_api::{ByteArray, Profile, Publisher, Session, Subscription};

use super::harness::{DEPTH, Receiver, Result, Sender, Traffic, Transport, read_stamp, write_stamp};

pub struct RmwTransport {
    pub session: Session,
    pub traffic: Traffic,
    /// Whether copied messages have a type of fixed size too, as loaned messages must.
    pub fixed: bool,
}

struct Endpoint<T> {
    entity: T,
    array: ByteArray,
    traffic: Traffic,
}

impl RmwTransport {
    fn has_fixed_size(&self) -> bool {
        self.fixed || self.traffic.loaned
    }

    fn array(&self) -> Result<ByteArray> {
        let size = self.traffic.size;
        if size < size_of::<u64>() {
            return Err("a message has no room for its stamp".into());
        }
        let mut array = if self.has_fixed_size() { ByteArray::fixed(size)? } else { ByteArray::unbounded(size)? };
        array.bytes().fill(1);
        Ok(array)
    }
}

impl Transport for RmwTransport {
    fn sender(&self, topic: &str) -> Result<impl Sender> {
        let array = self.array()?;
        let entity = Publisher::new(&self.session, &format!("/{topic}"), array.message_type(), Profile::last(DEPTH))?;
        Ok(Endpoint { entity, array, traffic: self.traffic })
    }

    fn receiver(&self, topic: &str) -> Result<impl Receiver> {
        let array = if self.has_fixed_size() { self.array()? } else { ByteArray::empty()? };
        let entity =
            Subscription::new(&self.session, &format!("/{topic}"), array.message_type(), Profile::last(DEPTH))?;
        Ok(Endpoint { entity, array, traffic: self.traffic })
    }
}

impl Sender for Endpoint<Publisher<'_>> {
    fn is_matched(&self) -> Result<bool> {
        Ok(self.entity.matched()? == self.traffic.subscribers)
    }

    #[inline]
    fn send(&mut self, stamp: u64) -> Result<()> {
        if self.traffic.loaned {
            // SAFETY: the loaned message has room for a stamp, and this process may write it.
            return Ok(self.entity.publish_loan(|at| unsafe { at.cast::<u64>().write_unaligned(stamp) })?);
        }
        write_stamp(self.array.bytes(), stamp);
        Ok(self.entity.publish(self.array.message())?)
    }
}

impl Receiver for Endpoint<Subscription<'_>> {
    fn is_matched(&self) -> Result<bool> {
        Ok(self.entity.matched()? == 1)
    }

    #[inline]
    fn receive(&mut self) -> Result<u64> {
        self.array.renew()?;
        loop {
            self.entity.wait()?;
            if self.traffic.loaned {
                // SAFETY: the loaned message begins with a stamp.
                if let Some(stamp) = self.entity.take_loan(|at| unsafe { at.cast::<u64>().read_unaligned() })? {
                    return Ok(stamp);
                }
            } else if self.entity.take(self.array.message())? {
                return read_stamp(self.array.bytes());
            }
        }
    }
}

//! Work queues: a data writer whose samples are items. One consumer claims each item, and the data writer keeps the
//! item until it is acknowledged.

use std::time::Duration;

use shoal_registry::Durability;

use super::mode::Mode;
use super::DataWriter;
use crate::domain::extensions::work_queue;
use crate::values::error::{Error, Result};

impl DataWriter {
    pub(crate) fn is_acknowledged(&self, item: u64) -> bool {
        self.state.lock().mode.queue().is_some_and(|queue| queue.is_done(item))
    }

    /// Makes this data writer send the items of a work queue. It must not have sent anything yet.
    pub(crate) fn begin_queue(&self, window: usize, lease: Duration) -> Result<()> {
        let qos = &self.info.qos;
        if !self.info.is_lossless() || qos.durability != Durability::Volatile || qos.lifespan != i64::MAX {
            let lifespan = match qos.lifespan {
                i64::MAX => "without a lifespan".into(),
                ns => format!("with a lifespan of {:?}", Duration::from_nanos(ns.unsigned_abs())),
            };
            return Err(Error::InvalidArgument(format!(
                "a queue needs a publisher that is reliable, KEEP_ALL and VOLATILE, without a lifespan; this one is {:?}, \
                 {:?} and {:?}, {}",
                qos.reliability, qos.history, qos.durability, lifespan
            )));
        }
        self.context.check()?;
        let state = &mut *self.state.lock();
        let head = state.writer.head();
        let twice = !matches!(state.mode, Mode::Plain);
        if head > 0 || twice {
            let what =
                if twice { "carries a queue or a stream already".into() } else { format!("has sent {head} samples") };
            return Err(Error::InvalidArgument(format!("this publisher {what}; create another one for the queue")));
        }
        let registry = self.context.registry();
        let (_, endpoint) = self.hot().owner();
        self.context.note_awaited_endpoint();
        state.set_mode(Mode::Queue(work_queue::create(
            registry.dir(),
            registry.context_id(),
            endpoint,
            window,
            lease,
        )?));
        Ok(())
    }
}

//! The baseline of the headline rows: one buffer in shared memory, and a futex for each subscriber.

use std::fs::File;
use std::ptr::{NonNull, copy_nonoverlapping, null};
use std::sync::atomic::{AtomicU32, Ordering};

use super::harness::{Receiver, Result, Sender, Task, Traffic, Transport, read_stamp, write_stamp};
use crate::role::baseline::{aligned, buffer, map_file, send};
use crate::role::one_way::{CACHE_LINE, WORDS_SIZE};

pub struct FutexTransport<'t>(pub &'t Task);

struct Endpoint {
    shared: NonNull<u8>,
    /// The private copy of the message. Of a loaned message, only the stamp is copied.
    message: &'static mut [u8],
    traffic: Traffic,
    subscriber: usize,
    sequence: u32,
}

impl FutexTransport<'_> {
    fn open(&self, topic: &str) -> Result<Endpoint> {
        let Task { traffic, subscriber, ref folder, .. } = *self.0;
        let size = if traffic.loaned { size_of::<u64>() } else { traffic.size };
        let file = File::options().read(true).write(true).create(true).truncate(false).open(folder.join(topic))?;
        file.set_len((WORDS_SIZE + size) as u64)?;
        let shared = map_file(&file, WORDS_SIZE + size)?;
        let message = aligned(buffer(size).leak(), size);
        Ok(Endpoint { shared, message, traffic, subscriber: subscriber.unwrap_or(0), sequence: 0 })
    }
}

impl Transport for FutexTransport<'_> {
    fn sender(&self, topic: &str) -> Result<impl Sender> {
        self.open(topic)
    }

    fn receiver(&self, topic: &str) -> Result<impl Receiver> {
        self.open(topic)
    }
}

impl Endpoint {
    fn word(&self, subscriber: usize) -> &'static AtomicU32 {
        // SAFETY: the word is aligned and inside the mapping, which is never removed. All accesses are atomic.
        unsafe { self.shared.add(subscriber * CACHE_LINE % WORDS_SIZE).cast().as_ref() }
    }
}

impl Sender for Endpoint {
    fn is_matched(&self) -> Result<bool> {
        Ok(true)
    }

    #[inline]
    fn send(&mut self, stamp: u64) -> Result<()> {
        write_stamp(self.message, stamp);
        // SAFETY: the mapping has room for the message after the words.
        unsafe { copy_nonoverlapping(self.message.as_ptr(), self.shared.add(WORDS_SIZE).as_ptr(), self.message.len()) };
        self.sequence += 1;
        for subscriber in 0..self.traffic.subscribers {
            if self.traffic.rate.is_some() {
                send(self.word(subscriber), self.sequence);
            } else {
                self.word(subscriber).store(self.sequence, Ordering::Release);
            }
        }
        Ok(())
    }
}

impl Receiver for Endpoint {
    fn is_matched(&self) -> Result<bool> {
        Ok(true)
    }

    #[inline]
    fn receive(&mut self) -> Result<u64> {
        let word = self.word(self.subscriber);
        while word.load(Ordering::Acquire) == self.sequence {
            if self.traffic.rate.is_some() {
                let forever = null::<libc::timespec>();
                // SAFETY: the word lives through the call.
                unsafe { libc::syscall(libc::SYS_futex, word.as_ptr(), libc::FUTEX_WAIT, self.sequence, forever) };
            }
        }
        self.sequence = word.load(Ordering::Acquire);
        // SAFETY: the mapping has room for the message after the words. A subscriber that is a whole period late may
        // copy parts of two messages, which are only bytes.
        unsafe {
            copy_nonoverlapping(self.shared.add(WORDS_SIZE).as_ptr(), self.message.as_mut_ptr(), self.message.len())
        };
        read_stamp(self.message)
    }
}

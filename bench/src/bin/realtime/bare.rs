//! The round trips of a cycle on bare futexes: what the kernel and the machine cost without a middleware.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::Result;
use shoal_shm::futex::{self, Deadline, WaitEnd};

use crate::link::ANSWER_TIMEOUT;

/// A channel between two threads: futex words with the numbers of the last request and the last answer.
#[repr(C, align(64))]
pub struct Channel {
    request: AtomicU32,
    answer: AtomicU32,
}

/// The channels in shared memory from the controller (the thread of the control loop) to the two threads that answer
/// it. Each cycle makes two round trips to the plant and one to the worker.
#[repr(C)]
pub struct Channels {
    pub plant: Channel,
    pub worker: Channel,
}

impl Channels {
    /// Maps the channels for the lifetime of the process.
    pub fn open() -> Result<&'static Channels> {
        let file = File::options().read(true).write(true).create(true).truncate(false).open("/dev/shm/lines")?;
        let (len, access) = (size_of::<Channels>(), libc::PROT_READ | libc::PROT_WRITE);
        file.set_len(len as u64)?;
        // SAFETY: a new mapping that is never removed, of a file with that length. It holds only atomics.
        unsafe {
            match libc::mmap(std::ptr::null_mut(), len, access, libc::MAP_SHARED, file.as_raw_fd(), 0) {
                libc::MAP_FAILED => Err(std::io::Error::last_os_error().into()),
                channels => Ok(&*channels.cast()),
            }
        }
    }

    /// Runs one cycle. Returns false if an answer did not arrive in time.
    pub fn cycle(&self) -> bool {
        self.plant.round_trip() & self.plant.round_trip() & self.worker.round_trip()
    }
}

impl Channel {
    fn round_trip(&self) -> bool {
        let request = self.request.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        futex::wake_all(&self.request);
        let end = Deadline::after(ANSWER_TIMEOUT);
        loop {
            let answer = self.answer.load(Ordering::Relaxed);
            if answer == request || futex::wait(&self.answer, answer, Some(end)) == WaitEnd::TimedOut {
                return answer == request;
            }
        }
    }

    /// Waits once, and answers the request if one has arrived.
    pub fn answer(&self) {
        let answered = self.answer.load(Ordering::Relaxed);
        if self.request.load(Ordering::Relaxed) == answered {
            futex::wait(&self.request, answered, Some(Deadline::after(ANSWER_TIMEOUT)));
        }
        let request = self.request.load(Ordering::Relaxed);
        if request != answered {
            self.answer.store(request, Ordering::Relaxed);
            futex::wake_all(&self.answer);
        }
    }
}

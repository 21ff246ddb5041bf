//! The round trips of a cycle on bare futexes: what the kernel and the machine cost without a middleware.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::Result;
use shoal_shm::futex::{self, Deadline, WaitEnd};

use crate::link::PATIENCE;

/// A channel between two threads: futex words with the numbers of the last request and the last answer.
#[repr(C, align(64))]
pub struct Line {
    question: AtomicU32,
    answer: AtomicU32,
}

/// The channels in shared memory from the controller (the thread of the control loop) to the two threads that answer
/// it. Each cycle makes two round trips to the plant and one to the worker.
#[repr(C)]
pub struct Lines {
    pub plant: Line,
    pub worker: Line,
}

impl Lines {
    /// Maps the channels for the lifetime of the process.
    pub fn open() -> Result<&'static Lines> {
        let file = File::options().read(true).write(true).create(true).truncate(false).open("/dev/shm/lines")?;
        let (len, access) = (size_of::<Lines>(), libc::PROT_READ | libc::PROT_WRITE);
        file.set_len(len as u64)?;
        // SAFETY: a new mapping that is never removed, of a file with that length. It holds only atomics.
        unsafe {
            match libc::mmap(std::ptr::null_mut(), len, access, libc::MAP_SHARED, file.as_raw_fd(), 0) {
                libc::MAP_FAILED => Err(std::io::Error::last_os_error().into()),
                lines => Ok(&*lines.cast()),
            }
        }
    }

    /// Runs one cycle. Returns false if an answer did not arrive in time.
    pub fn cycle(&self) -> bool {
        self.plant.ask() & self.plant.ask() & self.worker.ask()
    }
}

impl Line {
    fn ask(&self) -> bool {
        let question = self.question.fetch_add(1, Ordering::Relaxed).wrapping_add(1);
        futex::wake_all(&self.question);
        let end = Deadline::after(PATIENCE);
        loop {
            let answer = self.answer.load(Ordering::Relaxed);
            if answer == question || futex::wait(&self.answer, answer, Some(end)) == WaitEnd::TimedOut {
                return answer == question;
            }
        }
    }

    /// Waits once, and answers the request if one has arrived.
    pub fn answer(&self) {
        let answered = self.answer.load(Ordering::Relaxed);
        if self.question.load(Ordering::Relaxed) == answered {
            futex::wait(&self.question, answered, Some(Deadline::after(PATIENCE)));
        }
        let question = self.question.load(Ordering::Relaxed);
        if question != answered {
            self.answer.store(question, Ordering::Relaxed);
            futex::wake_all(&self.answer);
        }
    }
}

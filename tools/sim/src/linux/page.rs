//! The files in memory that the supervisor offers to the processes: the shared page, and the preloaded library.

use crate::protocol::Page;
use nix::sys::memfd::{memfd_create, MFdFlags};
use nix::sys::mman::{mmap, MapFlags, ProtFlags};
use std::fs::File;
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::os::fd::AsRawFd;
use std::sync::atomic::Ordering::Relaxed;

/// Creates the page, which stays mapped until the process ends.
pub fn create(now: u64) -> io::Result<(File, &'static Page)> {
    const SIZE: NonZeroUsize = NonZeroUsize::new(size_of::<Page>()).unwrap();
    let file = File::from(memfd_create(c"shoal-sim-clock", MFdFlags::MFD_CLOEXEC)?);
    file.set_len(SIZE.get() as u64)?;
    let access = ProtFlags::PROT_READ | ProtFlags::PROT_WRITE;
    // SAFETY: the kernel chooses the address. A `Page` consists of atomics, for which zero is valid.
    let page = unsafe { mmap(None, SIZE, access, MapFlags::MAP_SHARED, &file, 0)?.cast::<Page>().as_ref() };
    page.now.store(now, Relaxed);
    Ok((file, page))
}

/// The preloaded library. It needs no installation, and no folder that allows programs to run.
pub struct Library(File);

impl Library {
    /// The name under which `/proc` lists its mappings.
    pub const NAME: &str = "libshoal_sim.so";

    pub fn create() -> io::Result<Self> {
        let mut file = File::from(memfd_create(Self::NAME, MFdFlags::MFD_CLOEXEC)?);
        file.write_all(include_bytes!(concat!(env!("OUT_DIR"), "/libshoal_sim.so")))?;
        Ok(Self(file))
    }

    /// The path for `LD_PRELOAD`. Slashes give it the same length in each run.
    pub fn path(&self) -> String {
        format!("/proc{:/>8}/fd{:/>8}", std::process::id(), self.0.as_raw_fd())
    }
}

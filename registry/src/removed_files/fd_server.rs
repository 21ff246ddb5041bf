//! The *keeper*: a thread that lets the processes of other users join a group's domain whose files were removed.
//!
//! The files `lock` and `registry` belong to the user who started the domain, and systemd removes them when that user's
//! service stops or that user logs out (`RemoveIPC`). `/proc` does not show open files to other users. So each context
//! has a socket `<context id>.keeper`, and answers each request with the two files. A request that names one of the
//! context's own files gets that file instead.
//!
//! The socket is removed with the context's other files. If the process dies during an answer, the newcomer gets the
//! answer of another keeper, or finds no survivors.

use crate::registry::Registry;
use crate::removed_files::detection::FileCheck;
use crate::removed_files::recovery::CHECK_PERIOD;
use crate::removed_files::warnings::Removal;
use shoal_shm::background;
use shoal_shm::segment::{Access, ContextFile, find_open_file, receive_files, reopen, send_files};
use std::io::{self, Read};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::sync::{Arc, Weak};

/// The keeper's stack is small, because `mlockall` would make all of it resident. The logger needs most of this.
const STACK_SIZE: usize = 256 << 10;

/// The keeper of a context.
#[derive(Clone, Copy)]
pub(crate) struct Keeper<'a> {
    registry: &'a Registry,
}

impl<'a> Keeper<'a> {
    #[inline]
    pub(crate) fn of(registry: &'a Registry) -> Self {
        Self { registry }
    }

    /// Ends the keeper, without waiting for it: it may be waiting for the logger, which the caller may have locked.
    pub(crate) fn stop(self) {
        if let Some(socket) = self.registry.keeper.lock().take() {
            // If a step fails, the keeper ends after its period, and the socket is removed with the context's files.
            let _ = socket.shutdown(std::net::Shutdown::Read);
            let _ = self.registry.dir.unlink(&self.socket_name());
        }
    }

    fn socket_name(self) -> String {
        ContextFile::Keeper.name(self.registry.id)
    }

    /// The keeper's socket, which is created again if somebody has removed it.
    fn socket(self) -> io::Result<Arc<UnixDatagram>> {
        let name = self.socket_name();
        let mut current = self.registry.keeper.lock();
        match &*current {
            Some(socket) if self.registry.dir.has(&name) => return Ok(socket.clone()),
            // The context's other files were probably removed too. Readers ask for them only after an alert.
            Some(_) => FileCheck::of(self.registry).record(Removal::Unlinked),
            None => {}
        }
        match self.registry.dir.bind(&name) {
            Ok(socket) => {
                socket.set_read_timeout(Some(CHECK_PERIOD))?;
                Ok(current.insert(Arc::new(socket)).clone())
            }
            // Keep the old socket: its read time-out still paces the checks.
            Err(error) => current.clone().ok_or(error),
        }
    }

    fn answer(self, newcomer: &UnixStream) -> io::Result<()> {
        // The name was written before the request was sent.
        let mut name = [0; 64];
        newcomer.set_nonblocking(true)?;
        if let Ok(len @ 1..) = (&*newcomer).read(&mut name) {
            let name =
                str::from_utf8(&name[..len]).ok().filter(|name| ContextFile::owner_of(name) == Some(self.registry.id));
            let file = name.and_then(|name| find_open_file("self", name)).ok_or(io::ErrorKind::NotFound)?;
            return send_files(newcomer, [file.as_fd()]);
        }
        // Send a new descriptor. A copy of this context's own would share its locks, so the context would seem alive
        // for as long as the newcomer kept it.
        let lock = self.registry.lock.open_path()?;
        let registry = reopen(self.registry.map.file().ok_or(io::ErrorKind::NotFound)?, libc::O_PATH)?;
        send_files(newcomer, [lock.as_fd(), registry.as_fd()])
    }
}

/// Starts a context's keeper, if the domain is open to a group.
pub(crate) fn start(registry: &Arc<Registry>) {
    if !matches!(registry.dir.access(), Access::Group(_)) {
        return;
    }
    let keeper = Keeper::of(registry);
    let weak = Arc::downgrade(registry);
    let builder = std::thread::Builder::new().name("shoal-keeper".into()).stack_size(STACK_SIZE);
    if let Err(error) = keeper.socket().and_then(|_| background::spawn(builder, move || serve(&weak))) {
        keeper.stop();
        log::warn!(
            "this process cannot pass the files of {} on to other nodes ({error}), which they need if systemd removes \
             the files: let it use /proc, Unix sockets and one more thread",
            registry.dir.path().display()
        );
    }
}

/// The keeper's thread. It does not keep the context alive while it sleeps.
fn serve(registry: &Weak<Registry>) {
    background::drop_real_time_priority();
    while let Some(socket) = registry.upgrade().and_then(|registry| Keeper::of(&registry).socket().ok()) {
        let request = receive_files(&*socket);
        let Some(registry) = registry.upgrade() else { return };
        if let Ok(Some([newcomer])) = request {
            // The newcomer may have received its answer from another keeper already.
            let _ = Keeper::of(&registry).answer(&UnixStream::from(OwnedFd::from(newcomer)));
        }
        FileCheck::of(&registry).check_files();
    }
}

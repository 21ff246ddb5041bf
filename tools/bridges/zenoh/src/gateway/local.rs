//! The sockets between Zenoh and the gateway.
//!
//! Zenoh knows only sockets that have a path. Each one is made in a private folder, which is removed as soon as Zenoh
//! listens. From then on a socket is reached through a descriptor of this process. So no other user can bypass TLS and
//! the access rules, and a bridge that is killed leaves no file.

use super::release::socket_name;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use tempfile::TempDir;
use tokio::net::{UnixListener, UnixStream};

/// A socket file that is kept open only so that `/proc/self/fd` gives it a short path.
pub(super) struct PathHandle(File);

impl PathHandle {
    fn open(path: impl AsRef<std::path::Path>) -> io::Result<Self> {
        File::options().read(true).custom_flags(nix::libc::O_PATH).open(path).map(Self)
    }

    fn path(&self) -> String {
        format!("/proc/self/fd/{}", self.0.as_raw_fd())
    }

    /// The address of the socket in Zenoh's syntax.
    pub(super) fn endpoint(&self) -> String {
        format!("unixsock-stream/{}", self.path())
    }

    pub(super) async fn connect(&self) -> io::Result<UnixStream> {
        UnixStream::connect(self.path()).await
    }
}

/// The private folder.
pub(super) struct Folder {
    pub(super) handle: PathHandle,
    _folder: TempDir,
}

impl Folder {
    pub(super) fn make() -> io::Result<Self> {
        let mut builder = tempfile::Builder::new();
        builder.prefix("shoal-bridge-").permissions(Permissions::from_mode(0o700));
        let folder = builder.tempdir().or_else(|_| builder.tempdir_in("/dev/shm"))?;
        Ok(Self { handle: PathHandle::open(folder.path())?, _folder: folder })
    }

    /// Where Zenoh has to listen. Peers recognize a bridge and its [release](super::release) by this address.
    pub(super) fn zenoh_endpoint(&self) -> String {
        format!("{}/{}", self.handle.endpoint(), socket_name())
    }

    /// The socket on which Zenoh listens now.
    pub(super) fn zenoh(&self) -> io::Result<PathHandle> {
        PathHandle::open(format!("{}/{}", self.handle.path(), socket_name()))
    }

    /// Makes a socket to which Zenoh connects.
    pub(super) fn listen(&self, number: usize) -> io::Result<(UnixListener, PathHandle)> {
        let path = format!("{}/{number}", self.handle.path());
        Ok((UnixListener::bind(&path)?, PathHandle::open(path)?))
    }
}

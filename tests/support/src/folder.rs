//! Temporary folders and file systems.

use std::ffi::CString;
use std::io;
use std::ops::Deref;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::OnceLock;

use crate::janitor::janitor;
use crate::role::IN_ROLE;

/// A new, empty folder. It is removed on drop, or else when the process ends, also by a signal.
#[derive(Debug)]
pub struct TempDir(tempfile::TempDir);

impl TempDir {
    /// A folder below `/dev/shm`. If that is [too small](has_ample_shared_memory), the tests map files on disk.
    pub fn in_shared_memory() -> TempDir {
        if !has_ample_shared_memory() {
            return TempDir::on_disk();
        }
        TempDir::in_tmpfs()
    }

    /// A folder below `/dev/shm`, however small that is.
    pub fn in_tmpfs() -> TempDir {
        TempDir::below(&janitor().in_memory, "t")
    }

    /// A folder below the system's folder for temporary files.
    pub fn on_disk() -> TempDir {
        TempDir::on_disk_named("t")
    }

    /// Like [`on_disk`](Self::on_disk), with a name that begins with `prefix`.
    pub fn on_disk_named(prefix: &str) -> TempDir {
        TempDir::below(&janitor().on_disk, prefix)
    }

    fn below(parent: &Path, prefix: &str) -> TempDir {
        let made = tempfile::Builder::new().prefix(prefix).rand_bytes(4).tempdir_in(parent);
        TempDir(made.unwrap_or_else(|error| panic!("no temporary folder in {}: {error}", parent.display())))
    }

    /// The absolute path.
    pub fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Deref for TempDir {
    type Target = Path;

    fn deref(&self) -> &Path {
        self.path()
    }
}

impl AsRef<Path> for TempDir {
    fn as_ref(&self) -> &Path {
        self.path()
    }
}

/// Whether `/dev/shm` is large enough for several tests at a time. A container has 64 MB by default.
pub fn has_ample_shared_memory() -> bool {
    // SAFETY: only integers, for which zeros are valid.
    let mut space: libc::statvfs = unsafe { std::mem::zeroed() };
    // SAFETY: a C string and a struct that live through the call.
    let result = unsafe { libc::statvfs(c"/dev/shm".as_ptr(), &mut space) };
    result == 0 && space.f_blocks * space.f_frsize >= 1 << 30
}

/// The folder for the domains of this process. The first call creates it and sets `SHOAL_DIR`, which child processes
/// inherit.
///
/// # Panics
/// In a role, which would no longer meet its parent.
pub fn domain_root() -> &'static Path {
    static ROOT: OnceLock<TempDir> = OnceLock::new();
    ROOT.get_or_init(|| {
        assert!(std::env::var_os(IN_ROLE).is_none(), "a role uses the SHOAL_DIR of its parent");
        let root = TempDir::in_shared_memory();
        // SAFETY: a test gets its domain from here before it calls ROS. Rust code uses `std::env`, which locks.
        unsafe { std::env::set_var("SHOAL_DIR", root.path()) };
        root
    })
}

/// Moves this thread to a new mount namespace. What it mounts from now on is seen only by the threads and processes
/// that it starts, and disappears with them.
///
/// # Errors
/// This user may not create namespaces.
pub fn own_mounts() -> io::Result<()> {
    // The janitor has to start outside the namespace, where the folders are not mount points and can be removed.
    janitor();
    // SAFETY: takes no pointer.
    system(unsafe { libc::unshare(libc::CLONE_NEWNS) })?;
    mount("none", Path::new("/"), libc::MS_REC | libc::MS_PRIVATE, "")
}

/// Mounts a file system of a `kind` such as `tmpfs`. Call it in a [`privileged`](crate::privileged) test.
///
/// # Errors
/// The error of the system call.
pub fn mount(kind: &str, at: &Path, flags: libc::c_ulong, options: &str) -> io::Result<()> {
    let (kind, at, options) = (CString::new(kind)?, CString::new(at.as_os_str().as_bytes())?, CString::new(options)?);
    // SAFETY: four strings that live through the call.
    system(unsafe { libc::mount(kind.as_ptr(), at.as_ptr(), kind.as_ptr(), flags, options.as_ptr().cast()) })
}

pub(crate) fn system(result: libc::c_int) -> io::Result<()> {
    match result {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

//! The directory of a domain, `<root>/shoal-<uid>/<domain>`: opening, creating, listing and removing it.
//!
//! `<root>` is usually `/dev/shm`. The middle level, called the parent here, holds all domains of one user or group.

mod files;
mod on_disk;
mod parent;
mod segments;

use super::access::{ATTEMPTS, Access};
use super::capacity::Capacity;
use super::error::DirError;
use super::level::{self, enter, not_opened, verify};
use super::removed::RemovedFiles;
use super::system_v::{self, Marker};
use super::{socket, sys};
use parent::Root;
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

/// The open directory of a domain, whose owner and permissions were checked. This process opens all files through the
/// directory's descriptor, so renaming or replacing the path later has no effect on this process.
#[derive(Debug)]
pub struct DomainDir {
    root: File,
    parent: File,
    dir: File,
    parent_name: String,
    domain: String,
    path: PathBuf,
    /// The root directory and mount namespace in which `path` was resolved.
    mount_view: MountView,
    access: Access,
    /// Whether the directory's file system stores an owner and a mode for each file.
    has_owners: bool,
    capacity: Capacity,
    removed_files: RemovedFiles,
    /// Whether this process is in the domain. If so, a removed directory does not mean that the domain has ended.
    is_member: AtomicBool,
    /// Whether a thread has ever tried to [restore](Self::restore) the directory.
    has_moved: AtomicBool,
}

impl DomainDir {
    /// Opens `<root>/shoal-<uid>/<domain>`, or with [`Access::Group`] `<root>/shoal-g<gid>/<domain>`. Creates the two
    /// lower levels if they are missing. `root` itself must exist and may be a symbolic link. If a process in another
    /// user namespace has already created the parent under another name, that directory is used.
    ///
    /// A new directory gets its name only when its owner and mode are right. So several processes may create it at
    /// once, die meanwhile, or have any umask, and never leave a directory that keeps others out.
    ///
    /// # Errors
    /// The domain's name is not a valid directory name, the path is a symbolic link or belongs to another user, its
    /// permission bits are wrong, or a system call fails.
    pub fn open_or_create(root: &Path, access: Access, domain: &str) -> Result<DomainDir, DirError> {
        check_name(domain)?;
        let root_dir = open_root(root)?;
        for _ in 0..ATTEMPTS {
            let (parent, parent_name) = Root { dir: &root_dir, path: root, access }.enter()?;
            let path = root.join(&parent_name).join(domain);
            match enter(&parent, domain, &path, access) {
                // Somebody has removed the parent between the two steps: start again.
                Err(DirError::Io { source, .. } | DirError::Create { source, .. })
                    if source.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
                Ok(dir) => return Ok(DomainDir::new(root, [root_dir, parent, dir], parent_name, domain, access)),
            }
        }
        let source = io::Error::other("another process keeps removing it");
        Err(DirError::Io { what: "keep a directory in", path: root.to_owned(), source })
    }

    /// Like [`open_or_create`](Self::open_or_create), but creates nothing. For tools that only read a domain.
    ///
    /// # Errors
    /// The errors of `open_or_create`, and [`DirError::Io`] with `NotFound` if the domain does not exist.
    pub fn open(root: &Path, access: Access, domain: &str) -> Result<DomainDir, DirError> {
        check_name(domain)?;
        let root_dir = open_root(root)?;
        let parent_name = Root { dir: &root_dir, path: root, access }.name()?;
        let parent_path = root.join(&parent_name);
        let path = parent_path.join(domain);
        let level = |base: &File, name: &str, path: &Path| {
            let opened = sys::open_at(base, name, libc::O_RDONLY | libc::O_DIRECTORY, 0);
            verify(opened.map_err(|error| not_opened(base, name, path, access, error))?, path, access)
        };
        let parent = level(&root_dir, &parent_name, &parent_path)?;
        let dir = level(&parent, domain, &path)?;
        Ok(DomainDir::new(root, [root_dir, parent, dir], parent_name, domain, access))
    }

    /// `levels` are the open directories `root`, `root/parent_name` and `root/parent_name/domain`.
    fn new(root: &Path, levels: [File; 3], parent_name: String, domain: &str, access: Access) -> DomainDir {
        let [root_dir, parent, dir] = levels;
        DomainDir {
            path: root.join(&parent_name).join(domain),
            capacity: Capacity::of(root, access, sys::space(&dir)),
            root: root_dir,
            parent,
            dir,
            parent_name,
            domain: domain.to_owned(),
            access,
            has_owners: true,
            mount_view: MountView::current(),
            removed_files: RemovedFiles::default(),
            is_member: AtomicBool::new(false),
            has_moved: AtomicBool::new(false),
        }
    }

    /// The directory below `root` that holds all domains of this user or group. It need not exist.
    pub fn parent_of(root: &Path, access: Access) -> PathBuf {
        let name = open_root(root).and_then(|dir| Root { dir: &dir, path: root, access }.name());
        root.join(name.unwrap_or_else(|_| access.directory_name()))
    }

    /// The path of the directory, for messages only.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Who may join the domain.
    pub fn access(&self) -> Access {
        self.access
    }

    /// Whether the path still leads to this directory. Once somebody has removed it
    /// ([`remove_self`](Self::remove_self)), creating a file in it fails with `NotFound`, and the caller opens the
    /// domain again.
    pub fn is_current(&self) -> bool {
        let (Ok(named), Ok(held)) = (std::fs::symlink_metadata(&self.path), self.dir.metadata()) else { return false };
        named.dev() == held.dev() && named.ino() == held.ino()
    }

    /// Whether somebody has removed the directory. Cheaper than [`is_current`](Self::is_current): one system call.
    pub fn is_removed(&self) -> bool {
        self.dir.metadata().is_ok_and(|held| held.nlink() == 0)
    }

    /// Whether other processes cannot find the directory, because it was removed, renamed, or hidden by a mount.
    pub fn is_lost(&self) -> bool {
        self.is_removed() || (!self.is_current() && self.can_follow_path())
    }

    /// Whether this thread still resolves the path as it did when the directory was opened. It might not after a
    /// `chroot`, in another mount namespace, or if the path is relative and the working directory has changed.
    fn can_follow_path(&self) -> bool {
        self.path.is_absolute() && self.path.try_exists().is_ok() && self.mount_view == MountView::current()
    }

    /// Whether this process has lost the permission to open the directory's files, as after a change of its user.
    pub fn is_denied(&self) -> bool {
        sys::stat_at(&self.dir, ".").is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
    }

    /// Records whether this process is a member of the domain. Only a member [restores](Self::restore) the directory.
    pub fn set_member(&self, is_member: bool) {
        self.is_member.store(is_member, Ordering::Relaxed);
    }

    /// A removed directory takes no new files. So this creates the directory again, or finds that another process has,
    /// and moves the descriptors there. Returns whether any thread has ever found the directory removed.
    pub fn restore(&self) -> bool {
        if self.is_member.load(Ordering::Relaxed) && self.is_removed() && self.can_follow_path() {
            // Set the flag first: a thread that finds the new directory has to repeat what it has tried in the old one.
            self.has_moved.store(true, Ordering::SeqCst);
            let root = self.path.ancestors().nth(2);
            let new = root.and_then(|root| DomainDir::open_or_create(root, self.access, &self.domain).ok());
            // If a step fails, the directory stays removed, and the next call tries again.
            if let Some(new) = new.filter(|new| new.path == self.path) {
                let levels = [(&self.root, &new.root), (&self.parent, &new.parent), (&self.dir, &new.dir)];
                let _ = levels.into_iter().try_for_each(|(old, new)| sys::redirect(old, new));
            }
        }
        self.has_moved.load(Ordering::SeqCst)
    }

    /// Where this process searches for the files that it does not find in the directory.
    pub fn removed_files(&self) -> &RemovedFiles {
        &self.removed_files
    }

    /// Removes a file, and its System V segment if it is a marker.
    ///
    /// # Errors
    /// An I/O error, for example `NotFound`.
    pub fn unlink(&self, name: &str) -> io::Result<()> {
        if let Some(marker) = self.marker(name) {
            // The segment of another user or IPC namespace stays, as an orphan for a process that can remove it.
            let _ = marker.find().and_then(system_v::Id::remove);
            crate::crash_point!("system_v.removed");
        }
        sys::unlink_at(&self.dir, name, 0)
    }

    fn marker(&self, name: &str) -> Option<Marker> {
        Marker::of_stat(name, &sys::stat_at(&self.dir, name).ok()?)
    }

    /// Creates a socket that every member of the domain can send to.
    ///
    /// # Errors
    /// An I/O error, for example because `/proc` is missing or the process may not create sockets.
    pub fn bind(&self, name: &str) -> io::Result<UnixDatagram> {
        socket::bind(&self.dir, name)
    }

    /// Connects to a socket of [`bind`](Self::bind).
    ///
    /// # Errors
    /// An I/O error, for example because the socket's process has ended.
    pub fn connect(&self, name: &str) -> io::Result<UnixDatagram> {
        socket::connect(&self.dir, name)
    }

    /// The names of the files in the directory.
    ///
    /// # Errors
    /// An I/O error.
    pub fn names(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        sys::each_name(&self.dir, &mut |name| names.push(name.to_owned()))?;
        Ok(names)
    }

    /// Removes the files whose names `is_wanted` accepts, as far as possible. Returns false if the directory could not
    /// be listed, which needs a free file descriptor.
    ///
    /// This function does not allocate. The last process of a domain calls this, perhaps while its static destructors
    /// run. Other destructors may still read memory that was freed already, and an allocation could overwrite it.
    pub fn remove_files(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        // If the unlink fails, another process has probably removed the file already.
        let remove = &mut |name: &str| {
            if is_wanted(name) {
                let _ = self.unlink(name);
            }
        };
        sys::each_name(&self.dir, remove).is_ok() || self.is_removed()
    }

    /// Removes the directory if it is empty, and then the user's directory above it if that is empty. Also removes
    /// temporary directories left by processes that died while creating one.
    pub fn remove_self(&self) {
        level::remove_unfinished(&self.parent, |_| true);
        if sys::unlink_at(&self.parent, &self.domain, libc::AT_REMOVEDIR).is_ok() {
            level::remove_unfinished(&self.root, |name| name == self.parent_name);
            // This fails, as it should, if the parent holds other domains.
            let _ = sys::unlink_at(&self.root, &self.parent_name, libc::AT_REMOVEDIR);
        }
    }

    /// The path of a file in the directory, for messages only.
    pub fn path_of(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Opens the parent directory, which holds all domains of this user or group.
    pub(crate) fn open_parent(&self) -> io::Result<File> {
        sys::open_at(&self.parent, ".", libc::O_RDONLY | libc::O_DIRECTORY, 0)
    }

    /// Whether the directory has an entry of this name. Also true if the check fails.
    pub fn has(&self, name: &str) -> bool {
        !sys::stat_at(&self.dir, name).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
    }

    /// Whether the entry `name` is the same file as `file`.
    pub fn names_file(&self, name: &str, file: &File) -> bool {
        let (Ok(named), Ok(held)) = (sys::stat_at(&self.dir, name), file.metadata()) else { return false };
        named.st_dev == held.dev() && named.st_ino == held.ino()
    }

    pub(super) fn file(&self) -> &File {
        &self.dir
    }
}

/// The root directory and the mount namespace of a thread, as far as they can be found out. They decide where an
/// absolute path leads.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
struct MountView {
    root: Option<(u64, u64)>,
    namespace: Option<u64>,
}

impl MountView {
    fn current() -> MountView {
        let root = std::fs::metadata("/").ok().map(|found| (found.dev(), found.ino()));
        MountView { root, namespace: mount_namespace() }
    }
}

/// The number of this thread's mount namespace. `None` without `/proc`.
pub fn mount_namespace() -> Option<u64> {
    std::fs::metadata("/proc/thread-self/ns/mnt").ok().map(|found| found.ino())
}

fn open_root(root: &Path) -> Result<File, DirError> {
    let opened = OpenOptions::new().read(true).custom_flags(libc::O_DIRECTORY).open(root);
    opened.map_err(|source| DirError::NoRoot { path: root.to_owned(), source })
}

fn check_name(name: &str) -> Result<(), DirError> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    if name.is_empty() || name.len() > 200 || name.starts_with('.') || !name.chars().all(allowed) {
        return Err(DirError::BadName { name: name.to_owned() });
    }
    Ok(())
}

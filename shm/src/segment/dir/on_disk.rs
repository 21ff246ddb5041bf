//! A domain's directory on a disk that may have no owners and no permission bits, such as an SD card with exFAT.
//!
//! On such a file system the options of the mount decide who may read and write, and every file shows the same owner
//! and mode. So this process neither sets nor checks them.

use super::{DomainDir, check_name, open_root};
use crate::segment::access::Access;
use crate::segment::error::DirError;
use crate::segment::sys;
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

/// The `f_type` of FAT, exFAT, NTFS (two drivers), CIFS and SMB2; and of FUSE, which also serves exFAT and NTFS.
const WITHOUT_OWNERS: [u32; 7] = [0x4d44, 0x2011_bab0, 0x5346_544e, 0x7366_746e, 0xff53_4d42, 0xfe53_4d42, 0x6573_5546];

impl DomainDir {
    /// Like [`open_or_create`](Self::open_or_create), for ordinary files. It also works on a file system without
    /// owners.
    ///
    /// # Errors
    /// The same as for `open_or_create`.
    pub fn open_or_create_on_disk(root: &Path, access: Access, domain: &str) -> Result<DomainDir, DirError> {
        if has_owners(root)? {
            Self::open_or_create(root, access, domain)
        } else {
            Self::without_owners(root, access, domain, true)
        }
    }

    /// Like [`open`](Self::open), for what [`open_or_create_on_disk`](Self::open_or_create_on_disk) has created.
    ///
    /// # Errors
    /// The same as for `open`.
    pub fn open_on_disk(root: &Path, access: Access, domain: &str) -> Result<DomainDir, DirError> {
        if has_owners(root)? {
            Self::open(root, access, domain)
        } else {
            Self::without_owners(root, access, domain, false)
        }
    }

    fn without_owners(root: &Path, access: Access, domain: &str, creates: bool) -> Result<DomainDir, DirError> {
        check_name(domain)?;
        let (root_dir, parent_name) = (open_root(root)?, access.directory_name());
        let path = root.join(&parent_name).join(domain);
        let open_level = |base: &File, name: &str| {
            if creates {
                match sys::mkdir_at(base, name, 0o700) {
                    Err(source) if source.kind() != ErrorKind::AlreadyExists => {
                        return Err(DirError::Create { path: path.clone(), source });
                    }
                    _ => {}
                }
            }
            let opened = sys::open_at(base, name, libc::O_RDONLY | libc::O_DIRECTORY, 0);
            opened.map_err(|source| DirError::Io { what: "open", path: path.clone(), source })
        };
        let parent = open_level(&root_dir, &parent_name)?;
        let dir = open_level(&parent, domain)?;
        Ok(DomainDir {
            has_owners: false,
            ..DomainDir::new(root, [root_dir, parent, dir], parent_name, domain, access)
        })
    }
}

/// Whether the files below `root` have owners and modes of their own.
fn has_owners(root: &Path) -> Result<bool, DirError> {
    Ok(sys::file_system(&open_root(root)?).is_none_or(|kind| !WITHOUT_OWNERS.contains(&kind)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_test_support::TempDir;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn modes_count_only_on_a_file_system_that_has_them() {
        if !shoal_test_support::has_ample_shared_memory() {
            return println!("skipped: /dev/shm has less than 1 GiB");
        }
        let root = TempDir::in_shared_memory();
        assert!(DomainDir::without_owners(&root, Access::Owner, "1", false).is_err(), "it is not there yet");
        let made = DomainDir::without_owners(&root, Access::Owner, "1", true).expect("a directory");
        made.create_new("file").expect("a file");
        // exFAT reports mode 0777 for every directory.
        std::fs::set_permissions(made.path(), std::fs::Permissions::from_mode(0o777)).expect("it is ours");
        let opened = DomainDir::without_owners(&root, Access::Owner, "1", false).expect("modes do not count");
        assert!(opened.open_to_read("file").is_ok());
        assert!(matches!(DomainDir::open_on_disk(&root, Access::Owner, "1"), Err(DirError::Mode { .. })));
    }
}

//! Finds the programs that were installed with this plugin.

use std::ffi::{CStr, OsStr};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// The `shoal` that was installed with this plugin, or else the one in PATH. For a bare name, `Command` may fork this
/// process instead of using `posix_spawn`, which would copy the held zero-copy messages.
pub fn shoal_path() -> PathBuf {
    let installed = plugin_path().map(|plugin| plugin.with_file_name("../bin/shoal"));
    let folders = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates =
        installed.into_iter().chain(std::env::split_paths(&folders).map(|folder| folder.join("shoal")));
    candidates.find(|path| path.is_file()).unwrap_or_else(|| "shoal".into())
}

fn plugin_path() -> Option<&'static Path> {
    static HERE: u8 = 0;
    // SAFETY: zeros are a valid `Dl_info`, which dladdr fills. The name ends with NUL and lives as long as the plugin,
    // which is never unloaded.
    unsafe {
        let mut info: libc::Dl_info = std::mem::zeroed();
        let is_found = libc::dladdr((&raw const HERE).cast(), &mut info) != 0 && !info.dli_fname.is_null();
        is_found.then(|| Path::new(OsStr::from_bytes(CStr::from_ptr(info.dli_fname).to_bytes())))
    }
}

//! Loads `librmw_fastrtps_cpp.so`, and turns its return codes into errors.

use super::interposition::{sockets, type_support};
use super::sys;
use crate::error::{Error, Result, loader_reason};
use libloading::Library;
use std::ffi::{CStr, CString, OsString, c_char};
use std::path::PathBuf;
use std::ptr::NonNull;

const PLUGIN: &str = "librmw_fastrtps_cpp.so";

/// The library with the type support of the plugin's announcements, and the function that returns that type support.
const ANNOUNCEMENTS: &str = "librmw_dds_common__rosidl_typesupport_fastrtps_cpp.so";
const ANNOUNCEMENT_TYPE: &str =
    "rosidl_typesupport_fastrtps_cpp__get_message_type_support_handle__rmw_dds_common__msg__ParticipantEntitiesInfo";

/// The functions of the plugin. The plugin is never unloaded.
pub(crate) struct Plugin(pub(super) sys::Functions);

/// Sets the variables of the dynamic loader and of Fast DDS for the worker process. Call it before any thread is started.
pub(crate) fn prepare_environment() {
    // A discovery server tells a plain client only of matching endpoints, but the bridge has to show the whole graph.
    set_default("ROS_SUPER_CLIENT", "TRUE");
    // Disable the shared-memory transport, which would bypass the send queues. Fast DDS would also use it for each peer
    // with the same host ID, such as a container with the host's network, or a twin robot that started without Wi-Fi.
    set_default("FASTDDS_BUILTIN_TRANSPORTS", "UDPv4");
    // The plugin's calls of its own `rmw_` functions would go to a preloaded RMW.
    if let Ok(preloaded) = std::env::var("LD_PRELOAD") {
        let others: Vec<_> = preloaded.split([':', ' ']).filter(|library| !library.contains("librmw_")).collect();
        // SAFETY: `prepare_environment` runs before any thread is started.
        unsafe { std::env::set_var("LD_PRELOAD", others.join(":")) };
    }
    // A service manager does not source the setup file of ROS 2, so add the installation's library folders.
    let installed = std::env::current_exe().ok().and_then(|program| Some(program.parent()?.parent()?.join("lib")));
    if let Some(lib) = installed.filter(|lib| lib.join(PLUGIN).exists()) {
        let given = std::env::var_os("LD_LIBRARY_PATH").unwrap_or_default();
        let given = std::env::split_paths(&given).filter(|dir| *dir != PathBuf::new());
        let multiarch = lib.join(format!("{}-linux-gnu", std::env::consts::ARCH));
        let all: Option<OsString> = std::env::join_paths(given.chain([lib, multiarch])).ok();
        if let Some(all) = all {
            // SAFETY: `prepare_environment` runs before any thread is started.
            unsafe { std::env::set_var("LD_LIBRARY_PATH", all) };
        }
    }
}

fn set_default(variable: &str, value: &str) {
    if std::env::var_os(variable).is_none_or(|given| given.is_empty()) {
        // SAFETY: `prepare_environment` runs before any thread is started.
        unsafe { std::env::set_var(variable, value) };
    }
}

/// Loads a library of ROS 2 for the rest of the process's life.
fn load(name: &str) -> Result<&'static Library> {
    // SAFETY: the libraries of ROS 2 are made to be loaded at run time, and this one is never unloaded.
    Ok(Box::leak(Box::new(unsafe { Library::new(name) }?)))
}

pub(super) fn other_distribution() -> Error {
    let sourced = std::env::var("ROS_DISTRO").map(|name| format!("ROS_DISTRO is {name:?}"));
    Error::OtherDistribution(sourced.unwrap_or_else(|_| "ROS_DISTRO is not set".into()))
}

/// Looks up a function in the plugin, or in a library on which the plugin depends.
///
/// # Safety
/// `F` is a pointer to a function with the signature that `name` has.
pub(super) unsafe fn function<F: Copy>(name: &str) -> Result<F> {
    // SAFETY: the plugin is loaded already and is never unloaded, so the pointer outlives this second handle.
    unsafe { Ok(*Library::new(PLUGIN)?.get(name.as_bytes()).map_err(|reason| Error::Dds(loader_reason(&reason)))?) }
}

pub(super) fn c_string(text: &str) -> Result<CString> {
    CString::new(text).map_err(|_| Error::Dds(format!("the name {text:?} contains a NUL character")))
}

/// # Safety
/// `text` is NULL or a C string.
pub(super) unsafe fn string(text: *const c_char) -> String {
    if text.is_null() {
        return String::new();
    }
    // SAFETY: the caller promises a C string.
    unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned()
}

impl Plugin {
    /// Loads the plugin. Call this once per process.
    pub(crate) fn load() -> Result<&'static Self> {
        if !type_support::has_fast_dds_headers() {
            return Err(Error::BuiltWithoutFastDds);
        }
        // SAFETY: the plugin is made to be loaded at run time, and its functions have the signatures in the RMW headers.
        let functions = unsafe { sys::Functions::new(PLUGIN) }.map_err(|reason| match reason {
            libloading::Error::DlSym { .. } => other_distribution(),
            reason => reason.into(),
        })?;
        sockets::start()?;
        super::watchdog::start()?;
        // SAFETY: rosidl generates this function with this signature, and it returns the type support that
        // `intercept_announcements` needs. No participant exists yet.
        unsafe {
            let handle =
                load(ANNOUNCEMENTS)?.get::<unsafe extern "C" fn() -> *const u8>(ANNOUNCEMENT_TYPE.as_bytes())?;
            type_support::intercept_announcements(handle());
        }
        Ok(Box::leak(Box::new(Self(functions))))
    }

    /// Takes this thread's error message from the plugin.
    fn last_error(&self) -> Error {
        // SAFETY: both functions use only thread-local state, and the message is a C string.
        unsafe {
            let message = self.0.rcutils_get_error_string();
            self.0.rcutils_reset_error();
            let message = string(message.str_.as_ptr());
            Error::Dds(message.rsplit_once(", at /").map_or(&*message, |(text, _source_line)| text).trim().to_owned())
        }
    }

    pub(super) fn check(&self, code: sys::rmw_ret_t) -> Result<()> {
        if code != 0 {
            return Err(self.last_error());
        }
        Ok(())
    }

    pub(super) fn created<T>(&self, handle: *mut T) -> Result<Handle<T>> {
        NonNull::new(handle).map(Handle).ok_or_else(|| self.last_error())
    }

    /// Logs a failure to destroy an entity. The caller cannot do anything about it.
    pub(super) fn destroyed(&self, code: sys::rmw_ret_t) {
        if let Err(reason) = self.check(code) {
            log::warn!("cannot remove an entity from DDS: {reason}");
        }
    }
}

/// An entity of the plugin.
pub(super) struct Handle<T>(NonNull<T>);

// SAFETY: the RMW API lets any thread use an entity, and the functions that the bridge calls concurrently are documented
// as thread-safe. Only the owner of the entity destroys it.
unsafe impl<T> Send for Handle<T> {}
// SAFETY: as above.
unsafe impl<T> Sync for Handle<T> {}

impl<T> Clone for Handle<T> {
    fn clone(&self) -> Self {
        Self(self.0)
    }
}

impl<T> Handle<T> {
    pub(super) fn get(&self) -> *mut T {
        self.0.as_ptr()
    }
}

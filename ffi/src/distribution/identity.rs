//! The distribution that the plugin was built for, the one that it runs on, and the check that they are the same.

use std::ffi::{CStr, OsStr, c_void};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use shoal_rmw::Label;

use super::release::{Release, is_supported};
use crate::sys;

/// The distribution that the plugin was built for, as in `ROS_DISTRO`.
pub const NAME: &str = env!("SHOAL_ROS_DISTRO");

/// Embeds the distribution's name in the library file, where `shoal doctor` searches for it.
static LABEL: Label = Label::new(NAME);

/// An error text if the plugin runs on another distribution than it was built for. It cannot work there, because
/// options, handles and messages have other layouts.
pub fn mismatch() -> Option<String> {
    let built = Identity::of_build();
    let running = Identity::of_process();
    if running.matches(&built) {
        return None;
    }
    // `black_box` also keeps the linker from removing the label from the library.
    let label = std::hint::black_box(&LABEL).distribution();
    let name = running.name(std::env::var("ROS_DISTRO").ok().as_deref());
    let command = if is_supported(&name) { format!(" (cargo xtask build {name})") } else { String::new() };
    Some(format!(
        "this librmw_shoal.so was built for ROS 2 {label}{}, but this process runs on {name}{}; build it for that \
         one{command}, or source only the setup file of {label}",
        built.release_suffix(),
        running.release_suffix()
    ))
}

/// The properties that identify a distribution. No update of a distribution changes them, and reading them is safe on
/// every distribution.
struct Identity {
    /// The numeric value of `RMW_EVENT_INVALID`, which differs between Humble, Jazzy and Kilted.
    invalid_event: sys::rmw_event_type_t,
    /// Whether librmw has structs for the endpoints of services.
    has_service_endpoint_info: bool,
    /// `None` if the `package.xml` of `rmw` is not installed. Only this distinguishes Lyrical from later distributions.
    release: Option<Release>,
}

impl Identity {
    fn of_build() -> Identity {
        Identity {
            invalid_event: sys::RMW_EVENT_INVALID,
            has_service_endpoint_info: cfg!(ros_has = "rmw_get_clients_info_by_service"),
            release: Release::parse(env!("SHOAL_RMW_RELEASE")),
        }
    }

    fn of_process() -> Identity {
        // SAFETY: returns a struct by value, which is the same in all distributions.
        let invalid_event = unsafe { sys::rmw_get_zero_initialized_event() }.event_type;
        let has_service_endpoint_info = !symbol(c"rmw_service_endpoint_info_fini").is_null();
        Identity { invalid_event, has_service_endpoint_info, release: loaded_release() }
    }

    fn matches(&self, other: &Identity) -> bool {
        self.invalid_event == other.invalid_event
            && self.has_service_endpoint_info == other.has_service_endpoint_info
            && self.release.zip(other.release).is_none_or(|(own, other)| own == other)
    }

    /// The name of the distribution, for the error message. `ros_distro` is the value of `ROS_DISTRO`.
    fn name(&self, ros_distro: Option<&str>) -> String {
        let name = match (self.release, self.invalid_event, self.has_service_endpoint_info) {
            (Some(release), ..) => release.name_or(ros_distro),
            (None, 7, false) => Some("humble"),
            (None, 11, false) => Some("jazzy"),
            (None, 0, false) => Some("kilted"),
            (None, 0, true) => Some("lyrical or newer"),
            (None, ..) => None,
        };
        name.unwrap_or("another distribution").to_owned()
    }

    /// The version of `rmw`, if the name of the distribution does not determine it.
    fn release_suffix(&self) -> String {
        let unknown = self.release.filter(|release| release.name().is_none());
        unknown.map(|release| format!(" with rmw {release}")).unwrap_or_default()
    }
}

/// The address of a function in the libraries that the plugin was linked against, or NULL.
pub(super) fn symbol(name: &CStr) -> *mut c_void {
    // SAFETY: the name ends with NUL.
    unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) }
}

/// The version of `rmw` in the install prefix from which this process has loaded librmw.
fn loaded_release() -> Option<Release> {
    // SAFETY: zeros are a valid `Dl_info`. `dladdr` accepts any address, and on success it gives the path of a loaded
    // library, which ends with NUL. librmw stays loaded as long as the plugin.
    let library = unsafe {
        let mut info: libc::Dl_info = std::mem::zeroed();
        if libc::dladdr(symbol(c"rmw_get_zero_initialized_event"), &mut info) == 0 || info.dli_fname.is_null() {
            return None;
        }
        Path::new(OsStr::from_bytes(CStr::from_ptr(info.dli_fname).to_bytes()))
    };
    Release::installed(library.canonicalize().ok()?.parent()?.parent()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn like_lyrical(version: &str) -> Identity {
        Identity { invalid_event: 0, has_service_endpoint_info: true, release: Release::parse(version) }
    }

    #[test]
    fn the_successor_of_lyrical_is_another_distribution() {
        let next = like_lyrical("7.12.0");
        assert!(!next.matches(&like_lyrical("7.10.1")) && like_lyrical("7.10.4").matches(&like_lyrical("7.10.1")));
        assert_eq!(next.name(Some("lyrical")) + &next.release_suffix(), "another distribution with rmw 7.12");
        assert_eq!(like_lyrical("").name(None), "lyrical or newer");
    }

    #[test]
    fn the_release_is_found_through_the_loaded_library() {
        assert_eq!(loaded_release().and_then(Release::name), Some(NAME));
        assert_eq!(mismatch(), None);
    }
}

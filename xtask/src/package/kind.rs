//! The two packages that users install, in any format.

use crate::paths;
use std::path::PathBuf;

/// The plugin or the bridge.
#[derive(Copy, Clone)]
pub(super) enum Package {
    /// The plugin, `shoal` and the DDS bridge, and the Zenoh bridge unless `SHOAL_WITH_BRIDGE` leaves it out.
    Plugin,
    /// Only the Zenoh bridge.
    Bridge,
}

impl Package {
    /// The name of the ROS 2 package.
    pub(super) fn name(self) -> &'static str {
        match self {
            Package::Plugin => "rmw_shoal",
            Package::Bridge => "rmw_shoal_bridge",
        }
    }

    /// The folder of its `CMakeLists.txt` and `pyproject.toml`.
    pub(super) fn folder(self) -> PathBuf {
        match self {
            Package::Plugin => paths::workspace().to_owned(),
            Package::Bridge => paths::workspace().join("packaging/bridge"),
        }
    }
}

/// The environment variable that CMake and pip read: ON, OFF, or the path of a Zenoh bridge that is built already.
pub const WITH_BRIDGE: &str = "SHOAL_WITH_BRIDGE";

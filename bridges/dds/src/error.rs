//! The errors of the DDS bridge.

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "cannot load Fast DDS ({0}). Install it with `apt install ros-$ROS_DISTRO-rmw-fastrtps-cpp` or \
         `pip install ros-rmw-fastrtps-cpp`, and source the setup file of ROS 2"
    )]
    NoFastDds(#[from] libloading::Error),
    #[error(
        "this program was built without Fast DDS. Install it with `apt install ros-$ROS_DISTRO-rmw-fastrtps-cpp` or \
         `pip install ros-rmw-fastrtps-cpp`, and build rmw_shoal again"
    )]
    BuiltWithoutFastDds,
    /// An environment variable is invalid.
    #[error("{0}")]
    Setting(String),
    /// The message of the plugin.
    #[error("{0}")]
    Dds(String),
    #[error(transparent)]
    Domain(#[from] shoal_rmw::Error),
    #[error(transparent)]
    System(#[from] std::io::Error),
}

pub(crate) type Result<T> = std::result::Result<T, Error>;

//! The errors of the DDS bridge.

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "cannot load Fast DDS ({}). Install it with `apt install ros-$ROS_DISTRO-rmw-fastrtps-cpp` or \
         `pip install ros-rmw-fastrtps-cpp`, and source the setup file of ROS 2",
        loader_reason(.0)
    )]
    NoFastDds(#[from] libloading::Error),
    #[error(
        "this program was built without Fast DDS. Install it with `apt install ros-$ROS_DISTRO-rmw-fastrtps-cpp` or \
         `pip install ros-rmw-fastrtps-cpp`, and build rmw_shoal again"
    )]
    BuiltWithoutFastDds,
    #[error(
        "this program was built for another distribution of ROS 2 than the one whose Fast DDS it has loaded ({0}). \
         Source the setup file of the distribution for which rmw_shoal was built, or build rmw_shoal for this one"
    )]
    OtherDistribution(String),
    #[error("the linker has not exported this program's sendto and sendmsg: build it again without own linker flags")]
    Linked,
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

/// The dynamic loader's own message, which names the missing library or symbol.
pub(crate) fn loader_reason(error: &libloading::Error) -> String {
    std::error::Error::source(error).unwrap_or(error).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_that_does_not_load_is_named() {
        // SAFETY: there is no such library, so no code of it runs.
        #[expect(unsafe_code)]
        let reason = unsafe { libloading::Library::new("libmissing.so") }.expect_err("no such file");
        let message = Error::from(reason).to_string();
        assert!(message.contains("libmissing.so"), "{message}");
    }
}

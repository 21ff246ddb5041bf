//! The ROS 2 distributions that the plugin supports.

use crate::run::Failure;

/// A ROS 2 distribution that the plugin supports.
#[derive(Copy, Clone, Eq, PartialEq, Debug, clap::ValueEnum)]
pub enum Distro {
    Humble,
    Jazzy,
    Kilted,
    Lyrical,
}

impl Distro {
    /// The name, as in ROS_DISTRO.
    pub fn name(self) -> &'static str {
        match self {
            Distro::Humble => "humble",
            Distro::Jazzy => "jazzy",
            Distro::Kilted => "kilted",
            Distro::Lyrical => "lyrical",
        }
    }

    /// Finds a distribution by its name. The error lists the supported distributions.
    pub fn parse(name: &str) -> Result<Distro, Failure> {
        use clap::ValueEnum;
        if let Some(known) = Distro::value_variants().iter().find(|distro| distro.name() == name) {
            return Ok(*known);
        }
        Err(Failure::Advice(format!(
            "ROS_DISTRO is \"{name}\", but this plugin supports humble, jazzy, kilted and lyrical. Source one of these, \
             or unset AMENT_PREFIX_PATH to have a prefix made of wheels"
        )))
    }
}

impl std::fmt::Display for Distro {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}

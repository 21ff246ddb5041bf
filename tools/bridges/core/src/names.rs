//! Names on the network: the namespace of a domain, the name of a bridge, and DDS type names.

/// A prefix for all names of the domain. On the network, only names with this prefix belong to the domain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Namespace(String);

/// The error for an invalid namespace.
#[derive(Debug, thiserror::Error)]
#[error("'{0}' is no namespace: it begins with / and has letters, digits and _, such as /robot1")]
pub struct NamespaceError(String);

impl Namespace {
    /// The prefix. `None`: there is none, and names are not changed.
    pub fn as_str(&self) -> Option<&str> {
        Some(self.0.as_str()).filter(|text| !text.is_empty())
    }

    /// Adds the prefix to a name of the domain.
    pub fn to_network(&self, name: &str) -> String {
        match (self.0.as_str(), name) {
            ("", name) => name.to_owned(),
            (space, "/") => space.to_owned(),
            (space, name) => format!("{space}{name}"),
        }
    }

    /// Removes the prefix from a name of the network. `None`: the name is outside this namespace.
    pub fn to_domain(&self, name: &str) -> Option<String> {
        let inside = name.strip_prefix(&self.0)?;
        match inside {
            "" => Some("/".to_owned()),
            inside => inside.starts_with('/').then(|| inside.to_owned()),
        }
    }
}

impl std::str::FromStr for Namespace {
    type Err = NamespaceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let wrong = || NamespaceError(text.to_owned());
        let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let inside = text.strip_prefix('/').ok_or_else(wrong)?;
        let is_right =
            inside.split('/').all(|part| part.starts_with(|c: char| !c.is_ascii_digit()) && part.chars().all(allowed));
        match text {
            "/" => Ok(Self::default()),
            _ if is_right => Ok(Self(text.to_owned())),
            _ => Err(wrong()),
        }
    }
}

/// The name by which other bridges know a bridge. The default is the host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BridgeName(String);

impl BridgeName {
    /// The name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Default for BridgeName {
    fn default() -> Self {
        shoal_rmw::machine::host_name().parse().unwrap_or_else(|_| Self("unnamed".into()))
    }
}

impl std::str::FromStr for BridgeName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if (1..=64).contains(&text.len()) && text.chars().all(|c| c.is_alphanumeric() || "._-".contains(c)) {
            Ok(Self(text.to_owned()))
        } else {
            Err(format!("'{text}' is no name of a bridge: use 1 to 64 letters, digits, '.', '_' and '-'"))
        }
    }
}

/// Converts a ROS type name to its DDS form: `std_msgs/msg/String` becomes `std_msgs::msg::dds_::String_`.
pub fn to_dds(ros: &str) -> String {
    match ros.rsplit_once('/') {
        Some((package, name)) => format!("{}::dds_::{name}_", package.replace('/', "::")),
        None => format!("dds_::{ros}_"),
    }
}

/// The inverse of [`to_dds`]. `None`: `dds` is not the name of a ROS type.
pub fn from_dds(dds: &str) -> Option<String> {
    let (package, name) = dds.rsplit_once("::dds_::")?;
    Some(format!("{}/{}", package.replace("::", "/"), name.strip_suffix('_')?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn types_have_their_dds_names() {
        for (ros, dds) in [
            ("std_msgs/msg/String", "std_msgs::msg::dds_::String_"),
            ("std_srvs/srv/Trigger", "std_srvs::srv::dds_::Trigger_"),
            ("a/action/Fibonacci_SendGoal", "a::action::dds_::Fibonacci_SendGoal_"),
        ] {
            assert_eq!(to_dds(ros), dds);
            assert_eq!(from_dds(dds).as_deref(), Some(ros));
        }
        assert_eq!(from_dds("std_msgs::msg::String"), None);
    }

    #[test]
    fn a_namespace_stands_before_the_names_of_the_domain() {
        let robot: Namespace = "/robot1".parse().expect("a namespace");
        for (near, far) in [("/scan", "/robot1/scan"), ("/", "/robot1"), ("/arm/joints", "/robot1/arm/joints")] {
            assert_eq!(robot.to_network(near), far);
            assert_eq!(robot.to_domain(far).as_deref(), Some(near));
        }
        assert_eq!((robot.to_domain("/scan"), robot.to_domain("/robot10/scan")), (None, None));
        let none = Namespace::default();
        assert_eq!((none.to_network("/scan"), none.to_domain("/scan")), ("/scan".into(), Some("/scan".into())));
    }

    #[test]
    fn what_is_no_namespace_is_refused() {
        for text in ["", "robot", "/robot/", "/a b", "/1st", "//"] {
            assert!(text.parse::<Namespace>().is_err(), "{text}");
        }
        assert_eq!("/".parse::<Namespace>().expect("none"), Namespace::default());
    }
}

//! Recognizes two kinds of names. Listings hide the built-in topics and services, which every node has. And a file that
//! `shoal` writes must not depend on generated node names, which change with each start.

/// Whether every rclcpp or rclpy node has this topic or service.
pub fn is_builtin(name: &str) -> bool {
    const SERVICES: [&str; 7] = [
        "/describe_parameters",
        "/get_parameter_types",
        "/get_parameters",
        "/get_type_description",
        "/list_parameters",
        "/set_parameters",
        "/set_parameters_atomically",
    ];
    matches!(name, "/rosout" | "/parameter_events") || SERVICES.iter().any(|service| name.ends_with(service))
}

/// Whether the next start changes the name of a node, because it ends in the process ID, in an address, or in a random
/// number. tf2 gives an unnamed `static_transform_publisher` 16 random letters and digits.
pub fn is_generated(node: &str, pid: Option<u32>) -> bool {
    let Some((start, suffix)) = node.rsplit_once('_') else { return false };
    let is_pid = pid.is_some_and(|pid| suffix == pid.to_string());
    let is_long_number = suffix.len() >= 8 && suffix.chars().all(|c| c.is_ascii_hexdigit());
    is_pid || is_long_number || (start.ends_with("/static_transform_publisher") && suffix.len() == 16)
}

/// Whether `node` and `earlier` are generated names with the same prefix, as after a restart of one program.
pub fn is_new_name_of(node: &str, pid: Option<u32>, earlier: &str) -> bool {
    let (Some((start, _)), Some((earlier_start, suffix))) = (node.rsplit_once('_'), earlier.rsplit_once('_')) else {
        return false;
    };
    // The PID of the earlier process is no longer known, so assume that a numeric suffix was that PID.
    let earlier_pid = suffix.parse().ok();
    start == earlier_start && is_generated(node, pid) && is_generated(earlier, earlier_pid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_number_is_no_generated_name() {
        let generated = [
            "/rqt_gui_py_node_4711",
            "/transform_listener_impl_55d0c1f2a3b0",
            "/moveit_3620417210",
            "/robot/static_transform_publisher_XzZvHgYPxYjZZpbw",
        ];
        let fixed = ["/d435", "/camera_d455", "/plc_1500", "/static_transform_publisher_laser", "/launch_ros_1/base"];
        assert_eq!(generated.map(|name| is_generated(name, Some(4711))), [true; 4]);
        assert_eq!(fixed.map(|name| is_generated(name, Some(4711))), [false; 5]);
    }

    #[test]
    fn a_node_with_a_generated_name_replaces_only_its_like() {
        let earlier = ["/helper_4690", "/helper_left", "/other_4690"];
        assert_eq!(earlier.map(|name| is_new_name_of("/helper_4711", Some(4711), name)), [true, false, false]);
        assert!(!is_new_name_of("/camera_2", Some(4711), "/camera_1"));
    }
}

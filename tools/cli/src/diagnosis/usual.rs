//! The topics and services that every node has. Listings hide them, because they are the same in every robot.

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

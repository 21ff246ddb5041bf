//! Types from the `.idl` files that every interface package installs. Humble installs no other description of them.

use super::is_word;
use shoal_message::idl::parse_structs;
use shoal_message::{Container, Element, Field, Scalar, TypeModel};
use std::path::PathBuf;

/// A message or service type, or a part of a service or an action, as it is installed below one of these prefixes.
pub(super) fn model(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let message = |name: &str| TypeModel::collect(name, |name| fields(prefixes, name));
    message(type_name).or_else(|| {
        let request = message(&format!("{type_name}_Request"))?;
        Some(TypeModel::service(type_name, request, message(&format!("{type_name}_Response"))?))
    })
}

/// The fields of one message type.
fn fields(prefixes: &[PathBuf], type_name: &str) -> Option<Vec<Field>> {
    let parts: Vec<_> = type_name.split('/').map(|part| is_word(part).then_some(part)).collect::<Option<_>>()?;
    let [package, kind, name] = parts[..] else { return None };
    // The messages of a service or action, such as `Trigger_Request`, are in the file of that service or action.
    let (stem, suffix) = name.split_once('_').unwrap_or((name, ""));
    let paths = prefixes.iter().map(|prefix| prefix.join("share").join(package).join(kind).join(format!("{stem}.idl")));
    // rosidl writes these files in Latin-1. Only comments and constants have characters beyond ASCII.
    let idl = paths.filter(|path| path.is_file()).find_map(|path| std::fs::read(path).ok())?;
    let written = parse_structs(&String::from_utf8_lossy(&idl))?.remove(type_name);
    written.or_else(|| of_action(&format!("{package}/action/{stem}"), suffix).filter(|_| kind == "action"))
}

/// The fields of a message that rosidl derives from the goal, the result and the feedback of an action.
fn of_action(action: &str, suffix: &str) -> Option<Vec<Field>> {
    let message = |name: &str, ty: &str| Field::new(name, Element::Message(ty.to_owned()), Container::Single);
    let number = |name: &str, scalar| Field::new(name, Element::Scalar(scalar), Container::Single);
    let goal_id = message("goal_id", "unique_identifier_msgs/msg/UUID");
    Some(match suffix {
        "SendGoal_Request" => vec![goal_id, message("goal", &format!("{action}_Goal"))],
        "SendGoal_Response" => vec![number("accepted", Scalar::Bool), message("stamp", "builtin_interfaces/msg/Time")],
        "GetResult_Request" => vec![goal_id],
        "GetResult_Response" => vec![number("status", Scalar::Int8), message("result", &format!("{action}_Result"))],
        "FeedbackMessage" => vec![goal_id, message("feedback", &format!("{action}_Feedback"))],
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic::types::{installed, prefixes};

    /// Needs a sourced ROS installation to find any type.
    #[test]
    fn each_kind_of_type_has_the_hash_that_later_distributions_install() {
        let parts = ["Goal", "Result", "FeedbackMessage", "SendGoal", "SendGoal_Request", "GetResult"];
        let of_action = parts.map(|part| format!("test_msgs/action/NestedMessage_{part}"));
        let others =
            ["test_msgs/msg/MultiNested", "test_msgs/msg/Strings", "std_srvs/srv/Empty", "test_msgs/srv/Arrays"];
        for name in of_action.iter().map(String::as_str).chain(others) {
            assert_eq!(model(&prefixes(), name).map(|model| model.hash()), installed(name), "{name}");
        }
        for name in ["std_msgs/msg/Header_FeedbackMessage", "std_msgs/../msg/Header", "std_msgs/msg/", "Header"] {
            assert_eq!(model(&prefixes(), name), None, "{name}");
        }
    }
}

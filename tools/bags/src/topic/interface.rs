//! Reads the definition that rosbag2 stores for the topics of a service or an action: the whole `.srv` or `.action`
//! file, from which the types of those topics follow.

use super::installed::action_fields;
use shoal_message::TypeModel;
use shoal_message::msg::{full_type_name, parse_fields};
use std::collections::BTreeMap;

/// The types that the messages of each action use, and which its file does not name.
const IMPLIED: [(&str, &str); 2] = [
    ("unique_identifier_msgs/msg/UUID", "uint8[16] uuid"),
    ("builtin_interfaces/msg/Time", "int32 sec\nuint32 nanosec"),
];

/// The start of the line that precedes each file, and the ends of the names of that file's parts.
const HEADINGS: [(&str, &[&str]); 3] =
    [("MSG: ", &[""]), ("SRV: ", &["_Request", "_Response"]), ("ACTION: ", &["_Goal", "_Result", "_Feedback"])];

/// The type of a service's events, or of an action's feedback or events. `None`: `text` does not define it.
pub(super) fn parse_definition(type_name: &str, text: &str) -> Option<TypeModel> {
    let texts = messages_in(text)?;
    let fields = |name: &str| match texts.get(name) {
        Some(text) => parse_fields(name, text),
        None => action_fields(name),
    };
    let Some(service) = type_name.strip_suffix("_Event") else { return TypeModel::collect(type_name, fields) };
    let part = |end| TypeModel::collect(&format!("{service}{end}"), fields);
    let service = TypeModel::service(service, part("_Request")?, part("_Response")?);
    TypeModel::collect(type_name, |name| Some(service.fields(name).to_vec()))
}

/// The text of each message and of each part of a service or action, by the name of its type.
fn messages_in(text: &str) -> Option<BTreeMap<String, String>> {
    let mut texts = BTreeMap::from(IMPLIED.map(|(name, text)| (name.to_owned(), text.to_owned())));
    // The names of the current file's remaining parts. The last one is being read.
    let mut parts: Vec<String> = Vec::new();
    for line in text.lines().filter(|line| !line.starts_with("===")) {
        if let Some((name, ends)) = HEADINGS.iter().find_map(|(start, ends)| Some((line.strip_prefix(start)?, ends))) {
            parts = ends.iter().rev().map(|end| full_type_name(name.trim()) + end).collect();
            texts.extend(parts.iter().map(|name| (name.clone(), String::new())));
        } else if line.trim() == "---" {
            parts.pop();
        } else {
            texts.get_mut(parts.last()?)?.extend([line, "\n"]);
        }
    }
    Some(texts)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The hashes are those that Jazzy installs.
    #[test]
    fn the_topics_of_services_and_actions_have_the_hashes_that_ros_gives_them() {
        let service = "===\nSRV: std_srvs/srv/Trigger\n---\nbool success\nstring message";
        let action =
            "===\nACTION: test_msgs/action/Fibonacci\nint32 order\n---\nint32[] sequence\n---\nint32[] sequence";
        for (name, text, hash) in [
            ("std_srvs/srv/Trigger_Event", service, "ec4a1d26b0575e61906890342aba9523a2360e9845857c5590fa6e23bc39e1c2"),
            (
                "test_msgs/action/Fibonacci_FeedbackMessage",
                action,
                "37487bae8cea358366b97003c1ef1ca7ce7c08df36f9e8cca496624226aee64e",
            ),
            (
                "test_msgs/action/Fibonacci_GetResult_Event",
                action,
                "fe0aa5843ef10550a9b322aeeccd5b11e78bca05b3571cf6999c51bff30c1e23",
            ),
        ] {
            let model = parse_definition(name, text).expect("a type");
            assert_eq!(model.hash().to_string(), format!("RIHS01_{hash}"), "{name}");
        }
        assert_eq!(parse_definition("action_msgs/srv/CancelGoal_Event", action), None);
    }
}

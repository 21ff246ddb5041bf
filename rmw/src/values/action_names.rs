//! The names of an action's parts: its three services and two topics. Each is named `<action>/_action/<part>`.

/// The segment of a name between the action and its part.
pub const SEGMENT: &str = "_action";
const SEPARATOR: &str = "/_action/";

/// The service that takes goals.
pub const SEND_GOAL: &str = "send_goal";
/// The service that cancels goals.
pub const CANCEL_GOAL: &str = "cancel_goal";
/// The service that answers with a goal's result when the goal has ended.
pub const GET_RESULT: &str = "get_result";
/// The topic with the progress of goals.
pub const FEEDBACK: &str = "feedback";
/// The topic with the states of all goals.
pub const STATUS: &str = "status";

/// The name of a service or topic of an action.
pub fn join(action: &str, part: &str) -> String {
    format!("{action}{SEPARATOR}{part}")
}

/// The text with which the names of all parts of an action begin.
pub fn prefix(action: &str) -> String {
    join(action, "")
}

/// The action and the rest of the name, divided at the first [`SEGMENT`]. `None`: the name belongs to no action.
pub fn split(name: &str) -> Option<(&str, &str)> {
    name.split_once(SEPARATOR)
}

/// Like [`split`], but divides at the last [`SEGMENT`]. That differs only if the action's own name has this segment.
pub fn rsplit(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once(SEPARATOR)
}

/// The action to which a topic or service belongs, as [`split`] finds it.
pub fn action_of(name: &str) -> Option<&str> {
    split(name).map(|(action, _)| action)
}

/// Whether a topic or service belongs to an action.
pub fn is_of_action(name: &str) -> bool {
    name.contains(SEPARATOR)
}

/// The action, if `name` is this part of an action.
pub fn strip_part<'a>(name: &'a str, part: &str) -> Option<&'a str> {
    name.strip_suffix(part)?.strip_suffix(SEPARATOR)
}

/// Whether `name` is this part of an action.
pub fn is_part(name: &str, part: &str) -> bool {
    strip_part(name, part).is_some()
}

/// Whether `key` contains the name of this part of an action, followed by further segments, as a Zenoh key does.
pub fn key_has_part(key: &str, part: &str) -> bool {
    key.match_indices('/').any(|(end, _)| is_part(&key[..end], part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_part_leads_back_to_its_action() {
        let name = join("/arm/move", SEND_GOAL);
        assert_eq!(name, "/arm/move/_action/send_goal");
        assert_eq!(split(&name), Some(("/arm/move", SEND_GOAL)));
        assert_eq!(strip_part(&name, SEND_GOAL), Some("/arm/move"));
        assert!(!is_part(&name, GET_RESULT));
        assert!(!is_part("/arm/send_goal", SEND_GOAL));
        assert!(!is_of_action("/arm/my_action/status"));
    }

    #[test]
    fn a_key_has_a_part_only_as_a_whole_segment_that_others_follow() {
        assert!(key_has_part("0/move/_action/get_result/type/hash", GET_RESULT));
        for key in ["0/move/_action/get_result", "0/move/_action/get_results/type", "0/move/get_result/type"] {
            assert!(!key_has_part(key, GET_RESULT), "{key}");
        }
    }
}

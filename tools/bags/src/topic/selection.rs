//! Which topics are recorded or played.

use super::{full_topic, is_valid};
use regex::Regex;
use shoal_message::msg::full_type_name;
use shoal_rmw::action_names;
use std::collections::BTreeSet;

/// The suffix of the topic on which a service publishes its requests and responses for introspection.
const EVENTS: &str = "/_service_event";

/// The names that a user lists, either to select or to exclude them.
#[derive(Clone, Debug, Default)]
pub struct Names {
    /// Topics.
    pub topics: BTreeSet<String>,
    /// Services. A service stands for its event topic.
    pub services: BTreeSet<String>,
    /// Actions. An action stands for all of its topics.
    pub actions: BTreeSet<String>,
    /// Types of topics.
    pub types: BTreeSet<String>,
}

/// The user's selection options. A topic is hidden if a part of its name begins with `_`.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// The topics, services, actions and types that are selected by name.
    pub named: Names,
    /// All topics that are not hidden.
    pub all_topics: bool,
    /// The events of all services.
    pub all_services: bool,
    /// The topics of all actions.
    pub all_actions: bool,
    /// `all_topics` and the named types include hidden topics.
    pub hidden: bool,
    /// Selects the topics, services and actions whose names match this regular expression.
    pub matching: Option<String>,
    /// Excludes names that match this regular expression, unless they are listed in `named`.
    pub except: Option<String>,
    /// Excludes names that match this regular expression, even if they are listed in `named`.
    pub never: Option<String>,
    /// The topics, services, actions and types that are excluded by name.
    pub excluded: Names,
}

/// Which topics are recorded or played.
#[derive(Clone, Debug)]
pub struct Selection {
    wanted: Wanted,
    matching: Option<Regex>,
    except: Option<Regex>,
    never: Option<Regex>,
}

/// The names and types of topics.
pub(crate) type Seen = BTreeSet<(String, String)>;

/// Why the selection options are invalid.
#[derive(Debug, thiserror::Error)]
pub enum SelectionError {
    /// The options select nothing.
    #[error("say which topics: `shoal record /scan /tf`, `shoal record -e camera` or, for all, `shoal record -a`")]
    Nothing,
    /// A regular expression is invalid.
    #[error("'{text}' is not a valid regular expression: {reason}")]
    Expression {
        /// The expression as the user wrote it.
        text: String,
        /// What is wrong with the expression.
        reason: String,
    },
    /// A remapping does not have the form `OLD:=NEW`.
    #[error("'{text}' is not a remapping; write OLD:=NEW, as in /scan:=/scan_recorded")]
    Remap {
        /// The remapping as the user wrote it.
        text: String,
    },
    /// A name is not a valid topic name.
    #[error("'{name}' is not a topic name: names have letters, digits and _, separated by /{}", advice(name))]
    Name {
        /// The name as the user wrote it.
        name: String,
    },
}

impl Selection {
    /// Selects the topics in `names`, all topics if `all` is set, and the topics that match `matching`. Topics that
    /// match `except` are excluded unless they are in `names`.
    ///
    /// # Errors
    /// Nothing is selected, or a name or regular expression is invalid.
    pub fn new(
        names: &[String],
        all: bool,
        matching: Option<&str>,
        except: Option<&str>,
    ) -> Result<Selection, SelectionError> {
        let named = Names { topics: names.iter().cloned().collect(), ..Names::default() };
        let (matching, except) = (matching.map(Into::into), except.map(Into::into));
        Selection::of(Wanted { named, all_topics: all, all_services: all, matching, except, ..Wanted::default() })
    }

    /// Every topic, also the hidden ones.
    pub(crate) fn everything() -> Selection {
        let wanted = Wanted { all_topics: true, all_services: true, hidden: true, ..Wanted::default() };
        Selection { wanted, matching: None, except: None, never: None }
    }

    /// Checks and compiles the user's selection options.
    ///
    /// # Errors
    /// Nothing is selected, or a name or regular expression is invalid.
    pub fn of(wanted: Wanted) -> Result<Selection, SelectionError> {
        let is_all = wanted.all_topics || wanted.all_services || wanted.all_actions;
        if wanted.named.is_empty() && !is_all && wanted.matching.is_none() {
            return Err(SelectionError::Nothing);
        }
        let texts = [&wanted.matching, &wanted.except, &wanted.never];
        let [matching, except, never] = texts.map(|text| text.as_deref().map(expression).transpose());
        let wanted = Wanted { named: wanted.named.full()?, excluded: wanted.excluded.full()?, ..wanted };
        Ok(Selection { wanted, matching: matching?, except: except?, never: never? })
    }

    /// The named topics, if the selection consists of nothing else.
    pub(crate) fn only_topics(&self) -> Option<&BTreeSet<String>> {
        let Wanted { named, all_topics, all_services, all_actions, matching, .. } = &self.wanted;
        let has_others = [&named.services, &named.actions, &named.types].iter().any(|names| !names.is_empty());
        let is_broad = *all_topics || *all_services || *all_actions || matching.is_some();
        (!has_others && !is_broad).then_some(&named.topics)
    }

    /// The topics, services and actions that are selected by name.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        let Names { topics, services, actions, .. } = &self.wanted.named;
        topics.iter().chain(services).chain(actions)
    }

    /// Whether a topic is selected.
    pub fn has(&self, topic: &str, type_name: &str) -> bool {
        let Wanted { named, excluded, .. } = &self.wanted;
        let is_chosen = self.is_among_all(topic, type_name) || is_found(self.matching.as_ref(), topic);
        let is_wanted = named.has(topic) || (is_chosen && !is_found(self.except.as_ref(), topic));
        is_wanted
            && !excluded.has(topic)
            && !excluded.types.contains(type_name)
            && !is_found(self.never.as_ref(), topic)
    }

    /// Whether a topic is selected by one of the `all_*` options, or by its type.
    fn is_among_all(&self, topic: &str, type_name: &str) -> bool {
        let Wanted { named, all_topics, all_services, all_actions, hidden, .. } = &self.wanted;
        let is_topic = service_of(topic).is_none() && (*hidden || !topic.contains("/_"));
        (is_topic && (*all_topics || named.types.contains(type_name)))
            || (*all_services && service_of(topic).is_some())
            || (*all_actions && action_of(topic).is_some())
    }

    /// The topics that were selected by name, including those of services and actions, but are not in `seen`.
    pub(crate) fn missing(&self, seen: &Seen) -> Vec<String> {
        self.wanted.named.missing(seen)
    }

    /// A warning for each type, exclusion and regular expression that matches no topic in `seen`.
    pub(crate) fn without_effect(&self, seen: &Seen) -> Vec<String> {
        let Wanted { named, excluded, .. } = &self.wanted;
        let names = excluded.missing(seen).into_iter();
        let names = names.map(|name| format!("excluding {name} has no effect: there is no such topic"));
        let types = named.types.union(&excluded.types).filter(|ty| seen.iter().all(|(_, known)| known != *ty));
        let types = types.map(|ty| format!("naming the type {ty} has no effect: no topic has it"));
        let expressions = [&self.matching, &self.except, &self.never].into_iter().flatten();
        let unused = expressions.filter(|one| !seen.iter().any(|(topic, _)| is_found(Some(one), topic)));
        let unused = unused.map(|one| format!("'{one}' has no effect: it matches no topic"));
        let needless = self.matching.iter().filter(|one| {
            let mut found = seen.iter().filter(|(topic, _)| is_found(Some(one), topic)).peekable();
            found.peek().is_some() && found.all(|(topic, type_name)| self.is_among_all(topic, type_name))
        });
        let needless = needless.map(|one| format!("'{one}' has no effect: other options select all that it matches"));
        names.chain(types).chain(unused).chain(needless).collect()
    }

    /// A warning for each topic in `seen` that is both named and excluded, so that one of the options has no effect.
    pub(crate) fn overruled(&self, seen: &Seen) -> Vec<String> {
        let mut notes = Vec::new();
        for (topic, type_name) in seen.iter().filter(|(topic, _)| self.wanted.named.has(topic)) {
            if !self.has(topic, type_name) {
                notes.push(format!("{topic} was named, but another option has left it out"));
            } else if let Some(except) = self.except.as_ref().filter(|except| is_found(Some(except), topic)) {
                notes.push(format!("'{except}' has no effect on {topic}, because that topic was named"));
            }
        }
        notes
    }
}

impl Names {
    /// Whether nothing is named.
    pub fn is_empty(&self) -> bool {
        [&self.topics, &self.services, &self.actions, &self.types].iter().all(|names| names.is_empty())
    }

    /// The same names in their full ROS form.
    pub(crate) fn full(&self) -> Result<Names, SelectionError> {
        let full = |names: &BTreeSet<String>| names.iter().map(|name| full_name(name)).collect::<Result<_, _>>();
        let types = self.types.iter().map(|name| full_type_name(name)).collect();
        Ok(Names { topics: full(&self.topics)?, services: full(&self.services)?, actions: full(&self.actions)?, types })
    }

    /// Whether the list has this topic, or the service or action to which the topic belongs.
    fn has(&self, topic: &str) -> bool {
        self.topics.contains(topic)
            || service_of(topic).is_some_and(|service| self.services.contains(service))
            || action_of(topic).is_some_and(|action| self.actions.contains(action))
    }

    fn missing(&self, seen: &Seen) -> Vec<String> {
        // `seen` is sorted, so the first topic at or after `name` shows whether that name or prefix occurs.
        let first_from = |name: &str| seen.range((name.to_owned(), String::new())..).next().map(|(topic, _)| &**topic);
        let events = self.services.iter().map(|service| format!("{service}{EVENTS}"));
        let topics = self.topics.iter().cloned().chain(events).filter(|name| first_from(name) != Some(name));
        let actions = self.actions.iter().map(|action| action_names::prefix(action));
        let actions = actions.filter(|start| !first_from(start).is_some_and(|topic| topic.starts_with(start)));
        topics.chain(actions.map(|start| start + action_names::STATUS)).collect()
    }
}

/// If `topic` is the event topic of a service, returns the name of the service.
fn service_of(topic: &str) -> Option<&str> {
    topic.strip_suffix(EVENTS)
}

fn action_of(topic: &str) -> Option<&str> {
    action_names::rsplit(topic).map(|(action, _)| action)
}

/// Whether an expression is found in the name of a topic, or of its service or action.
fn is_found(expression: Option<&Regex>, topic: &str) -> bool {
    let mut names = [Some(topic), service_of(topic), action_of(topic)].into_iter().flatten();
    expression.is_some_and(|expression| names.any(|name| expression.is_match(name)))
}

/// Checks a topic name, and returns it with a leading slash.
pub(crate) fn full_name(name: &str) -> Result<String, SelectionError> {
    Some(full_topic(name)).filter(|full| is_valid(full)).ok_or_else(|| SelectionError::Name { name: name.to_owned() })
}

/// What the user may have meant by an invalid topic name: several names, or a pattern. Empty if neither fits.
fn advice(name: &str) -> String {
    let separators = [',', ';', ' ', '\n', '\t', '\'', '"'];
    let list = name.strip_circumfix('[', ']').unwrap_or(name);
    let names: Vec<_> = list.split(separators).filter(|part| !part.is_empty()).collect();
    if !names.is_empty() && names.iter().all(|part| is_valid(&full_topic(part))) {
        return format!("; write each name as an argument of its own: {}", names.join(" "));
    }
    let mut pattern = String::new();
    for (position, character) in name.char_indices() {
        // Turn a shell's `*` into `.*`. A trailing `*` can stay, because a pattern may match just a part of a name.
        if character == '*' && position + 1 < name.len() && !pattern.ends_with(['.', ']', ')']) {
            pattern.push('.');
        }
        pattern.push(character);
    }
    let is_pattern = name.contains(['*', '+', '?', '|', '[', '^', '$', '\\']) && !name.contains(separators);
    if is_pattern && Regex::new(&pattern).is_ok() {
        return format!("; for a pattern use -e '{pattern}'");
    }
    String::new()
}

fn expression(text: &str) -> Result<Regex, SelectionError> {
    Regex::new(text).map_err(|error| {
        // The first lines of the error point at the position, and the last line gives the reason.
        let shown = error.to_string();
        let reason = shown.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned();
        SelectionError::Expression { text: text.to_owned(), reason }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(names: &[&str], all: bool, matching: Option<&str>, except: Option<&str>) -> Vec<&'static str> {
        let names: Vec<_> = names.iter().map(ToString::to_string).collect();
        let selection = Selection::new(&names, all, matching, except).expect("it is right");
        let topics = ["/scan", "/camera/left", "/camera/right", "/_hidden", "/fibonacci/_action/status"];
        topics.into_iter().filter(|topic| selection.has(topic, "")).collect()
    }

    #[test]
    fn topics_are_selected_by_name_all_or_by_an_expression() {
        assert_eq!(chosen(&["scan", "/camera/left"], false, None, None), ["/scan", "/camera/left"]);
        assert_eq!(chosen(&[], true, None, None), ["/scan", "/camera/left", "/camera/right"]);
        assert_eq!(chosen(&[], true, None, Some("left$")), ["/scan", "/camera/right"]);
        assert_eq!(chosen(&["/scan"], false, Some("^/camera"), Some("scan|left")), ["/scan", "/camera/right"]);
        assert_eq!(chosen(&[], false, Some("_action"), None), ["/fibonacci/_action/status"]);
    }

    #[test]
    fn services_actions_types_and_exclusions_select_their_topics() {
        const TOPICS: [&str; 5] = [
            "/scan",
            "/_hidden",
            "/add/_service_event",
            "/fib/_action/status",
            "/fib/_action/send_goal/_service_event",
        ];
        let chosen = |set: fn(&mut Wanted)| {
            let mut wanted = Wanted::default();
            set(&mut wanted);
            let selection = Selection::of(wanted).expect("it is right");
            let type_of = |topic| if matches!(topic, "/scan" | "/_hidden") { "a/msg/B" } else { "" };
            (0..TOPICS.len()).filter(|at| selection.has(TOPICS[*at], type_of(TOPICS[*at]))).collect::<Vec<_>>()
        };
        assert_eq!(chosen(|w| w.all_topics = true), [0]);
        let found = chosen(|w| {
            w.all_topics = true;
            w.hidden = true;
        });
        assert_eq!(found, [0, 1, 3]);
        assert_eq!(chosen(|w| w.all_services = true), [2, 4]);
        assert_eq!(chosen(|w| w.all_actions = true), [3, 4]);
        assert_eq!(chosen(|w| w.named.services = ["add".into()].into()), [2]);
        assert_eq!(chosen(|w| w.named.actions = ["fib".into()].into()), [3, 4]);
        assert_eq!(chosen(|w| w.named.types = ["a/B".into()].into()), [0]);
        assert_eq!(chosen(|w| w.matching = Some("^/add$".into())), [2]);
        let found = chosen(|w| {
            w.all_services = true;
            w.excluded.actions = ["/fib".into()].into();
        });
        assert_eq!(found, [2]);
        let found = chosen(|w| {
            w.matching = Some("an|hid".into());
            w.excluded.topics = ["scan".into()].into();
        });
        assert_eq!(found, [1]);
        let found = chosen(|w| {
            w.named.topics = ["/scan".into()].into();
            w.never = Some("sc".into());
        });
        assert_eq!(found, [0; 0]);
    }

    #[test]
    fn a_wrong_selection_says_what_to_type() {
        let wrong = |names: &[&str], matching| {
            let names: Vec<_> = names.iter().map(ToString::to_string).collect();
            Selection::new(&names, false, matching, None).expect_err("wrong").to_string()
        };
        assert!(wrong(&[], None).contains("shoal record -a"));
        assert!(wrong(&["/camera/*"], None).contains("-e '/camera/*'"));
        for (name, end) in [
            ("/scan,/tf", "its own: /scan /tf"),
            ("/scan /tf", "its own: /scan /tf"),
            ("['/scan', '/tf']", "its own: /scan /tf"),
            ("/scan,", "its own: /scan"),
            ("*/image", "-e '.*/image'"),
            ("/camera*/image", "-e '/camera.*/image'"),
            ("/camera.*/image|/tf", "-e '/camera.*/image|/tf'"),
            ("/camera/*,/tf", "separated by /"),
            ("/front-camera", "separated by /"),
            ("//scan", "separated by /"),
        ] {
            assert!(wrong(&[name], None).ends_with(end), "{}", wrong(&[name], None));
        }
        assert!(wrong(&[""], None).contains("'' is not a topic name"));
        let text = wrong(&[], Some("(open"));
        assert!(text.contains("'(open'") && text.contains("unclosed group"), "{text}");
    }
}

//! One `--allow` or `--deny` rule: the names, the direction and the peers to which it applies.

use shoal_rmw::action_names::{self, action_of};
use std::str::FromStr;

/// The direction of a message, as seen from this computer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Direction {
    /// From the peer.
    In,
    /// To the peer.
    Out,
}

impl Direction {
    /// The opposite direction.
    pub fn reversed(self) -> Self {
        match self {
            Self::In => Self::Out,
            Self::Out => Self::In,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    Topic,
    Service,
    Action,
    Node,
}

const CLASSES: [(&str, Class); 4] =
    [("topic:", Class::Topic), ("service:", Class::Service), ("action:", Class::Action), ("node:", Class::Node)];

impl Class {
    pub(crate) fn prefix(self) -> &'static str {
        CLASSES.iter().find(|(_, known)| *known == self).map_or("", |(prefix, _)| prefix)
    }
}

/// A pattern for topics, services, actions or nodes: `/camera/**`, `service:/reset`, `node:/talker`. `*` matches any
/// text within one part of a name, and `**` matches any number of parts. `,direction=in`, `,direction=out` and
/// `,peer=NAME` may follow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// `None`: the rule applies to topics, services and actions.
    class: Option<Class>,
    parts: Vec<String>,
    pub(crate) direction: Option<Direction>,
    /// A pattern for the name in the peer's certificate, in which `*` matches any text.
    peer: Option<String>,
}

/// The error for an invalid rule.
#[derive(Debug, thiserror::Error)]
pub enum RuleError {
    /// The pattern for the name is invalid.
    #[error(
        "'{0}' names nothing: write one name, such as /scan or /camera/**. Each part begins with /, and is ** or has \
         letters, digits, _ and *. The name may have the prefix topic:, service:, action: or node:"
    )]
    Name(String),
    /// The rule could not be enforced.
    #[error("'{0}' cannot be used: {1}")]
    Use(String, &'static str),
}

impl FromStr for Rule {
    type Err = RuleError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut words = text.split(',');
        let first = words.next().unwrap_or_default();
        let class = CLASSES.iter().find(|(prefix, _)| first.starts_with(prefix));
        let name = class.map_or(first, |(prefix, _)| &first[prefix.len()..]);
        let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '*';
        let is_part =
            |part: &str| !part.is_empty() && part.chars().all(allowed) && (part == "**" || !part.contains("**"));
        let parts = name.strip_prefix('/').map(|name| name.split('/')).filter(|parts| parts.clone().all(is_part));
        let parts = parts.ok_or_else(|| RuleError::Name(text.to_owned()))?.map(str::to_owned).collect();
        let mut rule = Self { class: class.map(|(_, class)| *class), parts, direction: None, peer: None };
        let checked = words.try_for_each(|word| rule.set(word)).and_then(|()| rule.check());
        checked.map(|()| rule).map_err(|advice| RuleError::Use(text.to_owned(), advice))
    }
}

impl Rule {
    fn set(&mut self, word: &str) -> Result<(), &'static str> {
        match word.split_once('=').map(|(key, value)| (key.trim(), value.trim())) {
            Some(("direction", "in")) if self.direction.is_none() => self.direction = Some(Direction::In),
            Some(("direction", "out")) if self.direction.is_none() => self.direction = Some(Direction::Out),
            Some(("peer", name)) if !name.is_empty() && self.peer.is_none() => self.peer = Some(name.to_owned()),
            _ => return Err("write one name. You may add ,direction=in or ,direction=out, and ,peer=NAME"),
        }
        Ok(())
    }

    fn check(&self) -> Result<(), &'static str> {
        match self.class {
            Some(Class::Action) if self.names_part_of_action() => {
                Err("a part of an action is a topic or a service; leave action: out")
            }
            Some(Class::Node) if self.peer.is_some() => {
                Err("a peer chooses the names of its nodes; name topics or services")
            }
            _ => Ok(()),
        }
    }

    fn names_part_of_action(&self) -> bool {
        self.parts.iter().any(|part| part == action_names::SEGMENT)
    }

    fn matches(&self, class: Class, name: &str) -> bool {
        let is_of_class = self.class.map_or(class != Class::Node, |own| own == class);
        is_of_class && parts_match(&self.parts, &name.trim_start_matches('/').split('/').collect::<Vec<_>>())
    }

    /// Whether the rule matches this topic, service or node, or the action to which the topic or service belongs.
    pub(crate) fn covers(&self, class: Class, name: &str) -> bool {
        let action = if class == Class::Node { None } else { action_of(name) };
        let Some(action) = action else { return self.matches(class, name) };
        // `topic:/**` and `service:/**` do not match the topics and services that make up an action.
        let is_broad = self.class.is_some() && self.last_part() == "**" && !self.names_part_of_action();
        self.matches(Class::Action, action) || (!is_broad && self.matches(class, name))
    }

    /// For `--topic`. Unlike [`covers`](Self::covers), a broad pattern also matches the topics of actions.
    pub(crate) fn covers_topic(&self, name: &str) -> bool {
        self.matches(Class::Topic, name) || self.covers(Class::Topic, name)
    }

    /// Whether the rule matches all services below some name.
    pub(crate) fn names_all_services(&self) -> bool {
        matches!(self.class, None | Some(Class::Service)) && matches!(self.last_part(), "*" | "**")
    }

    pub(crate) fn matches_any_name(&self) -> bool {
        self.parts == ["**"]
    }

    fn last_part(&self) -> &str {
        self.parts.last().map_or("", String::as_str)
    }

    /// Whether the rule names this parameter service of some node explicitly, and not only through a broad wildcard.
    pub(crate) fn names_parameter_service(&self, service: &str) -> bool {
        matches!(self.class, None | Some(Class::Service))
            && self.last_part().contains("param")
            && part_matches(self.last_part(), service)
    }

    /// Whether the rule's `peer=` matches this certificate. `None`: the rule has no `peer=`.
    pub(crate) fn is_about_peer(&self, certificate: Option<&str>) -> Option<bool> {
        self.peer.as_ref().map(|pattern| certificate.is_some_and(|name| part_matches(pattern, name)))
    }

    pub(crate) fn has_peer(&self) -> bool {
        self.peer.is_some()
    }

    pub(crate) fn has_same_peer(&self, other: &Rule) -> bool {
        self.peer == other.peer
    }

    /// Whether the rule only names topics, services or actions, without a direction or a peer.
    pub(crate) fn is_plain(&self) -> bool {
        !self.is_of_nodes() && self.direction.is_none() && self.peer.is_none()
    }

    pub(crate) fn is_of_topics(&self) -> bool {
        !matches!(self.class, Some(Class::Node | Class::Service))
    }

    pub(crate) fn is_of_nodes(&self) -> bool {
        self.class == Some(Class::Node)
    }
}

impl std::fmt::Display for Rule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.class.map_or("", Class::prefix), self.parts.join("/"))?;
        match self.direction {
            Some(Direction::In) => f.write_str(",direction=in")?,
            Some(Direction::Out) => f.write_str(",direction=out")?,
            None => {}
        }
        if let Some(peer) = &self.peer {
            write!(f, ",peer={peer}")?;
        }
        Ok(())
    }
}

fn parts_match(pattern: &[String], name: &[&str]) -> bool {
    match (pattern.split_first(), name.split_first()) {
        (None, None) => true,
        (Some((any, rest)), _) if any == "**" => (0..=name.len()).any(|from| parts_match(rest, &name[from..])),
        (Some((first, rest)), Some((part, others))) => part_matches(first, part) && parts_match(rest, others),
        _ => false,
    }
}

fn part_matches(pattern: &str, part: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == part,
        Some((before, rest)) => part.strip_prefix(before).is_some_and(|tail| {
            (0..=tail.len()).any(|from| tail.is_char_boundary(from) && part_matches(rest, &tail[from..]))
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_names_nothing_or_could_not_be_enforced_is_refused() {
        let unenforceable =
            ["/a,/b", "/a,direction=up", "/a,peer=", "/a,peer=b,peer=c", "action:/a/_action/status", "node:/a,peer=b"];
        for text in ["", "scan", "/", "/a//b", "/a b", "topic:scan", "/a**", "node:"].into_iter().chain(unenforceable) {
            let message = text.parse::<Rule>().expect_err(text).to_string();
            assert!(message.contains(&format!("'{text}'")), "{message}");
        }
        let text = "topic:/a/**,direction=out,peer=viewer-*";
        assert_eq!(text.parse::<Rule>().expect("a rule").to_string(), text);
    }
}

//! What may cross, by name.

use shoal_rmw::Kind;
use std::str::FromStr;

/// What stands between the name of an action and those of its topics and services.
const ACTION: &str = "/_action/";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Class {
    Topic,
    Service,
    Action,
    Node,
}

const CLASSES: [(&str, Class); 4] =
    [("topic:", Class::Topic), ("service:", Class::Service), ("action:", Class::Action), ("node:", Class::Node)];

/// Names of topics, services, actions or nodes: `/camera/**`, `service:/reset`, `node:/talker`. `*` stands for anything
/// inside one part of a name, `**` for any number of parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    /// `None`: all but nodes.
    class: Option<Class>,
    parts: Vec<String>,
}

/// Why a text is no rule.
#[derive(Debug, thiserror::Error)]
#[error(
    "'{0}' names nothing: write one name, such as /scan or /camera/**. Each part begins with /, and is ** or has \
     letters, digits, _ and *. Before the name may stand topic:, service:, action: or node:"
)]
pub struct RuleError(String);

impl FromStr for Rule {
    type Err = RuleError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let class = CLASSES.iter().find(|(prefix, _)| text.starts_with(prefix));
        let name = class.map_or(text, |(prefix, _)| &text[prefix.len()..]);
        let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '*';
        let is_part =
            |part: &str| !part.is_empty() && part.chars().all(allowed) && (part == "**" || !part.contains("**"));
        let parts = name.strip_prefix('/').map(|name| name.split('/')).filter(|parts| parts.clone().all(is_part));
        let parts = parts.ok_or_else(|| RuleError(text.to_owned()))?.map(str::to_owned).collect();
        Ok(Self { class: class.map(|(_, class)| *class), parts })
    }
}

impl Rule {
    fn covers(&self, class: Class, name: &str) -> bool {
        let is_meant = self.class.map_or(class != Class::Node, |own| own == class);
        is_meant && parts_match(&self.parts, &name.trim_start_matches('/').split('/').collect::<Vec<_>>())
    }

    pub(super) fn covers_topic(&self, name: &str) -> bool {
        let (class, short) = classify(Kind::Publisher, name);
        self.covers(Class::Topic, name) || self.covers(class, short)
    }

    pub(super) fn is_of_topics(&self) -> bool {
        !matches!(self.class, Some(Class::Node | Class::Service))
    }

    fn is_of_nodes(&self) -> bool {
        self.class == Some(Class::Node)
    }
}

impl std::fmt::Display for Rule {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.class.map_or("", prefix), self.parts.join("/"))
    }
}

fn prefix(class: Class) -> &'static str {
    CLASSES.iter().find(|(_, known)| *known == class).map_or("", |(prefix, _)| prefix)
}

/// What rules call an endpoint.
fn classify(kind: Kind, name: &str) -> (Class, &str) {
    match name.split_once(ACTION) {
        Some((action, _)) => (Class::Action, action),
        None if matches!(kind, Kind::Service | Kind::Client) => (Class::Service, name),
        None => (Class::Topic, name),
    }
}

/// Something that may not cross, and why.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Refusal {
    /// As a rule would name it, for example `topic:/scan`.
    pub name: String,
    /// The rule that denies it. `None`: no rule allows it.
    pub denied_by: Option<String>,
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let why = self.denied_by.as_ref().map_or("no --allow names it".into(), |rule| format!("--deny {rule}"));
        write!(f, "{} does not cross: {why}", self.name.escape_debug())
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

/// What may cross, in both directions. What is denied may not. If anything is allowed by name, only that may; and so
/// with nodes.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// Only these.
    pub allow: Vec<Rule>,
    /// But not these.
    pub deny: Vec<Rule>,
}

impl Rules {
    /// Whether a node may be seen on the other side. `name`: with its namespace.
    pub(super) fn permit_node(&self, name: &str) -> Result<(), Refusal> {
        self.permit(Class::Node, name)
    }

    /// Whether an endpoint may, if its node may.
    pub(super) fn permit_endpoint(&self, kind: Kind, name: &str) -> Result<(), Refusal> {
        let (class, name) = classify(kind, name);
        self.permit(class, name)
    }

    /// Whether a node is seen although none of its endpoints is. So what a link costs grows with what is allowed.
    pub(super) fn show_bare_nodes(&self) -> bool {
        self.allow.is_empty() || self.allow.iter().any(Rule::is_of_nodes)
    }

    /// Whether some nodes may not be seen.
    pub(crate) fn are_about_nodes(&self) -> bool {
        self.allow.iter().chain(&self.deny).any(Rule::is_of_nodes)
    }

    fn permit(&self, class: Class, name: &str) -> Result<(), Refusal> {
        let of_class = |rule: &&Rule| rule.is_of_nodes() == (class == Class::Node);
        let mut allowed = self.allow.iter().filter(of_class).peekable();
        let is_allowed = allowed.peek().is_none() || allowed.any(|rule| rule.covers(class, name));
        match self.deny.iter().find(|rule| rule.covers(class, name)) {
            None if is_allowed => Ok(()),
            rule => Err(Refusal { name: format!("{}{name}", prefix(class)), denied_by: rule.map(Rule::to_string) }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules(allow: &[&str], deny: &[&str]) -> Rules {
        let [allow, deny] = [allow, deny].map(|texts| texts.iter().map(|text| text.parse().expect("a rule")).collect());
        Rules { allow, deny }
    }

    fn topics(rules: &Rules) -> Vec<&'static str> {
        let names = ["/scan", "/camera/left/image", "/camera/info", "/fib/_action/status"];
        names.into_iter().filter(|name| rules.permit_endpoint(Kind::Publisher, name).is_ok()).collect()
    }

    #[test]
    fn names_are_allowed_and_denied() {
        assert_eq!(topics(&rules(&[], &[])).len(), 4);
        assert_eq!(topics(&rules(&["/scan"], &[])), ["/scan"]);
        assert_eq!(topics(&rules(&["/camera/**"], &["/camera/*/image"])), ["/camera/info"]);
        assert_eq!(topics(&rules(&[], &["/c*a/**", "/fib"])), ["/scan"]);
        assert_eq!(topics(&rules(&["action:/fib"], &[])), ["/fib/_action/status"]);
        assert_eq!(topics(&rules(&["service:/scan"], &[])).len(), 0);
        assert!(rules(&["service:/scan"], &[]).permit_endpoint(Kind::Client, "/scan").is_ok());
    }

    #[test]
    fn nodes_have_rules_of_their_own() {
        let rules = rules(&["node:/arm/*"], &["node:/arm/secret"]);
        let said = |name| rules.permit_node(name).map_err(|refusal| refusal.to_string());
        assert_eq!(said("/arm/driver"), Ok(()));
        assert_eq!(said("/arm/secret"), Err("node:/arm/secret does not cross: --deny node:/arm/secret".into()));
        assert_eq!(said("/talker"), Err("node:/talker does not cross: no --allow names it".into()));
        assert_eq!(topics(&rules).len(), 4);
    }

    #[test]
    fn what_names_nothing_is_refused() {
        for text in ["", "scan", "/", "/a//b", "/a b", "topic:scan", "/a**", "node:"] {
            let said = text.parse::<Rule>().expect_err(text).to_string();
            assert!(said.contains(&format!("'{text}'")), "{said}");
        }
    }
}

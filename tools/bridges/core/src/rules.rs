//! Decides by the `--allow` and `--deny` rules whether a node, topic or service may cross. A `--deny` rule also blocks
//! the side channels of what it names, such as a service's event topic, or `/parameter_events` for parameter services.

use crate::rule::{Class, Direction, Rule};
use shoal_rmw::Kind;
use shoal_rmw::action_names::action_of;

/// With introspection, a service publishes its requests and responses on a topic with this suffix.
const SERVICE_EVENT: &str = "/_service_event";

/// Nodes publish their parameter values on this topic. They also apply changes of `use_sim_time` that they read there.
const PARAMETER_EVENTS: &str = "/parameter_events";
const GET: &str = "get_parameters";
const SET: [&str; 2] = ["set_parameters", "set_parameters_atomically"];

/// A node, topic, service or action that the rules keep from crossing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub struct Refusal {
    /// Its name in the syntax of rules, for example `topic:/scan`.
    pub name: String,
    /// The `--deny` rule that matches. `None`: no `--allow` rule matches.
    pub denied_by: Option<String>,
    /// The certificate name of the only peer to which the refusal applies. `None`: it applies to all peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// The refused direction, `in` or `out`, if an `--allow` rule names only the other one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub direction: Option<String>,
}

impl Refusal {
    /// What is refused, as the text of a rule that would allow it.
    pub fn as_rule(&self) -> String {
        match &self.direction {
            Some(direction) => format!("{},direction={direction}", self.name),
            None => self.name.clone(),
        }
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let why = self.denied_by.as_ref().map_or("no --allow names it".into(), |rule| format!("--deny {rule}"));
        let peer = self.peer.as_ref().map(|peer| format!("for the peer {}, ", peer.escape_debug())).unwrap_or_default();
        write!(f, "{peer}{} does not cross: {why}", self.as_rule().escape_debug())
    }
}

/// The peer for which the rules are evaluated.
#[derive(Clone, Copy)]
pub enum Peer<'a> {
    /// The peer is not known. The rules permit whatever they permit for at least one peer.
    Any,
    /// The peer with this name in its certificate.
    Certified(Option<&'a str>),
}

/// One use of a topic or service, which the rules permit or refuse.
#[derive(Clone, Copy)]
pub struct Crossing<'a> {
    class: Class,
    name: &'a str,
    /// The direction of a topic's messages, or of the requests of a service or an action.
    direction: Direction,
    /// The node that sends. `None`: it is not known. Empty: the endpoint only receives.
    sender: Option<&'a str>,
}

impl<'a> Crossing<'a> {
    /// Describes an endpoint. `shown` is where it becomes visible: `Out` for a local endpoint, `In` for a remote one.
    pub fn of(kind: Kind, name: &'a str, shown: Direction, node: Option<&'a str>) -> Self {
        let class = if matches!(kind, Kind::Service | Kind::Client) { Class::Service } else { Class::Topic };
        let sends = matches!(kind, Kind::Publisher | Kind::Client);
        // An action's feedback and status travel in the opposite direction of its goals.
        let is_reversed = class == Class::Topic && action_of(name).is_some();
        let direction = if sends != is_reversed { shown } else { shown.reversed() };
        // A subscription has no sender to check: each publisher is checked as its own crossing.
        Self { class, name, direction, sender: if sends { node } else { Some("") } }
    }

    /// Whether the rule denies this crossing, or denies a service whose data this crossing would expose or change.
    fn is_denied_by(&self, rule: &Rule) -> bool {
        let Self { class, name, direction, sender } = *self;
        let is_this_way = rule.direction.is_none_or(|own| own == direction);
        let is_inward = rule.direction != Some(Direction::Out);
        let (owner, last) = name.rsplit_once('/').unwrap_or_default();
        let is_indirect = match (class, name.strip_suffix(SERVICE_EVENT)) {
            // An event topic exposes the requests and responses of its service, whichever way those travel.
            (Class::Topic, Some(service)) => [direction, direction.reversed()]
                .into_iter()
                .any(|direction| Self { class: Class::Service, name: service, direction, sender }.is_denied_by(rule)),
            // Denying one of the two services that set parameters denies both.
            (Class::Service, _) if SET.contains(&last) => {
                is_this_way && SET.iter().any(|set| rule.covers(class, &format!("{owner}/{set}")))
            }
            // Incoming events can set `use_sim_time`, and outgoing events reveal the sender's parameters.
            (Class::Topic, _) if name == PARAMETER_EVENTS && direction == Direction::In => {
                is_inward && SET.iter().any(|set| rule.names_parameter_service(set))
            }
            (Class::Topic, _) if name == PARAMETER_EVENTS => {
                let hides = |node: &str| !node.is_empty() && rule.covers(Class::Service, &format!("{node}/{GET}"));
                let may_hide_any = rule.names_parameter_service(GET) || (rule.has_peer() && rule.names_all_services());
                is_inward && sender.map_or(may_hide_any, hides)
            }
            _ => false,
        };
        is_indirect || (is_this_way && rule.covers(class, name))
    }
}

/// The rules of a bridge. `deny` takes precedence. If `allow` names any topic, service or action, all others are
/// refused. The same holds separately for nodes.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The `--allow` rules.
    pub allow: Vec<Rule>,
    /// The `--deny` rules.
    pub deny: Vec<Rule>,
}

impl Rules {
    /// Checks whether the other side may see a node. `name` includes the namespace. `shown` is `Out` for a local node.
    pub fn permit_node(&self, name: &str, shown: Direction) -> Result<(), Refusal> {
        self.permit(Crossing { class: Class::Node, name, direction: shown, sender: None }, Peer::Any)
    }

    /// Checks whether a crossing is permitted for a peer.
    pub fn permit(&self, crossing: Crossing<'_>, peer: Peer<'_>) -> Result<(), Refusal> {
        let Crossing { class, name, direction, .. } = crossing;
        // For `Peer::Any`, an `--allow` rule with `peer=` applies, and a `--deny` rule with `peer=` does not.
        let is_for_peer = |rule: &Rule, is_allow: bool| match peer {
            Peer::Any => !rule.has_peer() || is_allow,
            Peer::Certified(certificate) => rule.is_about_peer(certificate).unwrap_or(true),
        };
        let names = |rule: &Rule| is_for_peer(rule, true) && rule.covers(class, name);
        let allows = |rule: &Rule| names(rule) && rule.direction.is_none_or(|own| own == direction);
        let mut allowed = self.allow.iter().filter(|rule| rule.is_of_nodes() == (class == Class::Node)).peekable();
        let is_allowed = allowed.peek().is_none() || allowed.clone().any(allows);
        let denied_by = self.deny.iter().find(|rule| is_for_peer(rule, false) && crossing.is_denied_by(rule));
        if denied_by.is_none() && is_allowed {
            return Ok(());
        }
        let is_one_way = denied_by.is_none() && allowed.any(names);
        let direction = is_one_way.then(|| if direction == Direction::In { "in" } else { "out" }.to_owned());
        // A rule for a whole action is reported once, and not for each of the action's five parts.
        let is_whole = |action: &&str| denied_by.is_none_or(|rule| rule.covers(Class::Action, action));
        let (class, name) = action_of(name).filter(is_whole).map_or((class, name), |action| (Class::Action, action));
        let name = format!("{}{name}", class.prefix());
        Err(Refusal { name, denied_by: denied_by.map(Rule::to_string), peer: None, direction })
    }

    /// Whether a node crosses even if none of its endpoints does. With `--allow` it does not, so that discovery traffic
    /// grows only with what is allowed.
    pub fn show_bare_nodes(&self) -> bool {
        self.allow.is_empty() || self.allow.iter().any(Rule::is_of_nodes)
    }

    /// Whether any rule names nodes, so that an endpoint's node decides whether the endpoint may cross.
    pub fn are_about_nodes(&self) -> bool {
        self.all().any(Rule::is_of_nodes)
    }

    /// Whether the node of a local publisher may decide whether its messages on this topic cross.
    pub fn depend_on_node(&self, topic: &str) -> bool {
        self.are_about_nodes() || (topic == PARAMETER_EVENTS && !self.deny.is_empty())
    }

    /// A rule that keeps remote nodes out by their names. `None`: all remote nodes are admitted.
    pub(crate) fn against_remote_nodes(&self) -> Option<&Rule> {
        let is_inward = |rule: &&Rule| rule.is_of_nodes() && rule.direction != Some(Direction::Out);
        let admits_all = self.allow.iter().filter(is_inward).any(Rule::matches_any_name);
        self.deny.iter().find(is_inward).or(self.allow.iter().find(|rule| rule.is_of_nodes() && !admits_all))
    }

    /// A `--deny` rule that blocks all services of some nodes, while peers can still reach those nodes through
    /// `/parameter_events`.
    pub(crate) fn leaving_parameter_events_open(&self) -> Option<&Rule> {
        let events = Crossing::of(Kind::Publisher, PARAMETER_EVENTS, Direction::In, None);
        let is_open_for = |rule: &Rule| {
            let is_closed_too = |other: &Rule| other.has_same_peer(rule) && events.is_denied_by(other);
            self.permit(events, Peer::Any).is_ok() && !self.deny.iter().any(is_closed_too)
        };
        let is_inward = |rule: &Rule| rule.direction != Some(Direction::Out);
        self.deny.iter().find(|rule| is_inward(rule) && rule.names_all_services() && is_open_for(rule))
    }

    /// Whether any rule has a `peer=`.
    pub fn are_about_peers(&self) -> bool {
        self.all().any(Rule::has_peer)
    }

    fn all(&self) -> impl Iterator<Item = &Rule> {
        self.allow.iter().chain(&self.deny)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Direction::{In, Out};

    fn rules(allow: &[&str], deny: &[&str]) -> Rules {
        let [allow, deny] = [allow, deny].map(|texts| texts.iter().map(|text| text.parse().expect("a rule")).collect());
        Rules { allow, deny }
    }

    fn passes(rules: &Rules, kind: Kind, name: &str, shown: Direction) -> bool {
        rules.permit(Crossing::of(kind, name, shown, Some("/arm")), Peer::Any).is_ok()
    }

    fn topics(rules: &Rules) -> Vec<&'static str> {
        let names = ["/scan", "/camera/left/image", "/camera/info", "/fib/_action/status"];
        names.into_iter().filter(|name| passes(rules, Kind::Publisher, name, Out)).collect()
    }

    #[test]
    fn names_are_allowed_and_denied() {
        assert_eq!(topics(&rules(&[], &[])).len(), 4);
        assert_eq!(topics(&rules(&["/scan"], &[])), ["/scan"]);
        assert_eq!(topics(&rules(&["/camera/**"], &["/camera/*/image"])), ["/camera/info"]);
        assert_eq!(topics(&rules(&[], &["/c*a/**", "/fib"])), ["/scan"]);
        assert_eq!(topics(&rules(&["action:/fib"], &[])), ["/fib/_action/status"]);
        assert_eq!(topics(&rules(&["service:/scan"], &[])).len(), 0);
        assert!(passes(&rules(&["service:/scan"], &[]), Kind::Client, "/scan", In));
    }

    #[test]
    fn a_rule_that_leaves_nodes_open_through_parameter_events_is_found() {
        let is_open = |allow: &[&str], deny: &[&str]| rules(allow, deny).leaving_parameter_events_open().is_some();
        for open in ["/arm/**", "/arm/*", "service:/**", "/arm/**,direction=in", "/arm/**,peer=guest"] {
            assert!(is_open(&[], &[open]), "{open}");
            assert!(
                !is_open(&[], &[open, "/parameter_events,direction=in"]) && !is_open(&["/scan"], &[open]),
                "{open}"
            );
        }
        for closed in ["/arm/set_param*", "topic:/arm/**", "/arm/**,direction=out", "/**", "/**,peer=guest", "/scan"] {
            assert!(!is_open(&[], &[closed]), "{closed}");
        }
    }

    #[test]
    fn nodes_have_rules_of_their_own() {
        let rules = rules(&["node:/arm/*"], &["node:/arm/secret"]);
        let message = |name| rules.permit_node(name, Out).map_err(|refusal| refusal.to_string());
        assert_eq!(message("/arm/driver"), Ok(()));
        assert_eq!(message("/arm/secret"), Err("node:/arm/secret does not cross: --deny node:/arm/secret".into()));
        assert_eq!(message("/talker"), Err("node:/talker does not cross: no --allow names it".into()));
        assert_eq!(topics(&rules).len(), 4);
    }

    #[test]
    fn a_refusal_names_its_direction_if_the_other_one_is_allowed() {
        let rules = rules(&["node:/arm,direction=out"], &[]);
        let message = |name| rules.permit_node(name, In).map_err(|refusal| refusal.to_string());
        assert_eq!(message("/arm"), Err("node:/arm,direction=in does not cross: no --allow names it".into()));
        assert_eq!(message("/leg"), Err("node:/leg does not cross: no --allow names it".into()));
    }

    #[test]
    fn a_denied_service_makes_the_node_matter_for_parameter_events() {
        let topics = |rules: Rules| ["/scan", PARAMETER_EVENTS].map(|topic| rules.depend_on_node(topic));
        assert_eq!(topics(rules(&["/**"], &[])), [false, false]);
        assert_eq!(topics(rules(&[], &["/arm/**"])), [false, true]);
        assert_eq!(topics(rules(&[], &["node:/arm"])), [true, true]);
    }

    #[test]
    fn a_part_of_an_action_can_be_denied() {
        let goal_passes = |rule| passes(&rules(&[], &[rule]), Kind::Client, "/dock/_action/send_goal", In);
        let closing =
            ["/dock/_action/send_goal", "/dock/_action/**", "service:/dock/_action/**", "/**/send_goal", "/dock"];
        assert_eq!(closing.map(goal_passes), [false; 5]);
        assert_eq!(["topic:/dock/_action/**", "/dock/_action/cancel_goal", "service:/**"].map(goal_passes), [true; 3]);
    }

    #[test]
    fn a_denied_service_cannot_be_reached_indirectly() {
        let setting = rules(&[], &["service:/arm/set_parameters", "/reset"]);
        assert!(!passes(&setting, Kind::Publisher, "/reset/_service_event", Out));
        assert!(!passes(&setting, Kind::Client, "/arm/set_parameters_atomically", In));
        assert!(!passes(&setting, Kind::Publisher, "/arm/set_parameters_atomically/_service_event", Out));
        assert!(!passes(&setting, Kind::Publisher, "/parameter_events", In));
        assert!(passes(&setting, Kind::Publisher, "/parameter_events", Out));
        assert!(passes(&setting, Kind::Client, "/base/set_parameters_atomically", In));
        let events_pass = |rule| passes(&rules(&[], &[rule]), Kind::Publisher, "/parameter_events", Out);
        assert_eq!(["/arm/get_parameters", "/arm/**", "/base/get_parameters"].map(events_pass), [false, false, true]);
    }

    #[test]
    fn a_rule_may_be_for_one_direction() {
        let rules = rules(&["/scan,direction=out", "action:/dock,direction=in"], &[]);
        let both = |kind, name| [In, Out].map(|shown| passes(&rules, kind, name, shown));
        assert_eq!([both(Kind::Publisher, "/scan"), both(Kind::Subscription, "/scan")], [[false, true], [true, false]]);
        assert_eq!(both(Kind::Client, "/dock/_action/send_goal"), [true, false]);
        assert_eq!(both(Kind::Publisher, "/dock/_action/feedback"), [false, true]);
    }

    #[test]
    fn a_rule_may_be_for_some_peers() {
        let rules = rules(&["/**,peer=desk-*", "/scan"], &["/stop,peer=desk-2"]);
        let peers =
            [Peer::Any, Peer::Certified(Some("desk-1")), Peer::Certified(Some("desk-2")), Peer::Certified(None)];
        let passes = |name| peers.map(|peer| rules.permit(Crossing::of(Kind::Publisher, name, In, None), peer).is_ok());
        assert_eq!(passes("/scan"), [true; 4]);
        assert_eq!(passes("/cmd_vel"), [true, true, true, false]);
        assert_eq!(passes("/stop"), [true, true, false, false]);
    }
}

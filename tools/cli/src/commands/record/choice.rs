//! The options that choose what is recorded.

use crate::problem::Problem;
use crate::ros2_bag::no_effect;
use clap::ArgMatches;
use shoal_bags::{full_topic, Names, Selection, Wanted};

#[derive(clap::Args)]
#[command(next_help_heading = "What to record")]
pub struct Choice {
    /// Topics to record, such as /scan
    #[arg(value_name = "TOPICS")]
    names: Vec<String>,
    /// Record these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    topics: Vec<String>,
    /// Record the events of these services. Their nodes must have introspection turned on
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    services: Vec<String>,
    /// Record the feedback, status and events of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    actions: Vec<String>,
    /// Record the topics of these types
    #[arg(long, value_name = "TYPE", num_args = 1..)]
    topic_types: Vec<String>,
    /// Record all topics, except hidden ones, and the events of all services
    #[arg(long, short)]
    all: bool,
    /// For the Python package: as --all, unless another argument chooses what to record
    #[arg(long, hide = true)]
    all_by_default: bool,
    /// Record all topics, except hidden ones
    #[arg(long)]
    all_topics: bool,
    /// Record the events of all services
    #[arg(long)]
    all_services: bool,
    /// Record the feedback, status and events of all actions
    #[arg(long)]
    all_actions: bool,
    /// With --all, --all-topics or --topic-types: also topics with a part that begins with _
    #[arg(long)]
    include_hidden_topics: bool,
    /// Record topics whose name matches this regular expression, also hidden ones
    #[arg(long, short = 'e', value_name = "REGEX")]
    regex: Option<String>,
    /// Leave out topics whose name matches this regular expression, unless they are named
    #[arg(long, short = 'x', value_name = "REGEX")]
    exclude: Option<String>,
    /// Leave out topics whose name matches this regular expression, even if they are named
    #[arg(long, value_name = "REGEX")]
    exclude_regex: Option<String>,
    /// Leave out these topics
    #[arg(long, value_name = "TOPIC", num_args = 1..)]
    exclude_topics: Vec<String>,
    /// Leave out the events of these services
    #[arg(long, value_name = "SERVICE", num_args = 1..)]
    exclude_services: Vec<String>,
    /// Leave out the topics of these actions
    #[arg(long, value_name = "ACTION", num_args = 1..)]
    exclude_actions: Vec<String>,
    /// Leave out the topics of these types
    #[arg(long, value_name = "TYPE", num_args = 1..)]
    exclude_topic_types: Vec<String>,
    /// Record a topic only once it has a subscription
    #[arg(long)]
    pub ignore_leaf_topics: bool,
    /// Record only the topics that have a publisher at the start
    #[arg(long)]
    pub no_discovery: bool,
}

impl Choice {
    /// With `defaults_to_all`, a command line that chooses nothing chooses all topics, services and actions.
    pub fn selection(&self, defaults_to_all: bool, matches: &ArgMatches) -> Result<Selection, Problem> {
        let lists = [&self.names, &self.topics, &self.services, &self.actions, &self.topic_types];
        let has_any = lists.iter().any(|list| !list.is_empty()) || self.regex.is_some();
        let has_all = self.all || self.all_topics || self.all_services || self.all_actions;
        let is_everything = defaults_to_all && !has_any && !has_all;
        let all = is_everything || self.all || self.all_by_default && !has_any && !has_all;
        let all_topics = all || self.all_topics;
        if self.include_hidden_topics && !all_topics && self.topic_types.is_empty() {
            no_effect("--include-hidden-topics", "hidden topics that are named or match -e are recorded anyway");
        }
        let set = |names: &[String]| names.iter().cloned().collect();
        let mut wanted = Wanted {
            named: Names {
                topics: set(&self.topics),
                services: set(&self.services),
                actions: set(&self.actions),
                types: set(&self.topic_types),
            },
            all_topics,
            all_services: all || self.all_services,
            all_actions: is_everything || self.all_actions,
            hidden: self.include_hidden_topics,
            matching: self.regex.clone(),
            except: self.exclude.clone(),
            never: self.exclude_regex.clone(),
            excluded: Names {
                topics: set(&self.exclude_topics),
                services: set(&self.exclude_services),
                actions: set(&self.exclude_actions),
                types: set(&self.exclude_topic_types),
            },
        };
        self.check_names(&wanted, matches)?;
        wanted.named.topics.extend(self.names.iter().cloned());
        Ok(Selection::of(wanted)?)
    }

    /// In `--all --exclude /a /b`, the name `/b` is a topic to record, although the user means to leave it out.
    fn check_names(&self, others: &Wanted, matches: &ArgMatches) -> Result<(), Problem> {
        let Some(matches) = matches.subcommand_matches("record") else { return Ok(()) };
        for (name, index) in self.names.iter().zip(matches.indices_of("names").into_iter().flatten()) {
            let follows = |id: &&str| matches.index_of(id) == Some(index - 1);
            let option = ["exclude", "exclude_regex"].into_iter().find(follows);
            let Some(excluded) = option.and_then(|id| matches.get_one::<String>(id)) else { continue };
            if Selection::of(others.clone()).is_ok_and(|others| others.has(&full_topic(name), "")) {
                return Err(Problem::Usage(format!(
                    "{name} is named as a topic to record, because an exclusion takes only one pattern ('{excluded}'). \
                     To leave it out, write --exclude-topics {name}; to record it, write --topics {name}"
                )));
            }
        }
        Ok(())
    }
}

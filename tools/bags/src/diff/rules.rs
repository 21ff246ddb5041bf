//! The fields that a comparison ignores, and their tolerances.

use crate::{FieldPath, PathStep, full_topic};
use std::cell::Cell;
use std::str::FromStr;

/// Names fields: `[TOPIC:]FIELD`, where `FIELD` has no indices and may begin with `*.`.
#[derive(Clone, Debug)]
pub struct FieldPattern {
    /// The pattern as the user wrote it.
    argument: String,
    /// `None`: the field is meant in all topics.
    topic: Option<String>,
    /// The argument began with `*.`, so the field may be at any depth.
    is_anywhere: bool,
    names: Vec<String>,
}

impl FromStr for FieldPattern {
    type Err = String;

    fn from_str(argument: &str) -> Result<FieldPattern, String> {
        let (topic, field) = argument.split_once(':').map_or((None, argument), |(topic, field)| (Some(topic), field));
        let name = |step| match step {
            PathStep::Field(name) => Ok(name),
            PathStep::Index(_) => Err("leave out the index: the option applies to all elements of an array"),
        };
        let path: FieldPath = field.trim_prefix("*.").parse()?;
        Ok(FieldPattern {
            argument: argument.to_owned(),
            topic: topic.map(full_topic),
            is_anywhere: field.starts_with("*."),
            names: path.0.into_iter().map(name).collect::<Result<_, _>>()?,
        })
    }
}

impl FieldPattern {
    fn matches(&self, topics: &[&str; 2], names: &[&str]) -> bool {
        let start = if self.is_anywhere { names.len().saturating_sub(self.names.len()) } else { 0 };
        names[start..] == self.names[..] && self.topic.as_ref().is_none_or(|only| topics.contains(&only.as_str()))
    }
}

/// The largest difference between two numbers that still count as equal: `NUMBER` for all floats, or
/// `[TOPIC:]FIELD=NUMBER` for all numbers in that field.
#[derive(Clone, Debug)]
pub struct Tolerance {
    field: Option<FieldPattern>,
    limit: f64,
}

impl FromStr for Tolerance {
    type Err = String;

    fn from_str(argument: &str) -> Result<Tolerance, String> {
        let (field, number) =
            argument.split_once('=').map_or((None, argument), |(field, number)| (Some(field), number));
        let limit = number.parse().ok().filter(|number: &f64| number.is_finite() && *number >= 0.0);
        let advice = "give a number such as 1e-9, or a field and a number such as pose.position=0.01";
        let limit = limit.ok_or_else(|| format!("'{number}' is not a tolerance; {advice}"))?;
        Ok(Tolerance { field: field.map(str::parse).transpose()?, limit })
    }
}

/// The tolerance that applies at one place in a message.
#[derive(Clone, Copy)]
pub(super) enum Limit {
    Exact,
    /// For floats only.
    General(f64),
    /// The user has named this field, or one that contains it.
    Named(f64),
}

/// The rules by which fields are compared. Each has a flag that is set once the rule has matched a field.
pub(super) struct Rules {
    ignored: Vec<(FieldPattern, Cell<bool>)>,
    named: Vec<(FieldPattern, f64, Cell<bool>)>,
    pub(super) general: Limit,
    pub(super) has_met_floats: Cell<bool>,
}

impl Rules {
    pub(super) fn new(ignored: &[FieldPattern], tolerances: &[Tolerance]) -> Rules {
        let named = |tolerance: &Tolerance| Some((tolerance.field.clone()?, tolerance.limit, Cell::new(false)));
        let general = tolerances.iter().rfind(|tolerance| tolerance.field.is_none());
        Rules {
            ignored: ignored.iter().map(|field| (field.clone(), Cell::new(false))).collect(),
            named: tolerances.iter().filter_map(named).collect(),
            general: general.filter(|general| general.limit > 0.0).map_or(Limit::Exact, |it| Limit::General(it.limit)),
            has_met_floats: Cell::new(false),
        }
    }

    /// The tolerance of the field that `names` leads to, inside a field with the tolerance `outer`. `None`: the field is
    /// ignored. `topics` are the topic's names in the two bags.
    pub(super) fn of_field(&self, topics: &[&str; 2], names: &[&str], outer: Limit) -> Option<Limit> {
        let mut limit = Some(outer);
        for (_, named, is_used) in self.named.iter().filter(|(field, ..)| field.matches(topics, names)) {
            is_used.set(true);
            limit = Some(Limit::Named(*named));
        }
        for (_, is_used) in self.ignored.iter().filter(|(field, _)| field.matches(topics, names)) {
            is_used.set(true);
            limit = None;
        }
        limit
    }

    /// Whether each rule has matched a field.
    pub(super) fn have_all_applied(&self) -> bool {
        self.ignored.iter().all(|(_, is_used)| is_used.get())
            && self.named.iter().all(|(.., is_used)| is_used.get())
            && !self.is_general_unused()
    }

    fn is_general_unused(&self) -> bool {
        matches!(self.general, Limit::General(_)) && !self.has_met_floats.get()
    }

    /// A warning for each rule that matched no field of any compared message.
    pub(super) fn without_effect(&self) -> Vec<String> {
        let ignored = self.ignored.iter().map(|(field, is_used)| ("--ignore", field, is_used));
        let named = self.named.iter().map(|(field, _, is_used)| ("--tolerance", field, is_used));
        let mut notes = Vec::new();
        for (option, field, _) in ignored.chain(named).filter(|(_, _, is_used)| !is_used.get()) {
            notes.push(format!("{option} {} had no effect: no compared message has that field", field.argument));
        }
        if self.is_general_unused() {
            notes.push(
                "--tolerance has no effect: no float was compared with it; for integers, name their field".into(),
            );
        }
        notes
    }
}

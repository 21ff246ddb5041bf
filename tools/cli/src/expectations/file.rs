//! Parses and validates the TOML file of `doctor --expect`.
//!
//! ```toml
//! nodes = ["/lidar", "/mapper"]
//!
//! [topics."/scan"]
//! min-rate = 8   # messages per second
//! max-gap = 0.5  # seconds, or a text with a unit: "500ms"
//! max-age = 0.2
//!
//! [topics."/tf".transforms]
//! "map -> odom" = 0.5  # the longest gap
//! ```

use crate::problem::Problem;
use crate::seconds::seconds;
use serde::de::Error as _;
use serde::de::value::StrDeserializer;
use serde::{Deserialize, Deserializer};
use shoal_rmw::tools::{read_text, toml_error, toml_name};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

#[derive(Debug, PartialEq)]
pub struct Expectations {
    /// The full names of the nodes that have to run.
    pub nodes: BTreeSet<String>,
    /// The topics that need a publisher, by their full names.
    pub topics: BTreeMap<String, Limits>,
}

#[derive(Clone, Debug, Deserialize, PartialEq)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Limits {
    #[serde(default, alias = "min_rate", deserialize_with = "rate")]
    pub min_rate: Option<f64>,
    #[serde(default, alias = "max_gap", deserialize_with = "duration")]
    pub max_gap: Option<Duration>,
    #[serde(default, alias = "max_age", deserialize_with = "duration")]
    pub max_age: Option<Duration>,
    /// The longest gap of each transform, by its [name](parse_transform_name).
    #[serde(default, deserialize_with = "transform_gaps")]
    pub transforms: BTreeMap<String, Duration>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawFile {
    #[serde(default)]
    nodes: Vec<Name>,
    #[serde(default)]
    topics: BTreeMap<String, Limits>,
}

#[derive(Deserialize)]
struct Name(#[serde(deserialize_with = "toml_name")] String);

impl Expectations {
    pub fn read(path: &Path) -> Result<Expectations, Problem> {
        let text = read_text(path).map_err(|source| Problem::Read { path: path.to_owned(), source })?;
        Self::parse(&text).map_err(|error| Problem::Usage(format!("{}: {error}", path.display())))
    }

    pub fn parse(text: &str) -> Result<Expectations, String> {
        let raw: RawFile = toml::from_str(text).map_err(|error| toml_error(text, &error))?;
        let mut topics = BTreeMap::new();
        for (name, limits) in raw.topics {
            let name = toml_name(StrDeserializer::<serde::de::value::Error>::new(&name)).map_err(|e| e.to_string())?;
            if name.ends_with("/tf_static") && !limits.transforms.is_empty() {
                return Err(format!("the transforms of {name} are sent only once, so they have no gaps; remove them"));
            }
            if topics.insert(name.clone(), limits).is_some() {
                return Err(format!("the topic {name} has two tables; keep one"));
            }
        }
        if raw.nodes.is_empty() && topics.is_empty() {
            return Err("it names no node and no topic; `shoal doctor --write-expectations` prints a first file".into());
        }
        Ok(Expectations { nodes: raw.nodes.into_iter().map(|name| name.0).collect(), topics })
    }
}

fn rate<'de, D: Deserializer<'de>>(from: D) -> Result<Option<f64>, D::Error> {
    let given = f64::deserialize(from).map_err(|_| D::Error::custom("give a number without quotes or a unit"))?;
    if !(1e-6..=1e9).contains(&given) {
        return Err(D::Error::custom(format!("min-rate = {given}: give messages per second, more than 0")));
    }
    Ok(Some(given))
}

fn duration<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    time(toml::Value::deserialize(from)?).map(Some).map_err(D::Error::custom)
}

fn time(value: toml::Value) -> Result<Duration, String> {
    match value {
        toml::Value::String(text) => seconds(&text),
        toml::Value::Integer(number) => seconds(&number.to_string()),
        toml::Value::Float(number) => seconds(&number.to_string()),
        other => Err(format!("a {} is no time; give seconds", other.type_str())),
    }
}

fn transform_gaps<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, Duration>, D::Error> {
    let Ok(table) = toml::Table::deserialize(from) else {
        return Err(D::Error::custom("give each transform with its longest gap: { \"map -> odom\" = 0.5 }"));
    };
    let mut gaps = BTreeMap::new();
    for (key, value) in table {
        let name = parse_transform_name(&key).map_err(D::Error::custom)?;
        let gap = time(value).map_err(|problem| D::Error::custom(format!("{name}: {problem}")))?;
        if gaps.insert(name.clone(), gap).is_some() {
            return Err(D::Error::custom(format!("the transform {name} is listed twice; keep one")));
        }
    }
    Ok(gaps)
}

const ARROW: &str = "->";

pub fn transform_name(parent: &str, child: &str) -> String {
    format!("{parent} {ARROW} {child}")
}

/// The name of a transform, however it is typed: `map -> odom`. tf2 ignores a slash before a frame.
pub fn parse_transform_name(text: &str) -> Result<String, String> {
    // An arrow between spaces takes precedence, because the name of a frame may contain an arrow too.
    let arrow = [" -> ", " → ", ARROW].into_iter().find(|arrow| text.contains(arrow)).unwrap_or("→");
    let frames = text.split(arrow).map(str::trim).map(|frame| frame.trim_prefix('/'));
    match Vec::from_iter(frames)[..] {
        [parent, child] if !parent.is_empty() && !child.is_empty() => Ok(transform_name(parent, child)),
        _ => Err(format!("{text:?} is not the name of a transform; give its parent and its child: \"map -> odom\"")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_means_the_same_however_it_is_typed() {
        let plain = Expectations::parse("nodes = ['/a/b']\n[topics.'/scan']\nmin-rate = 8.0\nmax-gap = 0.5");
        let other = "\u{feff}nodes = ['a/b', '/a/b',]\r\n[topics.scan]\r\nmin_rate = 8\r\nmax_gap = '500ms' # é\r\n";
        assert!(plain.is_ok() && Expectations::parse(other) == plain, "{plain:?}");
        let plain = Expectations::parse("[topics.'/tf'.transforms]\n'map -> odom' = 0.5");
        for key in ["map->odom", "/map -> /odom", " map\u{a0}→ odom"] {
            let other = format!("[topics.tf]\ntransforms = {{ '{key}' = '500ms' }}");
            assert!(plain.is_ok() && Expectations::parse(&other) == plain, "{key}: {plain:?}");
        }
    }

    #[test]
    fn the_name_of_a_frame_may_contain_an_arrow() {
        let name = transform_name("base->arm", "tool→tip");
        assert_eq!(parse_transform_name(&name), Ok(name));
    }

    #[test]
    fn a_wrong_file_is_refused_with_the_cause() {
        for (text, words) in [
            ("# nothing", "names no node"),
            ("nodes = ['/a ']", "\"/a \" is not the name"),
            ("nodes = '/a'", "line 1"),
            ("[topics.'/camera/*']", "is not the name"),
            ("[topics.scan]\n[topics.'/scan']", "two tables"),
            ("[topics.scan]\nrate = 5", "min-rate"),
            ("[topics.scan]\nnodes = ['/a']", "line 2"),
            ("[topics.scan]\nmin-rate = nan", "more than 0"),
            ("[topics.scan]\nmin-rate = '7 Hz'", "without quotes"),
            ("[topics.scan]\nmin-rate\u{a0}= 7", "U+00A0"),
            ("n\0o\0d\0e\0s\0", "U+0000"),
            ("nodes = [\u{201c}/a\u{201d}]", "U+201C"),
            ("[topics.scan]\nmax-gap = 0", "line 2"),
            ("[topics.scan]\nmax-gap = 0,5", "line 2"),
            ("[topics.tf.transforms]\nodom = 1", "its parent and its child"),
            ("[topics.tf.transforms]\n'map -> odom -> base' = 1", "its parent and its child"),
            ("[topics.tf.transforms]\n'map -> odom' = 1\n'map->odom' = 2", "listed twice"),
            ("[topics.tf.transforms.'map -> odom']\nmax-gap = 1", "map -> odom: a table is no time"),
            ("[topics.tf]\ntransforms = ['map -> odom']", "with its longest gap"),
            ("[topics.tf_static.transforms]\n'base -> laser' = 1", "sent only once"),
            ("[topics.scan]\nmax-age = true", "is no time"),
        ] {
            let error = Expectations::parse(text).expect_err(text);
            assert!(error.contains(words), "{text}: {error}");
        }
    }
}

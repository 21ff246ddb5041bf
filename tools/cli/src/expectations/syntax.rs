//! Parses and validates the TOML text of the [expectations](super::file).

use super::file::{Entries, Entry, Expectations, Interface, Limits, Part, transform_name};
use crate::problem::Problem;
use crate::seconds::seconds;
use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use shoal_rmw::tools::{read_text, toml_error, toml_name};
use std::collections::BTreeMap;
use std::path::Path;

/// The keys that each kind of table may have.
const TOPIC: &str =
    "publishers subscribers min-rate max-rate max-gap max-age max-stamp-offset frame latched transforms";
const SERVICE: &str = "servers clients min-rate max-rate max-gap max-age";
const NODE: &str = "name count active";
const PUBLISHER: &str = "name count min-rate max-rate max-gap max-stamp-offset frame latched";
const CLIENT: &str = "name count min-rate max-rate max-gap";
const READER: &str = "name count min-rate max-age";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    nodes: Vec<Listed>,
    #[serde(default)]
    topics: BTreeMap<String, Table>,
    #[serde(default)]
    services: BTreeMap<String, Table>,
    #[serde(default)]
    actions: BTreeMap<String, Table>,
}

/// The table of an interface, or of a node in a list.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
struct Table {
    publishers: Option<Vec<Listed>>,
    subscribers: Option<Vec<Listed>>,
    servers: Option<Vec<Listed>>,
    clients: Option<Vec<Listed>>,
    #[serde(alias = "min_rate", deserialize_with = "rate")]
    min_rate: Option<f64>,
    #[serde(alias = "max_rate", deserialize_with = "rate")]
    max_rate: Option<f64>,
    #[serde(alias = "max_gap", deserialize_with = "duration")]
    max_gap: Option<u64>,
    #[serde(alias = "max_age", deserialize_with = "duration")]
    max_age: Option<u64>,
    #[serde(alias = "max_stamp_offset", deserialize_with = "duration")]
    max_stamp_offset: Option<u64>,
    frame: Option<String>,
    latched: Option<bool>,
    #[serde(deserialize_with = "transforms")]
    transforms: Option<BTreeMap<String, Option<u64>>>,
    name: Option<String>,
    count: Option<std::num::NonZeroU16>,
    active: Option<bool>,
}

/// A node in a list: its name, or a table with its name.
struct Listed(Table);

impl<'de> Deserialize<'de> for Listed {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(ListedVisitor)
    }
}

struct ListedVisitor;

impl<'de> Visitor<'de> for ListedVisitor {
    type Value = Listed;

    fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the name of a node in quotes, or { name = \"/node\", ... }")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Listed, E> {
        Ok(Listed(Table { name: Some(node_name(name)?), ..Table::default() }))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Listed, A::Error> {
        let table = Table::deserialize(MapAccessDeserializer::new(map))?;
        let name = node_name(table.name.as_deref().ok_or_else(|| A::Error::missing_field("name"))?)?;
        Ok(Listed(Table { name: Some(name), ..table }))
    }
}

fn node_name<E: Error>(text: &str) -> Result<String, E> {
    match text.strip_suffix("_*") {
        Some(start) => Ok(toml_name(StrDeserializer::<E>::new(start))? + "_*"),
        None => toml_name(StrDeserializer::new(text)),
    }
}

pub fn read(path: &Path) -> Result<Expectations, Problem> {
    let text = read_text(path).map_err(|source| Problem::Read { path: path.to_owned(), source })?;
    parse(&text).map_err(|error| Problem::Usage(format!("{}: {error}", path.display())))
}

pub fn parse(text: &str) -> Result<Expectations, String> {
    let file: File = toml::from_str(text).map_err(|error| toml_error(text, &error))?;
    let mut expectations = Expectations { nodes: entries(file.nodes, "node", NODE)?, ..Expectations::default() };
    for (part, tables) in [(Part::Topic, file.topics), (Part::Service, file.services), (Part::Action, file.actions)] {
        for (name, table) in tables {
            let name = toml_name(StrDeserializer::<serde::de::value::Error>::new(&name)).map_err(|e| e.to_string())?;
            let subject = format!("the {} {name}", part.word());
            let interface = table.into_interface(part, &name).map_err(|problem| format!("{subject}: {problem}"))?;
            if expectations.interfaces.insert((part, name), interface).is_some() {
                return Err(format!("{subject} has two tables; keep one"));
            }
        }
    }
    if expectations == Expectations::default() {
        return Err("it names no node and no topic; `shoal doctor --write-expectations` prints a first file".into());
    }
    Ok(expectations)
}

fn entries(listed: Vec<Listed>, role: &str, keys: &str) -> Result<Entries, String> {
    let mut entries = BTreeMap::new();
    for Listed(table) in listed {
        let name = table.name.clone().unwrap_or_default();
        let limits = table.limits(keys).map_err(|problem| format!("the {role} {name}: {problem}"))?;
        let count = table.count.map_or(1, |count| count.get().into());
        let entry = Entry { count, must_be_active: table.active.unwrap_or(true), limits };
        if entries.insert(name.clone(), entry.clone()).is_some_and(|earlier| earlier != entry) {
            return Err(format!("the {role} {name} is listed twice; keep one"));
        }
    }
    Ok(Entries(entries))
}

impl Table {
    fn into_interface(self, part: Part, name: &str) -> Result<Interface, String> {
        let (keys, sender_keys) = if part == Part::Topic { (TOPIC, PUBLISHER) } else { (SERVICE, CLIENT) };
        let limits = self.limits(keys)?;
        let transforms = self.transforms.unwrap_or_default();
        let is_static = name.ends_with("/tf_static");
        if is_static && transforms.values().any(Option::is_some) {
            return Err("static transforms are sent only once, so they have no gaps: [\"base -> laser\"]".into());
        } else if !is_static && transforms.values().any(Option::is_none) {
            return Err("give each transform with its longest gap: { \"map -> odom\" = 0.5 }".into());
        }
        let senders = self.publishers.or(self.clients).map(|listed| entries(listed, part.sender(), sender_keys));
        let readers = entries(self.subscribers.or(self.servers).unwrap_or_default(), part.reader(), READER)?;
        Ok(Interface { senders: senders.transpose()?, readers, limits, transforms })
    }

    /// The limits, if the table has only these `keys`.
    fn limits(&self, keys: &str) -> Result<Limits, String> {
        let given = [
            ("publishers", self.publishers.is_some()),
            ("subscribers", self.subscribers.is_some()),
            ("servers", self.servers.is_some()),
            ("clients", self.clients.is_some()),
            ("min-rate", self.min_rate.is_some()),
            ("max-rate", self.max_rate.is_some()),
            ("max-gap", self.max_gap.is_some()),
            ("max-age", self.max_age.is_some()),
            ("max-stamp-offset", self.max_stamp_offset.is_some()),
            ("frame", self.frame.is_some()),
            ("latched", self.latched.is_some()),
            ("transforms", self.transforms.is_some()),
            ("name", self.name.is_some()),
            ("count", self.count.is_some()),
            ("active", self.active.is_some()),
        ];
        let allowed = Vec::from_iter(keys.split(' ').map(str::to_owned));
        if let Some((key, _)) = given.iter().find(|(key, is_given)| *is_given && !allowed.iter().any(|it| it == key)) {
            return Err(format!("it has no key {key}, only {}", allowed.join(", ")));
        }
        // For a reader, zero means that it takes messages only on demand.
        if self.max_rate == Some(0.0) || (self.min_rate == Some(0.0) && keys != READER) {
            return Err("give a rate of more than 0 messages per second, or remove the key".into());
        }
        if self.min_rate.zip(self.max_rate).is_some_and(|(min, max)| min > max) {
            return Err("its min-rate is above its max-rate".into());
        }
        let Table { min_rate, max_rate, max_gap, max_age, max_stamp_offset, .. } = *self;
        let frame = self.frame.as_deref().map(|frame| frame.trim().to_owned());
        let is_latched = self.latched == Some(true);
        Ok(Limits { min_rate, max_rate, max_gap, max_age, max_stamp_offset, frame, is_latched })
    }
}

fn rate<'de, D: Deserializer<'de>>(from: D) -> Result<Option<f64>, D::Error> {
    let given = f64::deserialize(from).map_err(|_| D::Error::custom("give a number without quotes or a unit"))?;
    if !(0.0..=1e9).contains(&given) {
        return Err(D::Error::custom(format!("{given} is no rate: give messages per second, more than 0")));
    }
    Ok(Some(given))
}

fn duration<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    nanoseconds(toml::Value::deserialize(from)?).map(Some).map_err(D::Error::custom)
}

fn nanoseconds(value: toml::Value) -> Result<u64, String> {
    let time = match value {
        toml::Value::String(text) => seconds(&text),
        toml::Value::Integer(number) => seconds(&number.to_string()),
        toml::Value::Float(number) => seconds(&number.to_string()),
        other => Err(format!("a {} is no time; give seconds", other.type_str())),
    };
    Ok(time?.as_nanos() as u64)
}

/// A table of transforms with their longest gaps, or a list of static transforms.
fn transforms<'de, D: Deserializer<'de>>(from: D) -> Result<Option<BTreeMap<String, Option<u64>>>, D::Error> {
    let given: Vec<(String, Option<toml::Value>)> = match toml::Value::deserialize(from)? {
        toml::Value::Table(table) => table.into_iter().map(|(name, gap)| (name, Some(gap))).collect(),
        other => {
            Vec::<String>::deserialize(other).map_err(D::Error::custom)?.into_iter().map(|it| (it, None)).collect()
        }
    };
    let mut gaps = BTreeMap::new();
    for (text, gap) in given {
        let name = parse_transform_name(&text).map_err(D::Error::custom)?;
        let gap = gap.map(nanoseconds).transpose().map_err(|problem| D::Error::custom(format!("{name}: {problem}")))?;
        if gaps.insert(name.clone(), gap).is_some() {
            return Err(D::Error::custom(format!("the transform {name} is listed twice; keep one")));
        }
    }
    Ok(Some(gaps))
}

/// The name of a transform, however it is typed: `map -> odom`. tf2 ignores a slash before a frame.
pub fn parse_transform_name(text: &str) -> Result<String, String> {
    // An arrow between spaces takes precedence, because the name of a frame may contain an arrow too.
    let arrow = [" -> ", " → ", "->"].into_iter().find(|arrow| text.contains(arrow)).unwrap_or("→");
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
        for (plain, other) in [
            (
                "nodes = ['/a/b']\n[topics.'/scan']\nmin-rate = 8.0\nmax-gap = 0.5",
                "\u{feff}nodes = ['a/b', '/a/b',]\r\n[topics.scan]\r\nmin_rate = 8\r\nmax_gap = '500ms' # é\r\n",
            ),
            ("nodes = ['/a_*']", "[[nodes]]\nname = 'a_*'\ncount = 1\nactive = true"),
            (
                "[topics]\n'/t' = { publishers = [{ name = '/a', max-rate = 5.0, max-stamp-offset = 1, frame = 'f' }] }",
                "[[topics.t.publishers]]\r\nname = 'a'\r\nmax_rate = 5\r\nmax_stamp_offset = '1 s'\r\nframe = 'f '",
            ),
            ("[services]\n'/s' = { servers = ['/a'] }", "[services.s]\nservers = [\n\t'a', # here\n]"),
            ("[topics.tf_static]\ntransforms = ['a -> b']", "topics.'/tf_static'.transforms = ['/a→b']"),
        ] {
            assert!(parse(plain).is_ok() && parse(other) == parse(plain), "{:?} and {:?}", parse(plain), parse(other));
        }
        let plain = parse("[topics.'/tf'.transforms]\n'map -> odom' = 0.5");
        for key in ["map->odom", "/map -> /odom", " map\u{a0}→ odom"] {
            let other = format!("[topics.tf]\ntransforms = {{ '{key}' = '500ms' }}");
            assert!(plain.is_ok() && parse(&other) == plain, "{key}: {plain:?}");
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
            ("nodes = [{ count = 2 }]", "missing field `name`"),
            ("nodes = [{ name = '/a', count = 0 }]", "nonzero"),
            ("nodes = ['/a', { name = '/a', count = 2 }]", "listed twice"),
            ("nodes = [{ name = '/a', max-gap = 1 }]", "the node /a: it has no key max-gap"),
            ("[topics.'/camera/*']", "is not the name"),
            ("[topics.scan]\n[topics.'/scan']", "two tables"),
            ("[topics.scan]\nrate = 5", "min-rate"),
            ("[topics.scan]\nnodes = ['/a']", "line 2"),
            ("[topics.scan]\nservers = ['/a']", "the topic /scan: it has no key servers, only publishers"),
            ("[topics.scan]\npublishers = '/a'", "line 2"),
            ("[topics.scan]\nsubscribers = [5]", "the name of a node in quotes"),
            ("[topics.scan]\nlatched = 'yes'", "boolean"),
            ("[topics.scan]\nmin-rate = nan", "more than 0"),
            ("[topics.scan]\nmin-rate = 0", "more than 0"),
            ("[topics.scan]\nmin-rate = 7\nmax-rate = 5", "above its max-rate"),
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
            let error = parse(text).expect_err(text);
            assert!(error.contains(words), "{text}: {error}");
        }
    }
}

//! The file that `SHOAL_CONFIG` names: bounds of slow subscriptions and journals by topic, and [QoS](super::qos).
//!
//! ```toml
//! [topics."/scan"]
//! messages = 100        # samples that were not taken, 1 to 65536
//! bytes = 4194304       # bytes of those
//! age = 0.5             # seconds since the oldest of those was sent
//! when-behind = "shed"  # beyond any of these; or "wait", "keep-last"
//!
//! journal = "/var/lib/robot"  # publishers keep their messages in this folder
//! journal-bytes = 1000000000  # at most this much of each
//! journal-age = 86400         # for this many seconds
//! journal-sync = true         # publishing waits for the disk
//! ```
//! A bound that is omitted does not apply. A subscription's own bounds (`SubscriptionBounds::set`) replace those of the
//! file. A topic's leading slash is optional. `when-behind` may be spelled with `_`, and its value is case-insensitive.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use shoal_registry::{KEEP_ALL_DEPTH, Kind, Qos};
use shoal_shm::sync::Mutex;
use toml::Spanned;

use super::qos::QosOverride;
use super::text::{NAME_RULE, is_name_of_topic, line_at, read_text, toml_error, word};
use crate::values::error::{Error, Result};
use crate::values::options::{JournalOptions, LagBounds, WhenBehind};

/// The settings from the file.
#[derive(Debug, Default)]
pub(crate) struct Config {
    /// By their names as written in the file.
    topics: BTreeMap<String, Topic>,
    qos: Vec<QosOverride>,
    /// The log lines about overrides so far, so that none is logged twice.
    logged: Mutex<BTreeSet<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawConfig {
    #[serde(default)]
    topics: BTreeMap<Spanned<String>, Topic>,
    #[serde(default)]
    qos: Vec<Spanned<QosOverride>>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct Topic {
    #[serde(default, deserialize_with = "messages")]
    messages: Option<u32>,
    #[serde(default, deserialize_with = "bytes")]
    bytes: Option<u64>,
    #[serde(default, deserialize_with = "age")]
    age: Option<Duration>,
    #[serde(default, alias = "when_behind", deserialize_with = "when_behind")]
    when_behind: WhenBehind,
    #[serde(default, deserialize_with = "folder")]
    journal: Option<PathBuf>,
    #[serde(default, alias = "journal_bytes", deserialize_with = "journal_bytes")]
    journal_bytes: Option<u64>,
    #[serde(default, alias = "journal_age", deserialize_with = "journal_age")]
    journal_age: Option<Duration>,
    #[serde(default, alias = "journal_sync")]
    journal_sync: bool,
}

/// The topics to which the file that `SHOAL_CONFIG` names gives a journal.
///
/// # Errors
/// The file is invalid. Creating a context in this environment would fail with the same error.
pub fn configured_journals() -> Result<Vec<(String, JournalOptions)>> {
    Ok(Config::from_environment()?.journals())
}

/// The QoS overrides in the file that `SHOAL_CONFIG` names.
///
/// # Errors
/// As [`configured_journals`].
pub fn configured_qos() -> Result<Vec<QosOverride>> {
    Ok(Config::from_environment()?.qos)
}

impl Topic {
    /// Whether the topic sets a journal option without naming a journal folder.
    fn lacks_journal(&self) -> bool {
        let bounds = self.journal_bytes.is_some() || self.journal_age.is_some() || self.journal_sync;
        bounds && self.journal.is_none()
    }
}

impl Config {
    /// Reads the file that `SHOAL_CONFIG` names. Without that variable there are no bounds.
    ///
    /// # Errors
    /// The file cannot be read, or has an unknown key or an invalid value. The message gives the line and the value.
    pub(crate) fn from_environment() -> Result<Config> {
        match std::env::var_os("SHOAL_CONFIG").filter(|path| !path.is_empty()) {
            Some(path) => Self::read(Path::new(&path)),
            None => Ok(Config::default()),
        }
    }

    fn read(path: &Path) -> Result<Config> {
        let wrong = |problem: &dyn std::fmt::Display| {
            let path = path.display();
            Error::InvalidArgument(format!("SHOAL_CONFIG={path}: {problem}; correct the file, or unset SHOAL_CONFIG"))
        };
        let text = read_text(path).map_err(|error| wrong(&error))?;
        Self::parse(&text).map_err(|error| wrong(&error))
    }

    fn parse(text: &str) -> std::result::Result<Config, String> {
        let written: RawConfig = toml::from_str(text).map_err(|error| toml_error(text, &error))?;
        for name in written.topics.keys().filter(|name| !is_name_of_topic(name.as_ref())) {
            let line = line_at(text.as_bytes(), name.span().start);
            log::warn!(
                "SHOAL_CONFIG, line {line}: no topic of ROS is called \"{}\", so its settings have no effect; {NAME_RULE}",
                name.as_ref()
            );
        }
        if let Some((name, _)) = written.topics.iter().find(|(_, topic)| topic.lacks_journal()) {
            let line = line_at(text.as_bytes(), name.span().start);
            return Err(format!(
                "line {line}: \"{}\" has bounds of a journal, but no journal; add journal = \"/a/folder\"",
                name.as_ref()
            ));
        }
        if let Some(empty) = written.qos.iter().find(|table| table.as_ref().policies().is_empty()) {
            let line = line_at(text.as_bytes(), empty.span().start);
            return Err(format!("line {line}: this [[qos]] changes nothing; add reliability, durability or depth"));
        }
        let topics = written.topics.into_iter().map(|(name, topic)| (name.into_inner(), topic)).collect();
        Ok(Config { topics, qos: written.qos.into_iter().map(Spanned::into_inner).collect(), ..Config::default() })
    }

    /// Applies the overrides for an endpoint in the order of the file, and logs each of them once.
    pub(crate) fn override_qos(&self, kind: Kind, node: &str, topic: &str, qos: &mut Qos) {
        for table in self.qos.iter().filter(|table| table.selects(kind, node, topic)) {
            table.apply(qos);
            let side = if kind == Kind::Publisher { "publisher" } else { "subscription" };
            let line = format!("SHOAL_CONFIG sets {} for the {side} of {node} on {topic}", table.policies().join(", "));
            if self.logged.lock().insert(line.clone()) {
                log::info!("{line}");
            }
        }
    }

    pub(crate) fn bounds(&self, topic: &str) -> Option<LagBounds> {
        let Topic { messages, bytes, age, when_behind, .. } = *self.of(topic)?;
        let bounds = LagBounds { messages, bytes, age, when_behind };
        // A topic that has only a journal has no bounds.
        (bounds != LagBounds::default() || self.of(topic)?.journal.is_none()).then_some(bounds)
    }

    pub(crate) fn journal(&self, topic: &str) -> Option<JournalOptions> {
        let Topic { journal, journal_bytes: bytes, journal_age: age, journal_sync: sync, .. } = self.of(topic)?;
        Some(JournalOptions { folder: journal.clone()?, bytes: *bytes, age: *age, sync: *sync })
    }

    /// The topics that have a journal, with their names as written in the file.
    pub(crate) fn journals(&self) -> Vec<(String, JournalOptions)> {
        self.topics.keys().filter_map(|topic| Some((topic.clone(), self.journal(topic)?))).collect()
    }

    fn of(&self, topic: &str) -> Option<&Topic> {
        self.topics.get(topic).or_else(|| self.topics.get(topic.strip_prefix('/')?))
    }
}

fn when_behind<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<WhenBehind, D::Error> {
    let words = [("shed", WhenBehind::Shed), ("wait", WhenBehind::Wait), ("keep-last", WhenBehind::KeepLast)];
    word("when-behind", &words, from)
}

fn messages<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<u32>, D::Error> {
    let given = i64::deserialize(from)?;
    let fits = u32::try_from(given).ok().filter(|messages| (1..=KEEP_ALL_DEPTH).contains(messages));
    fits.map(Some).ok_or_else(|| D::Error::custom(format!("messages = {given}: give 1 to {KEEP_ALL_DEPTH}")))
}

fn bytes<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<u64>, D::Error> {
    positive("bytes", from)
}

fn journal_bytes<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<u64>, D::Error> {
    positive("journal-bytes", from)
}

fn positive<'de, D: Deserializer<'de>>(key: &str, from: D) -> std::result::Result<Option<u64>, D::Error> {
    let given = i64::deserialize(from)?;
    let fits = u64::try_from(given).ok().filter(|bytes| *bytes > 0);
    fits.map(Some).ok_or_else(|| D::Error::custom(format!("{key} = {given}: give at least 1")))
}

fn age<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<Duration>, D::Error> {
    seconds("age", from)
}

fn journal_age<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<Duration>, D::Error> {
    seconds("journal-age", from)
}

fn seconds<'de, D: Deserializer<'de>>(key: &str, from: D) -> std::result::Result<Option<Duration>, D::Error> {
    let given = f64::deserialize(from)?;
    let fits = Duration::try_from_secs_f64(given).ok().filter(|age| !age.is_zero());
    fits.map(Some).ok_or_else(|| D::Error::custom(format!("{key} = {given}: give seconds, more than 0")))
}

/// Parses a journal folder. The path must be absolute, because processes have different working directories.
fn folder<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<Option<PathBuf>, D::Error> {
    let given = PathBuf::deserialize(from)?;
    if !given.is_absolute() {
        return Err(D::Error::custom(format!("journal = {given:?}: give a path that begins with /")));
    }
    Ok(Some(given))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_registry::{Durability, History, Reliability};

    fn parsed(text: impl AsRef<[u8]>) -> Result<Config> {
        let folder = shoal_test_support::TempDir::on_disk();
        let path = folder.join("shoal-config-test");
        std::fs::write(&path, text).expect("a file can be written");
        Config::read(&path)
    }

    #[test]
    fn what_the_file_says_of_a_topic_are_its_bounds() {
        let text =
            "[topics.\"/scan\"]\nmessages = 100\nage = 0.5\nwhen-behind = \"shed\"\n[topics.\"/map\"]\nbytes = 7\n";
        let config = parsed(text).expect("it is right");
        let age = Some(Duration::from_millis(500));
        let scan = LagBounds { messages: Some(100), bytes: None, age, when_behind: WhenBehind::Shed };
        assert_eq!(config.bounds("/scan"), Some(scan));
        assert_eq!(config.bounds("/map"), Some(LagBounds { bytes: Some(7), ..LagBounds::default() }));
        assert_eq!(config.bounds("/other"), None);
    }

    #[test]
    fn a_topic_may_have_a_journal_and_no_bounds_of_subscriptions() {
        let text =
            "[topics.\"/log\"]\njournal = \"/var/größe\"\njournal_bytes = 7\njournal-age = 0.5\njournal-sync = true\n";
        let config = parsed(text).expect("it is right");
        let age = Some(Duration::from_millis(500));
        let options = JournalOptions { folder: "/var/größe".into(), bytes: Some(7), age, sync: true };
        assert_eq!((config.journal("/log"), config.bounds("/log")), (Some(options), None));
        assert_eq!(config.journal("/other"), None);
        let both = parsed("[topics.log]\njournal = \"/a\"\nmessages = 7\n").expect("it is right");
        assert_eq!(both.bounds("/log").and_then(|bounds| bounds.messages), Some(7));
        let error = parsed("\n[topics.log]\njournal-age = 7\n").expect_err("no journal").to_string();
        assert!(
            error.contains("line 2") && error.contains("\"log\" has bounds of a journal, but no journal"),
            "{error}"
        );
    }

    #[test]
    fn a_topic_is_found_with_and_without_its_slash_and_words_in_any_case() {
        let config =
            parsed("[topics.scan]\nwhen-behind = \"SHED\"\n[topics.\"robot/map\"]\nwhen_behind = \"Keep_Last\"\n");
        let config = config.expect("it is right");
        let shed = LagBounds { when_behind: WhenBehind::Shed, ..LagBounds::default() };
        assert_eq!(config.bounds("/scan"), Some(shed));
        assert_eq!(config.bounds("/robot/map"), Some(LagBounds::default()));
        assert_eq!(config.bounds("/map"), None);
        let both = parsed("[topics.\"/scan\"]\nmessages = 1\n[topics.scan]\nmessages = 2\n").expect("it is right");
        assert_eq!(both.bounds("/scan").and_then(|bounds| bounds.messages), Some(1), "the name itself");
    }

    #[test]
    fn a_file_is_to_be_in_utf_8_with_or_without_a_mark() {
        let text = "# Größe\n[topics.\"/scan\"]\nmessages = 5 # é\n";
        let config = parsed(format!("\u{feff}{text}")).expect("the mark is no part of it");
        assert_eq!(config.bounds("/scan").and_then(|bounds| bounds.messages), Some(5));
        let latin: Vec<u8> = text.replace("Größe", "size").chars().map(|c| c as u8).collect();
        let wide = |order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<_>>();
        let marked = |order: fn(u16) -> [u8; 2]| [order(0xfeff).to_vec(), wide(order)].concat();
        for (bytes, line) in [
            (latin, "line 3"),
            (marked(u16::to_le_bytes), "line 1"),
            (marked(u16::to_be_bytes), "line 1"),
            (wide(u16::to_le_bytes), "line 1"),
        ] {
            let error = parsed(bytes).expect_err("not UTF-8").to_string();
            let says = |part| error.contains(part);
            assert!(says("shoal-config-") && says(line) && says("save it as UTF-8"), "{error}");
        }
    }

    #[test]
    fn a_wrong_file_is_refused_with_its_name_the_line_and_the_value() {
        for (line, value) in [
            ("messages = 0", "messages = 0: give 1 to 65536"),
            ("messages = 65537", "65537"),
            ("messages = \"ten\"", "\"ten\""),
            ("bytes = -1", "bytes = -1"),
            ("age = 0.0", "age = 0"),
            ("when-behind = \"hang\"", "\"hang\""),
            ("journal = \"~/log\"", "\"~/log\": give a path that begins with /"),
            ("journal = \"\"", "\"\""),
            ("journal-bytes = 0", "journal-bytes = 0: give at least 1"),
            ("journal-age = -1.5", "journal-age = -1.5"),
            ("journal-sync = \"yes\"", "\"yes\""),
            ("mesages = 5", "mesages"),
            ("messages = = 5", "= = 5"),
        ] {
            let error = parsed(format!("# bounds\n[topics.\"/scan\"]\n{line}\n")).expect_err(line).to_string();
            assert!(error.contains("shoal-config-") && error.contains("line 3") && error.contains(value), "{error}");
        }
        assert!(parsed("[topic.\"/t\"]\n").expect_err("no such table").to_string().contains("line 1"));
        for name in ["", "/", "/scan/", "/scan ", "/a//b", "/größe", "/2d", "/camera/*"] {
            assert!(!is_name_of_topic(name), "{name}");
            assert!(
                parsed(format!("[topics.\"{name}\"]\n")).is_ok(),
                "{name}: a topic without ROS's conventions may have it"
            );
        }
        let missing = Config::read(Path::new("/nowhere/shoal.toml")).expect_err("no file").to_string();
        assert!(missing.contains("SHOAL_CONFIG=/nowhere/shoal.toml"), "{missing}");
    }

    #[test]
    fn overrides_apply_in_the_order_of_the_file_to_the_endpoints_that_they_select() {
        let text = "[[qos]]\ntopic = 'scan'\ndepth = 3\nreliability = 'BEST_EFFORT'\n\
                    [[qos]]\ntopic = '/scan'\nside = 'Publisher'\nnode = 'lidar'\ndepth = 7\ndurability = 'transient_local'";
        let config = parsed(text).expect("it is right");
        let of = |kind, node, topic| {
            let mut qos = Qos { history: History::KeepAll, ..Qos::DEFAULT };
            config.override_qos(kind, node, topic, &mut qos);
            (qos.history, qos.depth, qos.reliability == Reliability::Reliable, qos.durability == Durability::Volatile)
        };
        assert_eq!(of(Kind::Publisher, "/lidar", "/scan"), (History::KeepLast, 7, false, false));
        assert_eq!(of(Kind::Publisher, "/robot/lidar", "/scan"), (History::KeepLast, 3, false, true));
        assert_eq!(of(Kind::Subscription, "/lidar", "/scan"), (History::KeepLast, 3, false, true));
        assert_eq!(of(Kind::Publisher, "/lidar", "/robot/scan"), (History::KeepAll, 10, true, true));
        let printed = Vec::from_iter(config.qos.iter().map(QosOverride::to_string)).join("\n");
        assert_eq!(parsed(printed).expect("it is right").qos, config.qos);
    }

    #[test]
    fn a_wrong_override_is_refused_with_its_line_and_value() {
        for (lines, words) in [
            ("topic = '/scan'\ndepth = 0", "depth = 0: give 1 to 65536"),
            ("topic = '/scan'\nreliability = 'fast'", "\"reliable\" or \"best-effort\""),
            ("topic = '/scan'\ndeadline = 1", "deadline"),
            ("depth = 1\ntopic = '/camera/*'", "\"/camera/*\" is not the name"),
            ("topic = '/scan'\nnode = '/mapper '", "\"/mapper \" is not the name"),
        ] {
            let error = parsed(format!("[[qos]]\n{lines}")).expect_err(lines).to_string();
            assert!(error.contains("line 3") && error.contains(words), "{error}");
        }
        let error = parsed("\n[[qos]]\ntopic = '/scan'").expect_err("no policy").to_string();
        assert!(error.contains("line 2: this [[qos]] changes nothing"), "{error}");
    }

    /// A pattern for valid and invalid values in a file.
    const VALUES: &str = r#"-?[0-9]{1,20}|-?[0-9]{1,4}\.[0-9]{1,3}(e-?[0-9]{1,4})?|nan|inf|-inf|"shed"|"wait"|"[a-z-]{0,9}"|\[\]|\PC{0,9}"#;

    proptest::proptest! {
        #[test]
        fn any_file_is_refused_or_gives_bounds_that_can_be_had(
            lines in proptest::collection::vec(("messages|bytes|age|when-behind|\\PC{0,5}", VALUES), 0..5),
        ) {
            let lines: Vec<_> = lines.iter().map(|(key, value)| format!("{key} = {value}")).collect();
            let config = Config::parse(&format!("[topics.\"/t\"]\n{}", lines.join("\n")));
            for bounds in config.iter().filter_map(|config| config.bounds("/t")) {
                proptest::prop_assert!(bounds.limits(10).is_ok(), "{bounds:?}");
            }
        }
    }
}

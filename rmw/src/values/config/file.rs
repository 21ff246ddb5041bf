//! The file that `SHOAL_CONFIG` names: bounds of slow subscriptions, and journals, by topic.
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
//! A bound that is left out does not apply. A subscription's own bounds (`SubscriptionBounds::set`) replace those of
//! the file. The first slash of a topic may be left out. `when-behind` may have an underscore, and its values capitals.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use shoal_registry::KEEP_ALL_DEPTH;
use toml::Spanned;

use crate::values::error::{Error, Result};
use crate::values::options::bounds::{LagBounds, WhenBehind};
use crate::values::options::journal::JournalOptions;

/// The settings from the file, by topic name as written in the file.
#[derive(Debug, Default)]
pub(crate) struct Config {
    topics: BTreeMap<String, Topic>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Written {
    #[serde(default)]
    topics: BTreeMap<Spanned<String>, Topic>,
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
        let bytes = std::fs::read(path).map_err(|error| wrong(&error))?;
        toml_text(&bytes).and_then(Self::parse).map_err(|error| wrong(&error))
    }

    fn parse(text: &str) -> std::result::Result<Config, String> {
        let written: Written = toml::from_str(text).map_err(|error| error.to_string().trim_end().to_owned())?;
        for name in written.topics.keys().filter(|name| !is_name_of_topic(name.as_ref())) {
            let line = line_at(text.as_bytes(), name.span().start);
            log::warn!(
                "SHOAL_CONFIG, line {line}: no topic of ROS is called \"{}\", so its settings have no effect; names have \
                 letters, digits and _, separated by /, and no part begins with a digit",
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
        Ok(Config { topics: written.topics.into_iter().map(|(name, topic)| (name.into_inner(), topic)).collect() })
    }

    /// The bounds of subscriptions of a topic.
    pub(crate) fn bounds(&self, topic: &str) -> Option<LagBounds> {
        let Topic { messages, bytes, age, when_behind, .. } = *self.of(topic)?;
        let bounds = LagBounds { messages, bytes, age, when_behind };
        // A topic that has only a journal has no bounds.
        (bounds != LagBounds::default() || self.of(topic)?.journal.is_none()).then_some(bounds)
    }

    /// The journal of a topic.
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

/// Checks that a TOML file is UTF-8, and returns it as text. Some editors save UTF-16 or a legacy code page.
///
/// # Errors
/// The bytes are not UTF-8. The message gives the line, and says what to do.
pub fn toml_text(bytes: &[u8]) -> std::result::Result<&str, String> {
    if bytes.contains(&0) {
        return Err("line 1: this is not UTF-8, but looks like UTF-16; save it as UTF-8".to_owned());
    }
    std::str::from_utf8(bytes).map_err(|error| {
        let at = error.valid_up_to();
        format!("line {}: the byte {:#04x} is not UTF-8; save it as UTF-8", line_at(bytes, at), bytes[at])
    })
}

fn line_at(text: &[u8], at: usize) -> usize {
    1 + text[..at].iter().filter(|byte| **byte == b'\n').count()
}

/// As `rmw_validate_full_topic_name`, but the first slash may be missing.
fn is_name_of_topic(name: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_part = |part: &str| part.chars().all(allowed) && part.starts_with(|c: char| !c.is_ascii_digit());
    name.strip_prefix('/').unwrap_or(name).split('/').all(is_part)
}

fn when_behind<'de, D: Deserializer<'de>>(from: D) -> std::result::Result<WhenBehind, D::Error> {
    let given = String::deserialize(from)?;
    match given.to_ascii_lowercase().replace('_', "-").as_str() {
        "keep-last" => Ok(WhenBehind::KeepLast),
        "shed" => Ok(WhenBehind::Shed),
        "wait" => Ok(WhenBehind::Wait),
        _ => Err(D::Error::custom(format!("when-behind = \"{given}\": give \"shed\", \"wait\" or \"keep-last\""))),
    }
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
    let wrong = || D::Error::custom(format!("journal = {given:?}: give a path that begins with /"));
    given.is_absolute().then(|| given.clone()).map(Some).ok_or_else(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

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

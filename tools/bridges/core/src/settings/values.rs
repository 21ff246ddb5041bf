//! Parsers for single values of the settings, for both the command line and the configuration file.

use crate::options::Quotas;
use crate::policy::bytes;
use serde::de::{Deserialize, Deserializer, Visitor};
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

/// A value that is written as a string in the configuration file.
#[derive(Clone, Debug)]
pub struct Text<T>(pub T);

impl<T: FromStr> FromStr for Text<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Text)
    }
}

impl<'de, T: FromStr<Err: std::fmt::Display>> Deserialize<'de> for Text<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(Parser(PhantomData))
    }
}

/// Parses inside a visitor, because then an error names the line of the value, even within a list.
struct Parser<T>(PhantomData<T>);

impl<T: FromStr<Err: std::fmt::Display>> Visitor<'_> for Parser<T> {
    type Value = Text<T>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a text in quotes")
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Text<T>, E> {
        text.parse().map_err(E::custom)
    }
}

/// A duration that the user gives in seconds, or on the command line with a unit.
#[derive(Clone, Copy, Debug, serde::Deserialize)]
#[serde(try_from = "f64")]
pub struct Seconds(pub Duration);

impl TryFrom<f64> for Seconds {
    type Error = String;

    fn try_from(seconds: f64) -> Result<Self, Self::Error> {
        seconds.to_string().parse()
    }
}

impl FromStr for Seconds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let time = Duration::try_from_secs_f64(shoal_client::parse_seconds(text)?);
        time.map(Self).map_err(|_| format!("'{text}' is no time: give seconds, such as 30"))
    }
}

/// One quota for each peer: `entities=5000`, `name=1K`, `message=16M` or `memory=200M`.
#[derive(Clone, Copy, Debug)]
pub enum Quota {
    /// As [`Quotas::entities`].
    Entities(usize),
    /// As [`Quotas::name`].
    Name(usize),
    /// As [`Quotas::message`].
    Message(usize),
    /// As [`Quotas::memory`].
    Memory(u64),
}

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (key, value) = text.split_once('=').unwrap_or((text, ""));
        let size = |range: RangeInclusive<u64>| {
            bytes(&value.trim().to_ascii_lowercase()).map(|size| size as u64).filter(|size| range.contains(size))
        };
        let quota = match key.trim() {
            "entities" => match value.trim().parse() {
                Ok(count @ 1..) => Ok(Self::Entities(count)),
                _ => Err("give a number, such as entities=5000"),
            },
            // The token of an ordinary endpoint has about 250 bytes.
            "name" => size(512..=16 << 10).map(|size| Self::Name(size as usize)).ok_or("give bytes from 512 to 16K"),
            "message" => size(1..=2 << 30)
                .map(|size| Self::Message(size as usize))
                .ok_or("give bytes up to 2G, such as message=16M"),
            "memory" => size(1..=u64::MAX).map(Self::Memory).ok_or("give bytes, such as memory=200M"),
            _ => Err("set one of entities=, name=, message= and memory="),
        };
        quota.map_err(|advice| format!("'{text}' cannot be used: {advice}"))
    }
}

impl Quota {
    pub(crate) fn apply(self, quotas: Quotas) -> Quotas {
        match self {
            Self::Entities(entities) => Quotas { entities, ..quotas },
            Self::Name(name) => Quotas { name, ..quotas },
            Self::Message(message) => Quotas { message, ..quotas },
            Self::Memory(memory) => Quotas { memory: Some(memory), ..quotas },
        }
    }
}

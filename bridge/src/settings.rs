//! What a user says on the command line or in a file. Both have the same names, and a file is checked as strictly.

use crate::bridge::Options;
use crate::link::session::{LinkOptions, TlsOptions};
use crate::routes::names::{BridgeName, Namespace};
use crate::routes::policy::TopicSetting;
use crate::routes::rules::{Rule, Rules};
use crate::routes::view::View;
use serde::de::{Deserialize, Deserializer, Error as _, Visitor};
use std::collections::BTreeSet;
use std::io::Read;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

/// Where the bridge listens if it is told nothing: only programs on this computer reach it.
const LOOPBACK: &str = "tcp/127.0.0.1:7447";

/// No file of settings or certificates is longer.
const LONGEST_FILE: u64 = 1 << 20;

/// What stands as a text in a file.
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

/// An error of a visitor has the line of its own value, also within a list.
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

/// A user who takes the last name out of `allow` does not mean to allow everything.
fn not_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Text<Rule>>, D::Error> {
    let rules = Some(Vec::deserialize(deserializer)?).filter(|rules| !rules.is_empty());
    rules.ok_or_else(|| D::Error::custom("this list is empty: name what may cross, or leave it out to allow all"))
}

/// An address and a port, with `tcp/` or `tls/` before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint(String);

/// Why a text is no endpoint.
#[derive(Debug, thiserror::Error)]
#[error("'{0}' is no address: write HOST:PORT, such as 192.168.1.5:7447, or tls/HOST:PORT")]
pub struct EndpointError(String);

impl FromStr for Endpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (protocol, address) = text.split_once('/').unwrap_or(("tcp", text));
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port.parse::<u16>());
        let is_plain = !address.contains(['/', '?', '#', ' ', ',']);
        match (protocol, port) {
            ("tcp" | "tls", Some(Ok(_))) if is_plain => Ok(Self(format!("{protocol}/{address}"))),
            _ => Err(EndpointError(text.to_owned())),
        }
    }
}

/// How long a lost link may take to come back.
#[derive(Clone, Copy, Debug, serde::Deserialize)]
#[serde(try_from = "f64")]
pub struct Patience(Duration);

impl Default for Patience {
    fn default() -> Self {
        Self(Duration::from_secs(30))
    }
}

impl TryFrom<f64> for Patience {
    type Error = String;

    fn try_from(seconds: f64) -> Result<Self, Self::Error> {
        seconds.to_string().parse()
    }
}

impl FromStr for Patience {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let time = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        time.map(Self).ok_or_else(|| format!("'{text}' is no time: give seconds, such as 30"))
    }
}

/// What a user says. What is said on the command line counts more than a file; lists are added.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Settings {
    /// Where others may connect, such as 0.0.0.0:7447 for all networks of this computer (default: 127.0.0.1:7447,
    /// unless --connect is given)
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Vec<Text<Endpoint>>,
    /// Connect to a bridge, or to a Zenoh router such as rmw_zenohd
    #[arg(long, value_name = "HOST:PORT")]
    pub connect: Vec<Text<Endpoint>>,
    /// Let only these cross: /scan, /camera/**, service:/reset, action:/dock or node:/talker
    #[arg(long, value_name = "NAME")]
    #[serde(deserialize_with = "not_empty")]
    pub allow: Vec<Text<Rule>>,
    /// Do not let these cross
    #[arg(long, value_name = "NAME")]
    pub deny: Vec<Text<Rule>>,
    /// How topics go out to each other computer, such as /camera/**,rate=5. Also: bytes=2M (a second),
    /// priority=high|normal|low|background, congestion=drop|block, to=BRIDGE
    #[arg(long, value_name = "NAME,KEY=VALUE")]
    pub topic: Vec<Text<TopicSetting>>,
    /// What other bridges call this one (default: the name of this computer)
    #[arg(long, value_name = "BRIDGE")]
    pub name: Option<Text<BridgeName>>,
    /// How long a lost link may take to come back before its streams are broken (default: 30)
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    pub patience: Option<Patience>,
    /// The domain ID on the network (default: the same as here)
    #[arg(long, value_name = "ID")]
    pub network_domain: Option<usize>,
    /// What the network sees before all names of this domain, such as /robot1. Only names inside it come in
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<Text<Namespace>>,
    /// For tls/: the certificate of the authority that has signed those of others
    #[arg(long, value_name = "PEM")]
    pub tls_authority: Option<PathBuf>,
    /// For tls/: the certificate that this bridge shows
    #[arg(long, value_name = "PEM")]
    pub tls_certificate: Option<PathBuf>,
    /// For tls/: the private key of this certificate
    #[arg(long, value_name = "PEM")]
    pub tls_key: Option<PathBuf>,
}

/// Why settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// There is no such file, or it cannot be read.
    #[error("cannot read {}: {reason}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// Why.
        reason: std::io::Error,
    },
    /// Something in it is wrong.
    #[error("{}: {reason}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The line, its text, and what is wrong with it.
        reason: String,
    },
    /// TLS needs all three files, or none.
    #[error("TLS needs --tls-authority, --tls-certificate and --tls-key: give all three")]
    Tls,
    /// An endpoint needs certificates.
    #[error("{0} needs certificates: give --tls-authority, --tls-certificate and --tls-key")]
    NoCertificates(String),
    /// There are certificates, and no endpoint uses them.
    #[error("no address uses the certificates, so nothing would be encrypted: write tls/HOST:PORT")]
    Unencrypted,
}

fn read_text(path: &Path) -> Result<String, SettingsError> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(LONGEST_FILE + 1).read_to_end(&mut bytes));
    let text = match read.map_err(|reason| SettingsError::Read { path: path.to_owned(), reason })? as u64 {
        0..=LONGEST_FILE => shoal_rmw::toml_text(&bytes).map(str::to_owned),
        _ => Err(format!("it has more than {LONGEST_FILE} bytes; name another file")),
    };
    text.map_err(|reason| SettingsError::Content { path: path.to_owned(), reason })
}

/// Zenoh reads the files only when it connects, and would try for ever.
fn check_tls<'a>(tls: &TlsOptions, mut endpoints: impl Iterator<Item = &'a String>) -> Result<(), SettingsError> {
    if !endpoints.any(|endpoint| endpoint.starts_with("tls/")) {
        return Err(SettingsError::Unencrypted);
    }
    for (path, what) in [(&tls.authority, "CERTIFICATE"), (&tls.certificate, "CERTIFICATE"), (&tls.key, "PRIVATE KEY")]
    {
        match read_text(path) {
            Ok(text) if text.contains(&format!("{what}-----")) => {}
            Err(unreadable @ SettingsError::Read { .. }) => return Err(unreadable),
            _ => {
                let reason = format!("it has no line BEGIN {what}; name a PEM file that has one");
                return Err(SettingsError::Content { path: path.clone(), reason });
            }
        }
    }
    Ok(())
}

impl Settings {
    /// Reads a TOML file. Paths in it begin at its folder.
    ///
    /// # Errors
    /// It cannot be read, or something in it is wrong.
    pub fn read(path: &Path) -> Result<Self, SettingsError> {
        let wrong = |reason: toml::de::Error| SettingsError::Content { path: path.into(), reason: reason.to_string() };
        let mut settings: Self = toml::from_str(&read_text(path)?).map_err(wrong)?;
        let files = [&mut settings.tls_authority, &mut settings.tls_certificate, &mut settings.tls_key];
        files.into_iter().flatten().for_each(|file| *file = path.with_file_name(&file));
        Ok(settings)
    }

    /// Adds what a file says.
    #[must_use]
    pub fn over(self, file: Self) -> Self {
        fn both<T>(file: Vec<T>, own: Vec<T>) -> Vec<T> {
            file.into_iter().chain(own).collect()
        }
        Self {
            listen: both(file.listen, self.listen),
            connect: both(file.connect, self.connect),
            allow: both(file.allow, self.allow),
            deny: both(file.deny, self.deny),
            topic: both(file.topic, self.topic),
            name: self.name.or(file.name),
            patience: self.patience.or(file.patience),
            network_domain: self.network_domain.or(file.network_domain),
            namespace: self.namespace.or(file.namespace),
            tls_authority: self.tls_authority.or(file.tls_authority),
            tls_certificate: self.tls_certificate.or(file.tls_certificate),
            tls_key: self.tls_key.or(file.tls_key),
        }
    }

    /// What the bridge of this domain has to do.
    ///
    /// # Errors
    /// Certificates are missing.
    pub fn options(self, domain_id: usize) -> Result<Options, SettingsError> {
        let tls = match (self.tls_authority, self.tls_certificate, self.tls_key) {
            (None, None, None) => None,
            (Some(authority), Some(certificate), Some(key)) => Some(TlsOptions { authority, certificate, key }),
            _ => return Err(SettingsError::Tls),
        };
        let texts = |endpoints: Vec<Text<Endpoint>>| {
            Vec::from_iter(endpoints.into_iter().map(|Text(Endpoint(text))| text).collect::<BTreeSet<_>>())
        };
        let (mut listen, connect): (Vec<String>, Vec<String>) = (texts(self.listen), texts(self.connect));
        if listen.is_empty() && connect.is_empty() {
            listen.push(LOOPBACK.to_owned());
        }
        let secure = listen.iter().chain(&connect).find(|endpoint| endpoint.starts_with("tls/"));
        if let (Some(endpoint), None) = (secure, &tls) {
            return Err(SettingsError::NoCertificates(endpoint.clone()));
        }
        let rules = |rules: Vec<Text<Rule>>| rules.into_iter().map(|Text(rule)| rule).collect();
        let view = View {
            domain_id: self.network_domain.unwrap_or(domain_id),
            namespace: self.namespace.map(|Text(namespace)| namespace).unwrap_or_default(),
            rules: Rules { allow: rules(self.allow), deny: rules(self.deny) },
        };
        if let Some(tls) = &tls {
            check_tls(tls, listen.iter().chain(&connect))?;
        }
        let name = self.name.map(|Text(name)| name).unwrap_or_default();
        let topics = self.topic.into_iter().map(|Text(setting)| setting).collect();
        let Patience(patience) = self.patience.unwrap_or_default();
        Ok(Options { domain_id, name, view, topics, patience, link: LinkOptions { listen, connect, tls } })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints(texts: &[&str]) -> Vec<Text<Endpoint>> {
        texts.iter().map(|text| text.parse().expect("an endpoint")).collect()
    }

    #[test]
    fn it_listens_on_loopback_only_unless_told_otherwise() {
        let listen = |settings: Settings| settings.options(3).expect("they are right").link.listen;
        assert_eq!(listen(Settings::default()), ["tcp/127.0.0.1:7447"]);
        assert_eq!(
            listen(Settings { listen: endpoints(&["0.0.0.0:7000"]), ..Settings::default() }),
            ["tcp/0.0.0.0:7000"]
        );
        assert_eq!(listen(Settings { connect: endpoints(&["laptop:7447"]), ..Settings::default() }), [""; 0]);
    }

    #[test]
    fn what_is_no_endpoint_is_refused() {
        for text in ["", "7447", ":7447", "host", "host:x", "udp/host:1", "tcp/host:1?x", "host:70000"] {
            assert!(text.parse::<Endpoint>().is_err(), "{text}");
        }
        assert_eq!("tls/[::1]:7447".parse::<Endpoint>().expect("one").0, "tls/[::1]:7447");
    }

    #[test]
    fn a_file_says_the_same_and_errors_name_the_line() {
        let file = "connect = ['laptop:7447']\nallow = ['/scan', 'service:/reset']\nnamespace = '/robot1'\n";
        let settings: Settings = toml::from_str(file).expect("they are right");
        let more =
            Settings { network_domain: Some(7), deny: vec!["/x".parse().expect("a rule")], ..Settings::default() };
        let options = more.over(settings).options(3).expect("they are right");
        assert_eq!((options.domain_id, options.view.domain_id), (3, 7));
        assert_eq!((options.view.rules.allow.len(), options.view.rules.deny.len()), (2, 1));
        assert_eq!(options.view.namespace.to_network("/a"), "/robot1/a");

        let wrong = |text| toml::from_str::<Settings>(text).expect_err("wrong").to_string();
        let said = wrong("connect = ['laptop:7447']\nallow = ['scan']\n");
        assert!(said.contains("line 2") && said.contains("'scan' names nothing"), "{said}");
        assert!(wrong("deny = [\n'/a',\n'b',\n]").contains("line 3") && wrong("allow = []").contains("empty"));
        let said = wrong("conect = []\n");
        assert!(said.contains("line 1") && said.contains("conect"), "{said}");
    }

    #[test]
    fn certificates_belong_together() {
        let one = Settings { tls_key: Some("key.pem".into()), ..Settings::default() };
        assert!(matches!(one.options(0), Err(SettingsError::Tls)));
        let none = Settings { connect: endpoints(&["tls/host:1"]), ..Settings::default() };
        assert!(matches!(none.options(0), Err(SettingsError::NoCertificates(_))));
    }
}

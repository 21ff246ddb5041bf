//! The settings on the command line and in the configuration file. Both use the same names and the same checks.

pub mod values;

use crate::names::{BridgeName, Namespace};
use crate::options::{Address, DdsOptions, LinkOptions, Options, Quotas, TlsOptions};
use crate::policy::TopicSetting;
use crate::rule::Rule;
use crate::rules::Rules;
use crate::view::View;
use serde::de::{Deserialize, Deserializer, Error as _};
use shoal_rmw::tools::{self, toml_error};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;
use values::{Quota, Seconds, Text};

/// The default of `--patience`.
const DEFAULT_RECONNECT_TIMEOUT: Duration = Duration::from_secs(30);
const LINK_TIMEOUTS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(1);

/// DDS derives its UDP ports from the domain ID. From this ID on, they do not fit into 16 bits.
const FIRST_INVALID_DDS_DOMAIN: usize = 233;

/// The environment variable in which the supervisor passes on the text of a file that can be read only once.
const KEPT_TEXT: &str = "SHOAL_BRIDGE_KEPT_CONFIG";

/// Refuses an empty `allow` list: a user who removes the last entry does not mean to allow everything.
fn not_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Text<Rule>>, D::Error> {
    let rules = Some(Vec::deserialize(deserializer)?).filter(|rules| !rules.is_empty());
    rules.ok_or_else(|| D::Error::custom("this list is empty: name what may cross, or leave it out to allow all"))
}

/// The user's settings. The command line overrides the file, and lists from both are combined.
#[derive(Clone, Debug, Default, clap::Args, serde::Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "kebab-case")]
pub struct Settings {
    /// Connect with DDS instead of Zenoh. `shoal bridge --dds --help` lists the options for DDS
    #[arg(long)]
    #[serde(skip)]
    pub dds: bool,
    /// Announce nodes in the form that ROS 2 Humble reads, as the bridge does once it has met such a node. Newer DDS
    /// nodes then see all topics and services, but not the names of this domain's nodes. This is the default with SROS2,
    /// TCP or Fast DDS's shared memory, where the bridge could crash that node first. `--humble=false` turns it off
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub humble: Option<bool>,
    /// Also connect DDS with the networks of this domain's other bridges. Give this to only one bridge between two networks
    #[arg(long)]
    pub forward: bool,
    /// Where others may connect, such as 0.0.0.0:7447 for all networks of this computer, or `[fd00::5]:7447`. If the
    /// computer does not have the address yet, the bridge keeps trying. A Zenoh bridge needs --listen or --connect
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Vec<Text<Address>>,
    /// Connect to a bridge, or to a Zenoh router such as rmw_zenohd
    #[arg(long, value_name = "HOST:PORT")]
    pub connect: Vec<Text<Address>>,
    /// Let only these cross: /scan, /camera/**, service:/reset, action:/dock. With node:/talker, only the
    /// nodes named so cross, local and remote. For one direction add ,direction=in or ,direction=out. With Zenoh,
    /// add ,peer=NAME for the name in a certificate
    #[arg(long, value_name = "NAME")]
    #[serde(deserialize_with = "not_empty")]
    pub allow: Vec<Text<Rule>>,
    /// Do not let these cross
    #[arg(long, value_name = "NAME")]
    pub deny: Vec<Text<Rule>>,
    /// Limits for outgoing topics, such as /camera/**,rate=5. Also: bytes=2M (per second), congestion=drop|block, and
    /// max-age=0.2 (seconds; in both directions). With Zenoh, the limits apply per remote computer, and there are also
    /// priority=high|normal|low|background and to=BRIDGE
    #[arg(long, value_name = "NAME,KEY=VALUE")]
    pub topic: Vec<Text<TopicSetting>>,
    /// What other bridges call this one (default: the name of this computer)
    #[arg(long, value_name = "BRIDGE")]
    pub name: Option<Text<BridgeName>>,
    /// How long a lost link may take to come back before its streams are broken and its calls are given up (default:
    /// 30)
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    pub patience: Option<Seconds>,
    /// After how long a silent link counts as lost (default: 10)
    #[arg(long, value_name = "SECONDS", allow_negative_numbers = true)]
    pub link_timeout: Option<Seconds>,
    /// What each peer may use: entities=25000, name=2K, message=256M, or memory (default: half of the memory limit)
    #[arg(long, value_name = "KEY=VALUE")]
    pub quota: Vec<Text<Quota>>,
    /// The domain ID on the network (default: the same as here)
    #[arg(long, value_name = "ID")]
    pub network_domain: Option<usize>,
    /// A prefix for all names of this domain on the network, such as /robot1. Only names with this prefix come in
    #[arg(long, value_name = "NAME")]
    pub namespace: Option<Text<Namespace>>,
    /// A topic, service or action that keeps its name in spite of --namespace, such as /clock or /tf
    #[arg(long, value_name = "NAME")]
    pub no_namespace: Vec<Text<Rule>>,
    /// For tls/: the certificate of the authority that has signed the peers' certificates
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
    /// A file does not exist or cannot be read.
    #[error("cannot read {}: {reason}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The error of the operating system.
        reason: std::io::Error,
    },
    /// The content of a file is invalid.
    #[error("{}: {reason}", path.display())]
    Content {
        /// The file.
        path: PathBuf,
        /// The line, its text, and what is wrong with it.
        reason: String,
    },
    /// A Zenoh bridge has no default address, because even a loopback address admits every user of the computer.
    #[error("the bridge has no address: {}", shoal_rmw::ignored::HOW_TO_CONNECT)]
    NoAddress,
    /// The user has asked for SROS2, and an address has no TLS.
    #[error(
        "ROS_SECURITY_ENABLE is set, but {0} is not encrypted, and SROS2 does not apply to Zenoh: write tls/HOST:PORT \
         and give certificates, or unset that variable for the bridge"
    )]
    Insecure(String),
    /// TLS needs all three files, or none.
    #[error("TLS needs --tls-authority, --tls-certificate and --tls-key: give all three")]
    Tls,
    /// An endpoint needs certificates.
    #[error("{0} needs certificates: give --tls-authority, --tls-certificate and --tls-key")]
    NoCertificates(String),
    /// There are certificates, and no endpoint uses them.
    #[error("no address uses the certificates, so nothing would be encrypted: write tls/HOST:PORT")]
    Unencrypted,
    /// A setting could not be enforced, or would have no effect.
    #[error("{0}")]
    NotNeeded(String),
}

fn read_text(path: &Path) -> Result<String, SettingsError> {
    tools::read_text(path).map_err(|reason| match reason.kind() {
        ErrorKind::InvalidData => SettingsError::Content { path: path.to_owned(), reason: reason.to_string() },
        _ => SettingsError::Read { path: path.to_owned(), reason },
    })
}

/// Returns an error for the first TLS file that is missing or is not in PEM format.
fn check_tls(tls: &TlsOptions) -> Result<(), SettingsError> {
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
    /// The fields that only a Zenoh bridge uses.
    pub const ZENOH_ONLY: [&'static str; 7] =
        ["listen", "connect", "patience", "link_timeout", "tls_authority", "tls_certificate", "tls_key"];
    /// The fields that only a DDS bridge uses.
    pub const DDS_ONLY: [&'static str; 2] = ["humble", "forward"];

    /// Reads a TOML file. Relative paths in the file are relative to its folder.
    ///
    /// # Errors
    /// The file cannot be read, or its content is invalid.
    pub fn read(path: &Path) -> Result<Self, SettingsError> {
        let text = std::env::var(KEPT_TEXT).or_else(|_| read_text(path))?;
        let wrong = |error| SettingsError::Content { path: path.into(), reason: toml_error(&text, &error) };
        let mut settings: Self = toml::from_str(&text).map_err(wrong)?;
        if text.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with('#')) {
            log::warn!("{} sets nothing, so only the command line counts", path.display());
        }
        let files = [&mut settings.tls_authority, &mut settings.tls_certificate, &mut settings.tls_key];
        for file in files.into_iter().flatten() {
            *file = path.with_file_name(&file);
        }
        Ok(settings)
    }

    /// Reads a file that can be read only once, such as a pipe, and keeps its text for all workers of this supervisor.
    /// Otherwise a worker that replaces another one would find the file empty, and run without the rules.
    ///
    /// # Errors
    /// The file cannot be read, or is not text.
    pub fn keep_for_workers(path: &Path) -> Result<(), SettingsError> {
        if !path.is_file() {
            match read_text(path)? {
                text if text.contains('\0') => {
                    return Err(SettingsError::Content { path: path.into(), reason: "it is not text".into() });
                }
                // SAFETY: the supervisor calls this before it starts a thread.
                #[expect(unsafe_code)]
                text => unsafe { std::env::set_var(KEPT_TEXT, text) },
            }
        }
        Ok(())
    }

    /// Combines these settings from the command line with the settings from a file.
    #[must_use]
    pub fn over(self, file: Self) -> Self {
        fn both<T>(file: Vec<T>, own: Vec<T>) -> Vec<T> {
            file.into_iter().chain(own).collect()
        }
        Self {
            dds: self.dds,
            humble: self.humble.or(file.humble),
            forward: self.forward || file.forward,
            listen: both(file.listen, self.listen),
            connect: both(file.connect, self.connect),
            allow: both(file.allow, self.allow),
            deny: both(file.deny, self.deny),
            topic: both(file.topic, self.topic),
            name: self.name.or(file.name),
            patience: self.patience.or(file.patience),
            link_timeout: self.link_timeout.or(file.link_timeout),
            quota: both(file.quota, self.quota),
            no_namespace: both(file.no_namespace, self.no_namespace),
            network_domain: self.network_domain.or(file.network_domain),
            namespace: self.namespace.or(file.namespace),
            tls_authority: self.tls_authority.or(file.tls_authority),
            tls_certificate: self.tls_certificate.or(file.tls_certificate),
            tls_key: self.tls_key.or(file.tls_key),
        }
    }

    /// Checks the settings, and converts them to the options for the bridge of this domain.
    ///
    /// # Errors
    /// Certificates are missing, or a setting could not be enforced.
    pub fn options(self, domain_id: usize) -> Result<Options, SettingsError> {
        if self.dds {
            return Err(SettingsError::NotNeeded("this program speaks only Zenoh: run `shoal bridge --dds`".into()));
        }
        if let Some(option) = first_given(Self::DDS_ONLY, [self.humble.is_some(), self.forward]) {
            return Err(SettingsError::NotNeeded(format!("--{option} has no effect on Zenoh: give --dds, too")));
        }
        let link = self.link()?;
        self.with_link(domain_id, link)
    }

    /// As [`options`](Self::options), for a DDS bridge.
    ///
    /// # Errors
    /// A setting has no meaning on DDS.
    pub fn dds_options(self, domain_id: usize) -> Result<Options, SettingsError> {
        let useless = |advice: String| Err(SettingsError::NotNeeded(advice));
        let given = [
            !self.listen.is_empty(),
            !self.connect.is_empty(),
            self.patience.is_some(),
            self.link_timeout.is_some(),
            self.tls_authority.is_some(),
            self.tls_certificate.is_some(),
            self.tls_key.is_some(),
        ];
        if let Some(option) = first_given(Self::ZENOH_ONLY, given) {
            return useless(format!(
                "--{option} is for Zenoh: leave it out, and use the settings of Fast DDS, such as ROS_STATIC_PEERS. For \
                 both networks, start two bridges"
            ));
        }
        if let Some(Text(rule)) = self.allow.iter().chain(&self.deny).find(|Text(rule)| rule.has_peer()) {
            return useless(format!(
                "'{rule}' cannot be enforced on DDS: leave peer= out, and use the permissions of SROS2"
            ));
        }
        if self.topic.iter().any(|Text(setting)| setting.needs_links()) {
            return useless("--topic with priority= or to= has no effect on DDS: leave these keys out".into());
        }
        if let domain @ FIRST_INVALID_DDS_DOMAIN.. = self.network_domain.unwrap_or(domain_id) {
            return useless(format!("DDS has no domain {domain}: give --network-domain with a number from 0 to 232"));
        }
        let link = LinkOptions { quotas: self.quotas(), ..LinkOptions::default() };
        let options = self.with_link(domain_id, link)?;
        // A DDS writer sends to each reader that matches, before the bridge can know the reader's node.
        match options.view.rules.against_remote_nodes() {
            Some(rule) => useless(format!(
                "'{rule}' cannot be enforced against nodes on DDS: name topics and services, or use the permissions of \
                 SROS2. For a node of this computer add ,direction=out, and with --allow also give --allow \
                 'node:/**,direction=in'"
            )),
            None => Ok(options),
        }
    }

    fn with_link(self, domain_id: usize, link: LinkOptions) -> Result<Options, SettingsError> {
        let dds = DdsOptions { humble: self.humble, forward: self.forward };
        let view = View {
            domain_id: self.network_domain.unwrap_or(domain_id),
            namespace: self.namespace.map(|Text(namespace)| namespace).unwrap_or_default(),
            exempt: unwrap_texts(self.no_namespace),
            rules: Rules { allow: unwrap_texts(self.allow), deny: unwrap_texts(self.deny) },
        };
        check_rules(&view, &link).map_err(SettingsError::NotNeeded)?;
        let name = self.name.map(|Text(name)| name).unwrap_or_default();
        let patience = self.patience.map_or(DEFAULT_RECONNECT_TIMEOUT, |Seconds(patience)| patience);
        Ok(Options {
            domain_id,
            name,
            view,
            topics: unwrap_texts(self.topic),
            patience,
            link,
            dds,
            supervisor: None,
            log: None,
        })
    }

    fn link(&self) -> Result<LinkOptions, SettingsError> {
        let tls = match (self.tls_authority.clone(), self.tls_certificate.clone(), self.tls_key.clone()) {
            (None, None, None) => None,
            (Some(authority), Some(certificate), Some(key)) => Some(TlsOptions { authority, certificate, key }),
            _ => return Err(SettingsError::Tls),
        };
        let distinct =
            |endpoints: &Vec<Text<Address>>| Vec::from_iter(BTreeSet::from_iter(unwrap_texts(endpoints.clone())));
        let (listen, connect) = (distinct(&self.listen), distinct(&self.connect));
        if listen.is_empty() && connect.is_empty() {
            return Err(SettingsError::NoAddress);
        }
        if let Some(plain) = listen.iter().chain(&connect).find(|address| !address.is_tls)
            && shoal_rmw::ignored::asks_for_security()
        {
            return Err(SettingsError::Insecure(plain.to_string()));
        }
        match (listen.iter().chain(&connect).find(|endpoint| endpoint.is_tls), &tls) {
            (Some(endpoint), None) => return Err(SettingsError::NoCertificates(endpoint.to_string())),
            (None, Some(_)) => return Err(SettingsError::Unencrypted),
            _ => tls.iter().try_for_each(check_tls)?,
        }
        let timeout = self.link_timeout.map_or(LinkOptions::default().timeout, |Seconds(timeout)| timeout);
        if !LINK_TIMEOUTS.contains(&timeout) {
            let seconds = timeout.as_secs_f64();
            return Err(SettingsError::NotNeeded(format!(
                "--link-timeout {seconds} cannot be used: give 1 to 3600 seconds"
            )));
        }
        Ok(LinkOptions { listen, connect, tls, timeout, quotas: self.quotas() })
    }

    fn quotas(&self) -> Quotas {
        self.quota.iter().fold(Quotas::default(), |quotas, Text(quota)| quota.apply(quotas))
    }
}

/// The first of these fields that is set, under its name on the command line.
fn first_given<const N: usize>(fields: [&str; N], given: [bool; N]) -> Option<String> {
    fields.iter().zip(given).find(|(_, is_given)| *is_given).map(|(field, _)| field.replace('_', "-"))
}

fn unwrap_texts<T>(texts: Vec<Text<T>>) -> Vec<T> {
    texts.into_iter().map(|Text(value)| value).collect()
}

/// Refuses rules that the bridge could not enforce, or that would have no effect.
fn check_rules(View { namespace, exempt, rules, .. }: &View, link: &LinkOptions) -> Result<(), String> {
    let of_peer = rules.allow.iter().chain(&rules.deny).find(|rule| rule.has_peer());
    let unencrypted = link.listen.iter().chain(&link.connect).find(|endpoint| !endpoint.is_tls);
    if let (Some(rule), Some(open)) = (of_peer, unencrypted) {
        return Err(format!("'{rule}' names a certificate, but peers at {open} show none: use only tls/ addresses"));
    }
    if let Some(rule) = exempt.iter().find(|rule| !rule.is_plain()) {
        return Err(format!(
            "--no-namespace {rule} cannot be used: name a topic, a service or an action, and nothing else"
        ));
    }
    match (exempt.first(), namespace.as_str()) {
        (Some(rule), None) => Err(format!("--no-namespace {rule} has no effect: give --namespace, too")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoints(texts: &[&str]) -> Vec<Text<Address>> {
        texts.iter().map(|text| text.parse().expect("an endpoint")).collect()
    }

    #[test]
    fn it_listens_only_where_it_is_told_to() {
        let listen = |settings: Settings| {
            Vec::from_iter(settings.options(3).expect("they are right").link.listen.iter().map(Address::to_string))
        };
        assert!(matches!(Settings::default().options(3), Err(SettingsError::NoAddress)));
        assert_eq!(
            listen(Settings { listen: endpoints(&["0.0.0.0:7000"]), ..Settings::default() }),
            ["tcp/0.0.0.0:7000"]
        );
        assert_eq!(listen(Settings { connect: endpoints(&["laptop:7447"]), ..Settings::default() }), [""; 0]);
    }

    #[test]
    fn a_setting_that_would_be_ignored_is_refused() {
        let message = |file| {
            let settings = Settings { listen: endpoints(&["127.0.0.1:7447"]), ..Settings::default() };
            settings.over(toml::from_str(file).expect("each value is right")).options(0).expect_err(file).to_string()
        };
        assert!(message("deny = ['/a,peer=viewer']").contains("peers at tcp/127.0.0.1:7447 show none"));
        assert!(message("no-namespace = ['/tf']").contains("give --namespace"));
        assert!(message("namespace = '/r'\nno-namespace = ['node:/a']").contains("node:/a cannot be used"));
        assert!(message("link-timeout = 0.1").contains("0.1 cannot be used"));
        for text in ["entities=0", "entities=1K", "name=10", "message=3G", "memory", "slots=5"] {
            assert!(text.parse::<Quota>().expect_err(text).contains(&format!("'{text}'")));
        }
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
        let message = wrong("connect = ['laptop:7447']\nallow = ['scan']\n");
        assert!(message.contains("line 2") && message.contains("'scan' names nothing"), "{message}");
        assert!(wrong("deny = [\n'/a',\n'b',\n]").contains("line 3") && wrong("allow = []").contains("empty"));
        let message = wrong("conect = []\n");
        assert!(message.contains("line 1") && message.contains("conect"), "{message}");
    }

    #[test]
    fn a_character_that_only_looks_right_is_named() {
        let folder = shoal_test_support::TempDir::on_disk();
        let path = folder.path().join("bridge.toml");
        std::fs::write(&path, "name = \u{201c}robot\u{201d}").expect("a file");
        assert!(Settings::read(&path).expect_err("no TOML").to_string().contains("U+201C"));
    }

    #[test]
    fn each_kind_of_bridge_refuses_the_settings_of_the_other() {
        let read = |file| toml::from_str::<Settings>(file).expect("each value is right");
        assert!(read("humble = true").options(0).expect_err("not for Zenoh").to_string().contains("give --dds"));
        for (file, named) in [
            ("connect = ['a:1']", "--connect"),
            ("link-timeout = 5", "--link-timeout"),
            ("tls-key = 'k'", "--tls-key"),
            ("deny = ['/a,peer=b']", "/a,peer=b"),
            ("deny = ['node:/rviz']", "node:/rviz"),
            ("deny = ['node:/rviz,direction=in']", "node:/rviz"),
            ("allow = ['node:/arm']", "node:/arm"),
            ("allow = ['node:/**,direction=out']", "node:/**,direction=out"),
            ("topic = ['/a,priority=low']", "priority="),
            ("network-domain = 233", "233"),
        ] {
            assert!(read(file).dds_options(0).expect_err(file).to_string().contains(named), "{file}");
        }
        let local_nodes = "deny = ['node:/a/b,direction=out']\nallow = ['node:/a/*', 'node:/**,direction=in']";
        read(local_nodes).dds_options(0).expect("these rules keep out only local nodes");
        let options = read("forward = true\nquota = ['entities=7']").dds_options(232).expect("they are right");
        assert!(options.dds.forward && options.link.listen.is_empty() && options.link.quotas.entities == 7);
    }

    #[test]
    fn certificates_belong_together() {
        let one = Settings { tls_key: Some("key.pem".into()), ..Settings::default() };
        assert!(matches!(one.options(0), Err(SettingsError::Tls)));
        let none = Settings { connect: endpoints(&["tls/host:1"]), ..Settings::default() };
        assert!(matches!(none.options(0), Err(SettingsError::NoCertificates(_))));
    }
}

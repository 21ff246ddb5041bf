//! The global options `--domain` and `--dir`: finds and opens the selected domain, and explains why it may look empty.

use crate::diagnosis::cause::{isolation, network};
use crate::diagnosis::observe::{Host, Snapshot};
use crate::diagnosis::role::Role;
use crate::format::{folded, width};
use crate::problem::Problem;
use shoal_registry::{ContextLife, ObserveError, Observer};
use shoal_rmw::ignored;
use shoal_rmw::ignored::HOW_TO_CONNECT;
use shoal_rmw::tools::neighbours::neighbours;
use shoal_rmw::tools::{DomainLocation, DomainName, domain_id};
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

/// Options that every command has.
#[derive(clap::Args)]
pub struct Options {
    /// The domain ID
    #[arg(long, short, global = true, env = "ROS_DOMAIN_ID", default_value = "0", value_parser = name_of, help_heading = "Domain")]
    domain: DomainName,
    /// The directory that holds all domains (default: SHOAL_DIR, or /dev/shm)
    #[arg(long, global = true, help_heading = "Domain")]
    dir: Option<PathBuf>,
    #[arg(skip)]
    directory_name: OnceLock<String>,
}

impl Options {
    /// The name of the domain's directory.
    pub fn domain(&self) -> &str {
        self.directory_name.get_or_init(|| match self.domain {
            DomainName::Shared(id) if self.dir.is_none() => DomainName::of_process(id).to_string(),
            named => named.to_string(),
        })
    }

    /// The ID of the domain, for a program that this process starts in it.
    pub fn id(&self) -> Result<usize, Problem> {
        match self.domain {
            DomainName::Shared(id) => Ok(id),
            _ => Err(Problem::Private(self.domain.to_string())),
        }
    }

    pub fn dir(&self) -> Option<&PathBuf> {
        self.dir.as_ref()
    }

    /// The directory of all domains, and the user or group that can join them (`SHOAL_GROUP`).
    pub fn location(&self) -> Result<DomainLocation, Problem> {
        let mut location = DomainLocation::from_environment()?;
        location.root = self.dir.clone().unwrap_or(location.root);
        Ok(location)
    }

    /// The ID of the domain, for a command that joins it.
    pub fn joinable(&self) -> Result<usize, Problem> {
        warn_of_ignored_settings();
        self.id()
    }

    /// Opens the domain for reading, without joining it. If only another user has nodes with this domain ID, and this
    /// process may read them, opens that user's domain.
    pub fn observe(&self) -> Result<Observer, Problem> {
        let DomainLocation { root, access } = self.location()?;
        let own = Observer::open(&root, access, self.domain());
        let is_empty = match &own {
            // Ignore our own context: `doctor --watch` may have joined before another user's nodes started.
            Ok(observer) => {
                observer.contexts().iter().all(|it| it.life != ContextLife::Alive || it.pid == std::process::id())
            }
            Err(error) => matches!(error, ObserveError::Nobody { .. }),
        };
        if is_empty {
            let others = neighbours(&root, access).into_iter().filter_map(|other| other.owner.access());
            let mut readable = others.filter_map(|access| Observer::open(&root, access, self.domain()).ok());
            if let Some(theirs) = readable.find(Observer::has_members) {
                return Ok(theirs);
            }
        }
        Ok(own?)
    }

    /// The sentences for a domain without nodes: where the nodes are, or else `nobody`.
    pub fn explain_empty_domain(&self, nobody: String) -> Result<Vec<String>, Problem> {
        let location = self.location()?;
        let host = Host::measure(&location, Duration::ZERO);
        let found = isolation::of_empty_domain(&location, &host, self.domain());
        if found.is_empty() {
            return Ok([vec![nobody], isolation::sentences(&network::problems(&host, self.domain()))].concat());
        }
        Ok(isolation::sentences(&found))
    }

    /// A sentence for each set of nodes that the user may expect in this domain, but that is isolated from it.
    fn isolated_nodes(&self) -> Result<Vec<String>, Problem> {
        let location = self.location()?;
        let snapshot = self.observe().ok().map(|observer| Snapshot::take(&observer, self.domain()));
        let found = if snapshot.iter().flat_map(Snapshot::nodes).all(|node| Role::of_name(&node.name) == Role::Tool) {
            isolation::of_empty_domain(&location, &Host::measure(&location, Duration::ZERO), self.domain())
        } else {
            isolation::all(&location, self.domain())
        };
        Ok(isolation::sentences(&found))
    }

    /// Prints [`isolated_nodes`](Self::isolated_nodes) to standard error, so that JSON and SVG output stay valid.
    pub fn warn_of_isolated_nodes(&self) -> Result<(), Problem> {
        for sentence in self.isolated_nodes()? {
            eprintln!("{}", folded(&sentence, "shoal: ", width()).join("\n"));
        }
        Ok(())
    }
}

/// Warns about environment variables that matter to a node, but that `shoal` ignores.
fn warn_of_ignored_settings() {
    if ignored::asks_for_security() {
        eprintln!("shoal: {}", ignored::UNSECURED);
    }
    for name in ignored::unused_network_settings() {
        eprintln!("shoal: {name} is ignored: this command only reaches nodes on this computer; {HOW_TO_CONNECT}");
    }
}

/// An ID, or the name of a directory that has more than the ID. `doctor` prints such names.
fn name_of(domain: &str) -> Result<DomainName, shoal_rmw::Error> {
    match DomainName::parse(domain) {
        None | Some(DomainName::Shared(_)) => domain_id(domain).map(DomainName::Shared),
        Some(named) => Ok(named),
    }
}

//! `shoal clean`: removes what killed processes left.
//!
//! If no process uses the domain any more, `clean` removes the whole domain, as its last process would have done.
//! Otherwise `clean` joins the domain for a moment and removes the killed contexts, as each node does from time to
//! time.

use crate::diagnosis::observe::domain_names;
use crate::format::{bytes, count, folded, width};
use crate::place;
use crate::problem::Problem;
use shoal_registry::{AbandonedDomain, ContextLife, ContextView, JoinOptions, ObserveError, Observer, Registry};
use shoal_rmw::tools::DomainLocation;
use shoal_shm::segment::{DomainDir, Orphans, is_default_root};
use std::io::Write;
use std::time::Duration;

#[derive(clap::Args)]
pub struct Options {
    /// List what would be removed, but remove nothing
    #[arg(long, short = 'n')]
    dry_run: bool,
    /// Clean all domains of this user or group, not only the selected one
    #[arg(long)]
    all: bool,
}

pub fn run(place: &place::Options, options: &Options) -> Result<(), Problem> {
    let found = place.location()?;
    let domains = if options.all { names(&found)? } else { vec![place.domain().to_owned()] };
    let mut out = std::io::stdout().lock();
    let mut clean = true;
    let lines = domains.iter().map(|domain| clean_domain(&found, domain, options.dry_run));
    for lines in lines.chain(std::iter::once_with(|| Ok(remove_orphans(&found, options.dry_run)))) {
        for line in lines?.iter().flat_map(|line| folded(line, "", width())) {
            writeln!(out, "{line}")?;
            clean = false;
        }
    }
    if clean {
        writeln!(out, "nothing to remove")?;
    }
    Ok(())
}

pub fn names(location: &DomainLocation) -> Result<Vec<String>, Problem> {
    match domain_names(location, location.access) {
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
        other => other
            .map_err(|source| Problem::Read { path: DomainDir::parent_of(&location.root, location.access), source }),
    }
}

fn clean_domain(location: &DomainLocation, domain: &str, dry_run: bool) -> Result<Vec<String>, Problem> {
    if let Some(abandoned) = AbandonedDomain::find(&location.root, location.access, domain)? {
        return remove_abandoned(abandoned, domain, dry_run);
    }
    match Observer::open(&location.root, location.access, domain) {
        Ok(observer) => reap(location, &observer, domain, dry_run),
        Err(ObserveError::Nobody { .. }) => Ok(Vec::new()),
        Err(other @ ObserveError::Release { .. }) => Ok(vec![format!("domain {domain}: not changed: {other}")]),
        Err(e) => Err(e.into()),
    }
}

/// Removes the System V segments whose files somebody has deleted.
fn remove_orphans(location: &DomainLocation, dry_run: bool) -> Vec<String> {
    let orphans = Orphans::find(Duration::ZERO);
    if !is_default_root(&location.root) || orphans.count() == 0 {
        return Vec::new();
    }
    let what = format!("{} with {}", count(orphans.count(), "System V segment"), bytes(orphans.bytes()));
    if dry_run {
        return vec![format!("{what} would be removed: the domain's files are gone")];
    }
    orphans.remove();
    vec![format!("{what} removed: the domain's files were gone")]
}

fn remove_abandoned(abandoned: AbandonedDomain, domain: &str, dry_run: bool) -> Result<Vec<String>, Problem> {
    let path = abandoned.dir().path().to_owned();
    let (mut files, mut size) = (0, 0);
    abandoned.dir().for_each_size("", |_, bytes| {
        files += 1;
        size += bytes;
    });
    let what = format!("domain {domain}: {} with {} and {}", path.display(), count(files, "file"), bytes(size));
    if dry_run {
        return Ok(vec![format!("{what} would be removed: no process uses it")]);
    }
    if abandoned.remove().map_err(|source| Problem::Read { path, source })? {
        Ok(vec![format!("{what} removed: no process used it")])
    } else {
        Ok(vec![format!("domain {domain}: not removed: a process has just joined it, or the folder has journals")])
    }
}

fn reap(location: &DomainLocation, observer: &Observer, domain: &str, dry_run: bool) -> Result<Vec<String>, Problem> {
    let dead: Vec<ContextView> = dead(observer);
    if dead.is_empty() {
        return Ok(Vec::new());
    }
    if dry_run {
        return Ok(dead.iter().map(|c| format!("{} would be removed", context_label(domain, c))).collect());
    }
    let DomainLocation { root, access } = location.clone();
    let registry = Registry::join(&JoinOptions {
        root,
        access,
        domain: domain.to_owned(),
        enclave: "/".to_owned(),
        scope: Default::default(),
    })?;
    registry.sweep_now();
    let kept: Vec<u64> = self::dead(observer).iter().map(|c| c.id).collect();
    let outcome = |c: &ContextView| {
        if kept.contains(&c.id) { "kept: subscriptions still have to read what it published" } else { "removed" }
    };
    Ok(dead.iter().map(|c| format!("{} {}", context_label(domain, c), outcome(c))).collect())
}

fn dead(observer: &Observer) -> Vec<ContextView> {
    let mut views = observer.contexts();
    views.retain(|c| c.life == ContextLife::Dead);
    views
}

fn context_label(domain: &str, c: &ContextView) -> String {
    format!("domain {domain}: context {:016x} of killed process {}", c.id, c.pid)
}

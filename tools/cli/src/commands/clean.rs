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
use shoal_shm::segment::DomainDir;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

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
    for domain in domains {
        for line in clean_domain(&found, &domain, options.dry_run)? {
            for line in folded(&line, "", width()) {
                writeln!(out, "{line}")?;
            }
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

fn remove_abandoned(abandoned: AbandonedDomain, domain: &str, dry_run: bool) -> Result<Vec<String>, Problem> {
    let path = abandoned.path().to_owned();
    let (files, size) = count_and_size(&path);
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

fn count_and_size(dir: &Path) -> (usize, u64) {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.fold((0, 0), |(n, size), entry| (n + 1, size + entry.metadata().map_or(0, |m| m.blocks() * 512)))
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

//! The remote sites that are reachable, according to the tokens of their bridges.

use crate::format::frame::Site;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

/// When a bridge or its link goes down, the tokens of its nodes and endpoints may disappear up to this long before the
/// bridge's own token.
const WITHDRAWAL_SPREAD: Duration = Duration::from_secs(1);

struct Known {
    /// The name of each bridge, by its token.
    bridges: BTreeMap<String, String>,
    /// When a bridge of the site last appeared or disappeared.
    changed: Instant,
    /// When a token of the site last arrived.
    declared: Instant,
}

#[derive(Default)]
pub(crate) struct Sites(HashMap<Site, Known>);

impl Sites {
    /// Records that a bridge with this name has appeared, or with `None` that the bridge has disappeared.
    pub(crate) fn set_bridge(&mut self, site: Site, token: &str, name: Option<&str>) {
        let now = Instant::now();
        let known =
            self.0.entry(site).or_insert_with(|| Known { bridges: BTreeMap::new(), changed: now, declared: now });
        known.changed = now;
        known.declared = now;
        match name {
            Some(name) => known.bridges.insert(token.to_owned(), name.to_owned()),
            None => known.bridges.remove(token),
        };
    }

    /// Records that the token of a node or endpoint of the site has arrived.
    pub(crate) fn record_declaration(&mut self, site: Site, now: Instant) {
        self.0.entry(site).and_modify(|known| known.declared = now);
    }

    /// Whether a token that has been absent since `since` disappeared together with its bridge, and the site may still
    /// be declaring its tokens again. That ends when the site has declared nothing for `silence`, and at the latest
    /// after `patience`.
    pub(crate) fn may_return(
        &self,
        site: Site,
        since: Instant,
        now: Instant,
        silence: Duration,
        patience: Duration,
    ) -> bool {
        self.0.get(&site).is_some_and(|&Known { changed, declared, .. }| {
            since < changed + WITHDRAWAL_SPREAD && now - declared < silence && now - changed < patience
        })
    }

    /// Forgets the sites that have been gone for this long.
    pub(crate) fn forget(&mut self, after: Duration) {
        self.0.retain(|_, known| !known.bridges.is_empty() || known.changed.elapsed() < after);
    }

    /// The name of a site in the log and the status.
    pub(crate) fn describe(&self, site: Site) -> String {
        format!("{} ({site:x})", self.name(site).unwrap_or("?"))
    }

    /// The name of the site's bridge. `None`: the site is not reachable.
    pub(crate) fn name(&self, site: Site) -> Option<&str> {
        self.0.get(&site)?.bridges.values().next().map(String::as_str)
    }

    /// When a bridge of the site last appeared or disappeared.
    pub(crate) fn changed(&self, site: Site) -> Option<Instant> {
        self.0.get(&site).map(|known| known.changed)
    }

    /// The sites that are no longer reachable, and not yet forgotten.
    pub(crate) fn lost(&self) -> impl Iterator<Item = Site> + '_ {
        self.0.keys().copied().filter(|site| self.name(*site).is_none())
    }

    /// The names of the reachable sites, sorted.
    pub(crate) fn names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.0.keys().filter_map(|site| self.name(*site)).map(str::to_owned).collect();
        names.sort();
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_may_return_while_its_site_keeps_declaring_but_not_beyond_the_patience() {
        let (mut sites, lost) = (Sites::default(), Instant::now());
        sites.set_bridge(7, "token", Some("robot"));
        let back = sites.changed(7).expect("it is known");
        let at = |seconds| back + Duration::from_secs(seconds);
        let silence = Duration::from_secs(10);
        let patience = Duration::from_secs(30);
        let may_return = |sites: &Sites, seconds| sites.may_return(7, lost, at(seconds), silence, patience);
        assert_eq!([9, 10].map(|seconds| may_return(&sites, seconds)), [true, false]);
        sites.record_declaration(7, at(9));
        assert_eq!([18, 19].map(|seconds| may_return(&sites, seconds)), [true, false]);
        sites.record_declaration(7, at(25));
        assert_eq!([29, 30].map(|seconds| may_return(&sites, seconds)), [true, false]);
        assert!(!sites.may_return(7, at(26), at(27), silence, patience), "it was withdrawn on a working link");
    }
}

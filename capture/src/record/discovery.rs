//! Finding the topics that are to be recorded.

use super::selection::Selection;
use super::source::publishers;
use crate::topic::definition::Definitions;
use crate::topic::{profile, Topic};
use shoal_rmw::{graph, type_hash_text, Context, Qos, Result, TypeInfo};
use std::collections::HashSet;
use std::time::{Duration, Instant};

/// While a large system starts, the graph changes all the time. Looking at it takes at most one part in this many of
/// the recorder's time.
const SHARE: u32 = 10;

/// A topic that is new to the recorder.
pub(super) struct Found {
    pub(super) topic: Topic,
    pub(super) ty: TypeInfo,
}

/// What the recorder knows of the graph.
pub(super) struct Discovery {
    known: HashSet<(String, String, String)>,
    definitions: Definitions,
    /// The graph has changed since the last look.
    pub(super) is_due: bool,
    /// Not before this.
    next: Instant,
}

impl Discovery {
    pub(super) fn new() -> Discovery {
        let (known, definitions) = (HashSet::new(), Definitions::installed());
        Discovery { known, definitions, is_due: true, next: Instant::now() }
    }

    /// Makes the next look happen, however recent the last one is.
    pub(super) fn hurry(&mut self) {
        (self.is_due, self.next) = (true, Instant::now());
    }

    /// How long to wait before the next look; `None`: until the graph changes.
    pub(super) fn time_to_look(&self) -> Option<Duration> {
        self.is_due.then(|| self.next.saturating_duration_since(Instant::now()))
    }

    /// The topics with a publisher that were not found before. Publishers with different types, or with different
    /// definitions of one type, make several of one name.
    pub(super) fn look(&mut self, context: &Context, selection: &Selection) -> Result<Vec<Found>> {
        if self.time_to_look().is_none_or(|wait| !wait.is_zero()) {
            return Ok(Vec::new());
        }
        let begun = Instant::now();
        self.is_due = false;
        let mut found = Vec::new();
        for (name, _) in graph::topic_names_and_types(context)?.into_iter().filter(|(name, _)| selection.has(name)) {
            self.look_at(context, &name, &mut found)?;
        }
        self.next = Instant::now() + begun.elapsed() * SHARE;
        Ok(found)
    }

    fn look_at(&mut self, context: &Context, name: &str, found: &mut Vec<Found>) -> Result<()> {
        let publishers = publishers(context, name)?;
        for publisher in &publishers {
            let (type_name, hash) = (&publisher.type_name, publisher.type_hash);
            // Version 0 stands for no hash.
            let type_hash = if hash.0 == 0 { String::new() } else { type_hash_text(&hash) };
            if !self.known.insert((name.to_owned(), type_name.clone(), type_hash.clone())) {
                continue;
            }
            let alike = publishers.iter().filter(|other| other.type_name == *type_name && other.type_hash == hash);
            let profiles: Vec<Qos> = alike.map(|publisher| publisher.qos).collect();
            let topic = Topic {
                name: name.to_owned(),
                type_name: type_name.clone(),
                type_hash,
                profiles: profile::list(&profiles),
                definition: self.definitions.of(type_name),
            };
            let ty = TypeInfo { name: type_name.clone(), hash, fixed_size: None, loanable_size: None };
            found.push(Found { topic, ty });
        }
        Ok(())
    }
}

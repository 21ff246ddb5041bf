//! Finds the nodes whose processes have ended without a shutdown.

use std::collections::BTreeMap;

use shoal_registry::{Fate, Kind, SlotId};

use crate::domain::context::Context;
use crate::domain::graph;
use crate::domain::matching::remote_identity;
use crate::values::error::Result;

/// Remembers the contexts of the graph, to find out later how they have left it.
#[derive(Default)]
pub struct Deaths {
    /// By the IDs of the contexts.
    known: BTreeMap<u64, Member>,
}

#[derive(Default)]
struct Member {
    /// The full names of the context's nodes, without those that stand for nodes of other computers.
    nodes: Vec<String>,
    /// The slots of all its entities. Each shows the death until another entity reuses the slot.
    slots: Vec<SlotId>,
}

impl Deaths {
    /// The full names of the nodes that have died since the last call. Call this after each change of the graph.
    ///
    /// # Errors
    /// The context was shut down or belongs to a parent process.
    pub fn find(&mut self, context: &Context) -> Result<Vec<String>> {
        let mut living = BTreeMap::<u64, Member>::new();
        for entry in graph::entries(context)? {
            let member = living.entry(entry.ctx_id).or_default();
            member.slots.push(entry.slot);
            if entry.kind == Kind::Node && remote_identity(&entry).is_none() {
                member.nodes.push(format!("{}/{}", entry.type_name.trim_end_matches('/'), entry.name));
            }
        }
        let mut dead = Vec::new();
        for (id, member) in std::mem::replace(&mut self.known, living) {
            if self.known.contains_key(&id) {
                continue;
            }
            let fates: Vec<Fate> = member.slots.iter().map(|slot| context.registry().fate(*slot)).collect();
            if fates.contains(&Fate::Died) {
                dead.extend(member.nodes);
            } else if fates.contains(&Fate::Present) {
                // Another process may be about to record the death, and then changes the graph again.
                self.known.insert(id, member);
            }
        }
        Ok(dead)
    }
}

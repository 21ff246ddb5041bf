//! What a publisher logs when it gives up messages for lack of shared memory.

use shoal_registry::SlotId;

use crate::domain::context::Context;
use crate::domain::losses::make_larger;

/// The warnings that a publisher has logged. It logs each of them once.
#[derive(Default)]
pub(super) struct Warnings {
    pub(super) of_history: bool,
    of_backlog: bool,
}

impl Warnings {
    #[cold]
    pub(super) fn drops_history(&mut self, context: &Context, publisher: SlotId, depth: u32) {
        if !self.of_history {
            self.of_history = true;
            let what = format!(
                "drops the oldest of its {depth} latched messages, because shared memory is short. Subscriptions that \
                 join later count them as lost. Use a smaller depth"
            );
            warn(context, publisher, &what);
        }
    }

    #[cold]
    pub(super) fn drops_backlog(&mut self, context: &Context, publisher: SlotId, count: usize, bytes: u64) {
        if !self.of_backlog {
            self.of_backlog = true;
            let what = format!(
                "keeps {count} messages ({} MiB) for a subscription that has asked for all of them and is behind. It \
                 now drops the oldest. Find that subscription with `shoal why`",
                bytes.div_ceil(1 << 20)
            );
            warn(context, publisher, &what);
        }
    }
}

fn warn(context: &Context, publisher: SlotId, what: &str) {
    let registry = context.registry();
    if let Some(own) = registry.graph().detail(publisher) {
        let line = format!("a publisher of {} {what}, or {}", own.name, make_larger(registry.dir()));
        context.loss_log().warn_later(line);
    }
}

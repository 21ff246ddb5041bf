//! How the process of a context has ended: what the process reports when it exits, and what the kernel knows.

use crate::graph::entity::{Kind, Registration};
use crate::graph::snapshot::Detail;
use crate::layout::{exit_status, open_process, SlotState};
use crate::matching::hot_qos::FLAG_REMOTE;
use crate::registry::Registry;
use shoal_shm::futex::Deadline;
use shoal_shm::sync::Ordering;
use std::io;
use std::os::fd::OwnedFd;
use std::process::{Command, ExitStatus};

/// The process of another context. The handle stays valid after the process has ended.
pub struct Process(OwnedFd);

impl Process {
    /// Whether this kernel reports how a process has ended, as Linux does from 6.15 on. This tries it with a child
    /// process, because Linux 6.13 and 6.14 answer for a live process only. `None`: no child can be started or awaited.
    pub fn kernel_reports_status() -> Option<bool> {
        let mut child = Command::new("/bin/sh").args(["-c", "exit"]).env_clear().spawn().ok()?;
        let process = open_process(child.id()).map(Process);
        child.wait().ok()?;
        Some(matches!(process.and_then(|process| process.status()), Ok(Some(_))))
    }

    /// How the process has ended. `None` until its parent has waited for it.
    ///
    /// # Errors
    /// The process has ended, and the kernel is older than Linux 6.15.
    pub fn status(&self) -> io::Result<Option<ExitStatus>> {
        exit_status(&self.0)
    }
}

impl Detail {
    /// Whether this is a node whose death matters: it is not hidden, and does not stand for a node of another computer.
    pub fn is_local_visible_node(&self) -> bool {
        let is_hidden = self.name.starts_with('_') || self.namespace().contains("/_");
        self.kind == Kind::Node && !is_hidden && self.flags & FLAG_REMOTE == 0
    }
}

impl Registry {
    /// The process of a live context. `None` if the process is in another PID namespace or runs on an older release, or
    /// if the kernel cannot report on it.
    pub fn process_of(&self, ctx: u16, ctx_id: u64) -> Option<Process> {
        let entry = self.map.context(usize::from(ctx))?;
        if entry.pid_namespace(ctx_id)? != self.entry()?.pid_namespace(self.id)? {
            return None;
        }
        let process = Process(open_process(entry.process().0).ok()?);
        // Check this last. If the context is still alive, no other process had its PID.
        (process.status().is_ok() && self.context_alive(ctx, ctx_id)).then_some(process)
    }

    /// Leaves the same trace as a process that is killed with a node of this name: the node counts among the
    /// [`deaths`](crate::Graph::deaths), and a free slot has its name. The graph never shows the node. If this process
    /// is killed on the way, its reaper does the same.
    pub fn report_failed_node(&self, name: &str, namespace: &str) {
        // The slots that this process has just given up tell `shoal why` which node had which endpoint. So keep them.
        let free = (0..self.map.slots() as u32)
            .filter(|&index| self.graph().word(index).is_some_and(|word| word.state() == Some(SlotState::Free)));
        // Within one millisecond, the nodes that this process has already reported matter more.
        let gone = |index| self.map.record(index).and_then(|record| record.gone());
        let left_at = |&index: &u32| gone(index).map(|gone| (gone.at_ms, gone.died));
        if let Some(index) = free.rev().min_by_key(left_at) {
            self.hint.store(index as usize, Ordering::Relaxed);
        }
        let Ok(slot) = self.slots().claim(&Registration::of_node(name, namespace)) else { return };
        self.count_death(slot.index);
        if let Some(record) = self.map.record(slot.index) {
            record.died(Deadline::now().nanos(), false);
        }
        self.slots().withdraw(slot);
    }

    /// Counts the dead node in this slot, unless it is hidden or stands for a node of another computer.
    pub(crate) fn count_death(&self, index: u32) {
        if self.map.detail_of(index).is_some_and(|node| node.is_local_visible_node()) {
            self.map.header().deaths().fetch_add(1, Ordering::Relaxed);
        }
    }
}

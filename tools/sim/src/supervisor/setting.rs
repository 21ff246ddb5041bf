//! What a supervisor is given, and the files that it opens for that.

use super::journal::Journal;
use super::stacks::Stacks;
use super::timeline::Timeline;
use crate::error::{Context, Error};
use crate::folders::{Folders, Sheet, ACTIONS_FILE, EVENTS_FILE, OUTPUT_FILE, STACKS_FILE, TRACE_FILE};
use crate::network::Network;
use crate::options::{Host, Options};
use crate::plan::{Plan, Purpose};
use std::fs::File;

#[derive(Clone, Copy)]
pub struct Setting<'a> {
    pub options: &'a Options,
    pub host: &'a Host,
    pub plan: &'a Plan,
    pub folders: &'a Folders,
    pub network: &'a Network,
}

impl Setting<'_> {
    /// The file for the command's output, if the run has one.
    pub(super) fn log(&self) -> Result<Option<File>, Error> {
        if self.plan.purpose == Purpose::Single {
            return Ok(None);
        }
        let path = self.folders.disk.join(OUTPUT_FILE);
        File::options().create(true).append(true).open(&path).map(Some).to(format_args!("create {}", path.display()))
    }

    pub(super) fn stacks(&self) -> Result<Option<Stacks>, Error> {
        if self.plan.purpose != Purpose::Explain {
            return Ok(None);
        }
        Ok(Some(Stacks::new(Sheet::create(&self.folders.disk.join(STACKS_FILE))?)))
    }

    pub(super) fn journal(&self) -> Result<Journal, Error> {
        let own = |name| Sheet::create(&self.folders.disk.join(name)).map(Some);
        let mut journal = Journal::default();
        match self.plan.purpose {
            Purpose::Single => {
                journal.trace = self.options.trace.as_deref().map(Sheet::create).transpose()?;
                journal.timeline = self.options.timeline.as_deref().map(Sheet::create).transpose()?.map(Timeline::new);
            }
            // The log is compared, so it gets only the command's output.
            Purpose::Check { .. } => journal.trace = own(TRACE_FILE)?,
            Purpose::Search | Purpose::Alone => journal.log = self.log()?,
            Purpose::Shrink | Purpose::Explain => {
                journal.log = self.log()?;
                journal.events = own(EVENTS_FILE)?;
                journal.actions = own(ACTIONS_FILE)?;
            }
        }
        Ok(journal)
    }
}

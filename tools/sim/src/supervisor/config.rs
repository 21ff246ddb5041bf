//! The configuration of one run, and which output files a run creates for its purpose.

use super::run_log::RunLog;
use super::stacks::Stacks;
use super::timeline::Timeline;
use crate::error::{Context, Error};
use crate::folders::{EVENTS_FILE, Folders, LogFile, OPERATIONS_FILE, OUTPUT_FILE, STACKS_FILE, TRACE_FILE};
use crate::network::Network;
use crate::options::{Host, Options};
use crate::plan::{Plan, Purpose};
use std::fs::File;

#[derive(Clone, Copy)]
pub struct RunConfig<'a> {
    pub options: &'a Options,
    pub host: &'a Host,
    pub plan: &'a Plan,
    pub folders: &'a Folders,
    pub network: &'a Network,
}

impl RunConfig<'_> {
    /// The file for the command's output, if the run has one.
    pub(super) fn log(&self) -> Result<Option<File>, Error> {
        if self.plan.purpose == Purpose::Single {
            return Ok(None);
        }
        let path = self.folders.disk.join(OUTPUT_FILE);
        let file = File::options().create(true).append(true).open(&path);
        file.map(Some).context(format_args!("create {}", path.display()))
    }

    pub(super) fn stacks(&self) -> Result<Option<Stacks>, Error> {
        if self.plan.purpose != Purpose::Explain {
            return Ok(None);
        }
        Ok(Some(Stacks::new(LogFile::create(&self.folders.disk.join(STACKS_FILE))?)))
    }

    pub(super) fn run_log(&self) -> Result<RunLog, Error> {
        let own = |name| LogFile::create(&self.folders.disk.join(name)).map(Some);
        let mut run_log = RunLog::default();
        match self.plan.purpose {
            Purpose::Single => {
                run_log.trace = self.options.trace.as_deref().map(LogFile::create).transpose()?;
                run_log.timeline =
                    self.options.timeline.as_deref().map(LogFile::create).transpose()?.map(Timeline::new);
            }
            // The outputs of the two runs are compared, so the supervisor's messages stay out of the log.
            Purpose::Check { .. } => run_log.trace = own(TRACE_FILE)?,
            Purpose::Search | Purpose::Alone => run_log.log = self.log()?,
            Purpose::Shrink | Purpose::Explain => {
                run_log.log = self.log()?;
                run_log.events = own(EVENTS_FILE)?;
                run_log.operations = own(OPERATIONS_FILE)?;
            }
        }
        Ok(run_log)
    }
}

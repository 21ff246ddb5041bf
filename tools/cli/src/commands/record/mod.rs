//! `shoal record`: records topics to a bag.
//!
//! - `size`, `black_box`, `choice`, `storage`, `options`: the command line
//! - `line`: the output during a recording
//! - `commands`, `signals`: how other processes make the recorder flush, stop, pause and so on
//! - `systemd`: the readiness of a black box

mod black_box;
mod choice;
mod commands;
mod line;
mod options;
mod signals;
mod size;
mod storage;
mod systemd;

pub use options::Options;

use crate::format::plain_json;
use crate::problem::Problem;
use crate::{parent, place, ros2_bag};
use commands::{Commands, Pending};
use line::Reporter;
use shoal_bags::{End, Error, Recorder};
use std::io::{stderr, stdout, Write};
use std::sync::Arc;

pub fn run(place: &place::Options, options: &Options, matches: &clap::ArgMatches) -> Result<(), Problem> {
    // A program gets each printed line as a warning, so it gets no advice.
    let is_for_a_program = options.frames.is_some() || options.say_closed;
    if is_for_a_program {
        parent::drop_inherited_state()?;
    } else {
        ros2_bag::explain_dash_d(Some(place.domain()));
    }
    let wanted = options.resolve(place.joinable()?, matches)?;
    let has_snapshots = wanted.has_snapshots();
    let writes_only_snapshots = wanted.snapshots.is_some();
    let is_black_box = wanted.black_box.is_some();
    let recorder = Recorder::new(wanted).map_err(|error| match error {
        Error::DiskFull { path, free } => Problem::DiskFull { folder: path, free },
        error => error.into(),
    })?;
    signals::forward_signals(recorder.control())?;
    if is_black_box {
        // If a service manager waits for this in vain, it reports its time-out.
        let _ = systemd::report_ready();
    }
    let pending = Arc::new(Pending::default());
    if options.commands {
        Commands { control: recorder.control(), has_snapshots, in_frames: options.frames.is_some() }
            .spawn(Arc::clone(&pending))?;
    }
    let mut reporter = Reporter::new(options.is_quiet());
    let report = recorder.run(&mut |event| reporter.on_event(&event));
    if !is_for_a_program {
        reporter.advise(&report, place.domain(), writes_only_snapshots);
    }
    reporter.close(&report);
    pending.wait();
    if options.json {
        writeln!(stdout(), "{}", plain_json(&line::as_json(&report)))?;
    }
    match report.end {
        End::Stopped if options.say_closed => Ok(writeln!(stderr(), "closed")?),
        End::Stopped => Ok(()),
        End::DiskFull(free) => Err(Problem::DiskFull { folder: report.folder, free }),
        End::Failed(error) => Err(error.into()),
    }
}

//! `cargo xtask demo`: runs tests/ros/demo.py on the plugin.

use crate::capi::Domain;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::prefix::{self, Distro, Prefix};
use crate::run::{self, Failure};
use crate::{cases, paths, plugin};
use std::path::Path;
use std::time::Duration;

/// Sets up, builds and runs the demo. Fails if the demo does not show what it should.
pub fn run(distro: Option<Distro>) -> Result<(), Failure> {
    let prefix = prefix::find_or_make(distro)?;
    let lib = plugin::build(&prefix)?;
    run::run_as_is(&mut cases::python(&prefix, Some(&lib), "demo.py"))
}

/// The demo as one test.
pub fn job(prefix: &Prefix, lib: &Path) -> Job<'static> {
    let mut command = cases::python(prefix, Some(lib), "demo.py");
    Job::new("demo", move || {
        let domain = Domain::new();
        command.env("SHOAL_DIR", domain.path());
        run_one("demo", command, Duration::from_secs(120), &paths::target().join("demo.log"))
    })
}

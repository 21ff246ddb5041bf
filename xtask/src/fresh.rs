//! The stage `fresh`: runs the README's commands as an ordinary user of a new Debian 13.

use crate::built::Built;
use crate::jobs::Job;
use crate::logged::run_one;
use crate::paths;
use crate::run::Failure;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(3600);

/// One job, which builds everything itself.
pub fn jobs(_: &Built) -> Result<Vec<Job<'_>>, Failure> {
    let folder = paths::target().join("fresh");
    let mut script = Command::new(paths::workspace().join("tests/packages/fresh_debian.sh"));
    script.env_remove("LD_PRELOAD").args(["trixie", "user"]).arg(&folder);
    Ok(vec![Job::new("fresh", move || run_one("fresh", script, LIMIT, &folder.with_extension("log"))).alone()])
}

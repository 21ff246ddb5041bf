//! What the tests of this crate share.

pub(crate) mod memory;

use crate::segment::{Access, DomainDir};
use shoal_test_support::{TempDir, parameter};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

/// The domain of a test below its temporary folder.
pub(crate) fn domain(root: &Path) -> Arc<DomainDir> {
    Arc::new(DomainDir::open_or_create(root, Access::Owner, "7").expect("a domain"))
}

/// The environment variable that passes the test's directory to a child process.
const ROOT: &str = "SHOAL_TEST_ROOT";

/// A command that runs the role `name` (a test's main function for a child) in a child process, with `root` as its
/// directory.
pub(crate) fn role(name: &str, root: &TempDir) -> Command {
    let mut command = shoal_test_support::role(name);
    command.env(ROOT, root.path());
    command
}

/// The test's directory, as passed to this child process.
pub(crate) fn role_root() -> PathBuf {
    parameter(ROOT)
}

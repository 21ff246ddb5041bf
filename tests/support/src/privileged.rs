//! Tests that mount file systems or make namespaces. An ordinary user gets the right to that in a user namespace.

use std::process::Command;

use crate::folder::own_mounts;
use crate::process::through;
use crate::role::isolated_with;

/// Keeps the user's number, and passes the capabilities on to child processes.
const USER_NAMESPACE: [&str; 3] = ["unshare", "--map-current-user", "--keep-caps"];

/// Like [`isolated`](crate::isolated). The body has [its own mounts](own_mounts), and may make other namespaces. If the
/// system refuses that, the test is skipped.
#[track_caller]
pub fn privileged(body: impl FnOnce()) {
    isolated_with(with_capabilities, || match own_mounts() {
        Ok(()) => body(),
        Err(_) => println!("skipped: this system refuses namespaces to this user, as Docker and Ubuntu's AppArmor do"),
    });
}

fn with_capabilities(command: Command) -> Command {
    let works = |trial: &mut Command| trial.output().is_ok_and(|output| output.status.success());
    let mut trial = Command::new("unshare");
    trial.args(["--mount", "true"]);
    if !works(&mut trial) && works(&mut through(&USER_NAMESPACE, &trial)) {
        return through(&USER_NAMESPACE, &command);
    }
    command
}

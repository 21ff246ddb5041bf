//! `shoal sim`: runs a command on a virtual clock. The crate `shoal-sim` does the work.

use crate::diagnosis::observe::{Snapshot, domain_names, full_name};
use crate::place;
use crate::problem::Problem;
use shoal_registry::Observer;
use shoal_rmw::tools::DomainLocation;
use shoal_sim::{Host, Options};
use std::path::Path;
use std::process::ExitCode;

/// Returns the exit status of the command.
pub fn run(place: &place::Options, options: &Options) -> Result<ExitCode, Problem> {
    // Pass `--domain` on to the command, but leave an unset variable unset for the default domain.
    if place.id()? != 0 || std::env::var_os("ROS_DOMAIN_ID").is_some() {
        // SAFETY: no other thread runs yet.
        #[expect(unsafe_code)]
        unsafe {
            std::env::set_var("ROS_DOMAIN_ID", place.id()?.to_string())
        };
    }
    Ok(shoal_sim::run(options, &Host { domains: place.location()?.root, find_nodes }))
}

/// The running nodes of all domains in a directory, each with its PID.
fn find_nodes(root: &Path) -> Vec<(String, u32)> {
    let Ok(DomainLocation { access, .. }) = DomainLocation::from_environment() else { return Vec::new() };
    let mut nodes = Vec::new();
    for domain in domain_names(&DomainLocation { root: root.into(), access }, access).unwrap_or_default() {
        let Ok(observer) = Observer::open(root, access, &domain) else { continue };
        let snapshot = Snapshot::take(&observer, &domain);
        nodes.extend(snapshot.nodes().filter_map(|node| {
            let context = snapshot.contexts.iter().find(|context| context.view.id == node.ctx_id)?;
            Some((full_name(node), context.view.pid))
        }));
    }
    nodes
}

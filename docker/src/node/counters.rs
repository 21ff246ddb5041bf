//! Services and clients have no lost event. This reads their counters from the registry, as `shoal why` does.

use shoal_registry::{Kind, Observer};
use shoal_rmw::tools::DomainLocation;

/// How many requests the services of the process `life` have lost, and how many responses its clients have lost.
pub fn lost_requests_and_responses(domain: usize, life: u64) -> Option<(u64, u64)> {
    let DomainLocation { root, access } = DomainLocation::from_environment().ok()?;
    let observer = Observer::open(&root, access, &domain.to_string()).ok()?;
    let slots = observer.slots();
    let suffix = format!("{life:016x}");
    let node = slots.iter().find(|slot| slot.kind == Kind::Node && slot.name.ends_with(&suffix))?;
    let lost = |kind| {
        let own = slots.iter().filter(|slot| slot.kind == kind && slot.ctx_id == node.ctx_id);
        own.map(|slot| Some(observer.stats(slot)?.lost)).sum::<Option<u64>>()
    };
    lost(Kind::Service).zip(lost(Kind::Client))
}

//! Domains whose files are removed or unfinished.

use crate::common::*;
use shoal_registry::Registry;
use shoal_shm::lock::LockFile;
use shoal_shm::segment::{Access, DomainDir};
use std::fs::File;
use std::os::unix::fs::FileExt;

#[test]
fn a_visitor_joins_only_a_finished_domain_with_members() {
    let root = Root::new();
    let visit = || Registry::try_join(&options(root.path()));
    assert!(visit().is_none());
    assert_eq!(std::fs::read_dir(root.path()).expect("the root").count(), 0);

    let dir = DomainDir::open_or_create(root.path(), Access::Owner, DOMAIN).expect("a directory");
    let creator = LockFile::open(&dir, "lock").expect("a lock file");
    assert!(creator.try_exclusive(0).expect("a lock"));
    assert!(visit().is_none());
    drop(creator);

    let member = root.join();
    assert!(visit().is_some_and(|visitor| member.context_alive(visitor.context_index(), visitor.context_id())));
    member.dir().unlink("lock").expect("it is there");
    assert!(visit().is_none());
    assert_eq!(files(&member), ["registry"]);
}

#[test]
fn newcomers_do_not_repeat_the_alert_for_a_removed_registry() {
    let root = Root::new();
    let member = root.join();
    let registry = File::open(member.dir().path_of("registry")).expect("the registry");
    let alert = || {
        let mut word = [0; 8];
        registry.read_exact_at(&mut word, 5 * 8).expect("the alert word");
        u64::from_le_bytes(word)
    };
    member.dir().unlink("registry").expect("it is there");
    member.sweep_now();
    assert_eq!(alert(), 1);
    let newcomer = root.join();
    assert!(member.context_alive(newcomer.context_index(), newcomer.context_id()));
    assert_eq!(alert(), 1);
}

//! Contexts whose discovery is off have a domain of their own.

use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::sync::Arc;

use crate::common::*;
use shoal_rmw::{Context, ContextOptions, Reach, Scope, graph};

fn off(domain: usize) -> Arc<Context> {
    let options = ContextOptions { scope: Scope::Node(Reach::Off), ..ContextOptions::new(domain) };
    Context::new(options).expect("a domain of its own")
}

/// The folders that such contexts of `domain` have in shared memory.
fn private(domain: usize) -> Vec<PathBuf> {
    let root = PathBuf::from(std::env::var_os("SHOAL_DIR").expect("set with the first context"));
    let users = std::fs::read_dir(root).into_iter().flatten().flatten();
    let domains = users.flat_map(|user| std::fs::read_dir(user.path()).into_iter().flatten().flatten());
    let prefix = format!("{domain}.off-");
    domains
        .map(|entry| entry.path())
        .filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(&prefix)))
        .collect()
}

/// A process that has such a context and kills itself.
#[test]
#[ignore = "role"]
fn child() {
    let context = off(parent_domain());
    let publisher = publisher(&node(&context, "p"), "/t", latched(1));
    send(&publisher, vec![1; 1 << 20]);
    // SAFETY: sends a signal to this process.
    unsafe { libc::raise(libc::SIGKILL) };
}

#[test]
fn contexts_without_discovery_meet_nobody_and_leave_nothing_although_they_are_killed() {
    let domain = domain();
    let (one, two, open) = (off(domain), off(domain), context(domain));
    let publishers = [&one, &two, &open].map(|context| publisher(&node(context, "p"), "/t", latched(1)));
    for publisher in &publishers {
        send(publisher, [1]);
    }
    for context in [&one, &two, &open] {
        assert_eq!(graph::node_names(context).expect("the graph").len(), 1);
        let own = subscription(&node(context, "r"), "/t", latched(10));
        assert_eq!(take_all(&own).len(), 1, "its own sample only");
    }
    assert_eq!(private(domain).len(), 2);
    for _ in 0..3 {
        assert_eq!(start_child("no_discovery::child", domain).wait().signal(), Some(libc::SIGKILL));
    }
    let next = off(domain);
    assert_eq!(private(domain).len(), 3, "what the killed ones left is gone; what lives stays");
    assert_eq!(graph::node_names(&one).expect("the graph").len(), 1);
    drop(publishers);
    drop((one, two, next));
    assert_eq!(private(domain), Vec::<PathBuf>::new());
}

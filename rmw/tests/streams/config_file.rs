//! The file that `SHOAL_CONFIG` names. All contexts of a process read this variable, so this test has a process of its
//! own.

use crate::common::*;
use shoal_rmw::{Context, ContextOptions, Discovery, Outcome};
use shoal_test_support::{isolated, TempDir};

fn options(domain_id: usize) -> ContextOptions {
    let discovery = Discovery::SystemDefault;
    ContextOptions { domain_id, enclave: "/".into(), discovery, security_enforced: false }
}

#[test]
fn subscriptions_get_the_bounds_of_the_file_and_contexts_refuse_a_faulty_one() {
    isolated(|| {
        let domain = domain();
        let folder = TempDir::on_disk();
        let path = folder.join("shoal.toml");
        std::fs::write(&path, "[topics.\"/t\"]\nmessages = 5\nwhen-behind = \"shed\"\n")
            .expect("a file can be written");
        std::env::set_var("SHOAL_CONFIG", &path);
        let (a, b) = (node(&context(domain), "p"), node(&context(domain), "s"));
        let [bounded, other] = ["/t", "/u"].map(|topic| {
            let (publisher, subscription) = (publisher(&a, topic, depth(1)), subscription(&b, topic, depth(10)));
            for number in 1..=5 {
                assert!(send(&publisher, [number]) > 0);
            }
            assert_eq!(take_all(&subscription).len(), 5);
            for number in 1..=6 {
                assert!(send(&publisher, [number]) > 0);
            }
            subscription
        });
        assert_eq!(take_all(&other).len(), 6);
        assert_eq!(take_all(&bounded), Vec::<Vec<u8>>::new());
        let event = bounded.streams().take_event().expect("the context lives").expect("it was shed");
        assert_eq!((event.outcome, event.last_sequence), (Outcome::Shed, 5));

        std::fs::write(&path, "[topics.\"/t\"]\nmessages = -5\n").expect("a file can be written");
        let error = Context::new(options(domain)).err().expect("it is refused").to_string();
        let name = path.display().to_string();
        assert!(error.contains(&name) && error.contains("line 2") && error.contains("-5"), "{error}");
    });
}

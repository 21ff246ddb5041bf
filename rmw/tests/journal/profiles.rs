//! Filters, callbacks, profiles and misuse.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use shoal_rmw::{Incoming, JournalOptions, Reliability, Subscription, SubscriptionOptions, filter::SampleFilter};

use crate::common::*;
use crate::disk::{everything, folder, member, new_domain, numbered, plain, reader, send_numbers, with_journal};

/// Accepts numbers that end with 7.
#[derive(Debug)]
struct Seven;

impl SampleFilter for Seven {
    fn accepts(&self, sample: Incoming) -> bool {
        bytes(sample).ends_with(b"7")
    }
}

#[test]
fn a_filter_looks_through_the_journal_and_goes_on_with_live_messages() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    send_numbers(&publisher, 1..=40);
    let options = SubscriptionOptions { filter: Some(Arc::new(Seven)), ..SubscriptionOptions::default() };
    let late = Subscription::new(&node, "/t", bytes_type(), everything(), options).expect("a subscription");
    send_numbers(&publisher, 41..=50);
    assert!(late.has_data());
    assert_eq!(numbered(&late), plain([7, 17, 27, 37, 47]));
}

#[test]
fn a_callback_is_told_of_history_and_of_live_messages() {
    let (_context, node) = member(new_domain());
    let publisher = with_journal(&node, "/t", latched(1));
    send_numbers(&publisher, 1..=30);
    let late = reader(&node, "/t", everything());
    let count = Arc::new(AtomicUsize::new(0));
    let counted = count.clone();
    late.on_new_message(Some(Arc::new(move |new| {
        counted.fetch_add(new, Relaxed);
    })))
    .expect("it is set");
    assert_eq!(count.load(Relaxed), 30);
    send(&publisher, "31");
    // The callback thread, which has just started, may report the message in place of the sender.
    shoal_test_support::until("the callback", || count.load(Relaxed) > 30);
    assert_eq!((count.load(Relaxed), numbered(&late)), (31, plain(1..=31)));
}

#[test]
fn a_journal_is_for_those_whose_profile_and_type_fit() {
    let domain = new_domain();
    {
        let (_context, node) = member(domain);
        let unreliable =
            publisher(&node, "/kept", shoal_rmw::Qos { reliability: Reliability::BestEffort, ..latched(1) });
        send(&unreliable, "1");
    }
    let (_context, node) = member(domain);
    assert_eq!(numbered(&reader(&node, "/kept", latched(5))), [], "it wants a reliable publisher");
    let takes_any = shoal_rmw::Qos { reliability: Reliability::BestEffort, ..latched(5) };
    assert_eq!(numbered(&reader(&node, "/kept", takes_any)), plain([1]));
    let other = shoal_rmw::TypeInfo { name: "test/msg/Other".into(), ..bytes_type() };
    let other = Subscription::new(&node, "/kept", other, takes_any, SubscriptionOptions::default());
    assert_eq!(numbered(&other.expect("a subscription")), [], "messages of another type");
}

#[test]
fn domains_share_no_journal() {
    let domains = [new_domain(), new_domain()];
    for domain in domains {
        let (_context, node) = member(domain);
        assert_eq!(send(&publisher(&node, "/kept", depth(1)), domain.to_string()), 1);
    }
    for domain in domains {
        let (_context, node) = member(domain);
        assert_eq!(numbered(&reader(&node, "/kept", everything())), [(1, domain.to_string())]);
    }
}

#[test]
fn what_cannot_have_a_journal_is_refused_with_the_reason() {
    let (_context, node) = member(new_domain());
    let options = JournalOptions { folder: folder().join("own"), ..JournalOptions::default() };
    let refused = |publisher: &shoal_rmw::Publisher, options: &JournalOptions| {
        publisher.stream().make_journal(options).expect_err("it is refused").to_string()
    };
    let volatile = publisher(&node, "/a", depth(1));
    assert!(refused(&volatile, &options).contains("VOLATILE"));
    let busy = publisher(&node, "/b", latched(1));
    send(&busy, "1");
    assert!(refused(&busy, &options).contains("has sent 1 samples"));
    let twice = with_journal(&node, "/c", latched(1));
    assert!(refused(&twice, &options).contains("has a journal already"));
    let fresh = publisher(&node, "/d", latched(1));
    assert!(refused(&fresh, &JournalOptions::default()).contains("empty name"));
    assert!(refused(&fresh, &JournalOptions { bytes: Some(0), ..options.clone() }).contains("0 bytes"));
    assert!(refused(&fresh, &JournalOptions { folder: "/proc/none".into(), ..options }).contains("/proc/none"));
    assert_eq!(send(&fresh, "1"), 1, "it goes on without one");
}

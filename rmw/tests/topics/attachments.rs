//! Only a take that asks for attachments sees them.

use crate::common::*;
use shoal_rmw::{Attachment, EventKind, Status, Subscription};

fn message(reader: &Subscription) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    reader.take_serialized(&mut out).expect("a take").map(|_| out)
}

/// The next attachment, and how many samples have followed it.
fn attachment(reader: &Subscription) -> Option<(Vec<u8>, u64)> {
    let mut found = None;
    let mut sink = |attachment: Attachment<'_>| {
        found = Some((attachment.bytes, (attachment.newer)()));
        Ok(true)
    };
    reader.take_attached(&mut sink, None, &mut |_, _| Ok(())).expect("a take");
    found
}

#[test]
fn other_readers_get_exactly_the_message_or_count_a_loss() {
    let context = context(domain());
    let node = node(&context, "n");
    let publisher = publisher(&node, "/t", depth(10));
    let [asking, other] = [(); 2].map(|()| subscription(&node, "/t", depth(10)));
    let generation = publisher.audience().expect("an audience").generation;
    publisher.publish_attached(&Bytes(vec![1]), b"alone", Some(generation)).expect("sent");
    publisher.publish_attached(&Bytes(vec![2]), b"after", None).expect("sent");
    assert_eq!(attachment(&asking), Some((b"alone".to_vec(), 1)));
    assert_eq!(attachment(&asking), Some((b"after".to_vec(), 0)));
    assert_eq!(message(&other), Some(vec![0, 1, 0, 0, 2]));
    assert!(matches!(other.event(EventKind::MessageLost).take(), Ok(Status::Counted(lost)) if lost.total == 1));
}

#[test]
fn the_message_is_not_left_out_after_a_reader_has_joined() {
    let context = context(domain());
    let node = node(&context, "n");
    let publisher = publisher(&node, "/t", depth(10));
    let generation = publisher.audience().expect("an audience").generation;
    let reader = subscription(&node, "/t", depth(10));
    assert_eq!(publisher.publish_attached(&Bytes(vec![1]), b"alone", Some(generation)).expect("no error"), None);
    assert!(!reader.has_data());
}

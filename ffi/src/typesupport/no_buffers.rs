//! Replaces `buffers.rs` in the distributions before Lyrical, whose messages have no `rosidl::Buffer` fields (byte
//! arrays that may be in the memory of a device).

use shoal_message::cdr::{ContainerLayout, SequenceAccess};

use super::introspection::Member;

pub(super) fn in_c(_: &Member) -> Option<SequenceAccess> {
    None
}

pub(super) fn in_cpp(_: &Member) -> Option<SequenceAccess> {
    None
}

pub(super) fn layout_in_c(_: &Member) -> ContainerLayout {
    ContainerLayout::CSequence
}

pub(super) fn layout_in_cpp(_: &Member) -> ContainerLayout {
    ContainerLayout::StdVector
}

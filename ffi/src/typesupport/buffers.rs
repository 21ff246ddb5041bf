//! Fields of type `uint8[]` from ROS 2 Lyrical on. In C++ they are a `rosidl::Buffer`, and in C a sequence that may
//! contain one. A buffer may keep its bytes in the memory of a device, such as a graphics card.
//!
//! The plugin does not use the introspection functions for these fields: they throw exceptions, and the C versions also
//! mistake a buffer object for its bytes.

use shoal_message::cdr::{BufferFunctions, ContainerLayout, MAX_REASON_BYTES, SequenceAccess};

use super::introspection::Member;
use crate::sys::{
    SHOAL_REASON, shoal_buffer_fetch, shoal_buffer_resize, shoal_buffer_view, shoal_buffer_words, shoal_bytes_fetch,
    shoal_bytes_resize, shoal_bytes_view, shoal_bytes_words,
};

const _: () = assert!(MAX_REASON_BYTES == SHOAL_REASON as usize, "bridge.h has another length for reasons");

static IN_C: BufferFunctions =
    BufferFunctions { view: shoal_bytes_view, fetch: shoal_bytes_fetch, resize: shoal_bytes_resize };
static IN_CPP: BufferFunctions =
    BufferFunctions { view: shoal_buffer_view, fetch: shoal_buffer_fetch, resize: shoal_buffer_resize };

/// Access to the field of a C message, if it may contain a buffer.
pub(super) fn in_c(member: &Member) -> Option<SequenceAccess> {
    member.is_rosidl_buffer_.then_some(SequenceAccess::Buffer(&IN_C))
}

/// Access to the field of a C++ message, if it is a buffer.
pub(super) fn in_cpp(member: &Member) -> Option<SequenceAccess> {
    member.is_rosidl_buffer_.then_some(SequenceAccess::Buffer(&IN_CPP))
}

/// The memory layout of a sequence in a C message.
pub(super) fn layout_in_c(member: &Member) -> ContainerLayout {
    const PLAIN: ContainerLayout = ContainerLayout::CSequence;
    if member.is_rosidl_buffer_ { ContainerLayout::InBuffer(&PLAIN, shoal_bytes_words) } else { PLAIN }
}

/// The memory layout of a sequence in a C++ message.
pub(super) fn layout_in_cpp(member: &Member) -> ContainerLayout {
    const PLAIN: ContainerLayout = ContainerLayout::StdVector;
    if member.is_rosidl_buffer_ { ContainerLayout::InBuffer(&PLAIN, shoal_buffer_words) } else { PLAIN }
}

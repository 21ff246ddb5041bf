//! Finds the *buffers* of a message: the sequences of bytes that may be in the memory of a device.

use super::access::SequenceAccess;
use super::program::{Element, Op, Program, Sequence};
use super::Plan;

impl Plan {
    /// Whether messages of this type can have buffers.
    pub fn has_buffers(&self) -> bool {
        self.native.has_buffers
    }

    /// Calls `visit` for each buffer in the order of the fields, with its address and with how many bytes it has on a
    /// device.
    ///
    /// # Safety
    /// As for [`Plan::size`].
    pub unsafe fn for_each_buffer(&self, msg: *const u8, visit: &mut dyn FnMut(*const u8, usize)) {
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, visit) }
    }
}

/// # Safety
/// `msg` is a valid structure of the program's type. No thread writes to it during the call.
unsafe fn walk(program: &Program, msg: *const u8, visit: &mut dyn FnMut(*const u8, usize)) {
    for op in &program.ops {
        // SAFETY: `Plan::compile` checked that every operation is inside the structure at `msg`, and that the field
        // there is of the kind the operation is for. A sequence with an address has the elements that it claims.
        unsafe {
            let ((first, count), stride, body) = match op {
                Op::Sequence { mem, sequence: Sequence { access: access @ SequenceAccess::Buffer(_), .. }, .. } => {
                    let (data, len) = access.elements(msg.add(*mem));
                    visit(msg.add(*mem), if data.is_null() { len } else { 0 });
                    continue;
                }
                Op::Sequence { mem, sequence, .. } => {
                    let Element::Program { stride, body } = &sequence.element else { continue };
                    (sequence.access.elements(msg.add(*mem)), stride, body)
                }
                Op::Repeat { mem, count, stride, body } => ((msg.add(*mem), *count), stride, body),
                _ => continue,
            };
            if !first.is_null() && body.has_buffers {
                for index in 0..count {
                    walk(body, first.add(index * stride), visit);
                }
            }
        }
    }
}

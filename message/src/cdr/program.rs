//! The compiled form of a message type: a flat list of operations, each at a fixed offset in its structure. The
//! operations convert between the structure in memory and its CDR body. `encode.rs` and `decode.rs` run them; this file
//! only derives properties of a type from them.

use super::access::{BoolVectorFunctions, SequenceAccess, StringAccess};
use super::borrowed::ContainerLayout;

/// The index of a field's path in the plan's list of names.
pub(super) type FieldId = u32;

/// The operations for one structure.
#[derive(Debug)]
pub(super) struct Program {
    pub ops: Box<[Op]>,
    /// The least number of bytes that the encoded structure takes, at least 1. It limits how many elements a body can
    /// contain.
    pub min_size: usize,
    /// The structure, or one inside it, has a sequence of bytes that may be in the memory of a device.
    pub has_buffers: bool,
}

/// A piece of memory whose bytes equal their CDR. In a program for the other byte order, `align` is also the width of
/// each value.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Run {
    pub len: usize,
    /// The alignment of the first byte in the body: 1, 2, 4 or 8.
    pub align: usize,
}

/// How many bytes follow `at` up to the next multiple of `align`, which is a power of two.
#[inline]
pub(super) fn padding(at: usize, align: usize) -> usize {
    at.wrapping_neg() & (align - 1)
}

/// The position after that padding. `at` is at most `isize::MAX`.
#[inline]
pub(super) fn aligned(at: usize, align: usize) -> usize {
    (at + align - 1) & !(align - 1)
}

/// One operation. `mem` is its offset in the structure.
#[derive(Debug)]
#[repr(u8)]
pub(super) enum Op {
    /// Copy bytes.
    Run { mem: usize, run: Run, field: FieldId },
    /// Copy booleans, checking each.
    Bools { mem: usize, count: usize, field: FieldId },
    /// A string of bytes.
    String { mem: usize, access: StringAccess, field: FieldId },
    /// A string of 16-bit units, which have 32 bits each in the body.
    WString { mem: usize, access: StringAccess, field: FieldId },
    /// An array of structures, inside the structure itself.
    Repeat { mem: usize, count: usize, stride: usize, body: Program },
    /// A counted sequence.
    Sequence { mem: usize, sequence: Sequence, field: FieldId },
    /// A counted sequence of packed booleans.
    BoolVector { mem: usize, functions: &'static BoolVectorFunctions, bound: usize, field: FieldId },
}

/// A counted sequence.
#[derive(Debug)]
pub(super) struct Sequence {
    pub access: SequenceAccess,
    pub bound: usize,
    pub element: Element,
    /// Set if the elements are numbers, and the container can be made to point to foreign memory (zero-copy).
    pub layout: Option<ContainerLayout>,
}

#[derive(Debug)]
#[repr(u8)]
pub(super) enum Element {
    /// One copy moves all elements. `len` is a multiple of `align`.
    Run(Run),
    /// The elements are booleans, one per byte.
    Bools,
    /// A program runs for each element.
    Program { stride: usize, body: Program },
}

impl Element {
    /// The least number of bytes that an encoded element takes, at least 1.
    pub fn min_size(&self) -> usize {
        match self {
            Self::Run(run) => run.len,
            Self::Bools => 1,
            Self::Program { body, .. } => body.min_size,
        }
    }
}

impl Op {
    /// The least number of bytes that the encoded fields take. For a type of absurd size the number saturates, and no
    /// body is long enough for it.
    fn min_size(&self) -> usize {
        match self {
            Self::Run { run, .. } => run.len,
            Self::Bools { count, .. } => *count,
            Self::Repeat { count, body, .. } => body.min_size.saturating_mul(*count),
            Self::String { .. } | Self::WString { .. } | Self::Sequence { .. } | Self::BoolVector { .. } => 4,
        }
    }

    /// The position in the body after this operation, if it starts at `at` and the position does not depend on the
    /// message.
    fn end_if_fixed(&self, at: usize) -> Option<usize> {
        match self {
            Self::Run { run, .. } => at.checked_next_multiple_of(run.align)?.checked_add(run.len),
            Self::Bools { count, .. } => at.checked_add(*count),
            Self::Repeat { count, body, .. } => (0..*count).try_fold(at, |at, _| body.end_if_fixed(at)),
            _ => None,
        }
    }
}

impl Program {
    pub fn new(ops: Vec<Op>) -> Program {
        let min_size = ops.iter().fold(0usize, |sum, op| sum.saturating_add(op.min_size())).max(1);
        let has_buffers = ops.iter().any(|op| match op {
            Op::Repeat { body, .. }
            | Op::Sequence { sequence: Sequence { element: Element::Program { body, .. }, .. }, .. } => {
                body.has_buffers
            }
            Op::Sequence { sequence, .. } => matches!(sequence.access, SequenceAccess::Buffer(_)),
            _ => false,
        });
        Program { ops: ops.into(), min_size, has_buffers }
    }

    /// The position in the body after the program, if it starts at `at` and the position is the same for every message.
    pub fn end_if_fixed(&self, at: usize) -> Option<usize> {
        self.ops.iter().try_fold(at, |at, op| op.end_if_fixed(at))
    }

    /// The single copy that encodes the whole structure of `size_of` bytes, if there is one.
    pub fn as_run(&self, size_of: usize) -> Option<Run> {
        match self.ops[..] {
            [Op::Run { mem: 0, run, .. }] if run.len == size_of => Some(run),
            _ => None,
        }
    }

    /// Checks that each field has the same offset in the message as in the body, and returns the position in the body
    /// after the structure. The structure starts at `base` in the message, and at `at` in the body. Padding between
    /// fields does not matter, because both have it.
    pub fn end_in_place(&self, base: usize, at: usize) -> Option<usize> {
        self.ops.iter().try_fold(at, |at, op| match op {
            Op::Run { mem, run, .. } => {
                let start = at.checked_next_multiple_of(run.align)?;
                (start == base + mem).then(|| start + run.len)
            }
            Op::Bools { mem, count, .. } => (at == base + mem).then(|| at + count),
            Op::Repeat { mem, count, stride, body } => {
                (0..*count).try_fold(at, |at, i| body.end_in_place(base + mem + i * stride, at))
            }
            _ => None,
        })
    }

    /// The bound of the last field, if that is a counted sequence of bytes.
    pub fn trailing_bytes_bound(&self) -> Option<usize> {
        match self.ops.last()? {
            Op::Sequence { sequence: Sequence { element: Element::Run(Run { len: 1, .. }), bound, .. }, .. } => {
                Some(*bound)
            }
            _ => None,
        }
    }

    /// Whether the structure contains booleans, for which not every byte is a valid value.
    pub fn has_booleans(&self) -> bool {
        self.ops.iter().any(|op| match op {
            Op::Bools { .. } | Op::BoolVector { .. } => true,
            Op::Repeat { body, .. } => body.has_booleans(),
            Op::Sequence { sequence, .. } => match &sequence.element {
                Element::Program { body, .. } => body.has_booleans(),
                element => matches!(element, Element::Bools),
            },
            Op::Run { .. } | Op::String { .. } | Op::WString { .. } => false,
        })
    }

    /// Like [`as_run`](Self::as_run), if one copy can also encode an array of such structures.
    pub fn as_repeated_run(&self, size_of: usize) -> Option<Run> {
        self.as_run(size_of).filter(|run| run.len % run.align == 0)
    }

    /// Calls `visit` for each buffer, with its address and the number of its bytes that are on a device.
    ///
    /// # Safety
    /// `msg` is a valid structure of the program's type. No thread writes to it during the call.
    pub unsafe fn for_each_buffer(&self, msg: *const u8, visit: &mut dyn FnMut(*const u8, usize)) {
        for op in &self.ops {
            // SAFETY: `Plan::compile` checked that every operation is inside the structure at `msg`, and that the field
            // there is of the kind the operation is for. A sequence with an address has the elements that it claims.
            unsafe {
                let ((first, count), stride, body) = match op {
                    Op::Sequence {
                        mem, sequence: Sequence { access: access @ SequenceAccess::Buffer(_), .. }, ..
                    } => {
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
                        body.for_each_buffer(first.add(index * stride), visit);
                    }
                }
            }
        }
    }
}

//! Decodes bodies into messages. Another process may change the body meanwhile, so each byte is copied once, and the
//! copy is checked. Each count is compared with the number of remaining bytes before memory is allocated for it.
//!
//! A plan has two programs (lists of operations): `native` for little endian, which merges adjacent fields into one
//! copy, and `swapped` for big endian, which merges none. [`walk`] runs either of them.

use super::Plan;
use super::access::{BoolVectorFunctions, StringAccess, StringFunctions};
use super::borrowed::{ArrayFiller, CopyAll, LongArray};
use super::bulk;
use super::error::DecodeError;
use super::program::{Element, FieldId, Op, Program, Run, Sequence, aligned, padding};
use super::resize::{resize_raw_string, resize_sequence, resize_to_overwrite};

impl Plan {
    /// Reads a body into a message. Another process may write to the body during the call: each value is copied first,
    /// and the copy is checked. Bytes after the last field are ignored, as in other middlewares: some of them round the
    /// length up or estimate it.
    ///
    /// # Errors
    /// The body does not belong to a message of this type. The message stays valid, with unspecified values.
    ///
    /// # Safety
    /// `body` is readable for `len` bytes. `msg` is a valid, initialised message of the type for which this plan was
    /// compiled. Nobody else uses it during the call.
    #[inline(always)]
    pub unsafe fn decode(
        &self,
        encapsulation: [u8; 4],
        body: *const u8,
        len: usize,
        msg: *mut u8,
    ) -> Result<(), DecodeError> {
        // SAFETY: the caller promises that the body is readable during this call.
        let decoder = &mut unsafe { Decoder::new(self, body, len) };
        // SAFETY: the caller's promise, and each byte order has the program compiled for it.
        let read = unsafe {
            // The second byte is 1 for little endian, and 0 for big endian.
            match encapsulation {
                [0, 1, ..] => walk::<false, _>(&self.native, decoder, msg, &mut CopyAll),
                [0, 0, ..] => walk::<true, _>(&self.swapped, decoder, msg, &mut CopyAll),
                other => return Err(DecodeError::Encapsulation(other)),
            }
        };
        match read {
            Ok(()) => Ok(()),
            // SAFETY: the caller's promise.
            Err(failure) if encapsulation[1] == 1 => Err(unsafe { self.native_error(failure, body, len, msg) }),
            Err(failure) => Err(self.decode_error(*failure)),
        }
    }

    /// Converts a failure of the native program. For merged fields, that program can name only the first one. So this
    /// decodes the body again with the unmerged program, without swapping bytes, to find the exact field.
    ///
    /// # Safety
    /// As for [`decode`](Self::decode).
    #[cold]
    #[inline(never)]
    pub(super) unsafe fn native_error(
        &self,
        failure: Box<Failure>,
        body: *const u8,
        len: usize,
        msg: *mut u8,
    ) -> DecodeError {
        if !matches!(failure.cause, DecodeCause::Truncated { .. } | DecodeCause::Value(_)) {
            return self.decode_error(*failure);
        }
        // SAFETY: the caller's promise. Both programs are for this type, and either works without byte swapping.
        let again = unsafe { walk::<false, _>(&self.swapped, &mut Decoder::new(self, body, len), msg, &mut CopyAll) };
        self.decode_error(*again.err().unwrap_or(failure))
    }

    #[cold]
    fn decode_error(&self, failure: Failure) -> DecodeError {
        let field = self.field(failure.field);
        match failure.cause {
            DecodeCause::Truncated { needed, left } => DecodeError::Truncated { field, needed, left },
            DecodeCause::OverBound { len, bound } => DecodeError::OverBound { field, len, bound },
            DecodeCause::NotTerminated => DecodeError::NotTerminated { field },
            DecodeCause::Value(value) => DecodeError::Value { field, value },
            DecodeCause::Allocation { len } => DecodeError::Allocation { field, len },
        }
    }
}

pub(super) struct Failure {
    field: FieldId,
    cause: DecodeCause,
}

impl Failure {
    /// A failure is boxed, so that the result of each step fits into a register.
    #[cold]
    #[inline(never)]
    fn new(field: FieldId, cause: DecodeCause) -> Box<Self> {
        Box::new(Self { field, cause })
    }
}

enum DecodeCause {
    Truncated { needed: usize, left: usize },
    OverBound { len: usize, bound: usize },
    NotTerminated,
    Value(u32),
    Allocation { len: usize },
}

pub(super) type Decoded = Result<(), Box<Failure>>;

/// The body, and a position in it that never passes the end.
pub(super) struct Decoder {
    body: *const u8,
    len: usize,
    at: usize,
    checks_utf16: bool,
}

impl Decoder {
    /// # Safety
    /// `body` is readable for `len` bytes as long as the decoder is used.
    pub(super) unsafe fn new(plan: &Plan, body: *const u8, len: usize) -> Decoder {
        Decoder { body, len, at: 0, checks_utf16: plan.checks_utf16 }
    }

    fn left(&self) -> usize {
        self.len - self.at
    }

    /// Whether a value that is aligned to `align` within the body is also aligned in memory.
    fn is_aligned(&self, align: usize) -> bool {
        padding(self.body.addr(), align) == 0
    }

    /// Skips padding and consumes `len` bytes, which are readable at the returned address.
    #[inline]
    fn take(&mut self, align: usize, len: usize, field: FieldId) -> Result<*const u8, Box<Failure>> {
        let start = aligned(self.at, align);
        match start.checked_add(len).filter(|end| *end <= self.len) {
            Some(end) => {
                self.at = end;
                Ok(self.body.wrapping_add(start))
            }
            None => {
                let needed = (start - self.at).saturating_add(len);
                Err(Failure::new(field, DecodeCause::Truncated { needed, left: self.left() }))
            }
        }
    }

    #[inline]
    fn number<const SWAP: bool>(&mut self, field: FieldId) -> Result<u32, Box<Failure>> {
        let from = self.take(4, 4, field)?;
        // SAFETY: `take` returned 4 readable bytes.
        let value = unsafe { from.cast::<u32>().read_unaligned() };
        Ok(if SWAP { value.swap_bytes() } else { value })
    }

    /// Reads the number of elements. Each of them takes at least `each` bytes, and at most `bound` are allowed.
    #[inline]
    fn count<const SWAP: bool>(&mut self, each: usize, bound: usize, field: FieldId) -> Result<usize, Box<Failure>> {
        let len = self.number::<SWAP>(field)? as usize;
        let needed = len.saturating_mul(each);
        if needed > self.left() {
            return Err(Failure::new(field, DecodeCause::Truncated { needed, left: self.left() }));
        }
        if len > bound {
            return Err(Failure::new(field, DecodeCause::OverBound { len, bound }));
        }
        Ok(len)
    }
}

/// Runs a program. `SWAP` reverses the bytes of each value, and needs a program without merged fields.
///
/// # Safety
/// `msg` is a valid structure of the program's type. Nobody else uses it during the call.
pub(super) unsafe fn walk<const SWAP: bool, K: ArrayFiller>(
    program: &Program,
    decoder: &mut Decoder,
    msg: *mut u8,
    filler: &mut K,
) -> Decoded {
    for op in &program.ops {
        // SAFETY: `Plan::compile` checked that every operation is inside the structure at `msg`, and that the field
        // there is of the kind the operation is for.
        unsafe {
            match op {
                Op::Run { mem, run, field } => copy::<SWAP>(decoder, *run, msg.add(*mem), *field)?,
                Op::Bools { mem, count, field } => bools(decoder, *count, msg.add(*mem), *field)?,
                Op::String { mem, access, field } => string::<SWAP>(decoder, *access, msg.add(*mem), *field)?,
                Op::WString { mem, access, field } => wstring::<SWAP>(decoder, *access, msg.add(*mem), *field)?,
                Op::Repeat { mem, count, stride, body } => {
                    for i in 0..*count {
                        walk::<SWAP, K>(body, decoder, msg.add(*mem + i * stride), filler)?;
                    }
                }
                Op::Sequence { mem, sequence, field } => {
                    self::sequence::<SWAP, K>(decoder, sequence, msg.add(*mem), *field, filler)?
                }
                Op::BoolVector { mem, functions, bound, field } => {
                    bool_vector::<SWAP>(decoder, functions, *bound, msg.add(*mem), *field)?
                }
            }
        }
    }
    Ok(())
}

/// # Safety
/// `to` is writable for `run.len` bytes.
#[inline]
unsafe fn copy<const SWAP: bool>(decoder: &mut Decoder, run: Run, to: *mut u8, field: FieldId) -> Decoded {
    let from = decoder.take(run.align, run.len, field)?;
    // SAFETY: the caller's promise, and `take` returned `run.len` readable bytes.
    unsafe { copy_values::<SWAP>(from, to, run) };
    Ok(())
}

/// # Safety
/// `from` is readable and `to` writable for `run.len` bytes.
#[inline]
unsafe fn copy_values<const SWAP: bool>(from: *const u8, to: *mut u8, run: Run) {
    // SAFETY: the caller's promise. They do not overlap, because a body is never part of a message.
    unsafe {
        bulk::copy(from, to, run.len);
        if SWAP && run.align > 1 {
            for number in std::slice::from_raw_parts_mut(to, run.len).chunks_exact_mut(run.align) {
                number.reverse();
            }
        }
    }
}

/// # Safety
/// `to` is writable for `len` bytes, which are booleans.
unsafe fn bools(decoder: &mut Decoder, len: usize, to: *mut u8, field: FieldId) -> Decoded {
    let from = decoder.take(1, len, field)?;
    for i in 0..len {
        // SAFETY: both are valid for `len` bytes. Only 0 and 1 are written to a boolean.
        unsafe {
            let value = from.add(i).read();
            if value > 1 {
                return Err(Failure::new(field, DecodeCause::Value(value.into())));
            }
            to.add(i).write(value);
        }
    }
    Ok(())
}

/// # Safety
/// `at` is a valid vector object of the class of these functions.
#[inline(never)]
unsafe fn bool_vector<const SWAP: bool>(
    decoder: &mut Decoder,
    functions: &BoolVectorFunctions,
    bound: usize,
    at: *mut u8,
    field: FieldId,
) -> Decoded {
    let len = decoder.count::<SWAP>(1, bound, field)?;
    let from = decoder.take(1, len, field)?;
    // SAFETY: `take` returned `len` readable bytes. If a byte changes after the check, it still becomes a valid
    // boolean.
    unsafe {
        for i in 0..len {
            let value = from.add(i).read();
            if value > 1 {
                return Err(Failure::new(field, DecodeCause::Value(value.into())));
            }
        }
        if !(functions.write)(at.cast(), from, len) {
            return Err(Failure::new(field, DecodeCause::Allocation { len }));
        }
    }
    Ok(())
}

/// # Safety
/// `at` is a valid string object of that kind.
unsafe fn string<const SWAP: bool>(
    decoder: &mut Decoder,
    access: StringAccess,
    at: *mut u8,
    field: FieldId,
) -> Decoded {
    let len = decoder.count::<SWAP>(1, usize::MAX, field)?;
    let from = decoder.take(1, len, field)?;
    let len = match len.checked_sub(1) {
        // SAFETY: `take` returned len + 1 readable bytes.
        Some(len) if unsafe { from.add(len).read() } != 0 => {
            return Err(Failure::new(field, DecodeCause::NotTerminated));
        }
        Some(len) => len,
        // Some implementations write the empty string without a terminator.
        None => 0,
    };
    // Only very long strings use `assign`. For a shorter string, zero-filling stays within the CPU caches, and
    // `bulk::copy` avoids a slow case of memcpy.
    if len > bulk::MAX_CACHED_BYTES
        && let StringAccess::Functions(StringFunctions { assign: Some(assign), .. }) = access
    {
        // SAFETY: the caller's promise, and the body has `len` bytes there.
        return unsafe { assign(at.cast(), from, len) }
            .then_some(())
            .ok_or_else(|| Failure::new(field, DecodeCause::Allocation { len }));
    }
    // SAFETY: `resize` makes room for `len` bytes, and the body has as many.
    unsafe {
        let to = resize_string(at, access, len, 1, field)?;
        bulk::copy(from, to, len);
    }
    Ok(())
}

/// # Safety
/// As for [`string`].
#[inline(never)]
unsafe fn wstring<const SWAP: bool>(
    decoder: &mut Decoder,
    access: StringAccess,
    at: *mut u8,
    field: FieldId,
) -> Decoded {
    let len = decoder.count::<SWAP>(4, usize::MAX, field)?;
    let from = decoder.take(4, len * 4, field)?;
    // SAFETY: `resize` makes room for `len` units, and the body has 4 bytes for each.
    unsafe {
        let to = resize_string(at, access, len, 2, field)?.cast::<u16>();
        for i in 0..len {
            let wide = from.add(4 * i).cast::<u32>().read_unaligned();
            let wide = if SWAP { wide.swap_bytes() } else { wide };
            let unit = u16::try_from(wide).map_err(|_| Failure::new(field, DecodeCause::Value(wide)))?;
            to.add(i).write_unaligned(unit);
        }
        if decoder.checks_utf16 {
            let units = (0..len).map(|i| to.add(i).read_unaligned());
            if let Some(error) = char::decode_utf16(units).find_map(Result::err) {
                return Err(Failure::new(field, DecodeCause::Value(error.unpaired_surrogate().into())));
            }
        }
    }
    Ok(())
}

/// Sets the length of a string in units of `width` bytes, and writes its terminator. Returns where to write the units.
///
/// # Safety
/// `at` is a valid string object of that kind.
unsafe fn resize_string(
    at: *mut u8,
    access: StringAccess,
    len: usize,
    width: usize,
    field: FieldId,
) -> Result<*mut u8, Box<Failure>> {
    let data = match access {
        // SAFETY: the caller promises that a string with this layout is here.
        StringAccess::Struct => unsafe { resize_raw_string(at.cast(), len, width) },
        // SAFETY: the caller promises that the object belongs to the class of these functions.
        StringAccess::Functions(functions) => unsafe { (functions.resize)(at.cast(), len).cast() },
    };
    if data.is_null() {
        return Err(Failure::new(field, DecodeCause::Allocation { len }));
    }
    Ok(data)
}

/// # Safety
/// `at` is a valid sequence object of that kind, with elements of that kind.
#[inline(always)]
unsafe fn sequence<const SWAP: bool, K: ArrayFiller>(
    decoder: &mut Decoder,
    sequence: &Sequence,
    at: *mut u8,
    field: FieldId,
    filler: &mut K,
) -> Decoded {
    let Sequence { access, bound, element, layout } = sequence;
    let len = decoder.count::<SWAP>(element.min_size(), *bound, field)?;
    if len == 0 {
        // SAFETY: the caller upholds the contract in this function's `# Safety` section.
        unsafe { resize_sequence(at, access, 0) };
        return Ok(());
    }
    let allocated = |data: Option<*mut u8>| data.ok_or_else(|| Failure::new(field, DecodeCause::Allocation { len }));
    // SAFETY: the caller's promise. After a resize the container has `len` elements at `data`, each as large as
    // `element` says. The products cannot overflow, because `len` elements of `min_size` fit into the body.
    unsafe {
        match element {
            Element::Run(each) => {
                let all = Run { len: len * each.len, align: each.align };
                // Check the length before resizing: nothing may fail while the elements are uninitialised.
                let from = decoder.take(all.align, all.len, field)?;
                // Offer the array to the filler, and copy it if the filler declines.
                let layout = layout.filter(|layout| {
                    filler.wants(all.len) && decoder.is_aligned(all.align) && layout.is_accessible(at)
                });
                if !layout
                    .is_some_and(|layout| filler.fill(LongArray { container: at, layout, from, len, width: each.len }))
                {
                    copy_values::<SWAP>(from, allocated(resize_to_overwrite(at, access, len, each.len))?, all);
                }
                Ok(())
            }
            Element::Bools => bools(decoder, len, allocated(resize_sequence(at, access, len))?, field),
            Element::Program { stride, body } => {
                let data = allocated(resize_sequence(at, access, len))?;
                (0..len).try_for_each(|i| walk::<SWAP, K>(body, decoder, data.add(i * stride), filler))
            }
        }
    }
}

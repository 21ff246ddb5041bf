//! Encodes messages into bodies. The same code measures a body without writing it.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::ops::Range;

use super::access::{BoolVectorFunctions, BufferFunctions, RawSequence, SequenceAccess, Span, StringAccess, REASON};
use super::bytes;
use super::error::EncodeError;
use super::program::{aligned, Element, FieldId, Op, Program, Run, Sequence};
use super::Plan;

impl Plan {
    /// The length of this message's body.
    ///
    /// # Errors
    /// The message cannot be encoded. The contents of strings are checked only by [`Plan::encode`].
    ///
    /// # Safety
    /// `msg` is a valid, initialised message of the type for which this plan was compiled. Nobody writes to it during
    /// the call.
    #[inline]
    pub unsafe fn size(&self, msg: *const u8) -> Result<usize, EncodeError> {
        if let Some(size) = self.fixed_size {
            return Ok(size);
        }
        // SAFETY: the caller's promise.
        unsafe { self.encode_into(msg, &mut Counter) }
    }

    /// Writes the body to the start of `out` and returns its length. Padding is zero. After an error, `out` contains an
    /// unspecified part of the body.
    ///
    /// An array of the message may already be in `out`, at the position that [`Plan::size_around`] returns. Such an
    /// array is not copied.
    ///
    /// # Errors
    /// The message cannot be encoded, or `out` is shorter than [`Plan::size`].
    ///
    /// # Safety
    /// As for [`Plan::size`].
    #[inline]
    pub unsafe fn encode(&self, msg: *const u8, out: &mut [u8]) -> Result<usize, EncodeError> {
        // SAFETY: the caller's promise.
        unsafe { self.encode_into(msg, &mut BodyWriter(out)) }
    }

    /// Returns the length of the body, like [`Plan::size`]. If the body fits into `out`, the same pass writes it there.
    ///
    /// # Errors
    /// The message cannot be encoded.
    ///
    /// # Safety
    /// As for [`Plan::size`].
    #[inline]
    pub unsafe fn encode_if_it_fits(&self, msg: *const u8, out: &mut [MaybeUninit<u8>]) -> Result<usize, EncodeError> {
        if let Some(size) = self.fixed_size.filter(|size| *size > out.len()) {
            return Ok(size);
        }
        // SAFETY: the caller's promise.
        unsafe { self.encode_into(msg, &mut PrefixWriter(out)) }
    }

    /// The length of this message's body, and where in the body the array is whose elements begin at `first` in memory.
    /// `None` if the message has no such array.
    ///
    /// # Errors
    /// As for [`Plan::size`].
    ///
    /// # Safety
    /// As for [`Plan::size`].
    pub unsafe fn size_around(
        &self,
        msg: *const u8,
        first: *const u8,
    ) -> Result<(usize, Option<Range<usize>>), EncodeError> {
        let mut finder = Finder { first, found: None };
        // SAFETY: the caller's promise.
        let size = unsafe { self.encode_into(msg, &mut finder) }?;
        Ok((size, finder.found))
    }

    /// The body that this message would have if its buffers on devices were empty.
    ///
    /// # Errors
    /// The message cannot be encoded.
    ///
    /// # Safety
    /// As for [`Plan::size`].
    pub unsafe fn encode_without_devices(&self, msg: *const u8) -> Result<Vec<u8>, EncodeError> {
        let mut body = WithoutDevices(Vec::new());
        // SAFETY: the caller's promise.
        unsafe { self.encode_into(msg, &mut body) }?;
        Ok(body.0)
    }

    /// Returns the length of the body.
    ///
    /// # Safety
    /// As for [`Plan::size`].
    #[inline(always)]
    unsafe fn encode_into(&self, msg: *const u8, sink: &mut impl Sink) -> Result<usize, EncodeError> {
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, sink, 0) }.map_err(|failure| self.encode_error(*failure))
    }

    #[cold]
    fn encode_error(&self, failure: Failure) -> EncodeError {
        let field = self.field(failure.field);
        match failure.cause {
            Cause::NoRoom { needed, left } => EncodeError::NoRoom { field, needed, left },
            Cause::NullData { size } => EncodeError::NullData { field, size },
            Cause::NulInString { at } => EncodeError::NulInString { field, at },
            Cause::OverBound { len, bound } => EncodeError::OverBound { field, len, bound },
            Cause::TooLong { len } => EncodeError::TooLong { field, len },
            Cause::OnDevice { len, reason } => EncodeError::OnDevice { field, len, reason },
        }
    }
}

/// The error that ended the encoding, and the field at which it happened.
struct Failure {
    field: FieldId,
    cause: Cause,
}

impl Failure {
    /// A failure is boxed, so that the result of each step fits into a register.
    #[cold]
    #[inline(never)]
    fn new(field: FieldId, cause: Cause) -> Box<Self> {
        Box::new(Self { field, cause })
    }
}

enum Cause {
    NoRoom { needed: usize, left: usize },
    NullData { size: usize },
    NulInString { at: usize },
    OverBound { len: usize, bound: usize },
    TooLong { len: usize },
    OnDevice { len: usize, reason: String },
}

/// The position in the body after a step. Each step gets the position before it as `at`, so it stays in a register.
type Encoded = Result<usize, Box<Failure>>;

/// Receives the bytes of a body: writes them to memory, or only counts them.
trait Sink {
    /// Whether a buffer on a device is encoded as an empty sequence.
    const SKIPS_DEVICES: bool = false;
    /// Adds padding from `at` to `start`, and then room for `len` bytes. NULL when they are only counted. After a
    /// success, `start + len` is at most `isize::MAX`.
    fn room(&mut self, at: usize, start: usize, len: usize) -> Result<*mut u8, Cause>;
    /// Reports the source address of a part of the body.
    #[inline]
    fn comes_from(&mut self, _from: *const u8, _part: Range<usize>) {}
}

struct Counter;

impl Sink for Counter {
    #[inline]
    fn room(&mut self, _at: usize, start: usize, len: usize) -> Result<*mut u8, Cause> {
        if start.checked_add(len).is_none_or(|end| end > isize::MAX as usize) {
            return Err(Cause::TooLong { len });
        }
        Ok(std::ptr::null_mut())
    }
}

/// A sink that counts bytes, and records the position in the body of the array that starts at `first`.
struct Finder {
    first: *const u8,
    found: Option<Range<usize>>,
}

impl Sink for Finder {
    fn room(&mut self, at: usize, start: usize, len: usize) -> Result<*mut u8, Cause> {
        Counter.room(at, start, len)
    }

    fn comes_from(&mut self, from: *const u8, part: Range<usize>) {
        if from == self.first && !part.is_empty() {
            self.found = Some(part);
        }
    }
}

/// A sink that writes as long as it has room, and counts all bytes.
struct PrefixWriter<'a>(&'a mut [MaybeUninit<u8>]);

impl Sink for PrefixWriter<'_> {
    #[inline(always)]
    fn room(&mut self, at: usize, start: usize, len: usize) -> Result<*mut u8, Cause> {
        if start.checked_add(len).is_none_or(|end| end > self.0.len()) {
            return Counter.room(at, start, len);
        }
        // SAFETY: the slice reaches beyond `start`.
        Ok(unsafe { pad(self.0.as_mut_ptr().cast(), at, start) })
    }
}

struct WithoutDevices(Vec<u8>);

impl Sink for WithoutDevices {
    const SKIPS_DEVICES: bool = true;

    fn room(&mut self, at: usize, start: usize, len: usize) -> Result<*mut u8, Cause> {
        self.0.try_reserve(len.saturating_add(start - at)).map_err(|_| Cause::TooLong { len })?;
        self.0.resize(start + len, 0);
        Ok(self.0[start..].as_mut_ptr())
    }
}

struct BodyWriter<'a>(&'a mut [u8]);

impl Sink for BodyWriter<'_> {
    #[inline(always)]
    fn room(&mut self, at: usize, start: usize, len: usize) -> Result<*mut u8, Cause> {
        if start.checked_add(len).is_none_or(|end| end > self.0.len()) {
            return Err(Cause::NoRoom { needed: (start - at).saturating_add(len), left: self.0.len() - at });
        }
        // SAFETY: the slice reaches beyond `start`.
        Ok(unsafe { pad(self.0.as_mut_ptr(), at, start) })
    }
}

/// Writes zeros from `at` to `start`, and returns the address of `start`.
///
/// # Safety
/// `body` is writable for `start` bytes.
#[inline(always)]
unsafe fn pad(body: *mut u8, at: usize, start: usize) -> *mut u8 {
    // SAFETY: the caller's promise. Volatile writes keep the compiler from calling memset for these few bytes.
    unsafe {
        for position in at..start {
            body.add(position).write_volatile(0);
        }
        body.add(start)
    }
}

/// # Safety
/// `msg` is a valid structure of the program's type. Nobody writes to it during the call.
unsafe fn walk<S: Sink>(program: &Program, msg: *const u8, sink: &mut S, mut at: usize) -> Encoded {
    for op in &program.ops {
        // SAFETY: `Plan::compile` checked that every operation is inside the structure at `msg`, and that the field
        // there is of the kind the operation is for.
        at = unsafe {
            match op {
                Op::Run { mem, run, field } => copy(msg.add(*mem), *run, *field, sink, at)?,
                Op::Bools { mem, count, field } => bools(msg.add(*mem), *count, *field, sink, at)?,
                Op::String { mem, access, field } => string(msg.add(*mem), *access, *field, sink, at)?,
                Op::WString { mem, access, field } => wstring(msg.add(*mem), *access, *field, sink, at)?,
                Op::Repeat { mem, count, stride, body } => structures(body, msg.add(*mem), *count, *stride, sink, at)?,
                Op::Sequence { mem, sequence, field } => self::sequence(msg.add(*mem), sequence, *field, sink, at)?,
                Op::BoolVector { mem, functions, bound, field } => {
                    bool_vector(msg.add(*mem).cast(), functions, *bound, *field, sink, at)?
                }
            }
        };
    }
    Ok(at)
}

/// # Safety
/// As for [`walk`], for `count` structures from `first` on.
#[inline(never)]
unsafe fn structures<S: Sink>(
    program: &Program,
    first: *const u8,
    count: usize,
    stride: usize,
    sink: &mut S,
    at: usize,
) -> Encoded {
    // SAFETY: the caller's promise.
    (0..count).try_fold(at, |at, index| unsafe { walk(program, first.add(index * stride), sink, at) })
}

/// Returns where to write a run, and the position after it.
#[inline(always)]
fn room<S: Sink>(run: Run, field: FieldId, sink: &mut S, at: usize) -> Result<(*mut u8, usize), Box<Failure>> {
    let start = aligned(at, run.align);
    let to = sink.room(at, start, run.len).map_err(|cause| Failure::new(field, cause))?;
    Ok((to, start + run.len))
}

/// # Safety
/// `from` is readable for `run.len` bytes. Nobody writes to them during the call.
#[inline(always)]
unsafe fn copy<S: Sink>(from: *const u8, run: Run, field: FieldId, sink: &mut S, at: usize) -> Encoded {
    let (to, end) = room(run, field, sink, at)?;
    sink.comes_from(from, end - run.len..end);
    // An array that is already at its position in the body is not copied; see `Plan::encode`.
    if !to.is_null() && to.cast_const() != from {
        // SAFETY: `room` returned `run.len` bytes of the output, which cannot overlap with a message. The caller
        // promises the rest for `from`.
        unsafe { bytes::copy(from, to, run.len) };
    }
    Ok(end)
}

/// # Safety
/// As for [`copy`], with `len` bytes.
#[inline(never)]
unsafe fn bools<S: Sink>(from: *const u8, len: usize, field: FieldId, sink: &mut S, at: usize) -> Encoded {
    let (to, end) = room(Run { len, align: 1 }, field, sink, at)?;
    if !to.is_null() {
        for i in 0..len {
            // SAFETY: both have `len` bytes. Read them as bytes, not as booleans: an uninitialised message may contain
            // any value.
            unsafe { to.add(i).write(u8::from(from.add(i).read() != 0)) };
        }
    }
    Ok(end)
}

/// # Safety
/// `vector` is a valid object of the class of these functions.
#[inline(never)]
unsafe fn bool_vector<S: Sink>(
    vector: *const c_void,
    functions: &BoolVectorFunctions,
    bound: usize,
    field: FieldId,
    sink: &mut S,
    at: usize,
) -> Encoded {
    // SAFETY: the caller's promise.
    let len = unsafe { (functions.len)(vector) };
    let at = count(len, bound, field, sink, at)?;
    let (to, end) = room(Run { len, align: 1 }, field, sink, at)?;
    if !to.is_null() {
        // SAFETY: the caller's promise, and `room` returned `len` bytes.
        unsafe { (functions.read)(vector, to, len) };
    }
    Ok(end)
}

/// Writes a 32-bit little-endian number.
#[inline(always)]
fn number<S: Sink>(value: usize, len: usize, field: FieldId, sink: &mut S, at: usize) -> Encoded {
    let value = u32::try_from(value).map_err(|_| Failure::new(field, Cause::TooLong { len }))?;
    let (to, end) = room(Run { len: 4, align: 4 }, field, sink, at)?;
    if !to.is_null() {
        // SAFETY: `room` returned 4 bytes.
        unsafe { std::ptr::copy_nonoverlapping(value.to_le_bytes().as_ptr(), to, 4) };
    }
    Ok(end)
}

/// Checks and writes the count of a sequence.
#[inline(always)]
fn count<S: Sink>(len: usize, bound: usize, field: FieldId, sink: &mut S, at: usize) -> Encoded {
    if len > bound {
        return Err(Failure::new(field, Cause::OverBound { len, bound }));
    }
    number(len, len, field, sink, at)
}

/// The characters of a string object. The address is NULL only when there are none.
///
/// # Safety
/// `object` is a string object of the kind that `access` is for.
#[inline]
unsafe fn view(object: *const u8, access: StringAccess, field: FieldId) -> Result<Span, Box<Failure>> {
    let span = match access {
        // SAFETY: the caller promises that an object with this layout is here.
        StringAccess::Struct => unsafe {
            let raw = object.cast::<RawSequence>();
            Span { data: (*raw).data, len: (*raw).size }
        },
        // SAFETY: the caller promises that the object belongs to the class of these functions.
        StringAccess::Functions(functions) => unsafe { (functions.view)(object.cast()) },
    };
    if span.data.is_null() && span.len > 0 {
        return Err(Failure::new(field, Cause::NullData { size: span.len }));
    }
    Ok(span)
}

/// Writes the length including the terminator, the bytes, and the terminator. Bytes that are not UTF-8 are written
/// unchanged.
///
/// # Safety
/// As for [`view`].
#[inline(never)]
unsafe fn string<S: Sink>(object: *const u8, access: StringAccess, field: FieldId, sink: &mut S, at: usize) -> Encoded {
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let span = unsafe { view(object, access, field)? };
    let at = number(span.len.saturating_add(1), span.len, field, sink, at)?;
    let (to, end) = room(Run { len: span.len + 1, align: 1 }, field, sink, at)?;
    if to.is_null() {
        return Ok(end);
    }
    // SAFETY: `room` returned len + 1 bytes, and the string has `len`. Its address may be NULL only if `len` is 0, and
    // then nothing is read.
    let written = unsafe {
        if span.len > 0 {
            bytes::copy(span.data.cast::<u8>(), to, span.len);
        }
        to.add(span.len).write(0);
        std::slice::from_raw_parts(to, span.len)
    };
    match memchr(written) {
        Some(at) => Err(Failure::new(field, Cause::NulInString { at })),
        None => Ok(end),
    }
}

fn memchr(bytes: &[u8]) -> Option<usize> {
    // SAFETY: the slice is readable for its length.
    let hit = unsafe { libc::memchr(bytes.as_ptr().cast(), 0, bytes.len()) };
    (!hit.is_null()).then(|| hit as usize - bytes.as_ptr() as usize)
}

/// Writes the number of units, and then each unit with 32 bits, as the DDS middlewares of ROS do.
///
/// # Safety
/// As for [`view`].
#[inline(never)]
unsafe fn wstring<S: Sink>(
    object: *const u8,
    access: StringAccess,
    field: FieldId,
    sink: &mut S,
    at: usize,
) -> Encoded {
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let span = unsafe { view(object, access, field)? };
    let at = number(span.len, span.len, field, sink, at)?;
    let bytes = span.len.checked_mul(4).ok_or_else(|| Failure::new(field, Cause::TooLong { len: span.len }))?;
    let (to, end) = room(Run { len: bytes, align: 4 }, field, sink, at)?;
    if !to.is_null() {
        for i in 0..span.len {
            // SAFETY: the string has `len` units, and `room` returned 4 bytes for each.
            unsafe {
                let unit = u32::from(span.data.cast::<u16>().add(i).read_unaligned());
                to.add(4 * i).cast::<u32>().write_unaligned(unit.to_le());
            }
        }
    }
    Ok(end)
}

/// # Safety
/// `object` is a sequence object of the kind that `sequence` describes.
#[inline(always)]
unsafe fn sequence<S: Sink>(
    object: *const u8,
    sequence: &Sequence,
    field: FieldId,
    sink: &mut S,
    at: usize,
) -> Encoded {
    let Sequence { access, bound, element, .. } = sequence;
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let (data, len) = unsafe { access.elements(object) };
    if S::SKIPS_DEVICES && data.is_null() && matches!(access, SequenceAccess::Buffer(_)) {
        return count(0, *bound, field, sink, at);
    }
    let at = count(len, *bound, field, sink, at)?;
    if len == 0 {
        return Ok(at);
    }
    if data.is_null() {
        return match access {
            // SAFETY: the caller upholds the contract in this function's `# Safety` section.
            SequenceAccess::Buffer(functions) => unsafe { fetch(object, functions, len, field, sink, at) },
            _ => Err(Failure::new(field, Cause::NullData { size: len })),
        };
    }
    let bytes = |each: usize| len.checked_mul(each).ok_or_else(|| Failure::new(field, Cause::TooLong { len }));
    // SAFETY: there are `len` elements at `data`, each as large as `element` says.
    unsafe {
        match element {
            Element::Run(run) => copy(data, Run { len: bytes(run.len)?, align: run.align }, field, sink, at),
            Element::Bools => bools(data, len, field, sink, at),
            Element::Program { stride, body } => structures(body, data, len, *stride, sink, at),
        }
    }
}

/// Copies bytes from the memory of a device.
///
/// # Safety
/// `object` is a sequence object of the class of these functions.
#[cold]
unsafe fn fetch<S: Sink>(
    object: *const u8,
    functions: &BufferFunctions,
    len: usize,
    field: FieldId,
    sink: &mut S,
    at: usize,
) -> Encoded {
    let (to, end) = room(Run { len, align: 1 }, field, sink, at)?;
    let mut reason = [0; REASON];
    // SAFETY: the caller's promise; there is room for `len` bytes and for a reason.
    if to.is_null() || unsafe { (functions.fetch)(object.cast(), to, len, reason.as_mut_ptr()) } {
        return Ok(end);
    }
    let text = reason.iter().map(|c| c.to_ne_bytes()[0]).take_while(|byte| *byte != 0).collect::<Vec<u8>>();
    let reason = String::from_utf8_lossy(&text).into_owned();
    Err(Failure::new(field, Cause::OnDevice { len, reason }))
}

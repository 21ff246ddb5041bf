//! Encodes messages into bodies.
//!
//! [`walk`] runs a plan's operations, and asks a [`Sink`] for room for each value. The sinks make the difference
//! between the methods of [`Plan`]: one only counts bytes, one writes them, one writes as long as they fit, and so on.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::ops::Range;

use super::Plan;
use super::access::{BufferFunctions, MAX_REASON_BYTES, RawSequence, SequenceAccess, Span, StringAccess};
use super::bulk;
use super::error::EncodeError;
use super::program::{Element, FieldId, Op, Program, Run, Sequence, aligned};
use super::read_ahead::{BLOCK_BYTES, MIN_ARRAY_BYTES};

/// Receives reports on how far the first long array of numbers in a body is written, so that readers can read ahead.
pub trait Progress {
    /// The array will be at these bytes of the body. Returns whether to report its progress.
    fn begin(&mut self, array: Range<usize>) -> bool;
    /// Reports that the first `written` bytes of the array are in the body.
    fn advance(&mut self, written: usize);
}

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
        let mut counter = Counter(0);
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut counter) }.map_err(|failure| self.encode_error(*failure))?;
        Ok(counter.0)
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
        let mut writer = BodyWriter { out, at: 0 };
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut writer) }.map_err(|failure| self.encode_error(*failure))?;
        Ok(writer.at)
    }

    /// Like [`Plan::encode`], and reports to `progress`.
    ///
    /// # Errors
    /// As for [`Plan::encode`].
    ///
    /// # Safety
    /// As for [`Plan::size`].
    pub unsafe fn encode_reporting(
        &self,
        msg: *const u8,
        out: &mut [u8],
        progress: &mut dyn Progress,
    ) -> Result<usize, EncodeError> {
        let mut writer = ReportingWriter { body: BodyWriter { out, at: 0 }, progress: Some(progress) };
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut writer) }.map_err(|failure| self.encode_error(*failure))?;
        Ok(writer.body.at)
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
        let mut writer = PrefixWriter { out, counter: Counter(0) };
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut writer) }.map_err(|failure| self.encode_error(*failure))?;
        Ok(writer.counter.0)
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
        let mut finder = ArrayFinder { counter: Counter(0), first, found: None };
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut finder) }.map_err(|failure| self.encode_error(*failure))?;
        Ok((finder.counter.0, finder.found))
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
        // SAFETY: the caller promises that `msg` is a valid message of the plan's type.
        unsafe { walk(&self.native, msg, &mut body) }.map_err(|failure| self.encode_error(*failure))?;
        Ok(body.0)
    }

    #[cold]
    fn encode_error(&self, failure: Failure) -> EncodeError {
        let field = self.field(failure.field);
        match failure.cause {
            EncodeCause::NoRoom { needed, left } => EncodeError::NoRoom { field, needed, left },
            EncodeCause::NullData { size } => EncodeError::NullData { field, size },
            EncodeCause::NulInString { at } => EncodeError::NulInString { field, at },
            EncodeCause::OverBound { len, bound } => EncodeError::OverBound { field, len, bound },
            EncodeCause::TooLong { len } => EncodeError::TooLong { field, len },
            EncodeCause::OnDevice { len, reason } => EncodeError::OnDevice { field, len, reason },
        }
    }
}

struct Failure {
    field: FieldId,
    cause: EncodeCause,
}

impl Failure {
    /// A failure is boxed, so that the result of each step fits into a register.
    #[cold]
    #[inline(never)]
    fn new(field: FieldId, cause: EncodeCause) -> Box<Self> {
        Box::new(Self { field, cause })
    }
}

enum EncodeCause {
    NoRoom { needed: usize, left: usize },
    NullData { size: usize },
    NulInString { at: usize },
    OverBound { len: usize, bound: usize },
    TooLong { len: usize },
    OnDevice { len: usize, reason: String },
}

type Encoded = Result<(), Box<Failure>>;

/// Receives the bytes of a body: writes them to memory, or only counts them.
trait Sink: Sized {
    /// Whether a buffer on a device is encoded as an empty sequence.
    const SKIPS_DEVICES: bool = false;
    /// Adds padding up to `align`, counted from the start of the body, and then room for `len` bytes. Returns where to
    /// write them, or NULL if the sink only counts them.
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause>;
    /// Tells the sink the source address of the `len` bytes for which `room` was last called.
    #[inline]
    fn comes_from(&mut self, _from: *const u8, _len: usize) {}

    /// Encodes the elements of a sequence of numbers.
    ///
    /// # Safety
    /// As for [`copy`].
    #[inline(always)]
    unsafe fn numbers(&mut self, from: *const u8, run: Run, field: FieldId) -> Encoded {
        // SAFETY: the caller's promise.
        unsafe { copy(from, run, field, self) }
    }
}

struct Counter(usize);

impl Sink for Counter {
    #[inline]
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        let end = aligned(self.0, align).checked_add(len).filter(|end| *end <= isize::MAX as usize);
        let Some(end) = end else { return Err(EncodeCause::TooLong { len }) };
        self.0 = end;
        Ok(std::ptr::null_mut())
    }
}

/// A sink that counts bytes, and records the position in the body of the array that starts at `first`.
struct ArrayFinder {
    counter: Counter,
    first: *const u8,
    found: Option<Range<usize>>,
}

impl Sink for ArrayFinder {
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        self.counter.room(align, len)
    }

    fn comes_from(&mut self, from: *const u8, len: usize) {
        if from == self.first && len > 0 {
            self.found = Some(self.counter.0 - len..self.counter.0);
        }
    }
}

/// A sink that writes as long as it has room, and counts all bytes.
struct PrefixWriter<'a> {
    out: &'a mut [MaybeUninit<u8>],
    counter: Counter,
}

impl Sink for PrefixWriter<'_> {
    #[inline(always)]
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        let at = self.counter.0;
        let start = aligned(at, align);
        let Some(end) = start.checked_add(len).filter(|end| *end <= self.out.len()) else {
            return self.counter.room(align, len);
        };
        if start != at {
            self.out[at..start].fill(MaybeUninit::new(0));
        }
        self.counter.0 = end;
        Ok(self.out[start..end].as_mut_ptr().cast())
    }
}

/// A sink that grows as needed, and omits the buffers on devices.
struct WithoutDevices(Vec<u8>);

impl Sink for WithoutDevices {
    const SKIPS_DEVICES: bool = true;

    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        let start = self.0.len().next_multiple_of(align);
        self.0.try_reserve(len.saturating_add(align)).map_err(|_| EncodeCause::TooLong { len })?;
        self.0.resize(start + len, 0);
        Ok(self.0[start..].as_mut_ptr())
    }
}

struct BodyWriter<'a> {
    out: &'a mut [u8],
    at: usize,
}

impl Sink for BodyWriter<'_> {
    #[inline]
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        let start = aligned(self.at, align);
        let Some(end) = start.checked_add(len).filter(|end| *end <= self.out.len()) else {
            return Err(EncodeCause::NoRoom {
                needed: (start - self.at).saturating_add(len),
                left: self.out.len() - self.at,
            });
        };
        if start > self.at {
            self.out[self.at..start].fill(0);
        }
        self.at = end;
        Ok(self.out[start..end].as_mut_ptr())
    }
}

/// A sink that writes the first long sequence of numbers in blocks, and reports the progress after each.
struct ReportingWriter<'a> {
    body: BodyWriter<'a>,
    /// Taken when that sequence is reached.
    progress: Option<&'a mut dyn Progress>,
}

impl Sink for ReportingWriter<'_> {
    fn room(&mut self, align: usize, len: usize) -> Result<*mut u8, EncodeCause> {
        self.body.room(align, len)
    }

    unsafe fn numbers(&mut self, from: *const u8, run: Run, field: FieldId) -> Encoded {
        let start = aligned(self.body.at, run.align);
        // Copy in one piece unless this is the first long array that fits, and `begin` asks for reports.
        let progress = self.progress.take_if(|_| run.len >= MIN_ARRAY_BYTES && start + run.len <= self.body.out.len());
        let Some(progress) = progress.and_then(|progress| progress.begin(start..start + run.len).then_some(progress))
        else {
            // SAFETY: the caller's promise.
            return unsafe { copy(from, run, field, self) };
        };
        for written in (0..run.len).step_by(BLOCK_BYTES) {
            let len = BLOCK_BYTES.min(run.len - written);
            // SAFETY: the caller's promise. A block is a multiple of each alignment, so no padding separates two.
            unsafe { copy(from.add(written), Run { len, ..run }, field, self) }?;
            progress.advance(written + len);
        }
        Ok(())
    }
}

/// # Safety
/// `msg` is a valid structure of the program's type. Nobody writes to it during the call.
unsafe fn walk<S: Sink>(program: &Program, msg: *const u8, sink: &mut S) -> Encoded {
    for op in &program.ops {
        // SAFETY: `Plan::compile` checked that every operation is inside the structure at `msg`, and that the field
        // there is of the kind the operation is for.
        unsafe {
            match op {
                Op::Run { mem, run, field } => copy(msg.add(*mem), *run, *field, sink)?,
                Op::Bools { mem, count, field } => bools(msg.add(*mem), *count, *field, sink)?,
                Op::String { mem, access, field } => string(msg.add(*mem), *access, *field, sink)?,
                Op::WString { mem, access, field } => wstring(msg.add(*mem), *access, *field, sink)?,
                Op::Repeat { mem, count, stride, body } => {
                    for i in 0..*count {
                        walk(body, msg.add(*mem + i * stride), sink)?;
                    }
                }
                Op::Sequence { mem, sequence, field } => self::sequence(msg.add(*mem), sequence, *field, sink)?,
                Op::BoolVector { mem, functions, bound, field } => {
                    let vector = msg.add(*mem).cast::<c_void>();
                    let len = (functions.len)(vector);
                    count(len, *bound, *field, sink)?;
                    let to = room(1, len, *field, sink)?;
                    if !to.is_null() {
                        (functions.read)(vector, to, len);
                    }
                }
            }
        }
    }
    Ok(())
}

#[inline]
fn room<S: Sink>(align: usize, len: usize, field: FieldId, sink: &mut S) -> Result<*mut u8, Box<Failure>> {
    sink.room(align, len).map_err(|cause| Failure::new(field, cause))
}

/// # Safety
/// `from` is readable for `run.len` bytes. Nobody writes to them during the call.
#[inline(always)]
unsafe fn copy<S: Sink>(from: *const u8, run: Run, field: FieldId, sink: &mut S) -> Encoded {
    let to = room(run.align, run.len, field, sink)?;
    sink.comes_from(from, run.len);
    // An array that is already at its position in the body is not copied; see `Plan::encode`.
    if !to.is_null() && to.cast_const() != from {
        // SAFETY: `room` returned `run.len` bytes of the output, which cannot overlap with a message. The caller
        // promises the rest for `from`.
        unsafe { bulk::copy(from, to, run.len) };
    }
    Ok(())
}

/// # Safety
/// As for [`copy`], with `len` bytes.
#[inline(never)]
unsafe fn bools<S: Sink>(from: *const u8, len: usize, field: FieldId, sink: &mut S) -> Encoded {
    let to = room(1, len, field, sink)?;
    if !to.is_null() {
        for i in 0..len {
            // SAFETY: both have `len` bytes. Read them as bytes, not as booleans: an uninitialised message may contain
            // any value.
            unsafe { to.add(i).write(u8::from(from.add(i).read() != 0)) };
        }
    }
    Ok(())
}

/// Writes `value` as a 32-bit little-endian number. `len` is the length to report if it does not fit.
#[inline(always)]
fn number<S: Sink>(value: usize, len: usize, field: FieldId, sink: &mut S) -> Encoded {
    let value = u32::try_from(value).map_err(|_| Failure::new(field, EncodeCause::TooLong { len }))?;
    let to = room(4, 4, field, sink)?;
    if !to.is_null() {
        // SAFETY: `room` returned 4 bytes.
        unsafe { std::ptr::copy_nonoverlapping(value.to_le_bytes().as_ptr(), to, 4) };
    }
    Ok(())
}

/// Checks and writes the count of a sequence.
#[inline(always)]
fn count<S: Sink>(len: usize, bound: usize, field: FieldId, sink: &mut S) -> Encoded {
    if len > bound {
        return Err(Failure::new(field, EncodeCause::OverBound { len, bound }));
    }
    number(len, len, field, sink)
}

/// The characters of a string object. The address is NULL only when there are none.
///
/// # Safety
/// `at` is a string object of the kind that `access` is for.
#[inline]
unsafe fn view(at: *const u8, access: StringAccess, field: FieldId) -> Result<Span, Box<Failure>> {
    let span = match access {
        // SAFETY: the caller promises that an object with this layout is here.
        StringAccess::Struct => unsafe {
            let raw = at.cast::<RawSequence>();
            Span { data: (*raw).data, len: (*raw).size }
        },
        // SAFETY: the caller promises that the object belongs to the class of these functions.
        StringAccess::Functions(functions) => unsafe { (functions.view)(at.cast()) },
    };
    if span.data.is_null() && span.len > 0 {
        return Err(Failure::new(field, EncodeCause::NullData { size: span.len }));
    }
    Ok(span)
}

/// Writes the length including the terminator, the bytes, and the terminator. Bytes that are not UTF-8 are written
/// unchanged. As on Jazzy's Fast DDS, a C string ends at its first NUL, and a C++ string with a NUL is refused.
///
/// # Safety
/// As for [`view`].
unsafe fn string<S: Sink>(at: *const u8, access: StringAccess, field: FieldId, sink: &mut S) -> Encoded {
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let mut span = unsafe { view(at, access, field)? };
    let is_c_string = matches!(access, StringAccess::Struct);
    if is_c_string && span.len > 0 {
        // SAFETY: the string has `len` bytes.
        span.len = unsafe { libc::strnlen(span.data.cast(), span.len) };
    }
    number(span.len.saturating_add(1), span.len, field, sink)?;
    let to = room(1, span.len + 1, field, sink)?;
    if to.is_null() {
        return Ok(());
    }
    // SAFETY: `room` returned len + 1 bytes, and the string has `len`. Its address may be NULL only if `len` is 0, and
    // then nothing is read.
    let written = unsafe {
        if span.len > 0 {
            bulk::copy(span.data.cast::<u8>(), to, span.len);
        }
        to.add(span.len).write(0);
        std::slice::from_raw_parts(to, span.len)
    };
    if is_c_string {
        return Ok(());
    }
    match find_nul(written) {
        Some(at) => Err(Failure::new(field, EncodeCause::NulInString { at })),
        None => Ok(()),
    }
}

fn find_nul(bytes: &[u8]) -> Option<usize> {
    // SAFETY: the slice is readable for its length.
    let hit = unsafe { libc::memchr(bytes.as_ptr().cast(), 0, bytes.len()) };
    (!hit.is_null()).then(|| hit as usize - bytes.as_ptr() as usize)
}

/// Writes the number of units, and then each unit with 32 bits, as the DDS middlewares of ROS do.
///
/// # Safety
/// As for [`view`].
#[inline(never)]
unsafe fn wstring<S: Sink>(at: *const u8, access: StringAccess, field: FieldId, sink: &mut S) -> Encoded {
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let span = unsafe { view(at, access, field)? };
    number(span.len, span.len, field, sink)?;
    let bytes = span.len.checked_mul(4).ok_or_else(|| Failure::new(field, EncodeCause::TooLong { len: span.len }))?;
    let to = room(4, bytes, field, sink)?;
    if !to.is_null() {
        for i in 0..span.len {
            // SAFETY: the string has `len` units, and `room` returned 4 bytes for each.
            unsafe {
                let unit = u32::from(span.data.cast::<u16>().add(i).read_unaligned());
                to.add(4 * i).cast::<u32>().write_unaligned(unit.to_le());
            }
        }
    }
    Ok(())
}

/// # Safety
/// `at` is a sequence object of the kind that `sequence` describes.
#[inline(always)]
unsafe fn sequence<S: Sink>(at: *const u8, sequence: &Sequence, field: FieldId, sink: &mut S) -> Encoded {
    let Sequence { access, bound, element, layout } = sequence;
    // SAFETY: the caller upholds the contract in this function's `# Safety` section.
    let (data, len) = unsafe { access.elements(at) };
    if S::SKIPS_DEVICES && data.is_null() && matches!(access, SequenceAccess::Buffer(_)) {
        return count(0, *bound, field, sink);
    }
    count(len, *bound, field, sink)?;
    if len == 0 {
        return Ok(());
    }
    if data.is_null() {
        return match access {
            // SAFETY: the caller upholds the contract in this function's `# Safety` section.
            SequenceAccess::Buffer(functions) => unsafe { fetch(at, functions, len, field, sink) },
            _ => Err(Failure::new(field, EncodeCause::NullData { size: len })),
        };
    }
    let bytes = |each: usize| len.checked_mul(each).ok_or_else(|| Failure::new(field, EncodeCause::TooLong { len }));
    // SAFETY: there are `len` elements at `data`, each as large as `element` says.
    unsafe {
        match element {
            Element::Run(run) => {
                let all = Run { len: bytes(run.len)?, align: run.align };
                // Only a sequence of plain numbers has a layout, and only those are read ahead.
                if layout.is_some() { sink.numbers(data, all, field) } else { copy(data, all, field, sink) }
            }
            Element::Bools => bools(data, len, field, sink),
            Element::Program { stride, body } => (0..len).try_for_each(|i| walk(body, data.add(i * stride), sink)),
        }
    }
}

/// Copies bytes from the memory of a device.
///
/// # Safety
/// `at` is a sequence object of the class of these functions.
#[cold]
unsafe fn fetch<S: Sink>(
    at: *const u8,
    functions: &BufferFunctions,
    len: usize,
    field: FieldId,
    sink: &mut S,
) -> Encoded {
    let to = room(1, len, field, sink)?;
    let mut reason = [0; MAX_REASON_BYTES];
    // SAFETY: the caller's promise; there is room for `len` bytes and for a reason.
    if to.is_null() || unsafe { (functions.fetch)(at.cast(), to, len, reason.as_mut_ptr()) } {
        return Ok(());
    }
    let text = reason.iter().map(|c| c.to_ne_bytes()[0]).take_while(|byte| *byte != 0).collect::<Vec<u8>>();
    let reason = String::from_utf8_lossy(&text).into_owned();
    Err(Failure::new(field, EncodeCause::OnDevice { len, reason }))
}

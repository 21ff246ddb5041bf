//! Moves messages between the memory of C programs and shared memory, with the [`shoal_message::cdr::Plan`] of their
//! type.
//!
//! There is one wrapper for each kind of message argument. [`Typed`] and [`Serialized`] are sent, and [`Target`] and
//! [`Bytes`] receive. Each reports the message's size to `heap::on_message`, which tunes glibc's allocator.

use std::cell::Cell;
use std::ffi::c_void;
use std::marker::PhantomData;
use std::ops::Range;
use std::sync::Arc;

use shoal_rmw::cdr::{ArrayBuffer, BorrowedArray, Plan, Progress};
use shoal_rmw::{CDR_LITTLE_ENDIAN, Held, Incoming, Outgoing};

use crate::boundary::{Failure, In, InOut};
use crate::in_place::{self, Around, ArrayLoan, Arrays};
use crate::sys;
use crate::typesupport::{MessageType, heap};

/// Bytes of the encapsulation header before every serialized message.
const HEADER: usize = 4;

/// The size of a taken serialized message is padded to a multiple of this many bytes.
const PADDING: usize = 4;

/// A ROS message to send, as `rmw_publish` gets it.
#[derive(Clone, Copy)]
pub struct Typed<'a> {
    plan: &'a Plan,
    message: *const u8,
    call: PhantomData<&'a c_void>,
}

impl<'a> Typed<'a> {
    /// Wraps a message argument. The C header of each function with such an argument demands a message of the
    /// endpoint's type.
    pub fn new(plan: &'a Plan, message: In<'a, c_void>) -> Result<Typed<'a>, Failure> {
        Ok(Typed { plan, message: message.pointer()?.cast(), call: PhantomData })
    }

    /// Returns the size of the body, and writes the body to `out` if it fits into `room` bytes.
    ///
    /// # Safety
    /// `out` is not NULL, and only this call uses its `room` bytes. They need not be initialized.
    #[inline]
    unsafe fn write_raw(&self, out: *mut u8, room: usize) -> shoal_rmw::Result<usize> {
        // SAFETY: the caller's promise, and an initialized message of the plan's type (see `new`).
        let size =
            unsafe { self.plan.encode_if_it_fits(self.message, std::slice::from_raw_parts_mut(out.cast(), room)) }?;
        heap::on_message(size);
        Ok(size)
    }

    /// Calls `visit` for each field that can be on a device, with its address and its number of bytes there.
    pub fn for_each_buffer(&self, visit: &mut dyn FnMut(*const u8, usize)) {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        unsafe { self.plan.for_each_buffer(self.message, visit) }
    }

    /// The body that the message would have if its buffers on devices were empty.
    pub fn without_devices(&self) -> shoal_rmw::Result<Vec<u8>> {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        Ok(unsafe { self.plan.encode_without_devices(self.message) }?)
    }

    /// Returns the size of the serialized body, and how many of its bytes come before and after `array`. The second
    /// value is `None` if the message does not contain the array.
    pub fn around(&self, array: &BorrowedArray) -> shoal_rmw::Result<(usize, Option<Around>)> {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        let (size, found) = unsafe { self.plan.size_around(self.message, array.first()) }?;
        Ok((size, found.map(|found| Around { before: found.start, after: size - found.end })))
    }

    /// Serializes the other fields around an array that is already in `loan`, the shared memory that the publisher has
    /// lent. Returns the range of the body in the loan, or `None` if the fields do not fit.
    pub fn write_around(
        &self,
        size: usize,
        around: Around,
        loan: &ArrayLoan,
    ) -> shoal_rmw::Result<Option<Range<usize>>> {
        let Some(part) = loan.part_for(size, around.before) else { return Ok(None) };
        // SAFETY: `part_for` has returned the range. The user does not touch the memory while the message is published.
        let body = unsafe { loan.body(&part) };
        Ok(Some(part.start..part.start + self.write(body)?))
    }
}

impl Outgoing for Typed<'_> {
    fn size(&self) -> shoal_rmw::Result<usize> {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        let size = unsafe { self.plan.size(self.message) }?;
        heap::on_message(size);
        Ok(size)
    }

    fn encapsulation(&self) -> [u8; HEADER] {
        CDR_LITTLE_ENDIAN
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        Ok(unsafe { self.plan.encode(self.message, out) }?)
    }

    fn write_reporting(&self, out: &mut [u8], progress: &mut dyn Progress) -> shoal_rmw::Result<usize> {
        // SAFETY: an initialized message of the plan's type, which does not change during the call (see `new`).
        Ok(unsafe { self.plan.encode_reporting(self.message, out, progress) }?)
    }

    #[inline]
    fn write_if_it_fits(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        // SAFETY: the slice is writable, and stays initialized.
        unsafe { self.write_raw(out.as_mut_ptr(), out.len()) }
    }
}

/// A message that the caller has serialized: encapsulation header and body.
pub struct Serialized<'a> {
    encapsulation: [u8; HEADER],
    body: &'a [u8],
}

impl<'a> Serialized<'a> {
    /// Splits a serialized message into its parts. Fails when it is too short for the header.
    pub fn new(message: In<'a, sys::rmw_serialized_message_t>) -> Result<Serialized<'a>, Failure> {
        let array = message.get()?;
        let length = array.buffer_length;
        if array.buffer.is_null() || length < HEADER {
            let name = message.name();
            return Err(Failure::invalid(format!(
                "{name} has {length} bytes, but a serialized message begins with a header of {HEADER} bytes"
            )));
        }
        // SAFETY: the buffer has `buffer_length` bytes, and does not change during the call.
        let bytes = unsafe { std::slice::from_raw_parts(array.buffer.cast_const(), length) };
        heap::on_message(length);
        let (header, body) = bytes.split_at(HEADER);
        let mut encapsulation = [0; HEADER];
        encapsulation.copy_from_slice(header);
        Ok(Serialized { encapsulation, body })
    }

    /// The same bytes as an [`Incoming`] sample, so that they can be deserialized.
    pub fn incoming(&self) -> Incoming<'a> {
        Incoming { encapsulation: self.encapsulation, body: self.body.into() }
    }
}

impl Outgoing for Serialized<'_> {
    fn size(&self) -> shoal_rmw::Result<usize> {
        Ok(self.body.len())
    }

    fn encapsulation(&self) -> [u8; HEADER] {
        self.encapsulation
    }

    fn write(&self, out: &mut [u8]) -> shoal_rmw::Result<usize> {
        let room = out.len();
        let target = out.get_mut(..self.body.len()).ok_or_else(|| {
            shoal_rmw::Error::Other(format!(
                "the message has {} bytes, but its place in shared memory has {room}",
                self.body.len()
            ))
        })?;
        target.copy_from_slice(self.body);
        Ok(self.body.len())
    }
}

/// A ROS message into which a sample is deserialized.
pub struct Target<'a> {
    plan: &'a Plan,
    message: *mut u8,
    /// The zero-copy arrays that the message had before this take. They are kept here so that their memory is released
    /// only after the take has released its locks.
    previous_arrays: Cell<Option<Arc<Arrays>>>,
    call: PhantomData<&'a mut c_void>,
}

impl<'a> Target<'a> {
    /// Wraps a message argument. The C header of each function with such an argument demands a message of the
    /// endpoint's type.
    pub fn new(plan: &'a Plan, message: InOut<'a, c_void>) -> Result<Target<'a>, Failure> {
        Ok(Target { plan, message: message.pointer()?.cast(), previous_arrays: Cell::default(), call: PhantomData })
    }

    /// Wraps an entry of a message sequence. Fails for NULL.
    ///
    /// # Safety
    /// `message` is NULL, or points to an initialized message of the plan's type that only this value writes during 'a.
    pub unsafe fn from_raw(plan: &'a Plan, message: *mut c_void) -> Result<Target<'a>, Failure> {
        if message.is_null() {
            return Err(Failure::invalid("a message in the sequence is NULL"));
        }
        Ok(Target { plan, message: message.cast(), previous_arrays: Cell::default(), call: PhantomData })
    }

    pub fn address(&self) -> *const c_void {
        self.message.cast_const().cast()
    }

    /// Whether the user allows every take into this message to be zero-copy.
    #[inline]
    pub fn accepts_in_place(&self) -> bool {
        in_place::accepts(self.message)
    }

    /// Removes the zero-copy arrays of an earlier take from the message. Otherwise its sequences and vectors would free
    /// or overwrite shared memory.
    #[inline(always)]
    fn clear(&self) {
        // SAFETY: an initialized message, which this call may write (see `new`).
        self.previous_arrays.set(unsafe { in_place::take_out(self.message) });
    }

    /// As [`fill`](Self::fill), but leaves long arrays in the shared memory that `held` keeps alive. Returns whether
    /// any array was left there.
    pub fn fill_in_place(
        &self,
        message_type: &Arc<MessageType>,
        incoming: Incoming,
        held: Option<Held>,
    ) -> shoal_rmw::Result<bool> {
        let Some(held) = held else { return self.fill(incoming).map(|()| false) };
        self.clear();
        let (encapsulation, ptr, len) = (incoming.encapsulation, incoming.body.as_ptr(), incoming.body.len());
        // SAFETY: an initialized message of the plan's type, which this call may write. `held` keeps the body alive as
        // long as the arrays are in the message: `shoal.h` requires the user to release the message before changing or
        // destroying it.
        let borrowed =
            unsafe { self.plan.decode_in_place(encapsulation, ptr, len, self.message, in_place::MIN_ARRAY_BYTES) }?;
        let any = !borrowed.is_empty();
        if any {
            in_place::set_arrays(self.message, Arrays::received(message_type, borrowed, held));
        }
        Ok(any)
    }

    /// As [`fill`](Self::fill), but the first long array may take over the memory of `buffer`, if it was read ahead.
    #[cold]
    pub fn fill_from(
        &self,
        message_type: &MessageType,
        incoming: Incoming,
        buffer: &mut ArrayBuffer,
    ) -> shoal_rmw::Result<()> {
        self.clear();
        heap::on_message(incoming.body.len());
        // SAFETY: an initialized message of the plan's type, which this call may write (see `new`). A buffer belongs to
        // one subscription, and so to one type.
        Ok(unsafe { self.plan.decode_with(incoming, self.message, buffer, message_type.heap()) }?)
    }

    /// Deserializes into the message.
    #[inline(always)]
    pub fn fill(&self, incoming: Incoming) -> shoal_rmw::Result<()> {
        self.clear();
        let (encapsulation, ptr, len) = (incoming.encapsulation, incoming.body.as_ptr(), incoming.body.len());
        heap::on_message(len);
        // SAFETY: an initialized message of the plan's type, which this call may write (see `new`). The body is
        // readable for `len` bytes during this call.
        Ok(unsafe { self.plan.decode(encapsulation, ptr, len, self.message) }?)
    }
}

/// A byte array of the caller, which grows in memory of its own allocator.
#[derive(Clone, Copy)]
pub struct Bytes<'a> {
    array: *mut sys::rmw_serialized_message_t,
    /// The name of the argument.
    name: &'static str,
    call: PhantomData<&'a mut c_void>,
}

impl<'a> Bytes<'a> {
    /// Wraps an argument to which a serialized message is written.
    pub fn new(array: InOut<'a, sys::rmw_serialized_message_t>) -> Result<Bytes<'a>, Failure> {
        Ok(Bytes { array: array.pointer()?, name: array.shared().name(), call: PhantomData })
    }

    pub fn address(&self) -> *const c_void {
        self.array.cast_const().cast()
    }

    /// Makes room for a header and `body` bytes after it. Writes the header, and returns where to write the body,
    /// which may be uninitialized.
    fn prepare(&self, encapsulation: [u8; HEADER], body: usize) -> Result<*mut u8, Failure> {
        let length = HEADER
            .checked_add(body)
            .ok_or_else(|| Failure::bad_alloc(format!("no memory for a message of {body} bytes")))?;
        // SAFETY: an initialized array, which this call may write.
        let array = unsafe { &mut *self.array };
        if array.buffer_capacity < length {
            // SAFETY: the array is initialized, and the header of rmw_serialize allows this call to resize it.
            let code = unsafe { sys::rcutils_uint8_array_resize(array, length) };
            if code != sys::RMW_RET_OK {
                return Err(Failure::bad_alloc(format!("{}: no memory for {length} bytes", self.name)));
            }
        }
        array.buffer_length = length;
        // SAFETY: the capacity is at least `length`, which includes the header.
        unsafe {
            array.buffer.cast::<[u8; HEADER]>().write(encapsulation);
            Ok(array.buffer.add(HEADER))
        }
    }

    /// Serializes a message into the array.
    pub fn write(&self, message: &Typed<'_>) -> Result<(), Failure> {
        let size = message.size()?;
        let body = self.prepare(message.encapsulation(), size)?;
        // SAFETY: `prepare` has made room for `size` bytes.
        let written = unsafe { message.write_raw(body, size) }?;
        if written != size {
            return Err(Failure::error(format!(
                "the message changed from {size} to {written} bytes while it was serialized"
            )));
        }
        Ok(())
    }

    /// Copies a sample into the array, and adds zeros up to a multiple of 4 bytes. RTPS pads every payload like this
    /// (DDSI-RTPS 9.4.2.15), and ROS's own tests of `topic echo --raw` expect it.
    pub fn fill(&self, incoming: Incoming) -> Result<(), Failure> {
        heap::on_message(incoming.body.len());
        let padded = incoming.body.len().checked_next_multiple_of(PADDING).unwrap_or(usize::MAX);
        let body = self.prepare(incoming.encapsulation, padded)?;
        // SAFETY: the sample is readable for `len` bytes during this call. The array has room for `padded` bytes, and
        // overlaps nothing.
        unsafe {
            std::ptr::copy_nonoverlapping(incoming.body.as_ptr(), body, incoming.body.len());
            body.add(incoming.body.len()).write_bytes(0, padded - incoming.body.len());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sample and the array are two mappings of one page. So the copy changes nothing, and zero-filling the array
    /// before the copy would destroy the sample, which the test would notice.
    #[test]
    fn a_serialized_take_writes_each_byte_once_and_pads_with_zeros() {
        const PAGE: usize = 4096;
        // SAFETY: two new mappings of a new file of this length. Zero is a valid value of every field of the array.
        unsafe {
            let file = libc::memfd_create(c"twice".as_ptr(), libc::MFD_CLOEXEC);
            assert_eq!(libc::ftruncate(file, PAGE as libc::off_t), 0);
            let rights = libc::PROT_READ | libc::PROT_WRITE;
            let map = || libc::mmap(std::ptr::null_mut(), PAGE, rights, libc::MAP_SHARED, file, 0).cast::<u8>();
            let (sample, buffer) = (map(), map());
            sample.write_bytes(7, PAGE);
            let mut array = sys::rmw_serialized_message_t { buffer, buffer_capacity: PAGE, ..std::mem::zeroed() };
            let bytes = Bytes { array: &mut array, name: "array", call: PhantomData };
            let body = shoal_rmw::Payload::from_raw(sample.add(HEADER), 5);
            assert!(bytes.fill(Incoming { encapsulation: [0, 1, 0, 0], body }).is_ok());
            assert_eq!(std::slice::from_raw_parts(buffer, array.buffer_length), [0, 1, 0, 0, 7, 7, 7, 7, 7, 0, 0, 0]);
        }
    }
}

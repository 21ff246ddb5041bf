//! shoal.h: zero-copy messages, also for the Python package `shoal`.
//!
//! The *container* of an array (a C sequence or `std::vector`) is made to point to memory that it does not own: to a
//! received sample, to shared memory that a publisher lends for writing, or to the caller's elements during one
//! publish. `crate::in_place` tracks such messages by their address.

use std::ffi::{c_char, c_void};

use shoal_rmw::ArrayUse;
use shoal_rmw::cdr::{BorrowedArray, ContainerLayout};

use crate::boundary::{Failure, In, InOut, exports};
use crate::entry::{endpoints, publish, take};
use crate::handle::PublisherData;
use crate::in_place::{Around, ArrayLoan, Arrays};
use crate::message::{Target, Typed};
use crate::typesupport::Array;
use crate::{in_place, python, sys};

exports! {
    /// Takes the next message, and leaves its long arrays in the publisher's shared memory.
    fn shoal_subscription_take_in_place(
        subscription: *const sys::rmw_subscription_t,
        ros_message: *mut c_void,
        message_info: *mut sys::rmw_message_info_t,
        taken: *mut bool,
    ) -> sys::rmw_ret_t = take;
    /// Allows every take into this message to be zero-copy.
    fn shoal_message_accept_in_place(ros_message: *mut c_void) -> sys::rmw_ret_t = accept;
    /// Lists the arrays of a message that are in shared memory.
    fn shoal_message_arrays(
        ros_message: *const c_void,
        arrays: *mut sys::shoal_array_t,
        capacity: usize,
        count: *mut usize,
    ) -> sys::rmw_ret_t = list;
    /// Empties the zero-copy arrays of a message, and releases their shared memory.
    fn shoal_message_release(ros_message: *mut c_void) -> sys::rmw_ret_t = release;
    /// Lends shared memory for an array of a message, so that the array can be published zero-copy.
    fn shoal_publisher_lend_array(
        publisher: *const sys::rmw_publisher_t,
        ros_message: *mut c_void,
        path: *const c_char,
        size: usize,
    ) -> sys::rmw_ret_t = lend;
    /// Makes a lent array stay readable in its message after the message is published.
    fn shoal_message_keep_array(ros_message: *mut c_void) -> sys::rmw_ret_t = keep;
    /// Returns whether the array that `shoal_message_keep_array` keeps in this message was published.
    fn shoal_message_array_is_sent(ros_message: *const c_void, sent: *mut bool) -> sys::rmw_ret_t = is_sent;
    /// Publishes a message whose arrays are taken from other memory, such as that of numpy.
    fn shoal_publisher_publish_arrays(
        publisher: *const sys::rmw_publisher_t,
        ros_message: *mut c_void,
        arrays: *const sys::shoal_array_t,
        count: usize,
    ) -> sys::rmw_ret_t = publish_arrays;
    /// Replaces the conversion functions of an rclpy message type by functions that take its messages zero-copy.
    fn shoal_python_take_in_place(
        type_support: *const sys::rosidl_message_type_support_t,
        description: *mut c_void,
        functions: *mut sys::shoal_python_functions_t,
    ) -> sys::rmw_ret_t = take_in_python;
}

/// A sequence of numbers in a message, and the memory layout of its container.
type LocatedArray = (Array, ContainerLayout);

fn take(
    subscription: In<sys::rmw_subscription_t>,
    message: InOut<c_void>,
    info: InOut<sys::rmw_message_info_t>,
    taken: InOut<bool>,
) -> Result<(), Failure> {
    let data = subscription.handle()?;
    let target = Target::new(&data.message.plan, message)?;
    info.pointer()?;
    taken.write(false)?;
    take::report(take::take_in_place(subscription, data, &target)?, taken, Some(info))
}

fn accept(message: InOut<c_void>) -> Result<(), Failure> {
    in_place::accept(message.pointer()?.cast());
    Ok(())
}

fn list(
    message: In<c_void>,
    arrays: InOut<sys::shoal_array_t>,
    capacity: usize,
    count: InOut<usize>,
) -> Result<(), Failure> {
    let message = message.pointer()?.cast();
    count.write(0)?;
    let Some(found) = in_place::arrays(message) else { return Ok(()) };
    // SAFETY: the message has these arrays, and does not change during the call.
    let described = unsafe { found.paths(message) }.map(|(borrowed, name)| sys::shoal_array_t {
        path: name.path.as_ptr(),
        data: borrowed.first().cast(),
        size: borrowed.len(),
        format: name.format,
    });
    let described: Vec<_> = described.collect();
    count.write(described.len())?;
    arrays.write_array(described.into_iter().take(capacity))
}

fn release(message: InOut<c_void>) -> Result<(), Failure> {
    // SAFETY: an initialized message, which this call may write.
    drop(unsafe { in_place::release(message.pointer()?.cast()) });
    Ok(())
}

/// The end of the error message for an array whose size in bytes overflows.
const TOO_MANY: &str = "which no memory holds";

/// The size of `size` elements in bytes; `None` if no allocation can be that large.
fn bytes_of(size: usize, array: &Array) -> Option<usize> {
    size.checked_mul(array.width).filter(|bytes| isize::try_from(*bytes).is_ok())
}

/// The array at a path of a message of this publisher's type.
fn locate_array(publisher: &PublisherData, message: InOut<c_void>, path: In<c_char>) -> Result<LocatedArray, Failure> {
    // SAFETY: an initialized message of the publisher's type, as `shoal.h` requires.
    let found = unsafe { publisher.message.array(message.pointer()?.cast(), path.text()?) };
    let found = found.map_err(|why| Failure::invalid(format!("{}: {why}", path.name())))?;
    // SAFETY: the array's container (its sequence or vector) belongs to the message.
    let layout = found.layout.filter(|layout| unsafe { layout.is_accessible(found.container) }).ok_or_else(|| {
        let path = path.text().unwrap_or_default();
        Failure::unsupported(format!("'{path}' must have its elements on the heap or on a device: use rmw_publish()"))
    })?;
    Ok((found, layout))
}

fn lend(
    publisher: In<sys::rmw_publisher_t>,
    message: InOut<c_void>,
    path: In<c_char>,
    size: usize,
) -> Result<(), Failure> {
    let data = publisher.handle()?;
    let at = message.pointer()?.cast::<u8>();
    let (array, layout) = locate_array(data, message, path)?;
    let bytes = bytes_of(size, &array).ok_or_else(|| Failure::invalid(format!("size is {size}, {TOO_MANY}")))?;
    // Release the old array only after all checks, so that a wrong argument does not destroy what the user has written.
    // SAFETY: an initialized message, which this call may write.
    drop(unsafe { in_place::take_out(at) });
    // Leave room for the other fields: as much as the last message needed, or else as much as they need now.
    let around = match data.margins.expected() {
        Some(around) => around,
        None => measure_other_fields(data, message, &array, layout)?,
    };
    let loan = ArrayLoan::new(data.publisher.get(), bytes, array.width, around)?;
    // SAFETY: the container belongs to the message. `shoal.h` requires that the user does not change it before the
    // message is published or released.
    let borrowed = unsafe { BorrowedArray::new(array.container, layout, loan.array(), size, array.width) };
    in_place::set_arrays(at, Arrays::lent(&data.message, borrowed, loan));
    // For the tools: the publisher now lends arrays, but has not published one zero-copy yet.
    if let Ok(lender) = data.publisher.get()
        && lender.array_use() == ArrayUse::None
    {
        lender.set_array_use(ArrayUse::Copied);
    }
    Ok(())
}

fn keep(message: InOut<c_void>) -> Result<(), Failure> {
    let arrays = in_place::arrays(message.pointer()?.cast());
    let lent = arrays.as_ref().and_then(|arrays| arrays.loan());
    let advice = "ros_message has no lent array: call shoal_publisher_lend_array() first";
    let (loan, _) = lent.ok_or_else(|| Failure::invalid(advice))?;
    Ok(loan.keep()?)
}

fn is_sent(message: In<c_void>, sent: InOut<bool>) -> Result<(), Failure> {
    let arrays = in_place::arrays(message.pointer()?.cast());
    sent.write(arrays.is_some_and(|arrays| arrays.loan().is_some_and(|(loan, _)| loan.is_sent())))
}

/// Measures how many bytes of the serialized message come before and after an array, with the current values of the
/// other fields.
fn measure_other_fields(
    data: &PublisherData,
    message: InOut<c_void>,
    array: &Array,
    layout: ContainerLayout,
) -> Result<Around, Failure> {
    let typed = Typed::new(&data.message.plan, message.shared())?;
    let Array { container, width, .. } = *array;
    // SAFETY: the container belongs to the message, which this call may write. Until `restore`, the container claims to
    // have one element, at a dummy address. Measuring reads no elements, so nothing accesses that element.
    let placeholder = unsafe { BorrowedArray::new(container, layout, container, 1, width) };
    let measured = typed.around(&placeholder);
    // SAFETY: the message still exists, and has not changed since `BorrowedArray::new`.
    unsafe { placeholder.restore() };
    Ok(measured?.1.unwrap_or_default())
}

/// The arrays of a message that point to the caller's elements during one publish. Dropping this restores them.
#[derive(Default)]
struct Replaced(Vec<BorrowedArray>);

impl Replaced {
    fn add(&mut self, (found, layout): &LocatedArray, array: &sys::shoal_array_t) {
        let (container, first) = (found.container, array.data.cast_mut().cast());
        // SAFETY: the container belongs to the message, which this call may write. The elements are only read, and
        // `shoal.h` requires them to be valid during the call.
        self.0.push(unsafe { BorrowedArray::new(container, *layout, first, array.size, found.width) });
    }
}

impl Drop for Replaced {
    fn drop(&mut self) {
        // Restore in reverse order, because the caller may have named a path twice.
        for borrowed in self.0.drain(..).rev() {
            // SAFETY: the publish has not returned yet, and nothing else has changed the message.
            unsafe { borrowed.restore() };
        }
    }
}

fn publish_arrays(
    publisher: In<sys::rmw_publisher_t>,
    message: InOut<c_void>,
    arrays: In<sys::shoal_array_t>,
    count: usize,
) -> Result<(), Failure> {
    let data = publisher.handle()?;
    message.pointer()?;
    let mut replaced = Replaced::default();
    for array in arrays.array(count)? {
        // SAFETY: shoal.h requires `path` to be a string that lives during the call.
        let path = unsafe { In::from_raw(array.path, "the path of an array") };
        let found = locate_array(data, message, path)?;
        check_elements(path.text()?, &found.0, array)?;
        replaced.add(&found, array);
    }
    // Always copy: a zero-copy publish would release a lent array, which `replaced` then puts back into the message.
    publish::publish_copy(publisher, message.shared())
}

/// Fails if the field at `path` cannot hold the elements of `array`.
fn check_elements(path: &str, found: &Array, array: &sys::shoal_array_t) -> Result<(), Failure> {
    let letter = |format: c_char| char::from(format as u8);
    if array.format != found.format {
        let (given, own) = (letter(array.format), letter(found.format));
        return Err(Failure::invalid(format!("the elements for '{path}' are of type '{given}', but it needs '{own}'")));
    }
    if array.data.is_null() && array.size > 0 {
        return Err(Failure::invalid(format!("the array for '{path}' has {} elements at NULL", array.size)));
    }
    if bytes_of(array.size, found).is_none() {
        return Err(Failure::invalid(format!("the array for '{path}' has {} elements, {TOO_MANY}", array.size)));
    }
    Ok(())
}

fn take_in_python(
    type_support: In<sys::rosidl_message_type_support_t>,
    description: InOut<c_void>,
    functions: InOut<sys::shoal_python_functions_t>,
) -> Result<(), Failure> {
    let description = description.pointer()?;
    let ordinary = functions.read()?;
    let layout = endpoints::message_type(type_support)?.layout().map_err(|why| Failure::error(why.to_string()))?;
    // SAFETY: shoal.h requires the caller to hold the GIL, and to pass rclpy's functions for this type.
    functions.write(unsafe { python::in_place(&layout, description, ordinary) }?)
}

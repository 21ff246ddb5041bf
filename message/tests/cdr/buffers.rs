//! Sequences of bytes that may lie in the memory of a device.

use std::ffi::{c_char, c_void};

use shoal_message::cdr::{
    BufferFunctions, CompileError, ENCAPSULATION, EncodeError, Extent, Field, Kind, Layout, MAX_REASON_BYTES, Plan,
    SequenceAccess, Span,
};

/// A message whose only field is such a sequence.
struct Message {
    bytes: Vec<u8>,
    place: Place,
}

#[derive(Debug, PartialEq)]
enum Place {
    Processor,
    Device,
    /// A device that does not give its bytes.
    Broken,
}

static FUNCTIONS: BufferFunctions = BufferFunctions { view, fetch, resize };

/// # Safety
/// The plan calls the functions only with a message, which begins with its only field.
unsafe fn message<'a>(at: *const c_void) -> &'a Message {
    // SAFETY: the caller's promise.
    unsafe { &*at.cast() }
}

unsafe extern "C" fn view(at: *const c_void) -> Span {
    // SAFETY: see `message`.
    let message = unsafe { message(at) };
    let data = if message.place == Place::Processor { message.bytes.as_ptr().cast() } else { std::ptr::null() };
    Span { data, len: message.bytes.len() }
}

unsafe extern "C" fn fetch(at: *const c_void, to: *mut u8, len: usize, reason: *mut c_char) -> bool {
    // SAFETY: see `message`; there is room for `len` bytes and for the reason.
    unsafe {
        let message = message(at);
        assert_eq!((message.bytes.len(), message.place == Place::Processor), (len, false));
        if message.place == Place::Broken {
            reason.cast::<[u8; MAX_REASON_BYTES]>().write([b'x'; MAX_REASON_BYTES]);
            reason.add(7).write(0);
            return false;
        }
        to.copy_from_nonoverlapping(message.bytes.as_ptr(), len);
    }
    true
}

unsafe extern "C" fn resize(at: *mut c_void, len: usize) -> *mut c_void {
    // SAFETY: see `message`.
    let message = unsafe { &mut *at.cast::<Message>() };
    *message = Message { bytes: vec![0; len], place: Place::Processor };
    message.bytes.as_mut_ptr().cast()
}

fn compile(width: usize) -> Result<Plan, CompileError> {
    let extent = Extent::Sequence { bound: None, access: SequenceAccess::Buffer(&FUNCTIONS), layout: None };
    let fields = vec![Field { name: "data".into(), offset: 0, kind: Kind::Primitive { width }, extent }];
    Plan::compile(&Layout { name: "a/msg/B".into(), size_of: size_of::<Message>(), fields })
}

fn encode(message: &Message) -> Result<Vec<u8>, EncodeError> {
    let (plan, at) = (compile(1).expect("compiles"), (&raw const *message).cast());
    // SAFETY: a message of the plan's type.
    let mut out = vec![0xa5; unsafe { plan.size(at) }?];
    // SAFETY: as above.
    unsafe { plan.encode(at, &mut out) }.map(|len| out[..len].to_vec())
}

#[test]
fn bytes_are_the_same_on_the_wire_wherever_they_lie() {
    for place in [Place::Processor, Place::Device] {
        assert_eq!(encode(&Message { bytes: vec![7, 8, 9], place }), Ok(vec![3, 0, 0, 0, 7, 8, 9]));
    }
    assert_eq!(encode(&Message { bytes: vec![], place: Place::Broken }), Ok(vec![0; 4]), "nothing to fetch");
}

#[test]
fn a_device_that_does_not_give_its_bytes_is_an_error_with_its_reason() {
    let refused = encode(&Message { bytes: vec![7, 8], place: Place::Broken });
    assert_eq!(refused, Err(EncodeError::OnDevice { field: "data".into(), len: 2, reason: "xxxxxxx".into() }));
}

#[test]
fn what_is_received_goes_to_the_memory_of_the_processor() {
    let mut message = Message { bytes: vec![1; 9], place: Place::Device };
    for body in [&[2, 0, 0, 0, 5, 6][..], &[0; 4]] {
        let at = (&raw mut message).cast();
        // SAFETY: a message of the plan's type.
        unsafe { compile(1).expect("compiles").decode(ENCAPSULATION, body.as_ptr(), body.len(), at) }.expect("decodes");
        assert_eq!((&message.bytes[..], &message.place), (&body[4..], &Place::Processor));
    }
}

#[test]
fn elements_that_are_not_bytes_do_not_compile() {
    assert!(matches!(compile(4), Err(CompileError::NotBytes { .. })));
}

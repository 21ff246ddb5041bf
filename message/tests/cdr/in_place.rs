//! Arrays that stay in the body when it is decoded, and arrays that lie in the body before it is encoded.

use super::reference::reference;
use crate::common::cdr::model::{Count, Flavour, Type, Value, layout};
use crate::common::cdr::object::{Object, encode, size};
use shoal_message::cdr::{BorrowedArray, ContainerLayout, DecodeError, ENCAPSULATION, Plan, RawSequence};

const MIN_ARRAY_BYTES: usize = 16;

/// A text, bytes, and messages that each have a flag and numbers.
fn scene(bytes: usize, numbers: usize) -> (Type, Value) {
    let many = |width| (Type::Primitive(width), Count::Sequence(None));
    let inner = Type::Message(vec![(Type::Bool, Count::One), many(8)]);
    let ty = Type::Message(vec![(Type::String, Count::One), many(1), (inner, Count::Sequence(None)), many(4)]);
    let primitives = |n: usize| (0..n).map(|i| Value::Primitive(i as u64 + 3)).collect::<Vec<_>>();
    let inner = Value::Message(vec![vec![Value::Bool(true)], primitives(numbers)]);
    let text = vec![Value::String(b"text".to_vec())];
    (ty, Value::Message(vec![text, primitives(bytes), vec![inner.clone(), inner], primitives(1)]))
}

/// A body whose first byte is aligned for every number.
struct Body(Vec<u64>, usize);

impl Body {
    fn new(bytes: &[u8]) -> Body {
        let mut words = vec![0; bytes.len().div_ceil(8) + 1];
        for (word, chunk) in words.iter_mut().zip(bytes.chunks(8)) {
            let mut eight = [0; 8];
            eight[..chunk.len()].copy_from_slice(chunk);
            *word = u64::from_ne_bytes(eight);
        }
        Body(words, bytes.len())
    }

    fn contains(&self, at: *const u8) -> bool {
        (0..self.1).contains(&at.addr().wrapping_sub(self.0.as_ptr().addr()))
    }
}

/// Decodes the first `len` bytes of the body.
fn decode(plan: &Plan, body: &Body, len: usize, into: &mut Object) -> Result<Vec<BorrowedArray>, DecodeError> {
    // SAFETY: an object is a message of its type. The tests empty the containers before the body or the message goes.
    unsafe { plan.decode_in_place(ENCAPSULATION, body.0.as_ptr().cast(), len, into.ptr_mut(), MIN_ARRAY_BYTES) }
}

fn empty(borrowed: &[BorrowedArray]) {
    for borrowed in borrowed {
        // SAFETY: the message of each test still exists.
        unsafe { borrowed.empty() };
    }
}

#[test]
fn long_arrays_stay_in_the_body_and_all_else_is_decoded() {
    for flavour in [Flavour::Structs, Flavour::Functions] {
        for (bytes, numbers, expected) in [(100, 5, 3), (100, 1, 1), (15, 2, 2), (0, 0, 0)] {
            let (ty, value) = scene(bytes, numbers);
            let plan = Plan::compile(&layout(&ty, flavour)).expect("compiles");
            let body = Body::new(&reference(&ty, &value, false));
            let mut into = Object::new(&ty, flavour, &scene(3, 3).1);
            let borrowed = decode(&plan, &body, body.1, &mut into).expect("decodes");
            assert_eq!(into.value(), value);
            assert_eq!(borrowed.len(), expected, "{bytes} bytes, {numbers} numbers");
            assert!(borrowed.iter().all(|borrowed| body.contains(borrowed.first())));
            empty(&borrowed);
            assert_ne!(
                borrowed.is_empty(),
                into.value() != value,
                "what stays in the body is no longer in the message"
            );
        }
    }
}

#[test]
fn a_body_that_ends_too_early_leaves_nothing_in_place() {
    let (ty, value) = scene(100, 5);
    let plan = Plan::compile(&layout(&ty, Flavour::Structs)).expect("compiles");
    let body = Body::new(&reference(&ty, &value, false));
    for len in 0..body.1 {
        let mut into = Object::empty(&ty, Flavour::Structs);
        assert!(decode(&plan, &body, len, &mut into).is_err(), "{len} bytes");
        // Dropping the object frees what its containers name.
    }
}

#[test]
fn other_byte_orders_and_alignments_are_copied() {
    let (ty, value) = scene(100, 5);
    let plan = Plan::compile(&layout(&ty, Flavour::Structs)).expect("compiles");
    let mut swapped = Object::empty(&ty, Flavour::Structs);
    let body = Body::new(&reference(&ty, &value, true));
    // SAFETY: as in `decode`.
    let borrowed = unsafe {
        plan.decode_in_place([0, 0, 0, 0], body.0.as_ptr().cast(), body.1, swapped.ptr_mut(), MIN_ARRAY_BYTES)
    };
    assert_eq!((borrowed.expect("decodes").len(), swapped.value()), (0, value.clone()));
    let shifted = [&[0; 4][..], &reference(&ty, &value, false)].concat();
    let body = Body::new(&shifted);
    let mut into = Object::empty(&ty, Flavour::Structs);
    // SAFETY: as in `decode`. The body begins behind four other bytes.
    let borrowed = unsafe {
        plan.decode_in_place(
            ENCAPSULATION,
            body.0.as_ptr().cast::<u8>().add(4),
            body.1 - 4,
            into.ptr_mut(),
            MIN_ARRAY_BYTES,
        )
    };
    let borrowed = borrowed.expect("decodes");
    assert_eq!((borrowed.len(), into.value()), (1, value), "bytes are always aligned, and numbers of 8 bytes are not");
    empty(&borrowed);
}

#[test]
fn an_array_is_not_copied_when_it_lies_where_it_belongs() {
    let (ty, value) = scene(100, 1);
    let plan = Plan::compile(&layout(&ty, Flavour::Structs)).expect("compiles");
    let expected = reference(&ty, &value, false);
    let mut object = Object::new(&ty, Flavour::Structs, &value);
    // SAFETY: the sequence of bytes lies behind the text.
    let container = unsafe { object.ptr_mut().add(size_of::<RawSequence>()) };
    // SAFETY: as above.
    let own = unsafe { (*container.cast::<RawSequence>()).data.cast::<u8>() };
    // SAFETY: the message is valid.
    let (len, found) = unsafe { plan.size_around(object.ptr(), own) }.expect("a size");
    let found = found.expect("the message has the array");
    assert_eq!((len, found.len()), (expected.len(), 100));
    let mut out = vec![0xa5; len];
    out[found.clone()].copy_from_slice(&expected[found.clone()]);
    // SAFETY: the array lies in `out`, which exists until the container has its own memory again.
    let borrowed =
        unsafe { BorrowedArray::new(container, ContainerLayout::CSequence, out[found.start..].as_mut_ptr(), 100, 1) };
    assert_eq!(encode(&plan, &object, &mut out), Ok(len));
    assert_eq!(out, expected);
    // SAFETY: nobody has changed the message.
    unsafe { borrowed.restore() };
    assert_eq!((size(&plan, &object), object.value()), (Ok(len), value));
    // SAFETY: the message is valid.
    let other = unsafe { plan.size_around(object.ptr(), out.as_ptr()) };
    assert_eq!(other, Ok((len, None)), "it has no such array any more");
}

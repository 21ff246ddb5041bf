//! Compares plans with the model for random types and values, and gives them bodies that were truncated or forged.

use proptest::prelude::*;

use super::reference::reference;
use super::strategy::case;
use crate::common::cdr::containers::REQUESTED;
use crate::common::cdr::model::{Flavour, Type, Value, layout};
use crate::common::cdr::object::{Object, decode, encode, size};
use shoal_message::cdr::{DecodeError, ENCAPSULATION, Plan};
use shoal_test_support::sized;

/// The tests truncate and forge bodies of up to this length at every byte.
const MAX_BODY_BYTES: usize = 400;
const BIG_ENDIAN: [u8; 4] = [0, 0, 0, 0];

fn round_trip(ty: &Type, value: &Value, other: &Value, flavour: Flavour) {
    let plan = Plan::compile(&layout(ty, flavour)).expect("a model layout compiles");
    let expected = reference(ty, value, false);
    let object = Object::new(ty, flavour, value);
    assert_eq!(size(&plan, &object), Ok(expected.len()));
    assert!(plan.fixed_size().is_none_or(|size| size == expected.len()));
    let mut body = vec![0xa5; expected.len()];
    assert_eq!(encode(&plan, &object, &mut body), Ok(expected.len()));
    assert_eq!(body, expected);
    if plan.memory_is_cdr() {
        // SAFETY: the structure is as long as its body.
        assert_eq!(unsafe { std::slice::from_raw_parts(object.ptr(), body.len()) }, body);
    }
    if plan.has_cdr_layout() {
        // SAFETY: the structure is as long as its body.
        let memory = unsafe { std::slice::from_raw_parts(object.ptr(), body.len()) };
        let mut into = Object::new(ty, flavour, other);
        // SAFETY: as above, and the objects are different ones. A type that lies in memory as in its body has only
        // numbers and booleans.
        unsafe { into.ptr_mut().copy_from(body.as_ptr(), body.len()) };
        assert_eq!(into.value(), *value);
        assert_eq!(decode(&plan, ENCAPSULATION, memory, &mut into), Ok(()));
        assert_eq!(into.value(), *value);
    }
    for (encapsulation, body) in [(ENCAPSULATION, body), (BIG_ENDIAN, reference(ty, value, true))] {
        for mut into in [Object::empty(ty, flavour), Object::new(ty, flavour, other)] {
            assert_eq!(decode(&plan, encapsulation, &body, &mut into), Ok(()));
            assert_eq!(into.value(), *value);
        }
    }
}

/// Decoding must refuse every truncated body. Encoding must refuse a buffer that is one byte too short.
fn truncated(ty: &Type, value: &Value, flavour: Flavour) {
    let plan = Plan::compile(&layout(ty, flavour)).expect("a model layout compiles");
    let object = Object::new(ty, flavour, value);
    let body = reference(ty, value, false);
    for len in 0..body.len() {
        let mut into = Object::empty(ty, flavour);
        let outcome = decode(&plan, ENCAPSULATION, &body[..len], &mut into);
        assert!(matches!(outcome, Err(DecodeError::Truncated { .. })), "{len} of {}: {outcome:?}", body.len());
        into.value();
        assert!(encode(&plan, &object, &mut vec![0; len]).is_err());
    }
}

/// A forged body must give an error or a value. It must never make the plan allocate more elements than it has bytes,
/// and the message must stay valid.
fn forged(ty: &Type, value: &Value, flavour: Flavour, noise: u8) {
    let plan = Plan::compile(&layout(ty, flavour)).expect("a model layout compiles");
    let body = reference(ty, value, false);
    let forge = |change: &dyn Fn(&mut Vec<u8>)| {
        let mut body = body.clone();
        change(&mut body);
        for encapsulation in [ENCAPSULATION, BIG_ENDIAN] {
            let mut into = Object::empty(ty, flavour);
            REQUESTED.with(|most| most.set(0));
            let _ = decode(&plan, encapsulation, &body, &mut into);
            assert!(REQUESTED.with(|most| most.get()) <= body.len());
            into.value();
        }
    };
    for at in 0..body.len() {
        forge(&|body| body[at] ^= noise);
        forge(&|body| body[at] = 0xff);
        forge(&|body| {
            let end = body.len().min(at + 4);
            body[at..end].copy_from_slice(&0xffff_ff00_u32.to_le_bytes()[..end - at]);
        });
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(128, 512)))]

    #[test]
    fn plans_agree_with_the_model((ty, value, other) in case()) {
        round_trip(&ty, &value, &other, Flavour::Structs);
        round_trip(&ty, &value, &other, Flavour::Functions);
    }

    /// As on Fast DDS. The definitions that `~/get_type_description` sends count their NUL in their size.
    #[test]
    fn a_c_string_ends_at_its_first_nul((ty, value, _) in case(), tail in prop::collection::vec(0..3u8, 0..3)) {
        let plan = Plan::compile(&layout(&ty, Flavour::Structs)).expect("a model layout compiles");
        let with_tails = value.map_strings(&|text| [text, &[0], &tail].concat());
        let object = Object::new(&ty, Flavour::Structs, &with_tails);
        let expected = reference(&ty, &value, false);
        assert_eq!(size(&plan, &object), Ok(expected.len()));
        let mut body = vec![0xa5; expected.len()];
        assert_eq!(encode(&plan, &object, &mut body), Ok(expected.len()));
        assert_eq!(body, expected);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(8, 64)))]

    #[test]
    fn a_body_cut_anywhere_is_refused((ty, value, _) in case()) {
        prop_assume!(reference(&ty, &value, false).len() <= MAX_BODY_BYTES);
        truncated(&ty, &value, Flavour::Structs);
        truncated(&ty, &value, Flavour::Functions);
    }

    #[test]
    fn a_forged_body_costs_nothing_and_breaks_nothing((ty, value, _) in case(), noise in 1u8..) {
        prop_assume!(reference(&ty, &value, false).len() <= MAX_BODY_BYTES);
        forged(&ty, &value, Flavour::Structs, noise);
        forged(&ty, &value, Flavour::Functions, noise);
    }
}

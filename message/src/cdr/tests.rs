//! The operations of a plan, which are private. The other tests of plans are in `message/tests/cdr`.

use super::{Extent, Field, Kind, Layout, Plan, StringAccess};

/// A message of `size_of` bytes. Each field has an offset, a kind and an extent.
fn message(size_of: usize, fields: &[(usize, Kind, Extent)]) -> Layout {
    let field = |(offset, kind, extent)| Field { name: format!("at_{offset}"), offset, kind, extent };
    Layout { name: "a/msg/B".into(), size_of, fields: fields.iter().cloned().map(field).collect() }
}

#[test]
fn neighbours_without_padding_are_one_operation() {
    let operations =
        |size_of, fields: &[_]| Plan::compile(&message(size_of, fields)).expect("compiles").native.ops.len();
    let number = |at, width| (at, Kind::Primitive { width }, Extent::One);
    let point = |at| (at, Kind::Message(message(24, &[number(0, 8), number(8, 8), number(16, 8)]).into()), Extent::One);
    assert_eq!(operations(80, &[point(0), (24, Kind::Primitive { width: 8 }, Extent::Array(4)), point(56)]), 1);
    assert_eq!(operations(16, &[number(0, 4), number(4, 2), number(6, 1), number(7, 1), number(8, 8)]), 1);
    let padded = [number(0, 1), number(8, 8), number(16, 8), number(24, 4), number(28, 4)];
    assert_eq!(operations(32, &padded), 2, "split at the padding only");
    let text = (0, Kind::String(StringAccess::Struct), Extent::One);
    assert_eq!(operations(48, &[text, number(24, 8), number(32, 8), number(40, 4)]), 2);
    let flags = [(0, Kind::Bool, Extent::Array(2)), (2, Kind::Bool, Extent::One), number(3, 1), number(4, 4)];
    assert_eq!(operations(8, &flags), 2);
}

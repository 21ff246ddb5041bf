//! The bytes from which Fast DDS computes the hash of a key.

use parking_lot::Mutex;
use shoal_message::{KeyEncoding, KeyFields};
use std::collections::BTreeSet;

const PADDING: &str = "its key fields have padding between them, so a Fast DDS publisher may give a key another hash \
                       than this bridge does. A DDS reader then keeps its depth once for each. Put the widest field first";

/// The types of whose padding the bridge has warned.
static PADDED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The key fields of a message. `None`: the message is not valid.
pub(crate) fn serialize(keys: &KeyFields, message: &[u8], encoding: KeyEncoding) -> Option<Vec<u8>> {
    let key = keys.serialize(message, encoding)?;
    let packed = keys.serialize(message, KeyEncoding { max_alignment: 1, ..encoding })?;
    let name = keys.model().name();
    if packed.len() < key.len() && PADDED.lock().insert(name.to_owned()) {
        log::warn!("{name}: {PADDING}");
    }
    Some(key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use shoal_message::idl::parse_definition;
    use shoal_message::ByteOrder;

    #[test]
    fn only_a_key_with_padding_is_reported() {
        let is_reported = |name: &str, fields: &str| {
            let idl = format!("module test {{ module msg {{ struct {name} {{ {fields} }}; }}; }};");
            let keys =
                KeyFields::of(parse_definition(&format!("test/msg/{name}"), &idl).expect("a type")).expect("a key");
            let encoding = KeyEncoding { order: ByteOrder::Big, max_alignment: 8 };
            assert!(serialize(&keys, &[0, 1, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0], encoding).is_some());
            PADDED.lock().contains(keys.model().name())
        };
        assert!(is_reported("Padded", "@key octet kind; @key long id;"));
        assert!(!is_reported("Packed", "@key long id; @key octet kind;"));
    }
}

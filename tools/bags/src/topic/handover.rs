//! Passes the definition of a type from a player to a recorder, so that a cut or merged bag keeps it on a computer that
//! lacks the type. The player writes a note for each type hash, which lasts as long as the player's messages do.

use super::{idl, types};
use crate::file::index::Schema;
use shoal_client::FoundPublisher;
use shoal_rmw::tools::read_note;
use shoal_rmw::{Context, TypeHash};
use std::sync::Arc;

fn note_name(hash: &TypeHash) -> String {
    hash.value.iter().fold("definition".into(), |name, byte| name + &format!("{byte:02x}"))
}

/// Call this before creating a publisher of the type.
pub(crate) fn offer_definition(context: &Context, hash: &TypeHash, schema: &Schema) {
    if let Some(text) = text_for_recorder(hash, schema) {
        // If shared memory is full, the recorder warns that it has no definition.
        let _ = context.write_note(&note_name(hash), text.as_bytes());
    }
}

/// The definition in a form from which the recorder can tell its encoding.
fn text_for_recorder(hash: &TypeHash, (header, bytes): &Schema) -> Option<String> {
    let text = String::from_utf8_lossy(bytes).into_owned();
    let model = || types::recorded_model(&header.name, &header.encoding, bytes);
    match header.encoding.as_str() {
        // An empty text is either a type without fields, or a recorder's way to store no definition.
        "ros2msg" if !text.is_empty() || model()?.hash() == *hash => Some(text),
        "ros2idl" if idl::is_idl(&text) => Some(text),
        "ros2idl" => idl::text(&model()?),
        _ => None,
    }
}

/// The definition that one of these publishers has offered for its type.
pub(crate) fn offered_definition(context: &Context, publishers: &[FoundPublisher]) -> Option<Arc<str>> {
    let read =
        |found: &FoundPublisher| read_note(context.dir(), found.detail.ctx_id, &note_name(&found.detail.type_hash));
    Some(String::from_utf8_lossy(&publishers.iter().find_map(read)?).into())
}

//! The types and type hashes that bags store. A subscription matches a publisher only if their type hashes are equal.

use super::interface;
use shoal_message::{Element, Field, Scalar, TypeHash, TypeModel, idl, msg};
use shoal_rmw::TypeInfo;
use std::collections::HashMap;

/// Parses the type hash stored in a bag. A writer that knows no hash stores an empty text, version 0, or zeros.
pub(crate) fn recorded(text: &str) -> Option<TypeHash> {
    TypeHash::parse(text).filter(|hash| hash.is_known() && hash.value != [0; 32])
}

/// Parses the definition stored in a bag.
pub(crate) fn recorded_model(type_name: &str, encoding: &str, text: &[u8]) -> Option<TypeModel> {
    let text = String::from_utf8_lossy(text);
    match encoding {
        // A `.msg` file has no heading, unlike that of a service or an action.
        "ros2msg" if text.starts_with("===") => interface::parse_definition(type_name, &text),
        "ros2msg" => msg::parse_definition(type_name, &text),
        "ros2idl" => idl::parse_definition(type_name, &text),
        _ => None,
    }
}

/// Whether `hash` is the hash of `model`, which was parsed from the definition `text`. The package `rosbags` hashes a
/// `char` as a type of its own, while ROS hashes it as `uint8`.
pub(crate) fn is_hash_of(hash: &TypeHash, model: &TypeModel, text: &[u8]) -> bool {
    if model.hash() == *hash {
        return true;
    }
    let text = String::from_utf8_lossy(text);
    let declarations = text.lines().filter_map(|line| line.trim().split_once(' '));
    let chars = declarations.filter(|(ty, _)| *ty == "char" || ty.starts_with("char["));
    let names: Vec<_> = chars.filter_map(|(_, rest)| rest.split_whitespace().next()).collect();
    let with_chars = with_fields(model, |field| {
        if field.ty.element == Element::Scalar(Scalar::Uint8) && names.contains(&field.name.as_str()) {
            field.ty.element = Element::Scalar(Scalar::Char);
        }
    });
    with_chars.is_some_and(|model| model.hash() == *hash)
}

/// The type after `change` has changed each of its fields, also the nested ones.
pub(crate) fn with_fields(model: &TypeModel, change: impl Fn(&mut Field)) -> Option<TypeModel> {
    TypeModel::collect(model.name(), |name| {
        let mut fields = model.fields(name).to_vec();
        fields.iter_mut().for_each(&change);
        Some(fields)
    })
}

/// The type under another name. The nested types of its own package move to the new package.
pub(crate) fn renamed(model: &TypeModel, new_name: &str) -> Option<TypeModel> {
    let (old_package, _) = model.name().split_once('/')?;
    let (new_package, _) = new_name.split_once('/')?;
    let moved = |name: &str| match name.split_once('/') {
        _ if name == model.name() => new_name.to_owned(),
        Some((package, rest)) if package == old_package => format!("{new_package}/{rest}"),
        _ => name.to_owned(),
    };
    let types: HashMap<_, _> = model.types().map(|(name, fields)| (moved(name), fields)).collect();
    TypeModel::collect(new_name, |name| {
        let mut fields = types.get(name)?.to_vec();
        for field in &mut fields {
            if let Element::Message(nested) = &mut field.ty.element {
                *nested = moved(nested);
            }
        }
        Some(fields)
    })
}

/// Formats a type hash for a bag. The text is empty if there is no hash.
pub(crate) fn text(hash: &TypeHash) -> String {
    if hash.is_known() { hash.to_string() } else { String::new() }
}

/// The type of `/clock`. Its hash has never changed.
pub(crate) fn clock() -> TypeInfo {
    let hash =
        TypeHash::parse("RIHS01_692f7a66e93a3c83e71765d033b60349ba68023a8c689a79e48078bcb5c58564").unwrap_or_default();
    TypeInfo { name: "rosgraph_msgs/msg/Clock".into(), hash, fixed_size: None, loanable_size: None }
}

//! The types that are installed, and type hashes in bags. A subscription matches a publisher only if their type hashes
//! are equal.

use super::{idl_files, is_word};
use serde_json::Value;
pub(crate) use shoal_message::idl::prefixes;
use shoal_message::{idl, msg, Element, Field, FieldType, Scalar, TypeHash, TypeModel};
use shoal_rmw::TypeInfo;
use std::collections::HashMap;
use std::path::PathBuf;

/// The size limit for an installed type description file.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The type as it is installed below one of these prefixes.
pub(crate) fn model(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let described = described_model(prefixes, type_name)?;
    // The description in JSON has no keys.
    let keyed = idl::installed_keys(prefixes, type_name).filter(|keys| keys.model().hash() == described.hash());
    Some(keyed.map_or(described, |keys| keys.model().clone()))
}

/// The installed version of the type that has this hash. An overlay may hide that version, so the prefixes are left out
/// one by one.
pub(crate) fn model_with_hash(prefixes: &[PathBuf], type_name: &str, hash: &TypeHash) -> Option<TypeModel> {
    (0..prefixes.len()).filter_map(|skipped| model(&prefixes[skipped..], type_name)).find(|model| model.hash() == *hash)
}

fn described_model(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let Some(description) = description(prefixes, type_name) else { return idl_files::model(prefixes, type_name) };
    let description = &description["type_description_msg"];
    let all = description["referenced_type_descriptions"].as_array()?;
    TypeModel::collect(type_name, |name| {
        let found = all.iter().chain([&description["type_description"]]).find(|one| one["type_name"] == name)?;
        found["fields"].as_array()?.iter().map(field).collect()
    })
}

/// The type as it is installed in the folders of `AMENT_PREFIX_PATH`.
pub fn installed_type(type_name: &str) -> Option<TypeModel> {
    model(&prefixes(), type_name)
}

fn field(json: &Value) -> Option<Field> {
    let number = |name: &str| usize::try_from(json["type"][name].as_u64()?).ok();
    let type_id = number("type_id")?.try_into().ok()?;
    let nested = json["type"]["nested_type_name"].as_str()?;
    let ty = FieldType::from_description(type_id, number("capacity")?, number("string_capacity")?, nested)?;
    Some(Field { name: json["name"].as_str()?.to_owned(), ty, is_key: false })
}

/// The hash that nodes of this machine have for a type. `None`: the type is not installed.
pub(crate) fn installed(type_name: &str) -> Option<TypeHash> {
    let Some(description) = description(&prefixes(), type_name) else {
        return installed_type(type_name).map(|model| model.hash());
    };
    let hashes = description.get("type_hashes")?.as_array()?;
    let own = hashes.iter().find(|one| one.get("type_name").is_some_and(|known| known == type_name))?;
    TypeHash::parse(own.get("hash_string")?.as_str()?)
}

/// The JSON type description that the ROS interface generator has installed for a type.
fn description(prefixes: &[PathBuf], type_name: &str) -> Option<Value> {
    let parts: Vec<_> = type_name.split('/').collect();
    let [package, kind, name] = parts[..] else { return None };
    if !parts.iter().all(|part| is_word(part)) {
        return None;
    }
    // The messages of a service or action, such as `Trigger_Event`, are described in that service's or action's file.
    let file = format!("{}.json", name.split('_').next()?);
    let found = prefixes.iter().map(|prefix| prefix.join("share").join(package).join(kind).join(&file));
    serde_json::from_str(&found.filter(is_short).find_map(|path| std::fs::read_to_string(path).ok())?).ok()
}

/// Parses the type hash stored in a bag. A writer that knows no hash stores an empty text, version 0, or zeros.
pub(crate) fn recorded(text: &str) -> Option<TypeHash> {
    TypeHash::parse(text).filter(|hash| hash.is_known() && hash.value != [0; 32])
}

/// Parses the definition stored in a bag.
pub(crate) fn recorded_model(type_name: &str, encoding: &str, text: &[u8]) -> Option<TypeModel> {
    let text = String::from_utf8_lossy(text);
    match encoding {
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
    if hash.is_known() {
        hash.to_string()
    } else {
        String::new()
    }
}

/// The type of `/clock`. Its hash has never changed.
pub(crate) fn clock() -> TypeInfo {
    let hash =
        TypeHash::parse("RIHS01_692f7a66e93a3c83e71765d033b60349ba68023a8c689a79e48078bcb5c58564").unwrap_or_default();
    TypeInfo { name: "rosgraph_msgs/msg/Clock".into(), hash, fixed_size: None, loanable_size: None }
}

fn is_short(path: &PathBuf) -> bool {
    std::fs::metadata(path).is_ok_and(|found| found.is_file() && found.len() <= MAX_FILE_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::topic::definition::Definitions;
    use shoal_message::msg::parse_definition;

    /// Covers the types without a `.msg` file. Needs a sourced ROS installation to find any type.
    #[test]
    fn installed_services_and_actions_have_the_hashes_that_their_packages_say() {
        let names =
            ["std_srvs/srv/SetBool", "test_msgs/srv/Arrays_Event", "test_msgs/action/Fibonacci_FeedbackMessage"];
        for name in names {
            let hash = model(&prefixes(), name).map(|model| model.hash());
            assert_eq!(hash, installed(name), "{name}");
            assert_eq!(Definitions::installed().of(name).is_some(), hash.is_some(), "{name}");
        }
    }

    /// Covers every installed message type. Needs a sourced ROS installation to find any type.
    #[test]
    fn every_installed_type_has_the_hash_that_its_package_says() {
        let mut definitions = Definitions::installed();
        for prefix in std::env::split_paths(&std::env::var_os("AMENT_PREFIX_PATH").unwrap_or_default()) {
            let packages = std::fs::read_dir(prefix.join("share")).into_iter().flatten().flatten();
            for (package, file) in packages.flat_map(|package| {
                let files = std::fs::read_dir(package.path().join("msg")).into_iter().flatten().flatten();
                files.map(move |file| (package.file_name(), file.path()))
            }) {
                if file.extension().is_none_or(|end| end != "msg") {
                    continue;
                }
                let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
                let name = format!("{}/msg/{name}", package.to_string_lossy());
                let text = definitions.of(&name).unwrap_or_else(|| panic!("no definition of {name}"));
                assert_eq!(parse_definition(&name, &text).map(|model| model.hash()), installed(&name), "{name}");
                let described = model(&prefixes(), &name);
                assert_eq!(described.map(|model| model.hash()), installed(&name), "{name}");
            }
        }
    }

    /// In a shell with ROS: the files that rosbag2 copies into a bag.
    #[test]
    fn installed_idl_files_give_the_hashes_of_their_types() {
        for prefix in prefixes() {
            for (name, needed) in [("Arrays", &["BasicTypes", "Constants", "Defaults"][..]), ("Strings", &[])] {
                let read =
                    |name: &&str| std::fs::read_to_string(prefix.join(format!("share/test_msgs/msg/{name}.idl")));
                let Ok(text) = [name].iter().chain(needed).map(read).collect::<Result<String, _>>() else { continue };
                let name = format!("test_msgs/msg/{name}");
                assert_eq!(idl::parse_definition(&name, &text).map(|model| model.hash()), installed(&name));
            }
        }
    }
}

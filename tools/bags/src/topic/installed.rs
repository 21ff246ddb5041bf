//! The types that are installed on this machine: their fields, their hashes, and the text of their definitions.

use super::idl;
use serde_json::Value;
use shoal_client::installed::{description, read, type_hash};
use shoal_message::idl::{installed_keys, parse_structs};
use shoal_message::msg::{parse_definition, parse_fields};
use shoal_message::{Container, Element, Field, FieldType, Scalar, TypeHash, TypeModel};
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

pub(crate) use shoal_message::idl::prefixes;

/// The type as it is installed below one of these prefixes, which are the folders of `AMENT_PREFIX_PATH`.
pub(crate) fn model(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let described = described_model(prefixes, type_name)?;
    // The description in JSON has no keys.
    let keyed = installed_keys(prefixes, type_name).filter(|keys| keys.model().hash() == described.hash());
    Some(keyed.map_or(described, |keys| keys.model().clone()))
}

/// The installed version of the type that has this hash. An overlay workspace may hide that version, so the search is
/// repeated with ever fewer leading prefixes.
pub(crate) fn model_with_hash(prefixes: &[PathBuf], type_name: &str, hash: &TypeHash) -> Option<TypeModel> {
    (0..prefixes.len()).filter_map(|skipped| model(&prefixes[skipped..], type_name)).find(|model| model.hash() == *hash)
}

fn described_model(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let Some(description) = description(prefixes, type_name) else { return model_from_idl(prefixes, type_name) };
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
pub(crate) fn hash(type_name: &str) -> Option<TypeHash> {
    let prefixes = prefixes();
    if description(&prefixes, type_name).is_some() {
        type_hash(&prefixes, type_name)
    } else {
        model(&prefixes, type_name).map(|model| model.hash())
    }
}

/// A message or service type, or a part of a service or an action, from the `.idl` files that every interface package
/// installs. Humble installs no other description of its types.
fn model_from_idl(prefixes: &[PathBuf], type_name: &str) -> Option<TypeModel> {
    let message = |name: &str| TypeModel::collect(name, |name| fields_from_idl(prefixes, name));
    message(type_name).or_else(|| {
        let request = message(&format!("{type_name}_Request"))?;
        Some(TypeModel::service(type_name, request, message(&format!("{type_name}_Response"))?))
    })
}

fn fields_from_idl(prefixes: &[PathBuf], type_name: &str) -> Option<Vec<Field>> {
    // rosidl writes these files in Latin-1. Only comments and constants have characters beyond ASCII.
    let idl = read(prefixes, type_name, "idl")?;
    let written = parse_structs(&String::from_utf8_lossy(&idl))?.remove(type_name);
    written.or_else(|| action_fields(type_name))
}

/// The fields of a message that rosidl derives from the goal, the result and the feedback of an action.
pub(super) fn action_fields(type_name: &str) -> Option<Vec<Field>> {
    let (package, name) = type_name.split_once("/action/")?;
    let (stem, suffix) = name.split_once('_')?;
    let action = format!("{package}/action/{stem}");
    let message = |name: &str, ty: &str| Field::new(name, Element::Message(ty.to_owned()), Container::Single);
    let number = |name: &str, scalar| Field::new(name, Element::Scalar(scalar), Container::Single);
    let goal_id = message("goal_id", "unique_identifier_msgs/msg/UUID");
    Some(match suffix {
        "SendGoal_Request" => vec![goal_id, message("goal", &format!("{action}_Goal"))],
        "SendGoal_Response" => vec![number("accepted", Scalar::Bool), message("stamp", "builtin_interfaces/msg/Time")],
        "GetResult_Request" => vec![goal_id],
        "GetResult_Response" => vec![number("status", Scalar::Int8), message("result", &format!("{action}_Result"))],
        "FeedbackMessage" => vec![goal_id, message("feedback", &format!("{action}_Feedback"))],
        _ => return None,
    })
}

/// Finds the definitions of types, and caches them.
///
/// Readers without ROS need a definition to decode a bag. The type's own `.msg` file comes first. Each type that it
/// uses follows, after a line of 80 `=` and a line `MSG: package/Type`. A type without a `.msg` file is written in IDL.
pub(crate) struct Definitions {
    prefixes: Vec<PathBuf>,
    known: HashMap<String, Option<Arc<str>>>,
}

impl Definitions {
    pub(crate) fn installed() -> Definitions {
        Definitions::below(prefixes())
    }

    fn below(prefixes: Vec<PathBuf>) -> Definitions {
        Definitions { prefixes, known: HashMap::new() }
    }

    /// The definition of a type such as `std_msgs/msg/String`, including all types that it uses. `None` if any of these
    /// types is not installed.
    pub(crate) fn of(&mut self, type_name: &str) -> Option<Arc<str>> {
        if let Some(known) = self.known.get(type_name) {
            return known.clone();
        }
        let in_idl = || idl::text(&model(&self.prefixes, type_name)?);
        let found = self.collect(type_name).or_else(in_idl).map(Arc::from);
        self.known.insert(type_name.to_owned(), found.clone());
        found
    }

    /// Works like [`of`](Self::of), but returns only the version of the type that has this hash, even if an overlay
    /// workspace hides it. An unknown hash matches any version.
    pub(crate) fn with_hash(&mut self, type_name: &str, hash: &TypeHash) -> Option<Arc<str>> {
        let first = self.of(type_name)?;
        let fits = |text: &str| parse_definition(type_name, text).is_some_and(|model| model.hash() == *hash);
        if !hash.is_known() || fits(&first) {
            return Some(first);
        }
        let found = (0..self.prefixes.len()).find_map(|skipped| {
            let rest = Definitions::below(self.prefixes[skipped..].to_vec());
            rest.collect(type_name).filter(|text| fits(text)).or_else(|| {
                let model = model(&rest.prefixes, type_name).filter(|model| model.hash() == *hash)?;
                idl::text(&model)
            })
        });
        found.map(Arc::from)
    }

    fn collect(&self, type_name: &str) -> Option<String> {
        let mut text = String::new();
        let mut listed = vec![type_name.to_owned()];
        let mut next = 0;
        while let Some(name) = listed.get(next) {
            let (package, short) = name.split_once("/msg/")?;
            let mut file = String::from_utf8_lossy_owned(read(&self.prefixes, name, "msg")?);
            if !file.ends_with('\n') {
                file.push('\n');
            }
            if next > 0 {
                text.push_str(&format!("{}\nMSG: {package}/{short}\n", "=".repeat(80)));
            }
            text.push_str(&file);
            for used in parse_fields(name, &file)?.iter().filter_map(|field| field.ty.nested()) {
                if !listed.iter().any(|known| known == used) {
                    listed.push(used.to_owned());
                }
            }
            next += 1;
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Covers the types without a `.msg` file. Needs a sourced ROS installation to find any type.
    #[test]
    fn installed_services_and_actions_have_the_hashes_that_their_packages_say() {
        let names =
            ["std_srvs/srv/SetBool", "test_msgs/srv/Arrays_Event", "test_msgs/action/Fibonacci_FeedbackMessage"];
        for name in names {
            let computed = model(&prefixes(), name).map(|model| model.hash());
            assert_eq!(computed, hash(name), "{name}");
            assert_eq!(Definitions::installed().of(name).is_some(), computed.is_some(), "{name}");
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
                assert_eq!(parse_definition(&name, &text).map(|model| model.hash()), hash(&name), "{name}");
                let described = model(&prefixes(), &name);
                assert_eq!(described.map(|model| model.hash()), hash(&name), "{name}");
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
                assert_eq!(shoal_message::idl::parse_definition(&name, &text).map(|model| model.hash()), hash(&name));
            }
        }
    }

    /// Needs a sourced ROS installation to find any type.
    #[test]
    fn each_kind_of_type_has_the_hash_that_later_distributions_install() {
        let parts = ["Goal", "Result", "FeedbackMessage", "SendGoal", "SendGoal_Request", "GetResult"];
        let action_fields = parts.map(|part| format!("test_msgs/action/NestedMessage_{part}"));
        let others =
            ["test_msgs/msg/MultiNested", "test_msgs/msg/Strings", "std_srvs/srv/Empty", "test_msgs/srv/Arrays"];
        for name in action_fields.iter().map(String::as_str).chain(others) {
            assert_eq!(model_from_idl(&prefixes(), name).map(|model| model.hash()), hash(name), "{name}");
        }
        for name in ["std_msgs/msg/Header_FeedbackMessage", "std_msgs/../msg/Header", "std_msgs/msg/", "Header"] {
            assert_eq!(model_from_idl(&prefixes(), name), None, "{name}");
        }
    }

    #[test]
    fn a_definition_has_every_type_that_it_needs_once() {
        let prefix = shoal_test_support::TempDir::on_disk();
        let file = |package: &str, name: &str, text: &str| {
            let folder = prefix.join("share").join(package).join("msg");
            std::fs::create_dir_all(&folder).expect("a folder");
            std::fs::write(folder.join(format!("{name}.msg")), text).expect("a file");
        };
        file("a", "Top", "# b/No in a comment\nb/Mid[<=3] mids\nOwn own\nstring<=5 text \"b/No\"\nint32 X=5");
        file("a", "Own", "b/Low[] lows\n");
        file("b", "Mid", "Low low\nbool[4] flags\n");
        file("b", "Low", "float64 x 1.5\n");
        file("b", "Torn", "c/Gone gone\n");
        let mut definitions = Definitions::below(vec![PathBuf::from("/nowhere"), prefix.to_path_buf()]);
        let top = definitions.of("a/msg/Top").expect("all is there");
        let names: Vec<_> = top.lines().filter_map(|line| line.strip_prefix("MSG: ")).collect();
        assert_eq!(names, ["b/Mid", "a/Own", "b/Low"]);
        assert!(top.contains(&format!("int32 X=5\n{}\nMSG: b/Mid\nLow low\n", "=".repeat(80))), "{top}");
        std::fs::write(prefix.join("share/b/msg/Latin.msg"), b"float64 x # in \xb5m\n").expect("a file");
        assert_eq!(definitions.of("b/msg/Latin").as_deref(), Some("float64 x # in \u{fffd}m\n"));
        for unknown in ["b/msg/Torn", "b/srv/Low", "a/msg/../msg/Own", "Own", "b/msg/"] {
            assert_eq!(definitions.of(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn a_definition_is_that_of_the_hash_also_below_an_overlay() {
        let root = shoal_test_support::TempDir::on_disk();
        let texts = ["float64 y\nfloat64 x\n", "float64 x\nfloat64 y\n"];
        let prefixes = ["overlay", "underlay"].map(|name| root.join(name));
        for (prefix, text) in prefixes.iter().zip(texts) {
            std::fs::create_dir_all(prefix.join("share/a/msg")).expect("a folder");
            std::fs::write(prefix.join("share/a/msg/Pose.msg"), text).expect("a file");
        }
        let mut definitions = Definitions::below(prefixes.to_vec());
        for text in texts {
            let hash = parse_definition("a/msg/Pose", text).expect("a type").hash();
            assert_eq!(definitions.with_hash("a/msg/Pose", &hash).as_deref(), Some(text));
        }
        assert_eq!(definitions.with_hash("a/msg/Pose", &TypeHash { version: 1, value: [7; 32] }), None);
        assert_eq!(definitions.with_hash("a/msg/Pose", &TypeHash::NONE).as_deref(), Some(texts[0]));
    }
}

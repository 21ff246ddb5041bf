//! Finds the files that the packages of ROS install for a type. The name of the type may come from the network or from
//! a bag, so it is checked before it becomes a path.

use serde_json::Value;
use shoal_rmw::TypeHash;
use std::path::PathBuf;

/// A larger file is ignored.
const MAX_FILE_BYTES: u64 = 16 << 20;

/// The contents of the `msg`, `idl` or `json` file of a type such as `std_srvs/srv/Trigger`, from the first of these
/// prefixes that has it.
pub fn read(prefixes: &[PathBuf], type_name: &str, extension: &str) -> Option<Vec<u8>> {
    let is_word = |part: &&str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let [package, kind, name] = Vec::from_iter(type_name.split('/'))[..] else { return None };
    if ![package, kind, name].iter().all(is_word) {
        return None;
    }
    // The parts of a service or action, such as `Trigger_Event`, are in the generated files of that service or action.
    let stem = if extension == "msg" { name } else { name.split('_').next()? };
    let paths = prefixes.iter().map(|prefix| prefix.join(format!("share/{package}/{kind}/{stem}.{extension}")));
    let is_small = |path: &PathBuf| path.metadata().is_ok_and(|found| found.is_file() && found.len() <= MAX_FILE_BYTES);
    paths.filter(is_small).find_map(|path| std::fs::read(path).ok())
}

/// The JSON description that rosidl has installed for a type. Humble installs none.
pub fn description(prefixes: &[PathBuf], type_name: &str) -> Option<Value> {
    serde_json::from_slice(&read(prefixes, type_name, "json")?).ok()
}

/// The hash that the [`description`] of a type lists for it.
pub fn type_hash(prefixes: &[PathBuf], type_name: &str) -> Option<TypeHash> {
    let description = description(prefixes, type_name)?;
    let entry = description["type_hashes"].as_array()?.iter().find(|entry| entry["type_name"] == type_name)?;
    TypeHash::parse(entry["hash_string"].as_str()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_service_of_an_action_is_found_in_the_file_of_the_action_and_no_name_leaves_its_package() {
        let prefix = shoal_test_support::TempDir::on_disk();
        let folder = prefix.path().join("share/nav/action");
        std::fs::create_dir_all(&folder).expect("a folder");
        let hash = format!("RIHS01_{}", "ab".repeat(32));
        let names = ["nav/action/Spin_SendGoal", "nav/./action/Spin", "nav//Spin"];
        let hashes = names.map(|name| serde_json::json!({"type_name": name, "hash_string": hash}));
        std::fs::write(folder.join("Spin.json"), serde_json::json!({"type_hashes": hashes}).to_string())
            .expect("a file");
        let found = names.map(|name| type_hash(&["/missing".into(), prefix.path().into()], name));
        assert_eq!(found, [TypeHash::parse(&hash), None, None]);
    }
}

//! The type hashes of the installed packages. rosidl writes them next to each definition.

use shoal_rmw::TypeHash;
use std::path::PathBuf;

#[derive(serde::Deserialize)]
struct Description {
    type_hashes: Vec<Entry>,
}

#[derive(serde::Deserialize)]
struct Entry {
    type_name: String,
    hash_string: String,
}

/// The hash of a service's type, such as `std_srvs/srv/Trigger` or `nav2_msgs/action/Spin_SendGoal`, in the first of
/// these prefixes that has it. The name may come from the network.
pub fn service_hash(prefixes: &[PathBuf], type_name: &str) -> Option<TypeHash> {
    let is_word = |part: &&str| !part.is_empty() && part.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    let [package, kind, name] = Vec::from_iter(type_name.split('/'))[..] else { return None };
    if ![package, kind, name].iter().all(is_word) {
        return None;
    }
    let definition = name.split('_').next()?;
    let read = |prefix: &PathBuf| std::fs::read(prefix.join(format!("share/{package}/{kind}/{definition}.json"))).ok();
    let description: Description = serde_json::from_slice(&prefixes.iter().find_map(read)?).ok()?;
    let entry = description.type_hashes.into_iter().find(|entry| entry.type_name == type_name)?;
    TypeHash::parse(&entry.hash_string)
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
        let found = names.map(|name| service_hash(&["/missing".into(), prefix.path().into()], name));
        assert_eq!(found, [TypeHash::parse(&hash), None, None]);
    }
}

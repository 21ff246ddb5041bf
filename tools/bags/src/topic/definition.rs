//! The text of a message type, from the packages that are installed.
//!
//! Readers without ROS need this text to decode a bag. The type's own `.msg` file comes first. Each type that it uses
//! follows, after a line of 80 `=` and a line `MSG: package/Type`. A type without a `.msg` file is written in IDL.

use super::{idl, is_word, types};
use shoal_message::msg::{parse_definition, parse_fields};
use shoal_message::TypeHash;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

/// Finds type definitions, and caches them.
pub(crate) struct Definitions {
    prefixes: Vec<PathBuf>,
    known: HashMap<String, Option<Arc<str>>>,
}

impl Definitions {
    /// Searches the folders of `AMENT_PREFIX_PATH`.
    pub(crate) fn installed() -> Definitions {
        Definitions::below(types::prefixes())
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
        let in_idl = || idl::text(&types::model(&self.prefixes, type_name)?);
        let found = self.collect(type_name).or_else(in_idl).map(Arc::from);
        self.known.insert(type_name.to_owned(), found.clone());
        found
    }

    /// Works like [`of`](Self::of), but gives only the version of the type that has this hash. An overlay may hide that
    /// version, so the prefixes are left out one by one. A hash of version 0 stands for any version.
    pub(crate) fn with_hash(&mut self, type_name: &str, hash: &TypeHash) -> Option<Arc<str>> {
        let first = self.of(type_name)?;
        let fits = |text: &str| parse_definition(type_name, text).is_some_and(|model| model.hash() == *hash);
        if !hash.is_known() || fits(&first) {
            return Some(first);
        }
        let found = (0..self.prefixes.len()).find_map(|skipped| {
            let rest = Definitions::below(self.prefixes[skipped..].to_vec());
            rest.collect(type_name).filter(|text| fits(text)).or_else(|| {
                let model = types::model(&rest.prefixes, type_name).filter(|model| model.hash() == *hash)?;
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
            let file = self.read(package, short)?;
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

    /// The text of a `.msg` file, always ending with a line break.
    fn read(&self, package: &str, name: &str) -> Option<String> {
        if !is_word(package) || !is_word(name) {
            return None;
        }
        let paths = self.prefixes.iter().map(|prefix| prefix.join("share").join(package).join("msg"));
        let mut text = paths
            .map(|folder| folder.join(format!("{name}.msg")))
            .find_map(|file| std::fs::read_to_string(file).ok())?;
        if !text.ends_with('\n') {
            text.push('\n');
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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

//! Checks that docs/reference/ros-semantics.md assigns every exported function to a concept, and
//! docs/reference/extensions.md every function of shoal.h to an extension.

use shoal_tests::points::root;

fn read(file: &str) -> String {
    std::fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The functions that a section's last paragraph lists; none where it lists none.
fn functions(section: &str) -> Vec<String> {
    let last = section.trim_end().rsplit("\n\n").next().unwrap_or_default().replace('\n', " ");
    let list = last.strip_prefix("*Functions:* ").and_then(|list| list.strip_suffix('.'));
    list.into_iter().flat_map(|list| list.split(", ")).map(|name| name.trim_matches('`').to_owned()).collect()
}

/// The functions of all sections of a page, sorted. Each section has some.
fn documented(page: &str) -> Vec<String> {
    let text = read(page);
    let mut named = Vec::new();
    for section in text.split("\n## ").skip(1) {
        let own = functions(section);
        assert!(!own.is_empty(), "{page}: '{}' ends without its functions", section.lines().next().unwrap_or_default());
        named.extend(own);
    }
    named.sort_unstable();
    named
}

#[test]
fn each_concept_of_ros_ends_with_its_functions_and_each_export_has_one_concept() {
    let exports = read("ffi/tests/exported_symbols.txt");
    // A name may be followed by the name of a header.
    let names = exports.lines().filter_map(|line| line.split(' ').next());
    assert_eq!(documented("docs/reference/ros-semantics.md"), names.collect::<Vec<_>>());
}

/// The functions of a header, sorted.
fn declared(header: &str) -> Vec<String> {
    let header = read(header);
    let code = header.lines().filter(|line| !line.trim_start().starts_with("//"));
    let names = code.filter_map(|line| line.split_once('(')?.0.split_whitespace().last());
    let mut declared: Vec<_> = names
        .map(|name| name.trim_start_matches('*'))
        .filter(|name| name.starts_with("shoal_"))
        .map(str::to_owned)
        .collect();
    declared.sort_unstable();
    declared
}

#[test]
fn each_extension_ends_with_its_functions_and_each_function_of_shoal_h_has_one_extension() {
    assert_eq!(documented("docs/reference/extensions.md"), declared("ffi/include/shoal.h"));
}

#[test]
fn the_page_on_captures_names_each_function_of_their_header() {
    let (page, names) = (read("docs/reference/bag-commands.md"), declared("ffi/include/shoal_captures.h"));
    let missing: Vec<_> = names.iter().filter(|name| !page.contains(&format!("`{name}`"))).collect();
    assert!(!names.is_empty() && missing.is_empty(), "docs/reference/bag-commands.md does not name {missing:?}");
}

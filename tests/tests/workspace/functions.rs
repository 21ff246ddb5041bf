//! Checks that each exported function has a description: a comment where it is defined or declared, and for the
//! functions of shoal_captures.h also a place in docs/guides/bags.md.

use shoal_tests::points::root;

fn read(file: &str) -> String {
    std::fs::read_to_string(root().join(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The name of the function whose declaration or definition begins in this line.
fn function_in(line: &str) -> Option<&str> {
    if line.trim_start().starts_with("//") {
        return None;
    }
    let name = line.split_once('(')?.0.split_whitespace().last()?;
    Some(name.trim_start_matches('*'))
}

/// The functions that have a `///` comment right above them.
fn commented(code: &str) -> Vec<&str> {
    let pairs = code.lines().zip(code.lines().skip(1));
    pairs.filter(|(above, _)| above.trim_start().starts_with("///")).filter_map(|(_, line)| function_in(line)).collect()
}

/// The functions of the plugin that a header declares.
fn declared(header: &str) -> Vec<&str> {
    header.lines().filter_map(function_in).filter(|name| name.starts_with("shoal_")).collect()
}

#[test]
fn each_export_of_the_rmw_api_has_a_comment() {
    let entries = root().join("ffi/src/entry").read_dir().expect("a folder").flatten();
    let files = entries.map(|entry| entry.path()).filter(|path| path.is_file());
    let code: String = files.map(|path| std::fs::read_to_string(path).expect("a text file")).collect();
    let commented = commented(&code);
    let exports = read("ffi/tests/exported_symbols.txt");
    // A name may be followed by the name of a header.
    let names = exports.lines().filter_map(|line| line.split(' ').next());
    let missing: Vec<_> = names.filter(|name| !commented.contains(name)).collect();
    assert!(missing.is_empty(), "ffi/src/entry has no comment on {missing:?}");
}

#[test]
fn each_function_of_shoal_h_has_a_comment() {
    let header = read("ffi/include/shoal.h");
    let (names, commented) = (declared(&header), commented(&header));
    let missing: Vec<_> = names.iter().filter(|name| !commented.contains(name)).collect();
    assert!(!names.is_empty() && missing.is_empty(), "ffi/include/shoal.h has no comment on {missing:?}");
}

#[test]
fn the_page_on_captures_names_each_function_of_their_header() {
    let (page, header) = (read("docs/guides/bags.md"), read("ffi/include/shoal_captures.h"));
    let names = declared(&header);
    let missing: Vec<_> = names.iter().filter(|name| !page.contains(&format!("`{name}`"))).collect();
    assert!(!names.is_empty() && missing.is_empty(), "docs/guides/bags.md does not name {missing:?}");
}

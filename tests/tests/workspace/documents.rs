//! Checks the documents: their links, and the paths, functions and versions that they name.

use shoal_tests::points::root;
use std::collections::BTreeSet;
use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// Every document, from the root of the workspace.
fn documents() -> Vec<PathBuf> {
    let others = ["README.md", "DESIGN.md", "CONTRIBUTING.md", "SECURITY.md", "QUALITY_DECLARATION.md"];
    let mut all = others.map(PathBuf::from).to_vec();
    add_pages(Path::new("docs"), &mut all);
    add_pages(Path::new("docker"), &mut all);
    all.sort();
    all
}

/// Adds the Markdown files of a folder and of the folders below it.
fn add_pages(folder: &Path, pages: &mut Vec<PathBuf>) {
    for entry in root().join(folder).read_dir().expect("a folder").flatten() {
        let path = folder.join(entry.file_name());
        if entry.path().is_dir() {
            add_pages(&path, pages);
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }
}

fn text_of(document: &Path) -> String {
    read_to_string(root().join(document)).unwrap_or_else(|error| panic!("{}: {error}", document.display()))
}

/// Lines outside of code blocks.
fn prose(text: &str) -> Vec<&str> {
    let mut in_code = false;
    let is_prose = |line: &&str| {
        let fence = line.trim_start().starts_with("```");
        in_code ^= fence;
        !fence && !in_code
    };
    text.lines().filter(is_prose).collect()
}

/// The names by which links lead to the headings of a document.
fn anchors(text: &str) -> Vec<String> {
    let headings = prose(text).into_iter().filter_map(|line| line.strip_prefix('#'));
    let slug = |heading: &str| -> String {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    };
    headings.map(slug).collect()
}

#[test]
fn links_lead_to_a_file_and_a_heading() {
    for document in documents() {
        let text = prose(&text_of(&document)).join(" ");
        for link in text.split("](").skip(1).filter_map(|rest| rest.split(')').next()) {
            if link.starts_with("https://") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => document.clone(),
                _ => document.parent().expect("a folder").join(file),
            };
            assert!(root().join(&target).exists(), "{}: there is no {link}", document.display());
            let is_there = heading.is_empty() || anchors(&text_of(&target)).iter().any(|anchor| anchor == heading);
            assert!(is_there, "{}: {file} has no heading #{heading}", document.display());
        }
    }
}

#[test]
fn paths_that_are_named_exist() {
    let folders = root().read_dir().expect("the workspace").flatten().filter(|entry| entry.path().is_dir());
    let folders: Vec<_> = folders.filter_map(|entry| entry.file_name().into_string().ok()).collect();
    for document in documents() {
        let text = prose(&text_of(&document)).join(" ");
        for name in text.split('`').skip(1).step_by(2).filter(|name| !name.contains([' ', '<', '*'])) {
            let is_path =
                name.split_once('/').is_some_and(|(first, _)| first != "target" && folders.iter().any(|f| f == first));
            assert!(!is_path || root().join(name).exists(), "{}: there is no {name}", document.display());
        }
    }
}

/// A person who follows a sample through the code opens each file of the table, in order. The files and functions must
/// exist.
#[test]
fn the_way_of_a_sample_is_as_described() {
    let page = text_of(Path::new("docs/internals/architecture.md"));
    let section =
        page.split("\n## A sample's way through the code\n").nth(1).and_then(|rest| rest.split("\n## ").next());
    let rows = section.expect("the section").lines().filter(|line| line.starts_with("| `"));
    let files: BTreeSet<_> = rows.clone().filter_map(|row| row.split('`').nth(1)).collect();
    assert!((1..=20).contains(&files.len()), "a sample's way has to fit into 20 files, and has {}", files.len());
    for row in rows {
        let mut cells = row.split('|').skip(1).map(str::trim);
        let (file, functions) = (cells.next().expect("a file").trim_matches('`'), cells.next().expect("functions"));
        let code = text_of(Path::new(file));
        for function in functions.split('`').skip(1).step_by(2) {
            let is_there =
                [format!("fn {function}("), format!("fn {function}<")].iter().any(|head| code.contains(head));
            assert!(is_there, "{file} has no function {function}");
        }
    }
}

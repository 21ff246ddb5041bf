//! Checks that the tables in docs/internals/ordering.md have the same edges as the `ORDERING(tag)` comments in the
//! code, that each edge has both ends and a loom model, and that all of this stays in `shm` and `registry`.

use shoal_tests::points::{root, sources};
use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::path::PathBuf;

/// The Rust files of the crates that share memory.
fn files() -> Vec<PathBuf> {
    ["shm", "registry", "rmw", "ffi"].iter().flat_map(|part| sources(&root().join(part).join("src"))).collect()
}

/// The tags in the code, and how often each occurs.
fn tags() -> BTreeMap<String, usize> {
    let mut tags = BTreeMap::new();
    for text in files().iter().map(|file| read_to_string(file).expect("a source file")) {
        for found in text.split("ORDERING(").skip(1) {
            let tag = found.split(')').next().expect("a closing parenthesis");
            *tags.entry(tag.to_string()).or_default() += 1;
        }
    }
    tags
}

/// The edges for which each file has models.
fn modelled() -> BTreeMap<PathBuf, Vec<String>> {
    let edges_of = |text: &str| -> Vec<String> {
        let models =
            text.split("model! {").skip(1).filter_map(|model| model.split("edges: [").nth(1)?.split(']').next());
        models.flat_map(|edges| edges.split(", ")).map(|edge| edge.trim_matches('"').to_string()).collect()
    };
    let models =
        files().into_iter().map(|file| (file.clone(), edges_of(&read_to_string(&file).expect("a source file"))));
    models.filter(|(_, edges)| !edges.is_empty()).collect()
}

/// The rows of the tables, as cells: tags, what holds, the model.
fn rows() -> Vec<[String; 3]> {
    let page = read_to_string(root().join("docs/internals/ordering.md")).expect("docs/internals/ordering.md");
    let row = |row: &str| -> [String; 3] {
        let cells: Vec<_> = row.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect();
        assert!(cells.iter().all(|cell| !cell.is_empty()), "an edge with a claim and a model: {row}");
        cells.try_into().unwrap_or_else(|_| panic!("a row of three cells: {row}"))
    };
    page.lines().filter(|line| line.starts_with("| `")).map(row).collect()
}

/// The model of each edge, by its tag.
fn edges() -> BTreeMap<String, String> {
    let tags = |cell: &str| cell.split(", ").map(|tag| tag.trim_matches('`').to_owned()).collect::<Vec<_>>();
    rows().into_iter().flat_map(|[edge, _, model]| tags(&edge).into_iter().map(move |t| (t, model.clone()))).collect()
}

#[test]
fn every_edge_in_the_code_is_documented_and_the_other_way_round() {
    let (tags, edges) = (tags(), edges());
    assert!(!tags.is_empty());
    let undescribed: Vec<_> = tags.keys().filter(|tag| !edges.contains_key(*tag)).collect();
    assert!(undescribed.is_empty(), "not in the tables of docs/internals/ordering.md: {undescribed:?}");
    let unused: Vec<_> = edges.keys().filter(|tag| !tags.contains_key(*tag)).collect();
    assert!(unused.is_empty(), "in docs/internals/ordering.md, but at no place in the code: {unused:?}");
}

#[test]
fn every_edge_has_both_ends() {
    let single: Vec<_> = tags().into_iter().filter(|(_, places)| *places < 2).collect();
    assert!(single.is_empty(), "only one place each: {single:?}");
}

#[test]
fn every_edge_has_a_model_where_its_row_says() {
    let modelled = modelled();
    for (tag, model) in edges() {
        let file = root().join(model.trim_matches('`'));
        let found = modelled.get(&file).is_some_and(|edges| edges.contains(&tag));
        let others: Vec<_> = modelled.iter().filter(|(_, edges)| edges.contains(&tag)).map(|(file, _)| file).collect();
        assert!(found, "the edge {tag} has no model in {model}; files with a model of it: {others:?}");
    }
}

#[test]
fn every_model_is_of_edges_in_the_code() {
    let tags = tags();
    for (file, edges) in modelled() {
        let unknown: Vec<_> = edges.iter().filter(|edge| !tags.contains_key(*edge)).collect();
        assert!(unknown.is_empty(), "{}: models of edges that no ORDERING comment names: {unknown:?}", file.display());
    }
}

/// `rmw` and the crates above it call methods. Their own atomics are flags and counts of one process, and order
/// nothing.
#[test]
fn no_crate_above_the_registry_orders_memory() {
    const ORDERS: [&str; 6] =
        ["ORDERING(", "fence(", "Ordering::Acquire", "Ordering::Release", "Ordering::AcqRel", "Ordering::SeqCst"];
    let above = ["message", "rmw", "ffi", "tools/cli", "tools/client"]
        .iter()
        .flat_map(|part| sources(&root().join(part).join("src")));
    let mut found = Vec::new();
    for file in above {
        let text = read_to_string(&file).expect("a source file");
        found.extend(
            ORDERS.iter().filter(|word| text.contains(**word)).map(|word| format!("{}: {word}", file.display())),
        );
    }
    assert!(found.is_empty(), "memory orders outside of shm and registry:\n{}", found.join("\n"));
}

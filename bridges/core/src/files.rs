//! The files in the domain's folder that a bridge writes for its successor. Each is named `<kind>.<context id>`.

use std::collections::HashSet;

/// The name of a context's file of this kind.
pub fn name(kind: &str, context: u64) -> String {
    format!("{kind}.{context:016x}")
}

/// A file of a context that has ended.
pub struct LeftFile<'a> {
    /// The part of the name before the context.
    pub kind: &'a str,
    /// The whole name.
    pub name: &'a str,
}

/// Those of the folder's `files` whose contexts are not among the `living`.
pub fn left_behind<'a>(files: &'a [String], living: &'a HashSet<u64>) -> impl Iterator<Item = LeftFile<'a>> {
    files.iter().filter_map(|name| {
        let (kind, rest) = name.split_once('.')?;
        let context = u64::from_str_radix(rest.get(..16)?, 16).ok()?;
        (!living.contains(&context)).then_some(LeftFile { kind, name })
    })
}

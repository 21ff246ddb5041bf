//! Compares the documents with the code, checks the imports and method calls of all crates, and runs the programs of
//! this crate.

mod circles;
mod crash_table;
mod documents;
mod edges;
mod functions;
mod programs;

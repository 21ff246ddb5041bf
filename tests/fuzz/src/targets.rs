//! The list of targets.

mod cdr;
mod damage;
mod files;
mod filter;
mod graph;
mod ring;
mod share;
mod talk;

/// A fuzz target.
pub struct Target {
    /// The name on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// How many bytes of memory one run may use, in addition to 64 for each byte of the input.
    pub memory: usize,
    /// How many runs the normal tests make.
    pub in_tests: u64,
    /// The first inputs.
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
    pub(crate) run: fn(&[u8]),
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target {
        name: "ring",
        about: "a ring, its hazards, doorbells and marks, damaged before and during each kind of read",
        memory: 1 << 20,
        in_tests: 50_000,
        seeds: ring::seeds,
        run: ring::run,
    },
    Target {
        name: "cdr",
        about: "any bytes as a message of any type, in both byte orders and both kinds of containers",
        memory: 1 << 20,
        in_tests: 50_000,
        seeds: cdr::seeds,
        run: cdr::run,
    },
    Target {
        name: "filter",
        about: "any text as a content filter, with any parameters, on any values",
        memory: 1 << 20,
        in_tests: 50_000,
        seeds: filter::seeds,
        run: filter::run,
    },
    Target {
        name: "graph",
        about: "a damaged registry file under everything that reads or changes it",
        memory: 96 << 20,
        in_tests: 1_000,
        seeds: graph::seeds,
        run: graph::run,
    },
    Target {
        name: "talk",
        about: "damaged registry and segments under topics, loans, services, events, waits and graph queries",
        memory: 96 << 20,
        in_tests: 500,
        seeds: talk::seeds,
        run: talk::run,
    },
    Target {
        name: "share",
        about: "damaged registry, segments and queues under shared items, credit, bounds, and ends of streams and days",
        memory: 96 << 20,
        in_tests: 500,
        seeds: share::seeds,
        run: share::run,
    },
    Target {
        name: "files",
        about: "links, folders, pipes and files of any length and header in place of a domain's files",
        memory: 4 << 20,
        in_tests: 500,
        seeds: files::seeds,
        run: files::run,
    },
];

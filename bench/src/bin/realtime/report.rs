//! The table of the results, and the targets.

use shoal_bench_harness::target::{Target, short};

use crate::roles::Measured;

/// The first line of the table.
pub fn heading() -> String {
    let columns = [
        "cycles",
        "unanswered",
        "p50 µs",
        "p99.9 µs",
        "max µs",
        "futex",
        "other calls",
        "faults",
        "allocs",
        "missed",
        "RMW threads",
    ];
    line("", columns.map(String::from))
}

/// The line of one run. The counts are sums over the three real-time threads.
pub fn row(name: &str, Measured { cycles, unanswered, cycle, costs, missed, raised_threads }: &Measured) -> String {
    let [p50, p999, max] = [cycle.p50, cycle.p999, cycle.max].map(short);
    let [cycles, unanswered, futex, other, faults, allocations] =
        [*cycles, *unanswered, costs.futex_calls, costs.other_calls, costs.page_faults, costs.allocations]
            .map(|count| count.to_string());
    line(
        name,
        [
            cycles,
            unanswered,
            p50,
            p999,
            max,
            futex,
            other,
            faults,
            allocations,
            missed.to_string(),
            raised_threads.to_string(),
        ],
    )
}

fn line(name: &str, cells: [String; 11]) -> String {
    cells.iter().fold(format!("{name:24}"), |line, cell| format!("{line} {cell:>11}"))
}

/// The targets of the RMW under test.
pub fn targets(name: &str, own: &Measured, bare: &Measured) -> [Target; 5] {
    let at_most = |text: &str, measured, limit| Target {
        row: name.into(),
        text: text.into(),
        measured: Some(measured),
        limit,
        at_least: false,
        baseline: None,
    };
    [
        at_most("unanswered cycles", own.unanswered as f64, 0.0),
        at_most("system calls other than futex", own.costs.other_calls as f64, 0.0),
        at_most("page faults", own.costs.page_faults as f64, 0.0),
        at_most("allocations", own.costs.allocations as f64, 0.0),
        at_most("p99.9, as a multiple of the bare loop's", own.cycle.p999 / bare.cycle.p999, 2.0),
    ]
}

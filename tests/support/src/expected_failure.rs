//! Applies `.ci/expected-failures.txt`, the list of the product's known faults. That file explains its format.

const LIST: &str = include_str!("../../../.ci/expected-failures.txt");

/// For a check that has just met the symptom of a fault. Returns whether the fault is listed, and reports it then.
#[must_use]
pub fn excuse(title: &str) -> bool {
    let is_listed = LIST.lines().any(|line| line == format!("[{title}]"));
    if is_listed {
        println!("expected failure: {title}");
    }
    is_listed
}

/// For the test that shows a fault in every run. Compares `found` with `wrong` while the fault is listed, and with
/// `right` afterwards.
#[track_caller]
pub fn assert_right_or_listed<T: PartialEq + std::fmt::Debug>(title: &str, found: T, right: T, wrong: T) {
    if excuse(title) {
        assert_eq!(found, wrong, "if [{title}] is fixed, remove it from .ci/expected-failures.txt");
    } else {
        assert_eq!(found, right);
    }
}

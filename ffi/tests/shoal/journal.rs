//! A topic whose publishers, in C and C++, are killed one after the other.

use super::programs::Stage;
use crate::common::watchdog;
use shoal_test_support::TempDir;

#[test]
fn a_late_joiner_gets_what_killed_publishers_have_sent_with_numbers_that_go_on() {
    watchdog();
    let (stage, folder) = (Stage::new(), TempDir::on_disk());
    let path = folder.to_str().expect("text");
    let publisher = |program| {
        let publisher = stage.start(program, &["publish", "/kept", path, "3"]);
        publisher.expect("sent");
        publisher
    };
    drop(publisher("shoal_journal.c"));
    drop(publisher("shoal_journal.cpp"));
    let last = publisher("shoal_journal.c");
    let mut late = stage.start("shoal_journal.c", &["read", "/kept", "9"]);
    for taken in 0..9 {
        late.expect(&format!("{}: {}", taken + 1, taken % 3 + 1));
    }
    late.expect("done");
    assert_eq!(late.end(), Some(0));
    drop(last);
}

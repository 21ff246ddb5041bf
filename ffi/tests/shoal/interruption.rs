//! A signal ends a wait, at rest and while samples pour in; another signal does not.

use super::programs::{Program, Roles, Stage, in_each_language};
use crate::common::watchdog;

fn end(mut reader: Program) {
    reader.signal(libc::SIGINT);
    reader.expect("INTERRUPTED");
    reader.expect("done");
    assert_eq!(reader.end(), Some(0));
}

fn at_rest(roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = stage.play(roles.interrupt, &["/quiet"]);
    reader.expect("armed");
    end(reader);
    assert_eq!(stage.leftovers(), Vec::<String>::new());
}

fn under_a_flood(roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = stage.play(roles.interrupt, &["/flood"]);
    reader.expect("armed");
    let writer = stage.play(roles.write, &["/flood", "0", "silent"]);
    reader.expect("taking");
    end(reader);
    drop(writer);
}

in_each_language! {
    a_signal_interrupts_a_wait_at_rest: at_rest;
    a_signal_interrupts_a_wait_under_a_publisher_at_full_rate: under_a_flood;
}

//! Finished, killed, destroyed and silent producers, as readers in each language see them: each outcome behind the last sample.

use super::programs::{Program, Roles, Stage, in_each_language};
use crate::common::watchdog;

const COUNT: usize = 300;

fn read(stage: &Stage, roles: Roles, enough: usize) -> Program {
    let reader = stage.play(roles.read, &["/stream", &enough.to_string()]);
    reader.expect("reading");
    reader
}

fn write(stage: &Stage, roles: Roles, then: &str) -> Program {
    stage.play(roles.write, &["/stream", &COUNT.to_string(), then])
}

fn expect_samples(reader: &Program) {
    for number in 1..=COUNT {
        reader.expect(&format!("sample {number}"));
    }
}

fn end(stage: &Stage, mut reader: Program) {
    reader.expect("done");
    assert_eq!(reader.end(), Some(0));
    assert_eq!(stage.leftovers(), Vec::<String>::new());
}

fn a_finished_producer_is_an_end(roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = read(&stage, roles, 0);
    let mut writer = write(&stage, roles, "finish");
    expect_samples(&reader);
    reader.expect(&format!("publisher END_OF_STREAM {COUNT}"));
    reader.expect("topic END_OF_STREAM");
    assert_eq!(writer.end(), Some(0));
    end(&stage, reader);
}

fn a_killed_producer_is_no_end(roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = read(&stage, roles, 0);
    let writer = write(&stage, roles, "silent");
    writer.expect("sent");
    drop(writer);
    expect_samples(&reader);
    reader.expect(&format!("publisher BROKEN {COUNT}"));
    reader.expect("topic BROKEN");
    end(&stage, reader);
}

fn days_end_in_order(roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = read(&stage, roles, 0);
    let mut writer = write(&stage, roles, "days");
    expect_samples(&reader);
    for _ in 0..2 {
        reader.expect(&format!("publisher END_OF_DAY {COUNT}"));
    }
    expect_samples(&reader);
    reader.expect(&format!("publisher END_OF_STREAM {}", 2 * COUNT));
    reader.expect("topic END_OF_STREAM");
    assert_eq!(writer.end(), Some(0));
    end(&stage, reader);
}

fn nothing_comes_of(then: &str, roles: Roles) {
    watchdog();
    let stage = Stage::new();
    let reader = read(&stage, roles, COUNT);
    let writer = write(&stage, roles, then);
    expect_samples(&reader);
    reader.expect("TIMED_OUT");
    reader.expect("done");
    drop(writer);
}

in_each_language! {
    a_finished_producer_is_an_end_of_stream: a_finished_producer_is_an_end;
    a_killed_producer_breaks_its_stream: a_killed_producer_is_no_end;
    ends_of_days_come_between_the_samples_that_were_sent_around_them: days_end_in_order;
    a_silent_producer_is_a_time_out: |roles| nothing_comes_of("silent", roles);
    a_destroyed_publisher_is_no_ending: |roles| nothing_comes_of("destroy", roles);
}

//! An interruption holds for a whole process, so this test has one of its own.

use shoal_capture::{Follower, Next};
use shoal_rmw::{Interrupt, Outcome};
use std::path::Path;

#[test]
fn an_interruption_comes_before_the_messages_of_a_file_and_consumes_none() {
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples/format_1.mcap");
    let mut follower = Follower::open(&sample).expect("it opens");
    let interrupt = Interrupt::new(&[]).expect("it catches no signal");
    for _ in 0..3 {
        interrupt.interrupt();
        assert!(matches!(follower.next(None), Ok(Next::Nothing(Outcome::Interrupted))));
        interrupt.resume();
        assert!(matches!(follower.next(None), Ok(Next::Message(_))));
    }
    assert!(matches!(follower.next(None), Ok(Next::Nothing(Outcome::EndOfStream))));
}

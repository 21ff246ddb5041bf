//! Tests that kill a process at a crash point. They check what the tables in docs/internals/crash-steps.md say: what
//! the other processes see then, and who cleans up. The steps of the registry are in that crate's `crash_steps.rs`.

mod credit;
mod journal;
mod memory;
mod publishing;
mod read_ahead;
mod reading;
mod scene;
mod services;
mod turns;
mod victim;
mod waiting;
mod working;

use victim::Role;

const ROLES: &[Role] = &[
    ("publisher", publishing::publish),
    ("journal keeper", journal::keep),
    ("finisher", publishing::finish),
    ("day ender", publishing::end_day),
    ("subscriber", reading::subscribe),
    ("unsubscriber", reading::unsubscribe),
    ("borrower", reading::borrow),
    ("camera", read_ahead::film),
    ("viewer", read_ahead::watch),
    ("reaper", reading::reap),
    ("waiter", waiting::wait_for_samples),
    ("server", services::serve),
    ("blocked publisher", credit::fill_up),
    ("slow reader", credit::read_slowly),
    ("file maker", memory::make_files),
    ("overflow", memory::overflow),
    ("evictor", memory::evict),
    ("newcomer", memory::join),
    ("queue", working::produce),
    ("worker", working::claim_one),
    ("acknowledger", working::acknowledge),
    ("player", turns::play),
    ("node in lock-step", turns::take_turns),
];

/// A victim's process.
#[test]
#[ignore = "role"]
fn child() {
    victim::play(ROLES);
}

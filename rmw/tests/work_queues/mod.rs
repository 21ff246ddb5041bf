//! Work queues: each item is done by one worker, even when workers are slow, leave or are killed.

mod items;
mod waits;

/// Another process, which claims items.
#[test]
#[ignore = "role"]
fn worker_process() {
    crate::common::queues::work_for_others();
}

//! A subscription copies a long array while its publisher writes it, and its take moves the copy into the message.
//!
//! A subscription frees a buffer that was idle for a second. So the tests that expect a move run in simulated time.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use shoal_rmw::cdr::{BufferUse, MIN_ARRAY_BYTES};
use shoal_rmw::{Context, GuardCondition, Publisher, Subscription, Waitable, wait};
use shoal_test_support::{Rng, sized, until};

use crate::common::callbacks::{Sum, set};
use crate::common::clock::{advance, in_simulated_time};
use crate::common::frames::{Frame, HEAP_CALLS, MIB, can_read_ahead, read_ahead};
use crate::common::*;

/// A subscription that has taken one long message, and so asks to read the next one ahead.
struct Viewer {
    context: Arc<Context>,
    subscription: Arc<Subscription>,
    frame: Frame,
}

impl Viewer {
    fn new(domain: usize, camera: &Publisher) -> Viewer {
        let context = context(domain);
        let subscription = subscription(&node(&context, "viewer"), "/t", depth(100));
        camera.publish(&Frame::new(0, MIB)).expect("publishing works");
        let mut viewer = Viewer { context, subscription, frame: Frame::empty() };
        assert_eq!(viewer.take(), Some(BufferUse::NoCopy));
        viewer
    }

    /// Takes into a new message, as executors do.
    fn take(&mut self) -> Option<BufferUse> {
        self.frame = Frame::empty();
        self.take_into_same_message()
    }

    fn take_into_same_message(&mut self) -> Option<BufferUse> {
        self.frame.take(&self.subscription)
    }

    /// Publishes a frame, of which this viewer reads `bytes` ahead if it is invited. Returns whether it is.
    fn watch(&self, camera: &Publisher, frame: &Frame, bytes: usize) -> bool {
        frame.publish_with_pause(camera, bytes, || read_ahead(&self.context, &self.subscription))
    }
}

fn camera(domain: usize) -> Arc<Publisher> {
    publisher(&node(&context(domain), "camera"), "/t", depth(100))
}

fn camera_and_viewer() -> Option<(Arc<Publisher>, Viewer)> {
    let domain = domain();
    let camera = camera(domain);
    can_read_ahead().then(|| (camera.clone(), Viewer::new(domain, &camera)))
}

#[test]
fn each_message_is_read_ahead_and_its_take_neither_allocates_nor_frees() {
    in_simulated_time(|| {
        let Some((camera, mut viewer)) = camera_and_viewer() else { return };
        for (number, bytes) in [1, MIB / 2, MIB, 1].into_iter().enumerate() {
            assert!(viewer.watch(&camera, &Frame::new(number as u64 + 1, MIB), bytes));
            let before = HEAP_CALLS.get();
            assert_eq!((viewer.take(), viewer.frame.number), (Some(BufferUse::Moved), number as u64 + 1));
            assert_eq!(HEAP_CALLS.get(), before);
        }
    });
}

#[test]
fn a_subscription_that_has_to_wait_for_most_of_each_array_rarely_reads_ahead() {
    in_simulated_time(|| {
        let Some((camera, mut viewer)) = camera_and_viewer() else { return };
        let mut invited = Vec::new();
        for number in 1..=32 {
            if viewer.watch(&camera, &Frame::new(number, MIB), MIB / 4) {
                invited.push(number);
            }
            assert!(viewer.take().is_some() && viewer.frame.number == number);
        }
        assert_eq!(invited, [1, 2, 4, 8, 16, 32]);
    });
}

#[test]
fn nothing_is_ready_before_the_commit_and_a_take_does_not_wait_for_it() {
    in_simulated_time(|| {
        let Some((camera, mut viewer)) = camera_and_viewer() else { return };
        let try_to_take = || {
            read_ahead(&viewer.context, &viewer.subscription);
            let mut frame = Frame::empty();
            assert_eq!((viewer.subscription.has_data(), frame.take(&viewer.subscription)), (false, None));
            assert_eq!(frame.bytes(), b"");
        };
        assert!(Frame::new(1, MIB).publish_with_pause(&camera, MIB, try_to_take));
        assert_eq!(viewer.take(), Some(BufferUse::Moved));
    });
}

#[test]
fn an_array_that_has_room_keeps_its_address_whoever_has_allocated_it() {
    in_simulated_time(|| {
        for is_of_user in [true, false] {
            let Some((camera, mut viewer)) = camera_and_viewer() else { return };
            viewer.watch(&camera, &Frame::new(1, MIB), MIB);
            assert_eq!(viewer.take(), Some(BufferUse::Moved));
            if is_of_user {
                viewer.frame = Frame::new(0, MIB);
            }
            let address = viewer.frame.bytes().as_ptr();
            for (number, len, is_invited) in [(2, MIB, true), (3, MIB / 2, false), (4, MIB, false)] {
                assert_eq!(viewer.watch(&camera, &Frame::new(number, len), len), is_invited);
                assert_eq!(viewer.take_into_same_message(), Some(BufferUse::NotNeeded));
                assert_eq!(viewer.frame.bytes().as_ptr(), address);
            }
        }
    });
}

#[test]
fn an_array_that_is_too_short_is_freed_and_replaced_by_one_of_the_exact_size() {
    in_simulated_time(|| {
        let Some((camera, mut viewer)) = camera_and_viewer() else { return };
        // The subscription has the memory of a longer copy, which no take has used.
        let failing = Frame::new(1, 3 * MIB);
        let is_read = Cell::new(false);
        let fail = |_| {
            if !is_read.replace(true) {
                read_ahead(&viewer.context, &viewer.subscription);
            }
            false
        };
        assert!(camera.publish(&failing.paced(&fail)).is_err());
        camera.publish(&Frame::new(2, MIB)).expect("publishing works");
        viewer.take();
        assert!(viewer.watch(&camera, &Frame::new(3, 2 * MIB), MIB));
        let (allocated, freed) = HEAP_CALLS.get();
        assert_eq!(viewer.take_into_same_message(), Some(BufferUse::Moved));
        assert_eq!((HEAP_CALLS.get(), viewer.frame.capacity()), ((allocated, freed + 1), 2 * MIB));
    });
}

#[test]
fn an_idle_subscription_frees_a_copy_that_no_take_has_used() {
    in_simulated_time(|| {
        let Some((camera, mut viewer)) = camera_and_viewer() else { return };
        assert!(viewer.watch(&camera, &Frame::new(1, MIB), MIB));
        let (_, freed) = HEAP_CALLS.get();
        assert_eq!(viewer.take_into_same_message(), Some(BufferUse::NotNeeded));
        assert_eq!(HEAP_CALLS.get().1, freed);
        advance(Duration::from_secs(2));
        let guard = GuardCondition::new(&viewer.context);
        let idle_wait = || {
            let (_, freed) = HEAP_CALLS.get();
            let items = [Waitable::Subscription(&viewer.subscription), Waitable::Guard(&guard)];
            wait(&viewer.context, &items, &mut [false; 2], None).expect("waiting works");
            assert_eq!(HEAP_CALLS.get().1, freed + 1);
        };
        when_asleep(idle_wait, || guard.trigger());
    });
}

#[test]
fn a_subscription_with_unread_messages_is_not_invited() {
    let Some((camera, viewer)) = camera_and_viewer() else { return };
    camera.publish(&Frame::new(1, 10)).expect("publishing works");
    assert!(!Frame::new(2, MIB).publish_with_pause(&camera, 1, || ()));
    drop(viewer);
}

/// An events executor waits in no `rmw_wait`. The publisher has to wake the callback thread, which is asleep.
#[test]
fn the_callback_thread_reads_ahead() {
    let Some((camera, mut viewer)) = camera_and_viewer() else { return };
    let sum = Sum::new();
    set(&viewer.subscription, sum.callback());
    let (frame, mut sent) = (Frame::new(1, 8 * MIB), 0);
    until("a frame is read ahead", || {
        camera.publish(&frame.paced(&|_| true)).expect("publishing works");
        sent += 1;
        sum.reaches(sent);
        viewer.take() == Some(BufferUse::Moved)
    });
}

/// Two publishers send frames of a few sizes, so that chunks and sequence numbers recur. Publishes fail or report no
/// progress, and the viewer reads ahead, takes late, and changes its message. `Frame::take` checks each byte.
#[test]
fn whatever_happens_between_the_first_block_and_the_take_each_frame_arrives_intact() {
    in_simulated_time(|| {
        if !can_read_ahead() {
            return;
        }
        let mut moved = 0;
        for seed in 0..sized(5, 40) {
            let (domain, mut random) = (domain(), Rng::with_seed(seed));
            let cameras = [camera(domain), camera(domain)];
            let mut viewer = Viewer::new(domain, &cameras[0]);
            let mut due = VecDeque::new();
            for number in 1..40 {
                let len = [MIN_ARRAY_BYTES - 1, MIN_ARRAY_BYTES, MIB / 2 + 3, MIB / 2 + 3, MIB][random.usize(..5)];
                let (frame, which, bytes) = (Frame::new(number, len), random.usize(..2), random.usize(..=len));
                match random.u8(..8) {
                    0 | 1 => {
                        let is_read = Cell::new(false);
                        let fail = |written| {
                            if written >= bytes && !is_read.replace(true) {
                                read_ahead(&viewer.context, &viewer.subscription);
                            }
                            false
                        };
                        if cameras[which].publish(&Frame::new(1000 + number, len).paced(&fail)).is_ok() {
                            due.push_back(1000 + number);
                        }
                        cameras[which].publish(&frame).expect("publishing works");
                    }
                    2 => {
                        let overtake = || {
                            read_ahead(&viewer.context, &viewer.subscription);
                            cameras[1 - which].publish(&Frame::new(2000 + number, len)).expect("publishing works");
                        };
                        if frame.publish_with_pause(&cameras[which], bytes, overtake) {
                            due.push_back(2000 + number);
                        }
                    }
                    _ => _ = viewer.watch(&cameras[which], &frame, bytes),
                }
                due.push_back(number);
                while !due.is_empty() && random.u8(..8) > 0 {
                    let used = if random.u8(..4) == 0 { viewer.take_into_same_message() } else { viewer.take() };
                    moved += usize::from(used.expect("a frame is due") == BufferUse::Moved);
                    assert_eq!(Some(viewer.frame.number), due.pop_front(), "seed {seed}");
                }
            }
        }
        assert!(moved >= 10, "only {moved} frames were read ahead");
    });
}

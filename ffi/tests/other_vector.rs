//! A C++ library whose `std::vector` is not the one that the plugin knows. The plugin finds that out once in a process.

mod common;

use std::ffi::c_void;
use std::ptr::null_mut;
use std::sync::atomic::{AtomicUsize, Ordering};

use common::arrays::{Message, Pair, Type};
use common::{World, ok, take_error};
use rmw_shoal::sys;
use shoal_test_fixtures::loans::body;

static CHECKS: AtomicUsize = AtomicUsize::new(0);

/// Takes the place of the function in `bridge.cc`. The plugin logs a line each time that it gets this answer.
#[unsafe(no_mangle)]
extern "C" fn shoal_vector_is_three_addresses() -> bool {
    CHECKS.fetch_add(1, Ordering::Relaxed);
    false
}

/// The pixels of an image.
fn pixels(ty: Type, image: &mut Message) -> &mut [u8] {
    let member = ty.member("data");
    // SAFETY: the member's functions, called with its field, which has elements.
    unsafe {
        let field = image.at().cast::<u8>().add(member.offset_ as usize).cast::<c_void>();
        let size = member.size_function.expect("a size function")(field);
        std::slice::from_raw_parts_mut(member.get_function.expect("a get function")(field, 0).cast(), size)
    }
}

#[test]
fn messages_in_cpp_are_copied_and_those_in_c_stay_in_place() {
    let world = World::new();
    for (language, in_place) in [("cpp", 0), ("c", 1), ("cpp", 0)] {
        let pair = Pair::new(&world, Type::new(language, "Image"));
        let (mut image, sent) = (Message::new(pair.ty), body(1, 50_000));
        image.resize("data", sent.len());
        pixels(pair.ty, &mut image).copy_from_slice(&sent);
        // SAFETY: a handle, and a message of its type.
        ok(unsafe { sys::rmw_publish(pair.publisher, image.at(), null_mut()) });
        let mut taken = pair.take();
        assert_eq!(taken.arrays().len(), in_place, "{language}");
        assert_eq!(pixels(pair.ty, &mut taken), sent, "{language}");
    }
    let pair = Pair::new(&world, Type::new("cpp", "Image"));
    assert_eq!(pair.lend(&mut Message::new(pair.ty), c"data", 50_000), sys::RMW_RET_UNSUPPORTED);
    assert!(take_error().contains("on the heap"));
    assert_eq!(CHECKS.load(Ordering::Relaxed), 1);
}

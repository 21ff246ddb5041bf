//! Drops what `shoal` inherits from a program that has started it to record or to read a bag.
//!
//! This happens here and not before the `exec`, because the parent would have to `fork` for that. A real-time process
//! would then take a page fault for each page that it writes next.

use nix::sys::signal::SigSet;

/// Unblocks all signals, drops real-time priority, and closes the descriptors of the parent, such as a serial port. Call
/// this before any thread is started or any file is opened.
pub fn drop_inherited_state() -> std::io::Result<()> {
    SigSet::empty().thread_set_mask()?;
    shoal_shm::background::drop_real_time_priority();
    let entries = std::fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let open: Vec<i32> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    // One of the listed descriptors belonged to the listing itself, and is closed already.
    for descriptor in open {
        if descriptor > 2 && !is_named(descriptor) {
            let _ = nix::unistd::close(descriptor);
        }
    }
    Ok(())
}

/// Whether an argument has a path through this descriptor, such as `/dev/fd/5`.
fn is_named(descriptor: i32) -> bool {
    let parts = ["/dev/fd", "/proc/self/fd"].map(|folder| format!("{folder}/{descriptor}/"));
    let mut arguments = std::env::args_os().map(|argument| format!("{}/", argument.to_string_lossy()));
    arguments.any(|argument| parts.iter().any(|part| argument.contains(part)))
}

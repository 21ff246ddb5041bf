//! Sets the source timestamp of the messages that a thread writes. timestamps.cc explains how.

extern "C" {
    fn shoal_dds_set_timestamp(nanoseconds: i64);
}

/// `timestamp` is in ns since 1970. With zero, a message gets the current time.
pub(in crate::fast_dds) fn with_timestamp<T>(timestamp: i64, write: impl FnOnce() -> T) -> T {
    // SAFETY: timestamps.cc defines the function, which only sets a variable of this thread.
    let set = |nanoseconds| unsafe { shoal_dds_set_timestamp(nanoseconds) };
    set(timestamp);
    let result = write();
    set(0);
    result
}

//! shoal_captures.h: recorders, which write bags, and followers, which read a bag file while it is being recorded.

use std::ffi::c_char;
use std::time::Instant;

use parking_lot::{Mutex, MutexGuard};
use shoal_rmw::Outcome;

use super::wait::code;
use crate::boundary::{Failure, In, InOut, exports};
use crate::captures::{Message, Recorder, TailReader};
use crate::entry::wait::duration;
use crate::handle::{FollowerData, RecorderData};
use crate::sys;

exports! {
    /// Starts recording to a bag.
    fn shoal_recorder_create(folder: *const c_char, arguments: *const *const c_char, count: usize)
        -> *mut sys::shoal_recorder_t = create_recorder;
    /// Closes the bag.
    fn shoal_recorder_destroy(recorder: *mut sys::shoal_recorder_t) -> sys::rmw_ret_t = destroy_recorder;
    /// Waits until all messages that were published so far are on the disk.
    fn shoal_recorder_flush(
        recorder: *const sys::shoal_recorder_t,
        budget: *const sys::rmw_time_t,
        outcome: *mut sys::shoal_outcome_t,
    ) -> sys::rmw_ret_t = flush;
    /// Pauses the recording.
    fn shoal_recorder_pause(recorder: *const sys::shoal_recorder_t) -> sys::rmw_ret_t = run_command("pause");
    /// Resumes the recording after a pause.
    fn shoal_recorder_resume(recorder: *const sys::shoal_recorder_t) -> sys::rmw_ret_t = run_command("resume");
    /// Writes the newest messages, which a recorder in snapshot mode keeps in memory, to a file.
    fn shoal_recorder_snapshot(recorder: *const sys::shoal_recorder_t) -> sys::rmw_ret_t = run_command("snapshot");
    /// Starts the next file of the bag.
    fn shoal_recorder_split(recorder: *const sys::shoal_recorder_t) -> sys::rmw_ret_t = run_command("split");
    /// Opens a bag file for reading while it grows.
    fn shoal_follower_create(path: *const c_char) -> *mut sys::shoal_follower_t = create_follower;
    /// Closes the file of a follower.
    fn shoal_follower_destroy(follower: *mut sys::shoal_follower_t) -> sys::rmw_ret_t = destroy_follower;
    /// Waits for the next message of a follower's file.
    fn shoal_follower_next(
        follower: *const sys::shoal_follower_t,
        budget: *const sys::rmw_time_t,
        message: *mut sys::shoal_captured_message_t,
        outcome: *mut sys::shoal_outcome_t,
    ) -> sys::rmw_ret_t = next;
}

/// Locks the value of a handle, or fails if another thread uses it. Waiting for the lock would ignore the call's
/// timeout and interrupts.
fn lock_or_fail<T>(value: &Mutex<T>) -> Result<MutexGuard<'_, T>, Failure> {
    value.try_lock().ok_or_else(|| Failure::error("another thread uses this handle; let the threads take turns"))
}

fn deadline_of(budget: In<sys::rmw_time_t>) -> Option<Instant> {
    Instant::now().checked_add(duration(budget)?)
}

fn create_recorder(
    folder: In<c_char>,
    arguments: In<*const c_char>,
    count: usize,
) -> Result<*mut sys::shoal_recorder_t, Failure> {
    // SAFETY: `shoal_captures.h` requires strings that live during the call.
    let text = |argument: &*const c_char| unsafe { In::from_raw(*argument, "one of the arguments") }.os_text();
    let arguments = arguments.array(count)?.iter().map(text).collect::<Result<Vec<_>, _>>()?;
    let recorder = Recorder::start(folder.os_text()?, &arguments).map_err(failed)?;
    Ok(RecorderData(Mutex::new(recorder)).expose())
}

fn failed(reason: String) -> Failure {
    Failure::error(reason)
}

fn destroy_recorder(recorder: InOut<sys::shoal_recorder_t>) -> Result<(), Failure> {
    // Refuse to destroy a recorder that another thread is using.
    drop(lock_or_fail(&recorder.handle()?.0)?);
    recorder.reclaim()?.0.into_inner().close().map_err(failed)
}

fn flush(
    recorder: In<sys::shoal_recorder_t>,
    budget: In<sys::rmw_time_t>,
    outcome: InOut<sys::shoal_outcome_t>,
) -> Result<(), Failure> {
    let mut recorder = lock_or_fail(&recorder.handle()?.0)?;
    outcome.pointer()?;
    outcome.write(code(recorder.flush(deadline_of(budget)).map_err(failed)?))
}

fn run_command(command: &'static str) -> impl Fn(In<sys::shoal_recorder_t>) -> Result<(), Failure> {
    move |recorder| lock_or_fail(&recorder.handle()?.0)?.run_command(command).map_err(failed)
}

fn create_follower(path: In<c_char>) -> Result<*mut sys::shoal_follower_t, Failure> {
    Ok(FollowerData(Mutex::new(TailReader::open(path.os_text()?).map_err(failed)?)).expose())
}

fn destroy_follower(follower: InOut<sys::shoal_follower_t>) -> Result<(), Failure> {
    drop(lock_or_fail(&follower.handle()?.0)?);
    follower.reclaim().map(drop)
}

fn next(
    follower: In<sys::shoal_follower_t>,
    budget: In<sys::rmw_time_t>,
    message: InOut<sys::shoal_captured_message_t>,
    outcome: InOut<sys::shoal_outcome_t>,
) -> Result<(), Failure> {
    let mut follower = lock_or_fail(&follower.handle()?.0)?;
    message.pointer()?;
    outcome.pointer()?;
    let found = follower.advance(deadline_of(budget)).map_err(failed)?;
    if found == Outcome::Ready {
        let captured =
            follower.message().ok_or_else(|| Failure::error("`shoal` has sent half a message; please report it"))?;
        message.write(to_c(&captured))?;
    }
    outcome.write(code(found))
}

fn to_c(message: &Message<'_>) -> sys::shoal_captured_message_t {
    sys::shoal_captured_message_t {
        topic: message.topic.as_ptr(),
        type_name: message.type_name.as_ptr(),
        log_time: message.log_time,
        publish_time: message.publish_time,
        sequence: message.sequence,
        serialized: sys::rmw_serialized_message_t {
            buffer: message.data.as_ptr().cast_mut(),
            buffer_length: message.data.len(),
            buffer_capacity: message.data.len(),
            // SAFETY: the C function only returns a struct by value. With a zero allocator, rcutils refuses to free the
            // buffer.
            allocator: unsafe { sys::rcutils_get_zero_initialized_allocator() },
        },
    }
}

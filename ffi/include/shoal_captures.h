/// \file shoal_captures.h
/// Records topics to a bag, and follows a capture file while it is written. For C11 and C++17.
///
/// The functions are in librmw_shoal.so, and return what those of shoal.h return. They need no context. One thread at a
/// time may use a handle; a second one gets RMW_RET_ERROR, and so does a forked process. A destroy that is
/// refused because "another thread uses this handle" frees nothing: repeat it when that thread has returned. No call
/// may begin while another thread destroys the handle.
///
/// Each handle has a child process: the program `shoal` that was installed with the plugin, or else the one in PATH.
#ifndef SHOAL_CAPTURES_H_
#define SHOAL_CAPTURES_H_

#include "shoal.h"

#ifdef __cplusplus
extern "C" {
#endif

// Recording

/// A recording. If its program ends or is killed without destroying it, the recorder still closes the bag.
typedef struct shoal_recorder_s
{
  /// The middleware that made the recorder.
  const char * implementation_identifier;
  /// Private.
  void * data;
} shoal_recorder_t;

/// Starts to record to `folder`, which must be new or empty. The `count` strings of `arguments` are topics and options
/// as `shoal record --help` lists them: {"/scan", "/tf"}, or {"--all", "--snapshot=30"}. The domain is that of
/// ROS_DOMAIN_ID, or of "--domain".
///
/// Returns when the recorder has joined the publishers that are there, so it gets all that they send from then on.
/// Returns NULL when an argument is wrong or the folder cannot be used.
shoal_recorder_t * shoal_recorder_create(const char * folder, const char * const * arguments, size_t count);

/// Writes the messages that are left, closes the bag, and logs the recorder's warnings. Returns RMW_RET_ERROR when
/// messages were lost, the recording or any flush has failed, or the recording has stopped for lack of space; the
/// handle is freed then, too.
rmw_ret_t shoal_recorder_destroy(shoal_recorder_t * recorder);

/// Waits at most `budget` (NULL: for ever) until the disk has all messages sent before this call, except those
/// - that a pause left out, or that wait in memory for a snapshot;
/// - that their publisher dropped before the recorder took them (see "--buffer");
/// - of a topic that the recorder could not join or read.
///
/// The outcome does not show these. shoal_recorder_destroy() fails for the last two kinds.
///
/// `outcome` is SHOAL_READY when the disk has it, and else SHOAL_TIMED_OUT or SHOAL_INTERRUPTED. The flush then goes
/// on, and the next call on this recorder waits for it first. Returns RMW_RET_ERROR when the disk is full or fails, or
/// the recording has ended.
///
/// The budget must cover a whole flush. Each call needs a flush of its own, so polling does not work.
rmw_ret_t shoal_recorder_flush(const shoal_recorder_t * recorder, const rmw_time_t * budget, shoal_outcome_t * outcome);

/// Leaves out the messages that are sent after this call. Like the next three functions, it returns when the recorder
/// has obeyed, also while the process is interrupted.
rmw_ret_t shoal_recorder_pause(const shoal_recorder_t * recorder);

/// Goes on after a pause. The recorder first writes the latched messages that came meanwhile.
rmw_ret_t shoal_recorder_resume(const shoal_recorder_t * recorder);

/// Writes the newest messages and the latched ones to the next file of the bag, and closes that file. Fails unless the
/// recorder has the option "--snapshot".
rmw_ret_t shoal_recorder_snapshot(const shoal_recorder_t * recorder);

/// Closes the file and begins the next one with the latched messages. Fails with the option "--snapshot".
rmw_ret_t shoal_recorder_split(const shoal_recorder_t * recorder);

// Following

/// A subscription to a file.
typedef struct shoal_follower_s
{
  /// The middleware that made the follower.
  const char * implementation_identifier;
  /// Private.
  void * data;
} shoal_follower_t;

/// A message of a capture. Its pointers belong to the follower, and are valid until the next call on the follower.
typedef struct shoal_captured_message_s
{
  /// For example "/scan".
  const char * topic;
  /// For example "sensor_msgs/msg/LaserScan"; empty when the file does not say it.
  const char * type_name;
  /// When it was received, in nanoseconds since 1970.
  uint64_t log_time;
  /// When it was sent, in nanoseconds since 1970.
  uint64_t publish_time;
  /// The lower half of its publication sequence number.
  uint32_t sequence;
  /// Its bytes, for rmw_deserialize() or rmw_publish_serialized_message(). Do not change or finalize it.
  rmw_serialized_message_t serialized;
} shoal_captured_message_t;

/// Opens an MCAP file, or anything else that `shoal play` takes, at its first message. Returns NULL when it cannot be
/// opened or is no bag.
shoal_follower_t * shoal_follower_create(const char * path);

/// Destroys a follower.
rmw_ret_t shoal_follower_destroy(shoal_follower_t * follower);

/// Reads the next message. Waits at most `budget` (NULL: for ever) for the writer to flush one. Reading does not count
/// as waiting, so a budget of 0 finds every message that is in the file. `outcome` is
/// - SHOAL_INTERRUPTED while the process is interrupted. This comes first, and consumes nothing;
/// - SHOAL_READY, the only outcome that writes `message`;
/// - SHOAL_TIMED_OUT when nothing came in time. The writer may go on;
/// - SHOAL_END_OF_STREAM when the file is closed and all of it was read;
/// - SHOAL_BROKEN when the recorder is gone and has not closed the file, and all that it flushed was read. Files of
///   other programs do not say whether their writer lives, and time out instead.
///
/// Returns RMW_RET_ERROR where the file is damaged. Every later call repeats an end or that error.
rmw_ret_t shoal_follower_next(
  const shoal_follower_t * follower, const rmw_time_t * budget, shoal_captured_message_t * message,
  shoal_outcome_t * outcome);

#ifdef __cplusplus
}  // extern "C"
#endif

#endif  // SHOAL_CAPTURES_H_

/// \file shoal.h
/// What rmw_shoal offers beyond the RMW API: why a wait ended, interruption, ends of streams, bounds for slow
/// subscribers, completion, messages that are not copied, streams with a bounded window, work queues, journals on disk
/// and shared counters. For C11 and C++17.
///
/// Link against the CMake target rmw_shoal::extensions, which finds the plugin at run time and leaves the choice of the
/// RMW to the user. A program that links against librmw_shoal.so itself runs on no other RMW. The handles are those of
/// the RMW API, which rcl_publisher_get_rmw_handle(), rcl_subscription_get_rmw_handle() and
/// rcl_context_get_rmw_context() return.
///
/// What the functions return
///
/// Unless its description says otherwise, a function returns
/// - RMW_RET_OK when it succeeded,
/// - RMW_RET_INVALID_ARGUMENT when a pointer is NULL or a value is out of range,
/// - RMW_RET_INCORRECT_RMW_IMPLEMENTATION when another middleware made the handle,
/// - RMW_RET_BAD_ALLOC when there is no memory left,
/// - RMW_RET_ERROR for everything else.
/// After a failure the error state of rcutils says what was wrong and what to do about it.
///
/// After rmw_shutdown() of its context a function still returns RMW_RET_OK, but it sends nothing and finds nothing, as
/// the functions of the RMW API do. Some functions return RMW_RET_ERROR instead, because their silence could be
/// mistaken for a fact about the data. These are shoal_publisher_finish(), shoal_publisher_end_of_day(),
/// shoal_context_end_of_day(), shoal_publisher_flush(), shoal_publisher_lag(), shoal_stream_finish(),
/// shoal_stream_get_state(), shoal_subscription_claim(), shoal_subscription_claim_serialized(),
/// shoal_subscription_join_bound(), shoal_subscription_rejoin(), shoal_tick() and shoal_tock().
///
/// Who may call them
///
/// Any thread may call any function, also while other threads use the same handle, and also from a callback. There are
/// three exceptions:
/// - Destroy a handle only when no other thread uses it any more.
/// - Only one thread at a time may wait on a wait set.
/// - A signal handler may call only shoal_interrupt_guard_interrupt().
#ifndef SHOAL_H_
#define SHOAL_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <rmw/event_callback_type.h>
#include <rmw/ret_types.h>
#include <rmw/serialized_message.h>
#include <rmw/types.h>
#include <rosidl_runtime_c/message_type_support_struct.h>

#ifdef __cplusplus
extern "C" {
#endif

/// Why a wait or a stream ended.
typedef enum shoal_outcome_e
{
  /// At least one item is ready.
  SHOAL_READY = 0,
  /// The publisher has finished its stream, and the subscription has taken all of it.
  SHOAL_END_OF_STREAM = 1,
  /// Nothing became ready before the timeout, or before the context was shut down.
  SHOAL_TIMED_OUT = 2,
  /// The process was interrupted; see shoal_interrupt_guard_create().
  SHOAL_INTERRUPTED = 3,
  /// The publisher's process died without finishing the stream, or an ended publisher's unread messages were dropped.
  /// The subscription has taken all that is left.
  SHOAL_BROKEN = 4,
  /// The publisher has ended a session; see shoal_publisher_end_of_day(). The subscription has taken everything that
  /// was published before that. The stream goes on.
  SHOAL_END_OF_DAY = 5,
  /// The subscription fell further behind the publisher than its bounds allow. It gets nothing more from this publisher
  /// until it joins it again; see shoal_subscription_set_bounds().
  SHOAL_SHED = 6
} shoal_outcome_t;

// Interruption

/// A guard, with which a program interrupts the waits of its own process.
///
/// A process has one interruption flag, and all its guards share it. While the flag is raised, every shoal_wait() ends
/// with SHOAL_INTERRUPTED. rmw_wait() tells each thread once of each interruption: it returns RMW_RET_TIMEOUT with
/// nothing ready, so an executor that knows nothing of interruptions simply waits again. A wait without a timeout for
/// guard conditions alone returns RMW_RET_OK instead, as rclcpp's graph listener requires, if the process has loaded
/// librclcpp.so or the wait set has waited in this way for a node's graph guard condition.
///
/// A signal for which no guard was made neither ends a wait nor makes it longer.
typedef struct shoal_interrupt_guard_s
{
  /// The middleware that made the guard.
  const char * implementation_identifier;
  /// Private.
  void * data;
} shoal_interrupt_guard_t;

/// Creates a guard. Until it is destroyed, each of the `count` signals in the array `signals` interrupts the process.
/// With `count` 0 the guard catches no signal, and only raises, reads and lowers the flag.
///
/// Returns NULL when one of the signals cannot be caught; then the guard catches none of them.
///
/// The kernel delivers a signal to the first thread of the process, unless that thread blocks the signal. When more
/// threads are busy than there are processors, the first thread may have to wait tens of milliseconds for its turn, and
/// all waits go on until then. A program that needs a faster end blocks the signal in all threads, and has one thread
/// that only sleeps in sigwait() call shoal_interrupt_guard_interrupt().
shoal_interrupt_guard_t * shoal_interrupt_guard_create(const int * signals, size_t count);

/// Destroys a guard. The last guard of a signal gives the signal back the handler that it had before the first guard,
/// unless the program has installed another handler in the meantime. The flag stays as it is.
rmw_ret_t shoal_interrupt_guard_destroy(shoal_interrupt_guard_t * guard);

/// Raises the flag and wakes every waiting thread of this process. Async-signal-safe: a signal handler may call it.
rmw_ret_t shoal_interrupt_guard_interrupt(const shoal_interrupt_guard_t * guard);

/// Returns whether the flag is raised. Returns false and sets the error state when `guard` is not a guard.
bool shoal_interrupt_guard_interrupted(const shoal_interrupt_guard_t * guard);

/// Lowers the flag, so that threads can wait again.
rmw_ret_t shoal_interrupt_guard_resume(const shoal_interrupt_guard_t * guard);

// Waiting

/// Waits as rmw_wait() does, and writes to `outcome` why the wait ended. Returns RMW_RET_OK for every outcome.
///
/// Entries that are not ready become NULL. The outcomes have this order:
/// - SHOAL_INTERRUPTED comes first. Then every entry is NULL and nothing was consumed.
/// - SHOAL_END_OF_DAY and SHOAL_SHED come before samples, because more samples may follow them. The entry of the
///   subscription stays, and the other entries tell what is ready.
/// - SHOAL_END_OF_STREAM and SHOAL_BROKEN come when nothing else is ready. The entry of the subscription stays.
///
/// The outcome of a stream ends every wait until shoal_subscription_take_stream_event() takes it. The first
/// shoal_wait() on a subscription starts to watch its streams, as that function does.
rmw_ret_t shoal_wait(
  rmw_subscriptions_t * subscriptions,
  rmw_guard_conditions_t * guard_conditions,
  rmw_services_t * services,
  rmw_clients_t * clients,
  rmw_events_t * events,
  rmw_wait_set_t * wait_set,
  const rmw_time_t * wait_timeout,
  shoal_outcome_t * outcome);

/// Writes to `outcome` why the last rmw_wait() or shoal_wait() on this wait set ended; SHOAL_READY before the first
/// wait.
rmw_ret_t shoal_wait_outcome(const rmw_wait_set_t * wait_set, shoal_outcome_t * outcome);

// Ends of streams

/// What happened to a stream. A subscription gets it after the last sample that was sent before it happened.
typedef struct shoal_stream_event_s
{
  /// SHOAL_END_OF_STREAM, SHOAL_BROKEN, SHOAL_END_OF_DAY or SHOAL_SHED.
  shoal_outcome_t outcome;
  /// True when the event is about the topic: the streams of all its publishers have ended. The outcome is SHOAL_BROKEN
  /// if one of them broke. False when the event is about one publisher.
  bool of_topic;
  /// The GID of the publisher; zeros for the topic.
  uint8_t publisher_gid[RMW_GID_STORAGE_SIZE];
  /// The publication sequence number of the last sample before the event: the last sample of the stream, of the session
  /// (SHOAL_END_OF_DAY), or before the subscription fell too far behind (SHOAL_SHED). 0 for the topic, and when the
  /// publisher sent nothing.
  uint64_t last_sequence;
} shoal_stream_event_t;

/// Finishes the publisher's stream: each subscription gets SHOAL_END_OF_STREAM after the last sample, also one that
/// joins later. Publishing fails from then on. Calling this function again does nothing.
///
/// Destroying a publisher does not finish its stream.
rmw_ret_t shoal_publisher_finish(const rmw_publisher_t * publisher);

/// Ends a session of the publisher; its stream goes on. Each subscription that has joined and whose streams are watched
/// gets SHOAL_END_OF_DAY after what the publisher sent before this call, once for each call. Fails after
/// shoal_publisher_finish().
///
/// shoal_wait() reports the end before any sample that was sent after it. A program that takes several samples after
/// one wait compares their publication sequence numbers with that of the event. A subscription that is more than seven
/// sessions behind gets the older ends late, together with the seventh from the end.
rmw_ret_t shoal_publisher_end_of_day(const rmw_publisher_t * publisher);

/// Does the same as shoal_publisher_end_of_day() for every publisher of the context that has not finished its stream. A
/// subscription that reads several of them gets one event from each.
rmw_ret_t shoal_context_end_of_day(const rmw_context_t * context);

/// Takes the oldest event of the subscription's streams. An event can be taken once the samples before it were taken,
/// and only once. `taken` is false when there is none.
///
/// The first call starts to watch the streams, unless shoal_wait() has done so. The subscription then gets events of
/// the publishers that have finished and still exist, and of all that finish later, or break because their process
/// dies. rmw_wait() reports the subscription as ready once for each event. Up to 1,024 events are kept until they
/// are taken.
rmw_ret_t shoal_subscription_take_stream_event(
  const rmw_subscription_t * subscription, shoal_stream_event_t * event, bool * taken);

/// Sets the function that is called with the number of new stream events; NULL removes it. It is called as that of
/// rmw_subscription_set_on_new_message_callback() is. Setting a callback starts to watch the streams.
rmw_ret_t shoal_subscription_set_on_stream_event_callback(
  const rmw_subscription_t * subscription, rmw_event_callback_t callback, const void * user_data);

// Slow subscribers

/// What happens to a subscription that is further behind a publisher than its bounds allow.
typedef enum shoal_when_behind_e
{
  /// It goes on with the newest samples that are within the bounds. It gets no event.
  SHOAL_KEEP_LAST = 0,
  /// It gets SHOAL_SHED, and nothing more from this publisher until shoal_subscription_rejoin().
  SHOAL_SHED_READER = 1,
  /// Its publishers wait at most 100 ms before they exceed its bound on messages. After that it is treated as with
  /// SHOAL_SHED_READER, and no publisher waits for it again until it has caught up.
  SHOAL_WAIT_FOR_READER = 2
} shoal_when_behind_t;

/// How far a subscription may be behind each of its publishers. 0 sets no bound.
typedef struct shoal_bounds_s
{
  /// The most samples that may be unread, up to 65,536. 0 stands for as many as the QoS profile keeps with
  /// SHOAL_KEEP_LAST, and for 65,536 otherwise.
  ///
  /// A publisher keeps no more samples than that for the subscription. So a subscription that has stopped reading costs
  /// no more memory, and makes no publisher wait except with SHOAL_WAIT_FOR_READER.
  uint64_t messages;
  /// The most bytes that the unread samples may have. The newest sample alone may be longer.
  uint64_t bytes;
  /// The greatest age of the oldest unread sample, in nanoseconds since it was sent.
  uint64_t age;
  /// What happens when a bound is exceeded.
  shoal_when_behind_t when_behind;
} shoal_bounds_t;

/// Sets the bounds of a subscription, and replaces earlier ones. Returns RMW_RET_INVALID_ARGUMENT when a bound is out
/// of range.
///
/// Bounds override the profile's history settings: with SHOAL_SHED_READER no sample is skipped without an event, and a
/// KEEP_ALL publisher does not wait for this subscription. The subscription finds out that it is too far behind when it
/// next waits or takes, or when the thread that calls its callbacks looks.
rmw_ret_t shoal_subscription_set_bounds(const rmw_subscription_t * subscription, const shoal_bounds_t * bounds);

/// How far a subscription is behind one of its publishers.
typedef struct shoal_source_lag_s
{
  /// The GID of the publisher.
  uint8_t publisher_gid[RMW_GID_STORAGE_SIZE];
  /// True when the subscription was too far behind this publisher and has not joined it again.
  bool shed;
  /// How many samples were sent since the last one that the subscription took.
  uint64_t messages;
  /// The size in bytes of the samples among them that are still kept.
  uint64_t bytes;
} shoal_source_lag_t;

/// Tells how far the subscription is behind each publisher that it reads. Writes the number of publishers to `count`,
/// and at most `capacity` entries to `lags`. `lags` may be NULL when `capacity` is 0.
rmw_ret_t shoal_subscription_lag(
  const rmw_subscription_t * subscription, shoal_source_lag_t * lags, size_t capacity, size_t * count);

// Completion

/// How far a matched subscription is behind its publisher.
typedef struct shoal_reader_lag_s
{
  /// The GID of the subscription.
  uint8_t subscription_gid[RMW_GID_STORAGE_SIZE];
  /// Whether the subscription is reliable.
  bool reliable;
  /// Whether `messages` and `bytes` are known. A subscription reports its progress from its first wait or take after
  /// the publisher has asked for it.
  bool known;
  /// How many samples the subscription has not taken. Samples that a KEEP_LAST subscription will skip count until it
  /// next waits or takes.
  uint64_t messages;
  /// The size in bytes of the samples among them that are still kept.
  uint64_t bytes;
} shoal_reader_lag_t;

/// Tells how far each matched subscription is behind the publisher. Writes the number of subscriptions to `count`, and
/// at most `capacity` entries to `lags`. `lags` may be NULL when `capacity` is 0.
///
/// The first call of this function or of shoal_publisher_flush() asks the subscriptions to report their progress.
rmw_ret_t shoal_publisher_lag(
  const rmw_publisher_t * publisher, shoal_reader_lag_t * lags, size_t capacity, size_t * count);

/// Waits until each matched reliable subscription has taken everything that was sent before this call. (For
/// rmw_publisher_wait_for_all_acked() it is enough that the subscriptions can take it.) Waits at most as long as
/// `budget`; NULL waits for ever.
///
/// `outcome` is SHOAL_READY when all subscriptions have taken everything. Otherwise it is SHOAL_TIMED_OUT or
/// SHOAL_INTERRUPTED; then `count` is the number of subscriptions that have not, and `late` gets at most `capacity` of
/// them.
///
/// A sample that a KEEP_LAST subscription skips counts as taken. A subscription whose process has died is not waited
/// for.
rmw_ret_t shoal_publisher_flush(
  const rmw_publisher_t * publisher,
  const rmw_time_t * budget,
  shoal_reader_lag_t * late,
  size_t capacity,
  size_t * count,
  shoal_outcome_t * outcome);

/// Joins a publisher again, after SHOAL_SHED or at any other time. Unread samples are given up. Writes the publisher's
/// sequence number at this moment to `sequence`: samples up to it come from history, as far as both profiles keep them,
/// and all later samples come live.
///
/// Returns RMW_RET_INVALID_ARGUMENT when no matching publisher has this GID (RMW_GID_STORAGE_SIZE bytes).
rmw_ret_t shoal_subscription_rejoin(
  const rmw_subscription_t * subscription, const uint8_t * publisher_gid, uint64_t * sequence);

/// Has each of the `count` subscriptions join its publishers again. All publishers of one context are joined at the
/// same instant.
///
/// So no sample is history on one topic that its context published after a sample that is live on another topic.
/// Samples up to shoal_subscription_join_bound() of their publisher are history, and those above it are live.
///
/// Call it before the first take: unread samples are given up, and history comes (again). Returns RMW_RET_TIMEOUT and
/// changes nothing when a context published so fast that no such instant was found.
rmw_ret_t shoal_join_many(const rmw_subscription_t * const * subscriptions, size_t count);

// Messages in place

/// Long arrays of numbers need not be copied. A subscription can leave them where the publisher wrote them, and a
/// publisher can send them from where its user wrote them.
///
/// An array can be in place when it is a sequence of integers or floating-point numbers (`uint8[]`, `float32[]`, but
/// not `bool[]`, `string[]`, `wchar[]` or an array of fixed length) and has at least SHOAL_IN_PLACE_BYTES bytes. It may
/// belong to any message inside the message, also to one in a sequence. These functions take messages in C and in C++;
/// it depends on the type support with which the publisher or the subscription was created.

/// The least number of bytes of an array that is left in place.
#define SHOAL_IN_PLACE_BYTES 4096

/// By how many bytes the fields before a lent array, and those behind it, may grow from one message of a publisher to
/// the next. If they grow by more, or shrink by 63 KiB, the message is copied.
#define SHOAL_IN_PLACE_MARGIN 1024

/// A long array of numbers of a message.
typedef struct shoal_array_s
{
  /// Where it is in the message, for example "data", "image.data" or "images[2].data".
  const char * path;
  /// Its first element, aligned as its type demands.
  const void * data;
  /// The number of its elements.
  size_t size;
  /// The type of an element, as a character of Python's module `struct`: 'b', 'B', 'h', 'H', 'i', 'I', 'q' and 'Q' for
  /// integers of 1, 2, 4 and 8 bytes, signed and unsigned, 'f' for float and 'd' for double. Native byte order.
  char format;
} shoal_array_t;

/// Takes the next message as rmw_take_with_info() does, but leaves its long arrays of numbers where they are. All other
/// fields are ordinary ones.
///
/// Read such an array like any other, but do not write, resize, move or free it. It stays unchanged until
/// shoal_message_release(), which must come before the message is destroyed. Until then it does not matter whether the
/// subscription is destroyed, the context shut down, or the publisher's process killed.
///
/// Nothing has to be known about where the arrays are: those that cannot be left in place are copied, and the message
/// is the same. That is so when the message is short, has the other byte order or numbers that are not aligned, or when
/// the context holds as many messages as it can, which is 56. shoal_message_arrays() tells which arrays are in place.
///
/// The next message that is taken into the same one releases it, so one message can be used for many takes.
rmw_ret_t shoal_subscription_take_in_place(
  const rmw_subscription_t * subscription, void * ros_message, rmw_message_info_t * message_info, bool * taken);

/// Announces that rmw_take(), rmw_take_with_info() and rmw_take_sequence() may do with this message what
/// shoal_subscription_take_in_place() does. This is for programs in which a client library takes the messages. It stays
/// announced until shoal_message_release().
rmw_ret_t shoal_message_accept_in_place(void * ros_message);

/// Tells which arrays of a message are in place. Writes their number to `count`, and at most `capacity` of them to
/// `arrays`, in the order of the message's fields. `arrays` may be NULL when `capacity` is 0. The paths and the
/// elements stay until the message is released.
///
/// `count` is 0 for a message that has no arrays in place, also for one that was never taken.
rmw_ret_t shoal_message_arrays(const void * ros_message, shoal_array_t * arrays, size_t capacity, size_t * count);

/// Makes the arrays that are in place empty, and gives back their memory; those that a publisher has lent are not sent.
/// Does nothing for any other message.
rmw_ret_t shoal_message_release(void * ros_message);

/// Gives the array at `path` of a message `size` elements in shared memory. The caller writes the elements, and fills
/// in the other fields as ever. When this publisher then publishes the message, with rmw_publish(), the elements are
/// not copied, and the array is empty afterwards; but see shoal_message_keep_array().
///
/// The array may be made shorter before that, but not be moved, freed or made longer; shoal_message_arrays() goes on to
/// tell the size that was lent. The elements must not be written once the message is published. Before that their
/// content is arbitrary. A message can have one such array; a second one replaces the first. Other publishers copy the
/// message, and so does shoal_publisher_publish_arrays(). If the message is neither published nor released, the
/// publisher stays in the graph after it was destroyed.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the message has no sequence of numbers at `path`, and RMW_RET_UNSUPPORTED when
/// its elements are in the memory of a device (a `uint8[]` from Lyrical on). Any size will do.
rmw_ret_t shoal_publisher_lend_array(
  const rmw_publisher_t * publisher, void * ros_message, const char * path, size_t size);

/// Leaves the lent array in its message when that is published, so that the message can be read and published again,
/// by any publisher. Only the first publish by the lender is zero-copy. From then on the elements must not be written.
/// They stay until the message is released or gets another lent array, which needs a call of its own.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the message has no lent array.
rmw_ret_t shoal_message_keep_array(void * ros_message);

/// Writes to `sent` whether the message has an array of shoal_message_keep_array() that its lender has published.
rmw_ret_t shoal_message_array_is_sent(const void * ros_message, bool * sent);

/// Publishes a message as rmw_publish() does, but with the elements of `arrays` in the fields that their paths name.
/// The elements are copied once, from where they are into shared memory. This is for elements that belong to somebody
/// else, for example to numpy.
///
/// The message is changed during the call, and is as before when it returns. Returns RMW_RET_INVALID_ARGUMENT when
/// there is no sequence of numbers at a path, or one with another type of elements, and RMW_RET_UNSUPPORTED as
/// shoal_publisher_lend_array() does. Here arrays may have any length.
rmw_ret_t shoal_publisher_publish_arrays(
  const rmw_publisher_t * publisher, void * ros_message, const shoal_array_t * arrays, size_t count);

// Credit streams

/// The sending side of a stream of bytes. The bytes are sent in chunks, at most a window of chunks is in flight, and
/// the sender never waits.
///
/// A stream is a view of a publisher, and each chunk is one of its samples. Its consumers are the publisher's reliable
/// KEEP_ALL subscriptions, which take the chunks like any other message.
typedef struct shoal_stream_s
{
  /// The middleware that made the stream.
  const char * implementation_identifier;
  /// Private.
  void * data;
} shoal_stream_t;

/// What happened to a chunk that was offered.
typedef enum shoal_offered_e
{
  /// It was sent.
  SHOAL_SENT = 0,
  /// It was not sent: there is no credit now.
  SHOAL_FULL = 1,
  /// It was not sent, and nothing can be sent any more: the stream was finished, or all its consumers have gone.
  SHOAL_FINISHED = 2
} shoal_offered_t;

/// The state of a stream at one moment.
typedef struct shoal_stream_state_s
{
  /// The most chunks that may be in flight.
  uint64_t window;
  /// How many chunks can be sent now. 0 when the stream is over, and before the first consumer has joined.
  uint64_t available;
  /// How many chunks were sent and not yet consumed by every consumer. While a consumer is joining, all chunks that
  /// were sent since it came may count.
  uint64_t in_flight;
  /// The most chunks that ever were in flight; never more than `window`.
  uint64_t peak;
  /// Whether the stream was finished, or all its consumers have gone.
  bool over;
} shoal_stream_state_t;

/// Makes a publisher carry a stream of at most `window` chunks in flight, each of at most `chunk_bytes` bytes. The
/// publisher then needs shared memory for at most one chunk more than the window.
///
/// The publisher must be reliable, KEEP_ALL and VOLATILE. The last field of its message type must be a sequence of
/// bytes, which carries the chunk; the other fields keep their defaults. std_msgs/msg/UInt8MultiArray is such a type.
///
/// Returns NULL when the publisher is not like that, when it has a stream already, or when `window` is not 1 to 65,536.
shoal_stream_t * shoal_stream_create(const rmw_publisher_t * publisher, size_t window, size_t chunk_bytes);

/// Destroys a stream. Its publisher goes on as an ordinary publisher. Destroy the stream before its publisher.
rmw_ret_t shoal_stream_destroy(shoal_stream_t * stream);

/// Sends one chunk if there is credit for it, and writes to `offered` what happened. Never waits. Returns
/// RMW_RET_INVALID_ARGUMENT when the chunk is longer than the `chunk_bytes` of the stream.
rmw_ret_t shoal_stream_offer(
  const shoal_stream_t * stream, const void * data, size_t length, shoal_offered_t * offered);

/// Sends the `length` bytes at `data`, beginning with byte `at`, in as many chunks as there is credit for. Never waits.
///
/// Each chunk has `chunk` bytes, or the `chunk_bytes` of the stream when `chunk` is 0; the last one may be shorter.
/// `reached` is the first byte that was not sent: `at` when there was no credit, `length` when everything was sent.
rmw_ret_t shoal_stream_write(
  const shoal_stream_t * stream, const void * data, size_t length, size_t at, size_t chunk, size_t * reached);

/// Finishes the stream, as shoal_publisher_finish() does.
rmw_ret_t shoal_stream_finish(const shoal_stream_t * stream);

/// Writes the current state of the stream to `state`.
rmw_ret_t shoal_stream_get_state(const shoal_stream_t * stream, shoal_stream_state_t * state);

/// Returns a guard condition for rmw_wait() and shoal_wait(). It is set while there is credit, and when the stream is
/// over. A wait does not clear it, so wait for it only when there is something to send. It lives as long as the stream.
/// Returns NULL when `stream` is not a stream.
const rmw_guard_condition_t * shoal_stream_credit(const shoal_stream_t * stream);

/// Makes the subscription hold credit: from now on each sample that it takes stays in flight until
/// shoal_subscription_consumed() gives its credit back. Without this call, taking a sample gives the credit back.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the subscription is not reliable and KEEP_ALL.
rmw_ret_t shoal_subscription_hold_credit(const rmw_subscription_t * subscription);

/// Gives back the credit of the `count` oldest samples that were taken and not yet consumed. Returns
/// RMW_RET_INVALID_ARGUMENT, and gives nothing back, when there are fewer.
rmw_ret_t shoal_subscription_consumed(const rmw_subscription_t * subscription, size_t count);

// Work queues

/// When the file of a queue is cut short or overwritten, it is no longer known which items were acknowledged.
/// Publishing, acknowledging and giving back then return RMW_RET_ERROR. Claiming returns RMW_RET_ERROR once for each
/// such queue, and gives out none of its items any more. Destroy the publisher of the queue, and send the unfinished
/// items to a new queue.

/// An item of a queue that a subscription has claimed.
typedef struct shoal_work_item_s
{
  /// The GID of its publisher.
  uint8_t publisher_gid[RMW_GID_STORAGE_SIZE];
  /// The number that its publisher gave it, counted from 1.
  uint64_t sequence;
  /// Private.
  uint64_t private_data[2];
} shoal_work_item_t;

/// Makes the publisher's samples the items of a queue. Each item goes to one of the subscriptions that share the work,
/// and stays in the queue until it is acknowledged.
///
/// A claimed item can be claimed again when its consumer dies, is destroyed, gives the item back, or has not
/// acknowledged it within `lease` (1 ms to 49 days).
///
/// At most `window` items (1 to 65,536) are in the queue: item n is sent only after item n - `window` was acknowledged.
/// Publishing waits for that, and fails with a timeout as it does for any reliable KEEP_ALL subscription.
///
/// The items are kept as long as the publisher or a subscription that shares them exists. shoal_publisher_finish() ends
/// the queue: every subscription that shares it gets SHOAL_END_OF_STREAM after the last item was acknowledged.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the publisher is not reliable, KEEP_ALL and VOLATILE, has a lifespan, has
/// already sent something, or already carries a stream or a queue.
rmw_ret_t shoal_publisher_make_queue(const rmw_publisher_t * publisher, size_t window, const rmw_time_t * lease);

/// Makes the subscription share the work: from now on it claims items, and is ready when there is an item to claim.
/// Taking messages fails, and samples of publishers without a queue are skipped.
///
/// Its callback for new messages is called when items can be claimed, and again when an item can be claimed once more.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the subscription is not reliable and KEEP_ALL, has a content filter, or holds
/// credit. It can get neither of the last two from now on.
rmw_ret_t shoal_subscription_share_work(const rmw_subscription_t * subscription);

/// Claims the oldest item that is free, and writes its message to `ros_message`. `claimed` is false when there is none.
/// An item that cannot be deserialized is acknowledged and counts as lost, and the function goes on to the next one.
rmw_ret_t shoal_subscription_claim(
  const rmw_subscription_t * subscription, void * ros_message, shoal_work_item_t * item, bool * claimed);

/// Does the same as shoal_subscription_claim(), and gives the message in serialized form.
rmw_ret_t shoal_subscription_claim_serialized(
  const rmw_subscription_t * subscription,
  rmw_serialized_message_t * serialized_message,
  shoal_work_item_t * item,
  bool * claimed);

/// Acknowledges an item, so that no subscription gets it again. `current` is false when the subscription had lost its
/// claim before; then nothing was changed.
rmw_ret_t shoal_subscription_acknowledge(
  const rmw_subscription_t * subscription, const shoal_work_item_t * item, bool * current);

/// Gives an item back, so that any subscription that shares the work can claim it. `current` is as for
/// shoal_subscription_acknowledge().
rmw_ret_t shoal_subscription_give_back(
  const rmw_subscription_t * subscription, const shoal_work_item_t * item, bool * current);

// Journals

/// Where a publisher keeps its messages on disk, and how many of them.
typedef struct shoal_journal_options_s
{
  /// The folder. It is made if it is missing. Subscriptions read it by the same path.
  const char * folder;
  /// The most bytes that are kept; the newest message is always kept. 0: no bound.
  uint64_t bytes;
  /// How long messages are kept, in nanoseconds. 0: no bound.
  uint64_t age;
  /// Whether publishing returns only when the disk has the message. Without this, a power cut may cost the messages of
  /// about half a minute; a killed process costs none.
  bool sync;
} shoal_journal_options_t;

/// Keeps the publisher's messages in a journal on disk, too. `journal` in the file that SHOAL_CONFIG names does the same
/// for a topic.
///
/// Each message is written to the journal and sent, or publishing fails and does neither: when the disk is full, say.
/// Subscriptions that join later get the journal as history, as far as their profiles ask for it, and then what is sent
/// live, each message once and in order. That is also so when the publisher's process was killed or the machine was
/// restarted. The next publisher of the topic takes the journal over, and goes on with its publication sequence numbers.
///
/// Where no publisher of the topic is left, only processes find the journal that have its folder in SHOAL_CONFIG.
///
/// Returns RMW_RET_INVALID_ARGUMENT when the publisher is not TRANSIENT_LOCAL, has already sent something, or already
/// has a journal, and RMW_RET_ERROR when the folder cannot be written.
rmw_ret_t shoal_publisher_make_journal(
  const rmw_publisher_t * publisher, const shoal_journal_options_t * options);

// Joining

/// Writes to `sequence` the publisher's sequence number when the subscription joined. Samples up to it come from
/// history, as far as both profiles keep them. All later samples come live; none is missing or comes twice. 0 for a
/// publisher that was created after the subscription.
///
/// Returns RMW_RET_INVALID_ARGUMENT when no matching publisher has this GID (RMW_GID_STORAGE_SIZE bytes).
rmw_ret_t shoal_subscription_join_bound(
  const rmw_subscription_t * subscription, const uint8_t * publisher_gid, uint64_t * sequence);

// Counters

/// A domain has 1,024 counters, which all its processes share. They are 0 when the first process joins the domain.

/// Adds `inc` to counter `index`, which wraps around, and writes the new value to `value`. Returns
/// RMW_RET_INVALID_ARGUMENT when `index` is greater than 1,023.
rmw_ret_t shoal_tick(const rmw_context_t * context, size_t index, uint64_t inc, uint64_t * value);

/// Sets counter `index` to `value`. Returns RMW_RET_INVALID_ARGUMENT when `index` is greater than 1,023.
rmw_ret_t shoal_tock(const rmw_context_t * context, size_t index, uint64_t value);

// For the package `shoal` of Python

/// The functions by which rclpy makes a C message, turns it into an object of Python, and destroys it.
typedef struct shoal_python_functions_s
{
  void * (*create)(void);
  /// Call it with the interpreter's lock.
  void * (*convert)(void * ros_message);
  void (* destroy)(void * ros_message);
} shoal_python_functions_t;

/// Replaces the functions of a type by ones with which rclpy takes its messages in place. Call it with the interpreter's
/// lock. `description` is an object whose form is private to the package and may change, so programs use
/// shoal.create_subscription() instead.
///
/// Returns RMW_RET_UNSUPPORTED in a process without CPython, and RMW_RET_ERROR once 256 calls have succeeded.
rmw_ret_t shoal_python_take_in_place(
  const rosidl_message_type_support_t * type_support, void * description, shoal_python_functions_t * functions);

#ifdef __cplusplus
}  // extern "C"
#endif

#endif  // SHOAL_H_

// The documented API of shoal.h. Compiled programs depend on its values and layouts, so the compiler compares each line
// here with the header. Add a line for each new name.

#define FIELD(type, field, type_of_field, offset)                                   \
  _Static_assert(offsetof(type, field) == (offset), #type "." #field " has moved"); \
  _Static_assert(_Generic(((type *)0)->field, type_of_field: 1, default: 0), #type "." #field " has another type")
#define ARRAY(type, field, size, offset)                                            \
  _Static_assert(offsetof(type, field) == (offset), #type "." #field " has moved"); \
  _Static_assert(sizeof(((type *)0)->field) == (size), #type "." #field " has another size")
// Programs allocate these structures. So they must not grow either.
#define SIZE(type, size) _Static_assert(sizeof(type) == (size), #type " has another size")
#define VALUE(name, value) _Static_assert((name) == (value), #name " has another value")

VALUE(SHOAL_READY, 0);
VALUE(SHOAL_END_OF_STREAM, 1);
VALUE(SHOAL_TIMED_OUT, 2);
VALUE(SHOAL_INTERRUPTED, 3);
VALUE(SHOAL_BROKEN, 4);
VALUE(SHOAL_END_OF_DAY, 5);
VALUE(SHOAL_SHED, 6);
VALUE(SHOAL_KEEP_LAST, 0);
VALUE(SHOAL_SHED_READER, 1);
VALUE(SHOAL_WAIT_FOR_READER, 2);
VALUE(SHOAL_SENT, 0);
VALUE(SHOAL_FULL, 1);
VALUE(SHOAL_FINISHED, 2);

SIZE(shoal_interrupt_guard_t, 16);
FIELD(shoal_interrupt_guard_t, implementation_identifier, const char *, 0);
FIELD(shoal_interrupt_guard_t, data, void *, 8);
SIZE(shoal_stream_event_t, 32);
FIELD(shoal_stream_event_t, outcome, shoal_outcome_t, 0);
FIELD(shoal_stream_event_t, of_topic, bool, 4);
ARRAY(shoal_stream_event_t, publisher_gid, 16, 5);
FIELD(shoal_stream_event_t, last_sequence, uint64_t, 24);
SIZE(shoal_bounds_t, 32);
FIELD(shoal_bounds_t, messages, uint64_t, 0);
FIELD(shoal_bounds_t, bytes, uint64_t, 8);
FIELD(shoal_bounds_t, age, uint64_t, 16);
FIELD(shoal_bounds_t, when_behind, shoal_when_behind_t, 24);
SIZE(shoal_source_lag_t, 40);
ARRAY(shoal_source_lag_t, publisher_gid, 16, 0);
FIELD(shoal_source_lag_t, shed, bool, 16);
FIELD(shoal_source_lag_t, messages, uint64_t, 24);
FIELD(shoal_source_lag_t, bytes, uint64_t, 32);
SIZE(shoal_reader_lag_t, 40);
ARRAY(shoal_reader_lag_t, subscription_gid, 16, 0);
FIELD(shoal_reader_lag_t, reliable, bool, 16);
FIELD(shoal_reader_lag_t, known, bool, 17);
FIELD(shoal_reader_lag_t, messages, uint64_t, 24);
FIELD(shoal_reader_lag_t, bytes, uint64_t, 32);
SIZE(shoal_stream_t, 16);
FIELD(shoal_stream_t, implementation_identifier, const char *, 0);
FIELD(shoal_stream_t, data, void *, 8);
SIZE(shoal_stream_state_t, 40);
FIELD(shoal_stream_state_t, window, uint64_t, 0);
FIELD(shoal_stream_state_t, available, uint64_t, 8);
FIELD(shoal_stream_state_t, in_flight, uint64_t, 16);
FIELD(shoal_stream_state_t, peak, uint64_t, 24);
FIELD(shoal_stream_state_t, over, bool, 32);
SIZE(shoal_work_item_t, 40);
ARRAY(shoal_work_item_t, publisher_gid, 16, 0);
FIELD(shoal_work_item_t, sequence, uint64_t, 16);
ARRAY(shoal_work_item_t, private_data, 16, 24);

shoal_interrupt_guard_t * shoal_interrupt_guard_create(const int *, size_t);
rmw_ret_t shoal_interrupt_guard_destroy(shoal_interrupt_guard_t *);
rmw_ret_t shoal_interrupt_guard_interrupt(const shoal_interrupt_guard_t *);
bool shoal_interrupt_guard_interrupted(const shoal_interrupt_guard_t *);
rmw_ret_t shoal_interrupt_guard_resume(const shoal_interrupt_guard_t *);
rmw_ret_t shoal_wait(
  rmw_subscriptions_t *, rmw_guard_conditions_t *, rmw_services_t *, rmw_clients_t *, rmw_events_t *, rmw_wait_set_t *,
  const rmw_time_t *, shoal_outcome_t *);
rmw_ret_t shoal_wait_outcome(const rmw_wait_set_t *, shoal_outcome_t *);
rmw_ret_t shoal_publisher_finish(const rmw_publisher_t *);
rmw_ret_t shoal_publisher_end_of_day(const rmw_publisher_t *);
rmw_ret_t shoal_context_end_of_day(const rmw_context_t *);
rmw_ret_t shoal_subscription_take_stream_event(const rmw_subscription_t *, shoal_stream_event_t *, bool *);
rmw_ret_t shoal_subscription_set_on_stream_event_callback(
  const rmw_subscription_t *, rmw_event_callback_t, const void *);
rmw_ret_t shoal_subscription_set_bounds(const rmw_subscription_t *, const shoal_bounds_t *);
rmw_ret_t shoal_subscription_lag(const rmw_subscription_t *, shoal_source_lag_t *, size_t, size_t *);
rmw_ret_t shoal_publisher_lag(const rmw_publisher_t *, shoal_reader_lag_t *, size_t, size_t *);
rmw_ret_t shoal_publisher_flush(
  const rmw_publisher_t *, const rmw_time_t *, shoal_reader_lag_t *, size_t, size_t *, shoal_outcome_t *);
rmw_ret_t shoal_subscription_rejoin(const rmw_subscription_t *, const uint8_t *, uint64_t *);
rmw_ret_t shoal_join_many(const rmw_subscription_t * const *, size_t);
shoal_stream_t * shoal_stream_create(const rmw_publisher_t *, size_t, size_t);
rmw_ret_t shoal_stream_destroy(shoal_stream_t *);
rmw_ret_t shoal_stream_offer(const shoal_stream_t *, const void *, size_t, shoal_offered_t *);
rmw_ret_t shoal_stream_write(const shoal_stream_t *, const void *, size_t, size_t, size_t, size_t *);
rmw_ret_t shoal_stream_finish(const shoal_stream_t *);
rmw_ret_t shoal_stream_get_state(const shoal_stream_t *, shoal_stream_state_t *);
const rmw_guard_condition_t * shoal_stream_credit(const shoal_stream_t *);
rmw_ret_t shoal_subscription_hold_credit(const rmw_subscription_t *);
rmw_ret_t shoal_subscription_consumed(const rmw_subscription_t *, size_t);
rmw_ret_t shoal_publisher_make_queue(const rmw_publisher_t *, size_t, const rmw_time_t *);
rmw_ret_t shoal_subscription_share_work(const rmw_subscription_t *);
rmw_ret_t shoal_subscription_claim(const rmw_subscription_t *, void *, shoal_work_item_t *, bool *);
rmw_ret_t shoal_subscription_claim_serialized(
  const rmw_subscription_t *, rmw_serialized_message_t *, shoal_work_item_t *, bool *);
rmw_ret_t shoal_subscription_acknowledge(const rmw_subscription_t *, const shoal_work_item_t *, bool *);
rmw_ret_t shoal_subscription_give_back(const rmw_subscription_t *, const shoal_work_item_t *, bool *);
rmw_ret_t shoal_subscription_join_bound(const rmw_subscription_t *, const uint8_t *, uint64_t *);
rmw_ret_t shoal_tick(const rmw_context_t *, size_t, uint64_t, uint64_t *);
rmw_ret_t shoal_tock(const rmw_context_t *, size_t, uint64_t);

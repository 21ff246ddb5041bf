// The documented API of shoal.hpp. Each line compiles as long as the function can be called in this way. Add a line for
// each new name.
#include <type_traits>

using std::chrono::nanoseconds;

void use_functions();
void use_functions()
{
  using Context = const rmw_context_t *;
  using Publisher = const rmw_publisher_t *;
  using Subscription = const rmw_subscription_t *;
  (void)static_cast<void (*)(rmw_ret_t)>(shoal::check);
  (void)static_cast<shoal_outcome_t (*)(const rmw_wait_set_t *)>(shoal::wait_outcome);
  (void)static_cast<std::optional<shoal_stream_event_t> (*)(Subscription)>(shoal::take_stream_event);
  (void)static_cast<void (*)(Publisher)>(shoal::finish);
  (void)static_cast<void (*)(Publisher)>(shoal::end_of_day);
  (void)static_cast<void (*)(Context)>(shoal::end_of_day);
  (void)static_cast<rmw_time_t (*)(nanoseconds)>(shoal::span);
  (void)static_cast<std::vector<shoal_reader_lag_t> (*)(Publisher)>(shoal::lag);
  (void)static_cast<std::vector<shoal_source_lag_t> (*)(Subscription)>(shoal::lag);
  (void)static_cast<shoal_outcome_t (*)(Publisher, nanoseconds)>(shoal::flush);
  (void)static_cast<void (*)(Subscription)>(shoal::hold_credit);
  (void)static_cast<void (*)(Subscription, size_t)>(shoal::consumed);
  (void)static_cast<void (*)(Subscription, const shoal_bounds_t &)>(shoal::set_bounds);
  (void)static_cast<uint64_t (*)(Subscription, const uint8_t *)>(shoal::rejoin);
  (void)static_cast<void (*)(const std::vector<Subscription> &)>(shoal::join_many);
  (void)static_cast<void (*)(Publisher, size_t, nanoseconds)>(shoal::make_queue);
  (void)static_cast<void (*)(Subscription)>(shoal::share_work);
  (void)static_cast<std::optional<shoal::WorkItem> (*)(Subscription, void *)>(shoal::claim);
  (void)static_cast<uint64_t (*)(Subscription, const rmw_gid_t &)>(shoal::join_bound);
  (void)static_cast<uint64_t (*)(Context, size_t, uint64_t)>(shoal::tick);
  (void)static_cast<void (*)(Context, size_t, uint64_t)>(shoal::tock);
  (void)static_cast<shoal_outcome_t (*)(rmw_wait_set_t *, Subscription, nanoseconds)>(shoal::wait);
  (void)static_cast<shoal_outcome_t (*)(rmw_wait_set_t *, const shoal::Stream &, nanoseconds)>(shoal::wait);
}

void use_classes(
  const rmw_publisher_t * publisher, const rmw_subscription_t * subscription, const rmw_context_t * context);
void use_classes(
  const rmw_publisher_t * publisher, const rmw_subscription_t * subscription, const rmw_context_t * context)
{
  static_assert(std::is_base_of_v<std::runtime_error, shoal::Error>);
  rmw_ret_t code = shoal::Error(RMW_RET_ERROR).code();
  shoal::Interrupt interrupt{2, 15};
  interrupt.interrupt();
  bool is_interrupted = interrupt.interrupted();
  interrupt.resume();
  shoal::Stream stream(publisher, 4, 100);
  shoal_offered_t offered = stream.offer("abc", 3);
  size_t reached = stream.write("abc", 3) + stream.write("abc", 3, 1, 2);
  stream.finish();
  shoal_stream_state_t state = stream.state();
  const rmw_guard_condition_t * credit = stream.credit();
  shoal::WorkItem item(subscription, shoal_work_item_t{});
  uint64_t sequence = item.sequence() + shoal::tick(context, 0);
  bool is_current = item.acknowledge();
  shoal::consumed(subscription);
  (void)code, (void)is_interrupted, (void)offered, (void)reached, (void)state, (void)credit, (void)sequence;
  (void)is_current;
}

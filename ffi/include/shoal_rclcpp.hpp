/// \file shoal_rclcpp.hpp
/// Images, point clouds and other long messages without a copy, in nodes of rclcpp.
///
/// A subscription reads the long arrays of numbers of its messages where the publisher wrote them:
/// \code
/// auto subscription = shoal::create_subscription<PointCloud2>(
///   node, "points", qos, [](PointCloud2::ConstSharedPtr cloud) {show(*cloud);});
/// \endcode
/// The callback may keep the message as long as it likes. A publisher sends its message from where the driver wrote it:
/// \code
/// auto cloud = shoal::in_place_message<PointCloud2>(publisher, bytes);
/// cloud->header.frame_id = "lidar";
/// read_from_device(cloud.data(), cloud.size());
/// publisher->publish(*cloud);
/// \endcode
/// Link against rclcpp and librmw_shoal.so. With another middleware the same code works, and messages are copied. The
/// section "Messages in place" of shoal.h tells which arrays this is about.
#ifndef SHOAL_RCLCPP_HPP_
#define SHOAL_RCLCPP_HPP_

#include <cstddef>
#include <memory>
#include <new>
#include <rclcpp/rclcpp.hpp>
#include <string>
#include <type_traits>
#include <utility>

#include "shoal.hpp"

namespace shoal
{

namespace detail
{

/// Provides the messages of a subscription. Their long arrays may stay in shared memory until the last shared pointer
/// to the message is gone.
template <typename MessageT, typename AllocatorT = std::allocator<void>>
class InPlaceStrategy : public rclcpp::message_memory_strategy::MessageMemoryStrategy<MessageT, AllocatorT>
{
public:
  std::shared_ptr<MessageT> borrow_message() override
  {
    auto owner = std::make_shared<Owner>();
    if (shoal_message_accept_in_place(&owner->message) != RMW_RET_OK) {
      // The message is copied.
      rcutils_reset_error();
    }
    return std::shared_ptr<MessageT>(owner, &owner->message);
  }

private:
  struct Owner
  {
    Owner() = default;
    Owner(const Owner &) = delete;
    Owner & operator=(const Owner &) = delete;
    // The message is destroyed after this.
    ~Owner() { static_cast<void>(shoal_message_release(&message)); }

    MessageT message;
  };
};

}  // namespace detail

/// Returns the last argument of `node->create_subscription<MessageT>(topic, qos, callback, options, ...)`, with which
/// `callback` gets its messages in place. Only the type of the callback is used, so it may be moved in the same call.
///
/// A callback that could change its message gets a copy: one that takes `std::shared_ptr<MessageT>` or
/// `std::unique_ptr<MessageT>`.
template <typename MessageT, typename AllocatorT = std::allocator<void>, typename CallbackT>
auto in_place(const CallbackT & /* callback */)
{
  using RosMessage = typename rclcpp::TypeAdapter<MessageT>::ros_message_type;
  using Strategy = rclcpp::message_memory_strategy::MessageMemoryStrategy<RosMessage, AllocatorT>;
  using Argument = typename rclcpp::function_traits::function_traits<CallbackT>::template argument_type<0>;
  // For a std::unique_ptr, rclcpp makes the copy itself.
  if constexpr (std::is_same_v<std::decay_t<Argument>, std::shared_ptr<RosMessage>>) {
    return Strategy::create_default();
  } else {
    return typename Strategy::SharedPtr(std::make_shared<detail::InPlaceStrategy<RosMessage, AllocatorT>>());
  }
}

/// Does not compile. rclcpp never shows the callback to a strategy, and a callback that makes an array longer would
/// free shared memory.
template <typename MessageT, typename AllocatorT = std::allocator<void>>
std::nullptr_t in_place()
{
  static_assert(
    sizeof(MessageT) == 0,
    "shoal::in_place has to see whether the callback can change its message: write "
    "shoal::in_place<Message>(callback), or use shoal::create_subscription");
  return nullptr;
}

/// Creates a subscription whose callback gets its messages as in_place() says. The arguments are those of
/// rclcpp::create_subscription(); `node` is a node or a pointer to one.
template <typename MessageT, typename NodeT, typename CallbackT, typename AllocatorT = std::allocator<void>>
std::shared_ptr<rclcpp::Subscription<MessageT, AllocatorT>> create_subscription(
  NodeT && node, const std::string & topic, const rclcpp::QoS & qos, CallbackT && callback,
  const rclcpp::SubscriptionOptionsWithAllocator<AllocatorT> & options =
    rclcpp::SubscriptionOptionsWithAllocator<AllocatorT>())
{
  const auto strategy = in_place<MessageT, AllocatorT>(callback);
  return rclcpp::create_subscription<MessageT>(node, topic, qos, std::forward<CallbackT>(callback), options, strategy);
}

/// A message whose array `data` is written where subscriptions read it.
///
/// data() and size() lead to the array, and `->` to all other fields. `*message` is the whole message, to publish it.
/// Publishing takes the array away. resize() provides the next one, and the other fields stay as they are.
///
/// Functions that take a `MessageT &`, such as pcl::toROSMsg(), fill an ordinary array. Then that one is published, and
/// copied. So is a message whose other fields have grown by more than SHOAL_IN_PLACE_MARGIN bytes since the last one.
template <typename MessageT, typename AllocatorT = std::allocator<void>>
class InPlaceMessage
{
public:
  using Publisher = rclcpp::Publisher<MessageT, AllocatorT>;
  using Array = decltype(MessageT::data);
  using Element = typename Array::value_type;

  /// See in_place_message().
  InPlaceMessage(std::shared_ptr<Publisher> publisher, size_t size) : state_(std::make_unique<State>())
  {
    state_->publisher = std::move(publisher);
    resize(size);
  }

  /// The fields, of which `data` is empty.
  MessageT * operator->() { return &state_->fields; }

  /// The whole message. The reference is valid until the next call of a function of this object.
  const MessageT & operator*()
  {
    State & state = *state_;
    if (is_ordinary()) {
      return state.fields;
    }
    const Parked parked(state.whole.data);
    state.whole = state.fields;
    return state.whole;
  }

  /// Returns an iterator that is made of the message and the name of a field, such as
  /// `cloud.iterator<sensor_msgs::PointCloud2Iterator<float>>("x")`. Describe the fields of the cloud before.
  template <typename IteratorT>
  IteratorT iterator(const std::string & field)
  {
    // The iterator gets the address of the elements, and nothing with which it could free them.
    return IteratorT(const_cast<MessageT &>(**this), field);
  }

  /// The first element of the array. It is arbitrary until it is written. NULL after the message was published.
  Element * data() { return array().data(); }

  /// The number of elements of the array.
  size_t size() { return array().size(); }

  /// Provides a new array with so many elements. What was in the old one is lost.
  void resize(size_t size)
  {
    check(shoal_message_release(&state_->whole));
    state_->fields.data.clear();
    const auto * handle = rcl_publisher_get_rmw_handle(state_->publisher->get_publisher_handle().get());
    const rmw_ret_t code = shoal_publisher_lend_array(handle, &state_->whole, "data", size);
    if (code == RMW_RET_INCORRECT_RMW_IMPLEMENTATION || code == RMW_RET_UNSUPPORTED) {
      // The message is an ordinary one.
      rcutils_reset_error();
      state_->fields.data.resize(size);
      return;
    }
    check(code);
  }

private:
  struct State
  {
    State() = default;
    State(const State &) = delete;
    State & operator=(const State &) = delete;
    ~State() { static_cast<void>(shoal_message_release(&whole)); }

    std::shared_ptr<Publisher> publisher;
    /// What the user changes. Its arrays are on the heap.
    MessageT fields;
    /// What is published. Nobody can change its array, which is not on the heap.
    MessageT whole;
  };

  /// Takes an array out of its message, and puts it back. It is never destroyed, because it is not on the heap.
  class Parked
  {
  public:
    explicit Parked(Array & home) : home_(home), array_(*new (room_) Array(std::move(home))) {}
    ~Parked() { home_ = std::move(array_); }
    Parked(const Parked &) = delete;
    Parked & operator=(const Parked &) = delete;

  private:
    Array & home_;
    alignas(Array) unsigned char room_[sizeof(Array)];
    Array & array_;
  };

  /// No array is lent, or the user has filled the one on the heap.
  bool is_ordinary() const { return state_->whole.data.empty() || !state_->fields.data.empty(); }

  Array & array() { return is_ordinary() ? state_->fields.data : state_->whole.data; }

  std::unique_ptr<State> state_;
};

/// Returns a message whose array `data` has `size` elements in shared memory, for this publisher.
template <typename MessageT, typename AllocatorT>
InPlaceMessage<MessageT, AllocatorT> in_place_message(
  std::shared_ptr<rclcpp::Publisher<MessageT, AllocatorT>> publisher, size_t size)
{
  return InPlaceMessage<MessageT, AllocatorT>(std::move(publisher), size);
}

}  // namespace shoal

#endif  // SHOAL_RCLCPP_HPP_

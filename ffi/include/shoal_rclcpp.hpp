/// \file shoal_rclcpp.hpp
/// Zero-copy images, point clouds and other long messages for nodes of rclcpp.
///
/// A subscription reads the long arrays of numbers of its messages where the publisher wrote them:
/// \code
/// auto subscription = shoal::create_subscription<PointCloud2>(
///   node, "points", qos, [](PointCloud2::ConstSharedPtr cloud) {show(*cloud);});
/// \endcode
/// The callback may keep the message as long as it likes. A publisher sends its message from where the driver wrote it:
/// \code
/// auto cloud = shoal::zero_copy_message(publisher, bytes);
/// cloud->header.frame_id = "lidar";
/// read_from_device(cloud.data(), cloud.size());
/// publisher->publish(*cloud);
/// \endcode
/// Link against rclcpp and the CMake target rmw_shoal::extensions. On another RMW the same program works, and messages
/// are copied. The section "Messages in place" of shoal.h defines which arrays are zero-copy.
#ifndef SHOAL_RCLCPP_HPP_
#define SHOAL_RCLCPP_HPP_

#include <cstddef>
#include <memory>
#include <rclcpp/rclcpp.hpp>
#include <string>
#include <type_traits>
#include <utility>

#include "shoal.hpp"
#include "shoal_zero_copy.hpp"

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
      // If the RMW refuses, the take copies the message as usual.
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
    // Takes the zero-copy arrays out of the message, before the message's destructor would free them.
    ~Owner() { static_cast<void>(shoal_message_release(&message)); }

    MessageT message;
  };
};

}  // namespace detail

/// Returns the last argument of `node->create_subscription<MessageT>(topic, qos, callback, options, ...)`, with which
/// `callback` gets its messages zero-copy. Only the type of the callback is used, so it may be moved in the same call.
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

/// Creates a subscription whose callback gets zero-copy messages, as described at in_place(). The arguments are those
/// of rclcpp::create_subscription(); `node` is a node or a pointer to one.
template <typename MessageT, typename NodeT, typename CallbackT, typename AllocatorT = std::allocator<void>>
std::shared_ptr<rclcpp::Subscription<MessageT, AllocatorT>> create_subscription(
  NodeT && node, const std::string & topic, const rclcpp::QoS & qos, CallbackT && callback,
  const rclcpp::SubscriptionOptionsWithAllocator<AllocatorT> & options =
    rclcpp::SubscriptionOptionsWithAllocator<AllocatorT>())
{
  const auto strategy = in_place<MessageT, AllocatorT>(callback);
  return rclcpp::create_subscription<MessageT>(node, topic, qos, std::forward<CallbackT>(callback), options, strategy);
}

/// Returns a message whose array `data` has `size` arbitrary elements in shared memory. `publisher` is an
/// rclcpp::Publisher or derived from one, such as rclcpp_lifecycle::LifecyclePublisher. The message keeps it alive.
template <typename PublisherT>
ZeroCopyMessage<typename PublisherT::ROSMessageType> zero_copy_message(
  const std::shared_ptr<PublisherT> & publisher, size_t size = 0)
{
  const rmw_publisher_t * handle = rcl_publisher_get_rmw_handle(publisher->get_publisher_handle().get());
  return ZeroCopyMessage<typename PublisherT::ROSMessageType>({publisher, handle}, size);
}

}  // namespace shoal

#endif  // SHOAL_RCLCPP_HPP_

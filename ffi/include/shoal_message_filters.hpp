/// \file shoal_message_filters.hpp
/// A zero-copy replacement for message_filters::Subscriber:
/// \code
/// shoal::Subscriber<Image> left(node, "left", qos), right(node, "right", qos);
/// message_filters::TimeSynchronizer<Image, Image> synchronizer(left, right, 10);
/// \endcode
/// Link against message_filters and the CMake target rmw_shoal::extensions. On another RMW messages are copied.
#ifndef SHOAL_MESSAGE_FILTERS_HPP_
#define SHOAL_MESSAGE_FILTERS_HPP_

#include <functional>
#include <memory>
#include <string>
#include <utility>

// Humble has no NodeInterfaces.
#if __has_include(<rclcpp/node_interfaces/node_interfaces.hpp>)
#include <rclcpp/node_interfaces/node_interfaces.hpp>
#endif

#if __has_include(<message_filters/simple_filter.hpp>)
#include <message_filters/simple_filter.hpp>
#else
#include <message_filters/simple_filter.h>
#endif

#include "shoal_rclcpp.hpp"

namespace shoal
{

/// The first filter of a chain: passes on the messages of a topic, as shoal::create_subscription() receives them. A
/// callback that takes a message which it can change gets a copy from message_filters.
///
/// `node` is any kind of node, a pointer to one, or its NodeInterfaces for parameters and topics. The node must outlive
/// calls of subscribe(). The second template parameter is ignored; message_filters::Subscriber has a node type there.
template <typename MessageT, typename = void>
class Subscriber : public message_filters::SimpleFilter<MessageT>
{
public:
  using EventType = message_filters::MessageEvent<const MessageT>;

  Subscriber() = default;

  /// Takes the arguments of subscribe().
  template <typename NodeT, typename QosT = rmw_qos_profile_t>
  Subscriber(
    NodeT && node, const std::string & topic, const QosT & qos = rmw_qos_profile_default,
    const rclcpp::SubscriptionOptions & options = {})
  {
    subscribe(node, topic, qos, options);
  }

  /// Subscribes to a topic, and ends the last subscription. `qos` is an rclcpp::QoS or an rmw_qos_profile_t.
  template <typename NodeT, typename QosT = rmw_qos_profile_t>
  void subscribe(
    NodeT && node, const std::string & topic, const QosT & qos = rmw_qos_profile_default,
    const rclcpp::SubscriptionOptions & options = {})
  {
    unsubscribe();
    if (topic.empty()) {
      return;
    }
    topic_ = topic;
    create_ = [this, own = address_of(node), profile = to_qos(qos), options] {
      const auto pass_on = [this](std::shared_ptr<const MessageT> message) { this->signalMessage(EventType(message)); };
      return own->template create_subscription<MessageT>(
        topic_, profile, pass_on, options, in_place<MessageT>(pass_on));
    };
    subscribe();
  }

  /// Subscribes again, with the same arguments as the last time.
  void subscribe()
  {
    unsubscribe();
    if (create_) {
      subscription_ = create_();
    }
  }

  void unsubscribe() { subscription_.reset(); }

  std::string getTopic() const { return topic_; }

  typename rclcpp::Subscription<MessageT>::SharedPtr getSubscriber() const { return subscription_; }

  /// Do nothing. A message_filters::Chain calls these two on each of its filters.
  template <typename FilterT>
  void connectInput(FilterT &)
  {
  }
  void add(const EventType &) {}

private:
  // The node is not kept alive, because it often owns this object.
  template <typename NodeT>
  static auto address_of(NodeT & node) -> decltype(&*node)
  {
    return &*node;
  }

  template <typename NodeT>
  static auto address_of(NodeT & node) -> decltype(node.get_name(), &node)
  {
    return &node;
  }

#if __has_include(<rclcpp/node_interfaces/node_interfaces.hpp>)
  /// Gives the interfaces of a node the one function of a node that subscribe() calls.
  template <typename InterfacesT>
  struct NodeOfInterfaces
  {
    template <typename, typename... ArgumentsT>
    auto create_subscription(ArgumentsT &&... arguments)
    {
      return rclcpp::create_subscription<MessageT>(interfaces, std::forward<ArgumentsT>(arguments)...);
    }

    InterfacesT interfaces;
  };

  template <typename... InterfacesT>
  static auto address_of(const rclcpp::node_interfaces::NodeInterfaces<InterfacesT...> & interfaces)
  {
    using Node = NodeOfInterfaces<rclcpp::node_interfaces::NodeInterfaces<InterfacesT...>>;
    return std::make_shared<Node>(Node{interfaces});
  }
#endif

  static rclcpp::QoS to_qos(const rclcpp::QoS & qos) { return qos; }

  static rclcpp::QoS to_qos(const rmw_qos_profile_t & qos)
  {
    return rclcpp::QoS(rclcpp::QoSInitialization::from_rmw(qos), qos);
  }

  std::string topic_;
  std::function<typename rclcpp::Subscription<MessageT>::SharedPtr()> create_;
  typename rclcpp::Subscription<MessageT>::SharedPtr subscription_;
};

}  // namespace shoal

#endif  // SHOAL_MESSAGE_FILTERS_HPP_

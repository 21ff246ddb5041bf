// A topic for the tests of zero-copy messages.
#ifndef IN_PLACE_TOPIC_HPP_
#define IN_PLACE_TOPIC_HPP_

#include <memory>
#include <rosidl_typesupport_cpp/message_type_support.hpp>
#include <shoal_zero_copy.hpp>
#include <string>

#include "shoal_test.h"

// A publisher and its subscription.
template <typename Message>
class TopicOf
{
public:
  TopicOf(world_t & world, const char * name) : node_(world.node), wait_set_(rmw_create_wait_set(&world.context, 1))
  {
    const auto * type = rosidl_typesupport_cpp::get_message_type_support_handle<Message>();
    rmw_qos_profile_t profile = rmw_qos_profile_default;
    profile.depth = 1;
    const rmw_publisher_options_t sending = rmw_get_default_publisher_options();
    const rmw_subscription_options_t taking = rmw_get_default_subscription_options();
    subscription_ = rmw_create_subscription(node_, type, name, &profile, &taking);
    publisher_ = {rmw_create_publisher(node_, type, name, &profile, &sending), [node = node_](rmw_publisher_t * made) {
                    CHECK(rmw_destroy_publisher(node, made) == RMW_RET_OK);
                  }};
    CHECK(publisher_ && subscription_ && wait_set_);
  }

  ~TopicOf()
  {
    CHECK(rmw_destroy_subscription(node_, subscription_) == RMW_RET_OK);
    CHECK(rmw_destroy_wait_set(wait_set_) == RMW_RET_OK);
  }

  const rmw_publisher_t * publisher() const { return publisher_.get(); }

  shoal::ZeroCopyMessage<Message> lend(size_t size) const { return shoal::ZeroCopyMessage<Message>(publisher_, size); }

  // Publishes a message, and returns what arrives.
  Message send(const Message & message) const
  {
    Message taken;
    send_into(message, taken);
    Message copy = taken;
    CHECK(shoal_message_release(&taken) == RMW_RET_OK);
    return copy;
  }

  // Whether the subscription reads the very memory that the user wrote. It then sees a change after the publish.
  bool sends_zero_copy(shoal::ZeroCopyMessage<Message> & message) const
  {
    uint8_t * first = message.data();
    Message taken;
    send_into(*message, taken);
    const bool is_same = ++*first == taken.data.at(0);
    --*first;
    CHECK(shoal_message_release(&taken) == RMW_RET_OK);
    return is_same;
  }

  void send_into(const Message & message, Message & taken) const
  {
    CHECK(rmw_publish(publisher_.get(), &message, nullptr) == RMW_RET_OK);
    void * entry = subscription_->data;
    rmw_subscriptions_t subscriptions{1, &entry};
    const rmw_time_t patience{patience_seconds(), 0};
    CHECK(rmw_wait(&subscriptions, nullptr, nullptr, nullptr, nullptr, wait_set_, &patience) == RMW_RET_OK);
    rmw_message_info_t info;
    bool was_taken = false;
    CHECK(shoal_subscription_take_in_place(subscription_, &taken, &info, &was_taken) == RMW_RET_OK && was_taken);
  }

private:
  rmw_node_t * node_;
  rmw_wait_set_t * wait_set_;
  rmw_subscription_t * subscription_;
  std::shared_ptr<rmw_publisher_t> publisher_;
};

// Is made like a PointCloud2Iterator.
struct First
{
  template <typename Message>
  First(Message & message, const std::string &) : at(message.data.data())
  {
  }
  uint8_t * at;
};

#endif  // IN_PLACE_TOPIC_HPP_

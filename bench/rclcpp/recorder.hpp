// A stand-in for `ros2 bag record -a`. It makes that recorder's calls to the middleware, and writes no file.

#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <rclcpp/rclcpp.hpp>
#include <string>
#include <thread>
#include <utility>

// Has a generic subscription to each topic that has a publisher. Like rosbag2, it polls the graph in a thread of its
// own, and sleeps for 100 ms between two polls.
class Recorder
{
public:
  // `topics` and `on_message` leave out the two topics that every rclcpp node has.
  Recorder(rclcpp::Node & node, size_t topics, std::function<void()> on_message)
  : node_(node), topics_(topics), on_message_(std::move(on_message)), thread_([this] { run(); })
  {
  }

  ~Recorder()
  {
    is_stopped_ = true;
    thread_.join();
  }

  // Whether it subscribes to all topics, and each subscription has matched a publisher.
  bool is_matched() const { return is_matched_; }

private:
  static constexpr size_t RCLCPP_TOPICS = 2;
  static constexpr size_t DEPTH = 10;

  void run()
  {
    while (!is_stopped_) {
      poll();
      if (!is_matched_) {
        is_matched_ = count_matched() == topics_ + RCLCPP_TOPICS;
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }

  void poll()
  {
    for (const auto & [topic, types] : node_.get_topic_names_and_types()) {
      const auto publishers = node_.get_publishers_info_by_topic(topic);
      if (!publishers.empty() && subscriptions_.count(topic) == 0) {
        subscribe(topic, types.front(), publishers.front().qos_profile().durability());
      }
    }
  }

  void subscribe(const std::string & topic, const std::string & type, rclcpp::DurabilityPolicy durability)
  {
    const bool is_counted = topic != "/rosout" && topic != "/parameter_events";
    auto callback = [this, is_counted](std::shared_ptr<const rclcpp::SerializedMessage>) {
      if (is_counted) {
        on_message_();
      }
    };
    const auto qos = rclcpp::QoS(DEPTH).durability(durability);
    subscriptions_[topic] = node_.create_generic_subscription(topic, type, qos, callback);
  }

  size_t count_matched() const
  {
    auto has_publisher = [](const auto & entry) { return entry.second->get_publisher_count() > 0; };
    return std::count_if(subscriptions_.begin(), subscriptions_.end(), has_publisher);
  }

  rclcpp::Node & node_;
  const size_t topics_;
  const std::function<void()> on_message_;
  std::map<std::string, rclcpp::GenericSubscription::SharedPtr> subscriptions_;
  std::atomic<bool> is_matched_ = false;
  std::atomic<bool> is_stopped_ = false;
  // Is last, because it uses the other members.
  std::thread thread_;
};

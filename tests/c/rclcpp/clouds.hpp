// Point clouds, and a node that sends and receives them.
#ifndef CLOUDS_HPP_
#define CLOUDS_HPP_

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <memory>
#include <sensor_msgs/msg/point_cloud2.hpp>
#include <shoal_rclcpp.hpp>
#include <stdexcept>
#include <string>
#include <vector>

#include "../patience.h"

#define CHECK(condition) \
  ((condition) ? void() : throw std::logic_error("line " + std::to_string(__LINE__) + ": " #condition))

using Cloud = sensor_msgs::msg::PointCloud2;
using Reading = std::function<void(Cloud::ConstSharedPtr)>;

constexpr size_t kBytes = 20000;
const std::chrono::seconds kWatchdog(patience_seconds());

inline Cloud cloud(size_t number)
{
  Cloud made;
  made.width = static_cast<uint32_t>(number);
  made.is_dense = true;
  made.data.assign(kBytes, static_cast<uint8_t>(number + 1));
  return made;
}

// The shared file in which an address lies, and the offset there. Empty for other memory.
inline std::string place_of(const void * pointer)
{
  const auto address = reinterpret_cast<size_t>(pointer);
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    size_t start = 0, end = 0, offset = 0;
    const size_t path = line.find(std::getenv("SHOAL_DIR"));
    CHECK(std::sscanf(line.c_str(), "%zx-%zx %*s %zx", &start, &end, &offset) == 3);
    if (start <= address && address < end && path != std::string::npos) {
      return line.substr(path) + "+" + std::to_string(address - start + offset);
    }
  }
  return "";
}

inline bool is_in_place(const Cloud & message)
{
  return !place_of(message.data.data()).empty();
}

struct Scene
{
  explicit Scene(
    const rclcpp::QoS & profile = rclcpp::QoS(10), const rclcpp::NodeOptions & options = rclcpp::NodeOptions())
  : qos(profile),
    node(std::make_shared<rclcpp::Node>("scene" + std::to_string(++made), options)),
    publisher(node->create_publisher<Cloud>("points", qos))
  {
  }

  // Keeps every message in `got`.
  void subscribe(const rclcpp::SubscriptionOptions & options = {})
  {
    const Reading keep = [this](Cloud::ConstSharedPtr message) { got.push_back(message); };
    subscription = node->create_subscription<Cloud>("points", qos, keep, options, shoal::in_place<Cloud>(keep));
  }

  void publish(size_t count)
  {
    for (size_t number = 0; number < count; ++number) {
      publisher->publish(cloud(number));
    }
  }

  void spin_until(const std::function<bool()> & is_done)
  {
    rclcpp::executors::SingleThreadedExecutor executor;
    executor.add_node(node);
    for (const auto end = std::chrono::steady_clock::now() + kWatchdog; !is_done(); executor.spin_once(kWatchdog)) {
      CHECK(std::chrono::steady_clock::now() < end);
    }
  }

  void receive(size_t count)
  {
    spin_until([&] { return got.size() >= count; });
  }

  // Checks that `got` has the clouds from `first` on, and returns how many of them are in place.
  size_t in_place(size_t first = 0) const
  {
    size_t count = 0;
    for (const auto & message : got) {
      CHECK(*message == cloud(first++));
      count += is_in_place(*message);
    }
    return count;
  }

  // rcl leaks a publisher when two nodes have one name.
  static inline size_t made = 0;
  rclcpp::QoS qos;
  rclcpp::Node::SharedPtr node;
  rclcpp::Publisher<Cloud>::SharedPtr publisher;
  rclcpp::Subscription<Cloud>::SharedPtr subscription;
  std::vector<Cloud::ConstSharedPtr> got;
};

#endif  // CLOUDS_HPP_

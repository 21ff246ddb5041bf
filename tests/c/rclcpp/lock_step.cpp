// A node that publishes a checksum of all that it has seen, and of the simulated times at which it saw it.
//
// usage: lock_step NODE single|polling|events|multi OUTPUT INPUT...
#include <chrono>
#include <rclcpp/rclcpp.hpp>
#include <std_msgs/msg/int32.hpp>
#include <string>
#include <thread>
#include <vector>

#include "events_executor.hpp"

using std_msgs::msg::Int32;
using namespace std::chrono_literals;

int main(int argc, char ** argv)
{
  const std::vector<std::string> words = rclcpp::init_and_remove_ros_arguments(argc, argv);
  const std::string & executor = words.at(2);
  auto node = rclcpp::Node::make_shared(words.at(1));
  auto publisher = node->create_publisher<Int32>(words.at(3), 1);
  uint64_t sum = 0;
  auto add = [&](uint64_t value) {
    sum = (sum * 31 + value + node->now().nanoseconds()) % 2147483647;
    publisher->publish(Int32().set__data(sum));
  };
  std::vector<std::shared_ptr<void>> entities;
  for (size_t index = 4; index < words.size(); ++index) {
    auto take = [&](const Int32 & number) { add(number.data); };
    entities.push_back(node->create_subscription<Int32>(words[index], 1, take));
  }
  // The timers of the events executor follow the wall clock, also with use_sim_time.
  if (executor == "single") {
    entities.push_back(rclcpp::create_timer(node, node->get_clock(), rclcpp::Duration(250ms), [&] { add(0); }));
    rclcpp::spin(node);
  } else if (executor == "polling") {
    for (; rclcpp::ok(); std::this_thread::sleep_for(1ms)) {
      rclcpp::spin_some(node);
    }
  } else if (executor == "events") {
    EventsExecutor events;
    events.add_node(node);
    events.spin();
  } else {
    rclcpp::executors::MultiThreadedExecutor multi(rclcpp::ExecutorOptions(), 4);
    multi.add_node(node);
    multi.spin();
  }
}

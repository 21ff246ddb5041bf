// Two components for a container, which send and take point clouds in place.
#include <cstdio>
#include <rclcpp_components/register_node_macro.hpp>

#include "clouds.hpp"

// Says in each cloud where it has written the points.
class Lidar : public rclcpp::Node
{
public:
  explicit Lidar(const rclcpp::NodeOptions & options) : Node("lidar", options)
  {
    timer_ = create_wall_timer(std::chrono::milliseconds(1), [publisher = create_publisher<Cloud>("points", 10)] {
      auto sent = shoal::zero_copy_message(publisher, kBytes);
      sent->header.frame_id = place_of(sent.data());
      publisher->publish(*sent);
    });
  }

private:
  rclcpp::TimerBase::SharedPtr timer_;
};

// Prints "busy" if it reads its first cloud where that was written. Always holds the newest one.
class Viewer : public rclcpp::Node
{
public:
  explicit Viewer(const rclcpp::NodeOptions & options) : Node("viewer", options)
  {
    subscription_ = shoal::create_subscription<Cloud>(this, "points", 10, [this](Cloud::ConstSharedPtr message) {
      if (!newest_) {
        const bool same = is_in_place(*message) && place_of(message->data.data()) == message->header.frame_id;
        std::puts(same ? "busy" : "the cloud was copied");
        std::fflush(stdout);
      }
      newest_ = message;
    });
  }

private:
  Cloud::ConstSharedPtr newest_;
  rclcpp::Subscription<Cloud>::SharedPtr subscription_;
};

RCLCPP_COMPONENTS_REGISTER_NODE(Lidar)
RCLCPP_COMPONENTS_REGISTER_NODE(Viewer)

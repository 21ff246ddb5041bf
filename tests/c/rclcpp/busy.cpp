// Nodes as users write them, which work until Ctrl-C. `busy KIND` prints "busy" when its work has begun.
#include <cstdio>
#include <map>
#include <mutex>
#include <rclcpp/rclcpp.hpp>
#include <rclcpp_action/rclcpp_action.hpp>
#include <string>
#include <test_msgs/action/fibonacci.hpp>
#include <test_msgs/msg/empty.hpp>
#include <test_msgs/srv/empty.hpp>

namespace
{

using Action = test_msgs::action::Fibonacci;
using Message = test_msgs::msg::Empty;
using Node = rclcpp::Node::SharedPtr;
using Service = test_msgs::srv::Empty;

// A client asks again after this time, because its server may have been stopped.
constexpr std::chrono::milliseconds kPatience(10);
constexpr std::chrono::milliseconds kBetweenGoals(1);

void begun()
{
  static std::once_flag once;
  std::call_once(once, [] { std::puts("busy"); });
}

void publisher(const Node & node)
{
  const auto out = node->create_publisher<Message>("flood", 10);
  while (rclcpp::ok()) {
    out->publish(Message());
    begun();
  }
}

void subscriber(const Node & node)
{
  const auto in = node->create_subscription<Message>("flood", 10, [](const Message &) { begun(); });
  rclcpp::spin(node);
}

void server(const Node & node)
{
  const auto service =
    node->create_service<Service>("ask", [](Service::Request::SharedPtr, Service::Response::SharedPtr) { begun(); });
  rclcpp::spin(node);
}

void client(const Node & node)
{
  const auto asker = node->create_client<Service>("ask");
  rclcpp::executors::SingleThreadedExecutor executor;
  executor.add_node(node);
  while (rclcpp::ok()) {
    auto answer = asker->async_send_request(std::make_shared<Service::Request>());
    if (executor.spin_until_future_complete(answer, kPatience) == rclcpp::FutureReturnCode::SUCCESS) {
      begun();
    }
    asker->prune_pending_requests();
  }
}

void action_server(const Node & node)
{
  const auto accept = [](auto, auto) { return rclcpp_action::GoalResponse::ACCEPT_AND_EXECUTE; };
  const auto cancel = [](auto) { return rclcpp_action::CancelResponse::ACCEPT; };
  const auto execute = [](auto goal) {
    goal->publish_feedback(std::make_shared<Action::Feedback>());
    goal->succeed(std::make_shared<Action::Result>());
    begun();
  };
  const auto action = rclcpp_action::create_server<Action>(node, "count", accept, cancel, execute);
  rclcpp::spin(node);
}

void action_client(const Node & node)
{
  const auto asker = rclcpp_action::create_client<Action>(node, "count");
  const auto timer = node->create_wall_timer(kBetweenGoals, [&] { asker->async_send_goal(Action::Goal()); });
  rclcpp::spin(node);
}

}  // namespace

int main(int argc, char ** argv)
{
  const std::map<std::string, void (*)(const Node &)> kinds{
    {"publisher", publisher}, {"subscriber", subscriber},       {"server", server},
    {"client", client},       {"action_server", action_server}, {"action_client", action_client}};
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const std::string kind = rclcpp::init_and_remove_ros_arguments(argc, argv).at(1);
  kinds.at(kind)(std::make_shared<rclcpp::Node>(kind));
  rclcpp::shutdown();
}

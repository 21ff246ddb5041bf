// A node that is interrupted while rclcpp's graph listener and an executor wait in their own threads.
#include <shoal.hpp>
#include <test_msgs/srv/empty.hpp>
#include <thread>

#include "clouds.hpp"

namespace
{

using Service = test_msgs::srv::Empty;

// Offers a new service and calls it. This needs the graph listener and the executor.
void discover_and_call(rclcpp::Node & node, const rclcpp::Event::SharedPtr & change, const std::string & name)
{
  change->check_and_clear();
  const auto client = node.create_client<Service>(name);
  const auto service =
    node.create_service<Service>(name, [](Service::Request::SharedPtr, Service::Response::SharedPtr) {});
  // wait_for_service() also polls, so only the event shows that the graph listener works.
  node.wait_for_graph_change(change, kWatchdog);
  CHECK(change->check());
  CHECK(client->wait_for_service(kWatchdog));
  auto answer = client->async_send_request(std::make_shared<Service::Request>());
  CHECK(answer.wait_for(kWatchdog) == std::future_status::ready);
}

}  // namespace

int main(int argc, char ** argv)
{
  rclcpp::init(argc, argv);
  const shoal::Interrupt guard;
  const auto node = std::make_shared<rclcpp::Node>("interrupt");
  const auto change = node->get_graph_event();
  rclcpp::executors::SingleThreadedExecutor executor;
  executor.add_node(node);
  std::thread spinner([&] { executor.spin(); });
  discover_and_call(*node, change, "before");

  guard.interrupt();
  // The first round may be served by waits that ended before the interruption. The second one cannot.
  discover_and_call(*node, change, "first");
  discover_and_call(*node, change, "second");
  guard.resume();

  discover_and_call(*node, change, "after");
  executor.cancel();
  spinner.join();
  rclcpp::shutdown();
}

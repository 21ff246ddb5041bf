// Loads the nodes of components.cpp into a container, as `ros2 component load` does.
#include <composition_interfaces/srv/load_node.hpp>

#include "clouds.hpp"

int main(int argc, char ** argv)
{
  using Load = composition_interfaces::srv::LoadNode;
  rclcpp::init(argc, argv);
  const auto node = std::make_shared<rclcpp::Node>("load");
  const auto client = node->create_client<Load>("/ComponentManager/_container/load_node");
  CHECK(client->wait_for_service(kWatchdog));
  for (const char * name : {"Lidar", "Viewer"}) {
    const auto request = std::make_shared<Load::Request>();
    request->package_name = "clouds";
    request->plugin_name = name;
    auto answer = client->async_send_request(request);
    CHECK(rclcpp::spin_until_future_complete(node, answer, kWatchdog) == rclcpp::FutureReturnCode::SUCCESS);
    CHECK(answer.get()->success);
  }
  rclcpp::shutdown();
}

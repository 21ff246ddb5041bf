// Zero-copy through message_filters, the two transport plugins and a lifecycle node.
#if __has_include(<message_filters/sync_policies/exact_time.hpp>)
#include <message_filters/sync_policies/exact_time.hpp>
#else
#include <message_filters/sync_policies/exact_time.h>
#endif

#include <image_transport/image_transport.hpp>
#include <point_cloud_transport/point_cloud_transport.hpp>
#include <rclcpp_lifecycle/lifecycle_node.hpp>
#include <shoal_message_filters.hpp>

#include "clouds.hpp"

namespace
{

using Image = sensor_msgs::msg::Image;

void a_synchronizer_gets_zero_copy_messages_and_a_changing_callback_a_copy()
{
  Scene scene;
  shoal::Subscriber<Cloud> left(scene.node, "points", scene.qos), right;
  right.subscribe(*scene.node, "points");
#if __has_include(<rclcpp/node_interfaces/node_interfaces.hpp>)
  using rclcpp::node_interfaces::NodeParametersInterface, rclcpp::node_interfaces::NodeTopicsInterface;
  right.subscribe(
    rclcpp::node_interfaces::NodeInterfaces<NodeParametersInterface, NodeTopicsInterface>(*scene.node), "points");
#endif
  right.unsubscribe();
  right.subscribe();
  using Policy = message_filters::sync_policies::ExactTime<Cloud, Cloud>;
  message_filters::Synchronizer<Policy> synchronizer(Policy(10), left, right);
  const std::function<void(const Cloud::ConstSharedPtr &, const Cloud::ConstSharedPtr &)> keep =
    [&](const auto & one, const auto & other) { scene.got = {one, other}; };
  synchronizer.registerCallback(std::bind(keep, std::placeholders::_1, std::placeholders::_2));
  Cloud::SharedPtr changed;
  left.registerCallback(std::function<void(Cloud::SharedPtr)>([&](Cloud::SharedPtr message) { changed = message; }));
  scene.publish(1);
  scene.receive(2);
  for (const auto & message : scene.got) {
    CHECK(*message == cloud(0) && is_in_place(*message));
  }
  CHECK(*changed == cloud(0) && !is_in_place(*changed));
  CHECK(left.getTopic() == "points" && right.getSubscriber()->get_publisher_count() == 1);
}

void the_image_transport_reads_the_raw_topic()
{
  Scene scene;
  Image::ConstSharedPtr got;
  auto subscriber = image_transport::create_subscription(
    scene.node.get(), "image", [&](const Image::ConstSharedPtr & image) { got = image; }, "shoal");
  const auto publisher = scene.node->create_publisher<Image>("image", 1);
  const Image sent = Image().set__data(cloud(3).data);
  publisher->publish(sent);
  scene.spin_until([&] { return got != nullptr; });
  CHECK(subscriber.getTopic() == "/image" && subscriber.getNumPublishers() == 1);
  subscriber.shutdown();
  CHECK(publisher->get_subscription_count() == 0 && *got == sent && !place_of(got->data.data()).empty());
}

void a_cloud_of_the_point_cloud_transport_outlives_its_plugin()
{
  Scene scene;
  {
    point_cloud_transport::PointCloudTransport transport(scene.node);
    const point_cloud_transport::TransportHints hints(std::string("shoal"));
    const auto subscriber = transport.subscribe(
      "points", 10, [&](const Cloud::ConstSharedPtr & message) { scene.got.push_back(message); }, nullptr, &hints);
    scene.publish(2);
    scene.receive(2);
    CHECK(subscriber.getTopic() == "/points" && subscriber.getNumPublishers() == 1);
  }
  CHECK(scene.in_place() == 2);
}

void a_lifecycle_publisher_sends_zero_copy_once_it_is_active()
{
  Scene scene;
  scene.subscribe();
  rclcpp_lifecycle::LifecycleNode lidar("lidar");
  const auto publisher = lidar.create_publisher<Cloud>("points", 10);
  const shoal::Subscriber<Cloud, rclcpp_lifecycle::LifecycleNode> filter(&lidar, "other");
  auto sent = shoal::zero_copy_message(publisher, kBytes);
  std::fill_n(sent.data(), sent.size(), 1);
  const std::string written = place_of(sent.data());
  publisher->publish(*sent);
  publisher->on_activate();
  sent->is_dense = true;
  publisher->publish(*sent);
  scene.receive(1);
  CHECK(scene.in_place() == 1 && place_of(scene.got[0]->data.data()) == written);
}

}  // namespace

int main(int argc, char ** argv)
{
  rclcpp::init(argc, argv);
  a_synchronizer_gets_zero_copy_messages_and_a_changing_callback_a_copy();
  the_image_transport_reads_the_raw_topic();
  a_cloud_of_the_point_cloud_transport_outlives_its_plugin();
  a_lifecycle_publisher_sends_zero_copy_once_it_is_active();
  rclcpp::shutdown();
  return 0;
}

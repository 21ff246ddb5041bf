// A lidar and a viewer that share point clouds zero-copy. Run `rclcpp_in_place view`, and then `rclcpp_in_place scan`
// in another terminal.
//
// The lidar writes its points into shared memory, where the viewer reads them. Link against rclcpp, sensor_msgs and the
// CMake target rmw_shoal::extensions.
#include <chrono>
#include <cstdio>
#include <cstring>
#include <memory>
#include <rclcpp/rclcpp.hpp>
#include <sensor_msgs/msg/point_cloud2.hpp>
#include <sensor_msgs/point_cloud2_iterator.hpp>
#include <shoal_rclcpp.hpp>

namespace
{

using sensor_msgs::msg::PointCloud2;
constexpr uint32_t kPoints = 500000;

void scan(const rclcpp::Node::SharedPtr & node)
{
  auto publisher = node->create_publisher<PointCloud2>("points", rclcpp::SensorDataQoS());
  PointCloud2 layout;
  sensor_msgs::PointCloud2Modifier(layout).setPointCloud2FieldsByString(1, "xyz");
  auto cloud = shoal::zero_copy_message(publisher);
  cloud.assign(layout);
  cloud->header.frame_id = "lidar";
  cloud->height = 1;
  cloud->width = kPoints;
  cloud->row_step = kPoints * cloud->point_step;
  rclcpp::WallRate rate(std::chrono::milliseconds(100));
  for (float turn = 0; rclcpp::ok(); turn += 1, rate.sleep()) {
    cloud.next_frame(cloud->row_step);
    for (auto x = cloud.iterator<sensor_msgs::PointCloud2Iterator<float>>("x"); x != x.end(); ++x) {
      x[0] = x[1] = x[2] = turn;
    }
    cloud->header.stamp = node->now();
    publisher->publish(*cloud);
  }
}

void view(const rclcpp::Node::SharedPtr & node)
{
  // Keeps the last cloud in shared memory until the next cloud has arrived.
  PointCloud2::ConstSharedPtr last;
  auto subscription = shoal::create_subscription<PointCloud2>(
    node, "points", rclcpp::SensorDataQoS(), [&last](PointCloud2::ConstSharedPtr cloud) {
      const sensor_msgs::PointCloud2ConstIterator<float> x(*cloud, "x");
      std::printf("%u points, the first at %g\n", cloud->width, static_cast<double>(*x));
      last = cloud;
    });
  rclcpp::spin(node);
}

}  // namespace

int main(int argc, char ** argv)
{
  rclcpp::init(argc, argv);
  const auto node = std::make_shared<rclcpp::Node>("in_place");
  if (argc > 1 && std::strcmp(argv[1], "scan") == 0) {
    scan(node);
  } else {
    view(node);
  }
  rclcpp::shutdown();
  return 0;
}

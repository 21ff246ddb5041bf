// The transport `shoal` of image_transport: reads the ordinary raw topic zero-copy.
#include <image_transport/subscriber_plugin.hpp>
#include <pluginlib/class_list_macros.hpp>
#include <shoal_rclcpp.hpp>
#include <string>

namespace shoal
{

class ImageSubscriber : public image_transport::SubscriberPlugin
{
public:
  std::string getTransportName() const override { return "shoal"; }
  std::string getTopic() const override { return subscription_ ? subscription_->get_topic_name() : ""; }
  size_t getNumPublishers() const override { return subscription_ ? subscription_->get_publisher_count() : 0; }
  void shutdown() override { subscription_.reset(); }

protected:
  using Image = sensor_msgs::msg::Image;

#ifdef SHOAL_NODE_INTERFACES
  void subscribeImpl(
    image_transport::RequiredInterfaces node, const std::string & topic, const Callback & callback, rclcpp::QoS qos,
    rclcpp::SubscriptionOptions options) override
  {
    subscription_ = shoal::create_subscription<Image>(node, topic, qos, callback, options);
  }
#else
  // Only Humble's base class declares this.
  virtual void subscribeImpl(
    rclcpp::Node * node, const std::string & topic, const Callback & callback, rmw_qos_profile_t profile)
  {
    subscribeImpl(node, topic, callback, profile, rclcpp::SubscriptionOptions());
  }

  void subscribeImpl(
    rclcpp::Node * node, const std::string & topic, const Callback & callback, rmw_qos_profile_t profile,
    rclcpp::SubscriptionOptions options) override
  {
    const rclcpp::QoS qos(rclcpp::QoSInitialization::from_rmw(profile), profile);
    // The node's own function puts the topic into the namespace of a sub-node.
    subscription_ = node->create_subscription<Image>(topic, qos, callback, options, in_place<Image>(callback));
  }
#endif

private:
  rclcpp::SubscriptionBase::SharedPtr subscription_;
};

}  // namespace shoal

PLUGINLIB_EXPORT_CLASS(shoal::ImageSubscriber, image_transport::SubscriberPlugin)

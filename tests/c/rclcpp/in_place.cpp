// Messages in place with rclcpp. The case `rclcpp` of tests/ros compiles this with the address sanitizer, and runs it.
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <rclcpp/serialization.hpp>
#include <sensor_msgs/point_cloud2_iterator.hpp>

#include "clouds.hpp"
#include "events_executor.hpp"

namespace
{

// How many messages a process can hold in place, and more than that.
constexpr size_t kHazards = 56;
constexpr size_t kMany = 70;

void takes_in_place(rclcpp::Executor && executor)
{
  Scene scene;
  const Reading keep = [&](Cloud::ConstSharedPtr message) {
    scene.got.push_back(message);
    if (scene.got.size() == 5) {
      executor.cancel();
    }
  };
  scene.subscription = shoal::create_subscription<Cloud>(scene.node, "points", scene.qos, keep);
  const auto watchdog = scene.node->create_wall_timer(kWatchdog, [&] { executor.cancel(); });
  executor.add_node(scene.node);
  scene.publish(5);
  executor.spin();
  executor.remove_node(scene.node);
  CHECK(scene.in_place() == 5);
}

void every_executor_takes_in_place()
{
  takes_in_place(rclcpp::executors::SingleThreadedExecutor());
  takes_in_place(rclcpp::executors::MultiThreadedExecutor());
  takes_in_place(EventsExecutor());
#if __has_include(<rclcpp/executors/static_single_threaded_executor.hpp>)
  takes_in_place(rclcpp::executors::StaticSingleThreadedExecutor());
#endif
}

void a_filter_lets_its_messages_pass_in_place()
{
  Scene scene;
  rclcpp::SubscriptionOptions options;
  options.content_filter_options = {"width > %0", {"2"}};
  scene.subscribe(options);
  scene.publish(5);
  scene.receive(2);
  CHECK(scene.in_place(3) == 2);
}

void keep_all_delivers_more_than_can_be_held()
{
  Scene scene(rclcpp::QoS(1).keep_all());
  scene.subscribe();
  scene.publish(kMany);
  scene.receive(kMany);
  CHECK(scene.in_place() == kHazards);
}

void latched_history_arrives_in_place()
{
  Scene scene(rclcpp::QoS(3).transient_local());
  scene.publish(5);
  scene.subscribe();
  scene.receive(3);
  CHECK(scene.in_place(2) == 3);
}

void serialized_and_loaned_messages_arrive_in_place()
{
  Scene scene;
  scene.subscribe();
  const Cloud first = cloud(0);
  rclcpp::SerializedMessage serialized;
  rclcpp::Serialization<Cloud>().serialize_message(&first, &serialized);
  scene.publisher->publish(serialized);
  auto loan = scene.publisher->borrow_loaned_message();
  loan.get() = cloud(1);
  scene.publisher->publish(std::move(loan));
  scene.receive(2);
  CHECK(scene.in_place() == 2);
}

// Has the old kind of callback.
struct Changer
{
  void change(const Cloud::SharedPtr message)
  {
    CHECK(*message == cloud(0) && !is_in_place(*message));
    message->data.assign(2 * kBytes, 99);
    ++calls;
  }

  size_t calls = 0;
};

void a_callback_that_can_change_its_message_gets_a_copy()
{
  Scene scene;
  Changer changer;
  const auto bound = std::bind(&Changer::change, &changer, std::placeholders::_1);
  const auto informed = [&](Cloud::SharedPtr message, const rclcpp::MessageInfo &) { changer.change(message); };
  const auto unique = [&](Cloud::UniquePtr message) { changer.change(std::move(message)); };
  const std::vector subscriptions{
    scene.node->create_subscription<Cloud>("points", scene.qos, bound, {}, shoal::in_place<Cloud>(bound)),
    shoal::create_subscription<Cloud>(scene.node, "points", scene.qos, informed),
    shoal::create_subscription<Cloud>(scene.node, "points", scene.qos, unique)};
  scene.subscribe();
  scene.publish(1);
  scene.spin_until([&] { return changer.calls == subscriptions.size() && !scene.got.empty(); });
  CHECK(scene.in_place() == 1);
}

// Throws whether its message is in place.
void thrower(const Cloud & message)
{
  throw is_in_place(message);
}

void a_callback_that_throws_keeps_no_message()
{
  Scene scene;
  scene.subscription = shoal::create_subscription<Cloud>(scene.node, "points", scene.qos, thrower);
  for (size_t round = 0; round < kMany; ++round) {
    scene.publish(1);
    try {
      scene.spin_until([] { return false; });
    } catch (bool in_place) {
      CHECK(in_place);
    }
    // After an exception rclcpp believes that the callback is still running.
    scene.node->get_node_base_interface()->get_default_callback_group()->can_be_taken_from() = true;
  }
}

Cloud xyz_layout()
{
  Cloud layout;
  sensor_msgs::PointCloud2Modifier(layout).setPointCloud2FieldsByString(1, "xyz");
  return layout;
}

void a_cloud_is_read_where_it_was_written_whatever_its_short_fields()
{
  Scene scene;
  scene.subscribe();
  auto sent = shoal::zero_copy_message(scene.publisher);
  sent.assign(xyz_layout());
  for (const size_t length : {5, 9, 0, 900, 2, 33}) {
    sent.next_frame(kBytes);
    sent->header.frame_id.assign(length, 'f');
    std::fill_n(sent.data(), sent.size(), length);
    *sent.iterator<sensor_msgs::PointCloud2Iterator<float>>("y") = 2.5;
    const std::string written = place_of(sent.data());
    const Cloud whole = *sent;
    scene.publisher->publish(*sent);
    scene.receive(scene.got.size() + 1);
    CHECK(*scene.got.back() == whole && whole.data.size() == kBytes);
    CHECK(!written.empty() && place_of(scene.got.back()->data.data()) == written);
  }
}

void an_assigned_message_may_be_longer_than_the_array()
{
  Scene scene;
  scene.subscribe();
  auto sent = shoal::zero_copy_message(scene.publisher, kBytes / 2);
  sent.assign(cloud(0));
  CHECK(sent.size() == kBytes && sent.data() == (*sent).data.data());
  scene.publisher->publish(*sent);
  scene.receive(1);
  CHECK(scene.in_place() == 1);
}

void a_filter_shortens_its_cloud_and_publishes_it_twice()
{
  Scene scene;
  scene.subscribe();
  auto sent = shoal::zero_copy_message(scene.publisher);
  sent.assign(xyz_layout());
  sent.next_frame(1000 * sent->point_step);
  std::fill_n(sent.data(), sent.size(), 9);
  const std::string written = place_of(sent.data());
  sent->height = 1;
  sent->width = 500;
  sent->row_step = sent->width * sent->point_step;
  sent.resize(sent->row_step);
  const Cloud & whole = *sent;
  scene.publisher->publish(whole);
  scene.publisher->publish(whole);
  scene.receive(2);
  CHECK(!written.empty() && place_of(scene.got[0]->data.data()) == written);
  CHECK(scene.got[0]->width == 500 && scene.got[0]->data == std::vector<uint8_t>(500 * 16, 9));
  CHECK(*scene.got[1] == *scene.got[0]);
}

// rclcpp itself carries the messages between nodes that use its intra-process communication.
void composed_nodes_get_each_message_once()
{
  Scene inner(rclcpp::QoS(10), rclcpp::NodeOptions().use_intra_process_comms(true));
  Scene outer;
  inner.subscribe();
  outer.subscribe();
  auto sent = shoal::zero_copy_message(inner.publisher, kBytes);
  sent->is_dense = true;
  std::fill_n(sent.data(), sent.size(), 1);
  inner.publisher->publish(*sent);
  inner.receive(1);
  outer.publisher->publish(cloud(1));
  inner.receive(2);
  outer.receive(2);
  CHECK(inner.in_place() == 1 && outer.in_place() == 2);
}

void a_kept_message_outlives_its_subscription_a_fork_and_the_shutdown()
{
  Cloud::ConstSharedPtr kept;
  {
    Scene scene;
    scene.subscribe();
    scene.publisher->publish(cloud(kMany));
    scene.receive(1);
    kept = std::move(scene.got[0]);
    scene.subscription.reset();
    const pid_t child = fork();
    if (child == 0) {
      const bool whole = kept->data.back() == kMany + 1;
      kept.reset();
      _exit(whole ? 0 : 1);
    }
    int status = -1;
    CHECK(waitpid(child, &status, 0) == child && status == 0);
    scene.publish(kMany);
  }
  rclcpp::shutdown();
  CHECK(*kept == cloud(kMany) && is_in_place(*kept));
}

bool passes(const char * name, void (*test)())
{
  try {
    test();
    std::printf("ok %s\n", name);
    return true;
  } catch (const std::exception & error) {
    std::printf("FAILED %s: %s\n", name, error.what());
    return false;
  }
}

}  // namespace

#define RUN(test) passed &= passes(#test, test)

int main(int argc, char ** argv)
{
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  rclcpp::init(argc, argv);
  bool passed = true;
  RUN(every_executor_takes_in_place);
  RUN(a_filter_lets_its_messages_pass_in_place);
  RUN(keep_all_delivers_more_than_can_be_held);
  RUN(latched_history_arrives_in_place);
  RUN(serialized_and_loaned_messages_arrive_in_place);
  RUN(a_callback_that_can_change_its_message_gets_a_copy);
  RUN(a_callback_that_throws_keeps_no_message);
  RUN(a_cloud_is_read_where_it_was_written_whatever_its_short_fields);
  RUN(an_assigned_message_may_be_longer_than_the_array);
  RUN(a_filter_shortens_its_cloud_and_publishes_it_twice);
  RUN(composed_nodes_get_each_message_once);
  RUN(a_kept_message_outlives_its_subscription_a_fork_and_the_shutdown);
  return passed ? 0 : 1;
}

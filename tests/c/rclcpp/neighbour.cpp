// The server and the client of tests/ros/neighbour.py, in rclcpp. They compile on every distribution.
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <rclcpp_action/rclcpp_action.hpp>
#include <sensor_msgs/msg/image.hpp>
#include <shoal_rclcpp.hpp>
#include <std_msgs/msg/int32.hpp>
#include <std_msgs/msg/string.hpp>
#include <std_srvs/srv/set_bool.hpp>
#include <test_msgs/action/fibonacci.hpp>

#include "../patience.h"

namespace
{

using sensor_msgs::msg::Image;
using std_msgs::msg::Int32;
using std_msgs::msg::String;
using std_srvs::srv::SetBool;
using test_msgs::action::Fibonacci;

constexpr size_t IMAGE_SIZE = 1920 * 1080 * 3;

void require(bool holds, const std::string & what)
{
  if (!holds) {
    throw std::runtime_error("wrong: " + what);
  }
}

bool is_in_shared_memory(const void * data)
{
  const auto address = reinterpret_cast<uintptr_t>(data);
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    if (std::stoull(line, nullptr, 16) <= address && address < std::stoull(line.substr(line.find('-') + 1), 0, 16)) {
      return line.find(std::getenv("SHOAL_DIR")) != std::string::npos;
    }
  }
  return false;
}

rclcpp::QoS latched()
{
  return rclcpp::QoS(5).transient_local();
}

/// A node with its executor.
struct Neighbour
{
  explicit Neighbour(const std::string & name) : node(rclcpp::Node::make_shared(name)) { executor.add_node(node); }

  void spin_until(const std::string & what, const std::function<bool()> & is_done)
  {
    const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(2 * patience_seconds());
    while (!is_done()) {
      require(std::chrono::steady_clock::now() < end, "still waiting for " + what);
      executor.spin_once(std::chrono::milliseconds(20));
    }
  }

  template <typename FutureT>
  auto result_of(FutureT future)
  {
    spin_until("a response", [&] { return future.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    return future.get();
  }

  rclcpp::Node::SharedPtr node;
  rclcpp::executors::SingleThreadedExecutor executor;
};

void count(const std::shared_ptr<rclcpp_action::ServerGoalHandle<Fibonacci>> & goal)
{
  const auto feedback = std::make_shared<Fibonacci::Feedback>();
  feedback->sequence = {0, 1, 1};
  goal->publish_feedback(feedback);
  const auto result = std::make_shared<Fibonacci::Result>();
  auto & sequence = result->sequence = feedback->sequence;
  while (static_cast<int>(sequence.size()) < goal->get_goal()->order) {
    sequence.push_back(sequence.back() + sequence[sequence.size() - 2]);
  }
  goal->succeed(result);
}

void serve(Neighbour & me)
{
  const auto history = me.node->create_publisher<Int32>("history", latched());
  for (int number = 0; number < 8; number++) {
    history->publish(Int32().set__data(number));
  }
  const auto pong = me.node->create_publisher<String>("pong", 100);
  const auto ping = me.node->create_subscription<String>("ping", 100, [&](const String & got) { pong->publish(got); });
  const auto image_back = me.node->create_publisher<Image>("image_back", 1);
  const auto images = shoal::create_subscription<Image>(me.node, "image", 1, [&](Image::ConstSharedPtr image) {
    auto back = shoal::zero_copy_message(image_back, image->data.size());
    back->encoding = is_in_shared_memory(image->data.data()) ? "shared" : "copied";
    std::copy_n(image->data.data(), image->data.size(), back.data());
    image_back->publish(*back);
  });
  bool stays = true;
  const auto stay = me.node->create_service<SetBool>(
    "stay", [&](SetBool::Request::SharedPtr request, SetBool::Response::SharedPtr response) {
      stays = request->data;
      response->set__success(stays).set__message("answered");
    });
  // Clients drop feedback that overtakes the acceptance of their goal. So the goal waits for a new `gain`.
  std::shared_ptr<rclcpp_action::ServerGoalHandle<Fibonacci>> goal;
  const auto action = rclcpp_action::create_server<Fibonacci>(
    me.node, "count", [](auto, auto) { return rclcpp_action::GoalResponse::ACCEPT_AND_EXECUTE; },
    [](auto) { return rclcpp_action::CancelResponse::REJECT; }, [&](auto accepted) { goal = accepted; });
  me.node->declare_parameter("gain", 1.5);
  std::puts("ready");
  std::fflush(stdout);
  me.spin_until("the goal", [&] { return goal != nullptr; });
  me.spin_until("a new gain", [&] { return me.node->get_parameter("gain").as_double() == 2.5; });
  count(goal);
  me.spin_until("the last request", [&] { return !stays; });
}

void check_topics(Neighbour & me)
{
  std::vector<int> history;
  std::vector<std::string> pings, pongs;
  const auto late =
    me.node->create_subscription<Int32>("history", latched(), [&](const Int32 & got) { history.push_back(got.data); });
  const auto pong =
    me.node->create_subscription<String>("pong", 100, [&](const String & got) { pongs.push_back(got.data); });
  const auto ping = me.node->create_publisher<String>("ping", 100);
  for (int number = 0; number < 100; number++) {
    ping->publish(String().set__data(pings.emplace_back(std::to_string(number))));
  }
  me.spin_until("the topics", [&] { return history.size() >= 5 && pongs.size() >= 100; });
  require(history == std::vector<int>{3, 4, 5, 6, 7}, "the latched history");
  require(pongs == pings, "the pongs");
}

void check_zero_copy(Neighbour & me)
{
  Image::ConstSharedPtr back;
  const auto images =
    shoal::create_subscription<Image>(me.node, "image_back", 1, [&](Image::ConstSharedPtr image) { back = image; });
  const auto publisher = me.node->create_publisher<Image>("image", 1);
  auto image = shoal::zero_copy_message(publisher, IMAGE_SIZE);
  std::generate_n(image.data(), IMAGE_SIZE, [index = size_t{0}]() mutable { return index++ % 251; });
  publisher->publish(*image);
  me.spin_until("the image", [&] { return back != nullptr; });
  require(back->encoding == "shared" && is_in_shared_memory(back->data.data()), "an image was copied");
  require(back->data == (*image).data, "the image has changed");
}

void check_parameters(Neighbour & me)
{
  rclcpp::AsyncParametersClient parameters(me.node, "server");
  me.spin_until("the parameters", [&] { return parameters.service_is_ready(); });
  require(me.result_of(parameters.set_parameters({rclcpp::Parameter("gain", 2.5)})).at(0).successful, "setting");
  require(me.result_of(parameters.get_parameters({"gain"})).at(0).as_double() == 2.5, "the parameter");
}

void check_action_and_parameters(Neighbour & me)
{
  const auto action = rclcpp_action::create_client<Fibonacci>(me.node, "count");
  me.spin_until("the action", [&] { return action->action_server_is_ready(); });
  std::vector<int32_t> feedback;
  rclcpp_action::Client<Fibonacci>::SendGoalOptions options;
  options.feedback_callback = [&](auto, auto got) { feedback = got->sequence; };
  const auto goal = me.result_of(action->async_send_goal(Fibonacci::Goal().set__order(7), options));
  check_parameters(me);
  me.spin_until("the feedback", [&] { return !feedback.empty(); });
  require(feedback == std::vector<int32_t>{0, 1, 1}, "the feedback");
  const auto result = me.result_of(action->async_get_result(goal)).result;
  require(result->sequence == std::vector<int32_t>{0, 1, 1, 2, 3, 5, 8}, "the result");
}

void check(Neighbour & me)
{
  check_topics(me);
  check_zero_copy(me);
  check_action_and_parameters(me);
  const auto stay = me.node->create_client<SetBool>("stay");
  me.spin_until("the service", [&] { return stay->service_is_ready(); });
  for (const bool stays : {true, false}) {
    const auto request = std::make_shared<SetBool::Request>();
    request->data = stays;
    const auto response = me.result_of(stay->async_send_request(request));
    require(response->success == stays && response->message == "answered", "the response");
  }
  std::puts("checked: topics, latched history, zero-copy, action, parameters, service");
}

}  // namespace

int main(int count, char ** arguments)
{
  rclcpp::init(count, arguments);
  {
    const std::string role = arguments[count - 1];
    Neighbour me(role);
    (role == "server" ? serve : check)(me);
  }
  rclcpp::shutdown();
}

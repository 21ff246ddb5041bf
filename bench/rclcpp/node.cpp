// One process of the `node-` rows of `cargo xtask bench`. It uses only rclcpp's ordinary API.
//
// The first argument describes its nodes, as bench/src/bin/compare/rclcpp.rs writes it. The program reports that it
// is ready, waits for a line, spins, prints its report as JSON, and ends with its input.

#include <algorithm>
#include <chrono>
#include <cstring>
#include <ctime>
#include <iostream>
#include <list>
#include <optional>
#include <rclcpp/rclcpp.hpp>
#include <sensor_msgs/msg/image.hpp>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#if __has_include(<rclcpp/experimental/executors/events_executor/events_executor.hpp>)
#include <rclcpp/experimental/executors/events_executor/events_executor.hpp>
#define HAS_EVENTS_EXECUTOR
#endif

#include "frame.hpp"
#include "recorder.hpp"

namespace
{

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;
using sensor_msgs::msg::Image;

// Leaves time to use each buffer of a queue at 30 Hz, and for Zenoh to create its pool.
constexpr auto WARM_UP = 1s;

// The time for the messages that are still on their way at the end, and for processes that have begun later.
constexpr auto QUIET = 500ms;

constexpr size_t DEPTH = 10;

template <typename T>
T read(std::istream & description)
{
  T value;
  if (!(description >> value)) {
    throw std::invalid_argument("the description of the node is incomplete");
  }
  return value;
}

std::unique_ptr<rclcpp::Executor> make_executor(const std::string & kind)
{
  if (kind == "single") {
    return std::make_unique<rclcpp::executors::SingleThreadedExecutor>();
  }
#ifdef HAS_EVENTS_EXECUTOR
  if (kind == "events") {
    return std::make_unique<rclcpp::experimental::executors::EventsExecutor>();
  }
#endif
  throw std::invalid_argument("this rclcpp has no executor of the kind " + kind);
}

// The nodes of this process, which share one executor. Nodes with images copy them, and nodes with frames use loans.
template <typename Message>
class MeasuredNodes
{
  struct Output
  {
    typename rclcpp::Publisher<Message>::SharedPtr publisher;
    size_t subscriptions;
    // Is reused. Its data begins with the time at which a timer has caused the message.
    Image message;
  };

  struct Input
  {
    rclcpp::SubscriptionBase::SharedPtr subscription;
    size_t publishers;
  };

  static constexpr bool IS_LOANED = std::is_same_v<Message, Frame>;

public:
  explicit MeasuredNodes(std::istream & description)
  {
    for (std::string kind; description >> kind;) {
      if (kind == "node") {
        nodes_.push_back(std::make_shared<rclcpp::Node>(read<std::string>(description)));
      } else if (nodes_.empty()) {
        throw std::invalid_argument("the description does not begin with a node");
      } else if (kind == "timer" || kind == "lazy_timer") {
        add_timer(description, kind == "lazy_timer");
      } else if (kind == "recorder") {
        recorder_.emplace(*nodes_.back(), read<size_t>(description), [this] { count_arrival(Clock::now()); });
      } else if (kind == "publisher") {
        add_output(description);
      } else if (kind == "subscription") {
        add_input(description, nullptr);
      } else if (kind == "forward") {
        add_input(description, &add_output(description));
      } else {
        throw std::invalid_argument("a node cannot have a " + kind);
      }
    }
  }

  bool is_matched() const
  {
    auto is_read = [](const Output & out) { return out.publisher->get_subscription_count() == out.subscriptions; };
    auto is_written = [](const Input & in) { return in.subscription->get_publisher_count() == in.publishers; };
    return std::all_of(outputs_.begin(), outputs_.end(), is_read) &&
           std::all_of(inputs_.begin(), inputs_.end(), is_written) && (!recorder_ || recorder_->is_matched());
  }

  void measure(rclcpp::Executor & executor, Seconds duration)
  {
    for (const auto & node : nodes_) {
      executor.add_node(node);
    }
    start_ = Clock::now() + WARM_UP;
    end_ = start_ + std::chrono::duration_cast<Clock::duration>(duration);
    // With a timer for this, the executor would have more to wait for than the node has.
    std::thread meter([&] {
      std::this_thread::sleep_until(start_);
      const std::clock_t before = std::clock();
      std::this_thread::sleep_until(end_);
      cpu_ = Seconds(static_cast<double>(std::clock() - before) / CLOCKS_PER_SEC);
      std::this_thread::sleep_for(QUIET);
      executor.cancel();
    });
    executor.spin();
    meter.join();
  }

  // Prints the `Report` of bench/src/bin/compare/role/executor.rs.
  void report()
  {
    std::sort(ages_.begin(), ages_.end());
    const auto age = ages_.empty() ? 0ns : ages_[ages_.size() / 2];
    const auto cpu = std::chrono::duration_cast<std::chrono::nanoseconds>(cpu_);
    std::cout << R"({"due":)" << due_ << R"(,"received":)" << received_ << R"(,"measured":)" << measured_
              << R"(,"cpu":)" << cpu.count() << R"(,"age":)" << age.count() << "}" << std::endl;
  }

private:
  Output & add_output(std::istream & description)
  {
    Output & output = outputs_.emplace_back();
    output.publisher = nodes_.back()->create_publisher<Message>(read<std::string>(description), DEPTH);
    output.subscriptions = read<size_t>(description);
    output.message.data.assign(read<size_t>(description), 1);
    check_loans(*output.publisher);
    return output;
  }

  // A lazy timer publishes only if its topic has a subscription.
  void add_timer(std::istream & description, bool is_lazy)
  {
    const Seconds period(1 / read<double>(description));
    timers_.push_back(nodes_.back()->create_wall_timer(period, [this, is_lazy, &output = add_output(description)] {
      const auto now = Clock::now();
      if (now >= end_) {
        return;
      }
      if (is_lazy && output.publisher->get_subscription_count() == 0) {
        // The subscriptions exist, so they have lost this message.
        due_ += output.subscriptions;
      } else {
        send(output, now);
      }
    }));
  }

  void add_input(std::istream & description, Output * answer)
  {
    auto callback = [this, answer, is_first = inputs_.empty()](std::shared_ptr<const Message> message) {
      const auto now = Clock::now();
      Clock::time_point stamp;
      std::memcpy(&stamp, message->data.data(), sizeof stamp);
      count_arrival(now);
      if (is_first && is_measured(now)) {
        ages_.push_back(now - stamp);
      }
      if (answer) {
        send(*answer, stamp);
      }
    };
    Input & input = inputs_.emplace_back();
    input.subscription = nodes_.back()->create_subscription<Message>(read<std::string>(description), DEPTH, callback);
    input.publishers = read<size_t>(description);
    check_loans(*input.subscription);
  }

  bool is_measured(Clock::time_point time) const { return start_ <= time && time < end_; }

  void count_arrival(Clock::time_point now)
  {
    ++received_;
    if (is_measured(now)) {
      ++measured_;
    }
  }

  // rclcpp would copy the messages instead.
  template <typename Endpoint>
  static void check_loans(const Endpoint & endpoint)
  {
    if (IS_LOANED && !endpoint.can_loan_messages()) {
      throw std::runtime_error("this RMW does not loan the messages");
    }
  }

  void send(Output & output, Clock::time_point stamp)
  {
    if constexpr (IS_LOANED) {
      auto loan = output.publisher->borrow_loaned_message();
      std::memcpy(loan.get().data.data(), &stamp, sizeof stamp);
      output.publisher->publish(std::move(loan));
    } else {
      std::memcpy(output.message.data.data(), &stamp, sizeof stamp);
      output.publisher->publish(output.message);
    }
    due_ += output.subscriptions;
  }

  std::vector<rclcpp::Node::SharedPtr> nodes_;
  std::optional<Recorder> recorder_;
  // A list, because callbacks refer to its elements.
  std::list<Output> outputs_;
  std::vector<Input> inputs_;
  std::vector<rclcpp::TimerBase::SharedPtr> timers_;
  Clock::time_point start_;
  Clock::time_point end_;
  Seconds cpu_{};
  size_t due_ = 0;
  size_t received_ = 0;
  size_t measured_ = 0;
  std::vector<std::chrono::nanoseconds> ages_;
};

template <typename Message>
void run(std::istream & description)
{
  const auto executor = read<std::string>(description);
  const Seconds duration(read<double>(description));
  MeasuredNodes<Message> nodes(description);
  while (!nodes.is_matched()) {
    std::this_thread::sleep_for(20ms);
  }
  std::cout << R"("ready")" << std::endl;
  std::string line;
  if (std::getline(std::cin, line)) {
    nodes.measure(*make_executor(executor), duration);
    nodes.report();
    std::getline(std::cin, line);
  }
}

}  // namespace

int main(int argc, char ** argv)
{
  if (argc < 2) {
    std::cerr << "start this with `cargo xtask bench`\n";
    return 1;
  }
  rclcpp::init(argc, argv, rclcpp::InitOptions(), rclcpp::SignalHandlerOptions::None);
  std::istringstream description(argv[1]);
  if (read<std::string>(description) == "loaned") {
    run<Frame>(description);
  } else {
    run<Image>(description);
  }
  rclcpp::shutdown();
}

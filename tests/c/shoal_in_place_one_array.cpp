// Changes a ZeroCopyMessage and an ordinary message in the same way, publishes both, and compares what arrives.
#include <memory>
#include <random>
#include <shoal_zero_copy.hpp>
#include <std_msgs/msg/u_int8_multi_array.hpp>
#include <type_traits>
#include <vector>

#include "in_place_topic.hpp"

namespace
{

using Message = std_msgs::msg::UInt8MultiArray;
using ZeroCopy = shoal::ZeroCopyMessage<Message>;
using Topic = TopicOf<Message>;
using Bytes = std::vector<uint8_t>;

constexpr size_t kSize = 20000;

// Each mistake compiles for a pointer to an ordinary message, which shows that the expression itself is right.
template <typename Mistake>
constexpr bool only_compiles_for_a_pointer(Mistake)
{
  return std::is_invocable_v<Mistake, std::unique_ptr<Message> &> && !std::is_invocable_v<Mistake, ZeroCopy &>;
}

#define MISTAKE(expression) CHECK(only_compiles_for_a_pointer([](auto & message) -> decltype(void(expression)) {}))

[[maybe_unused]] void fill(Message &)
{
}

void the_vector_cannot_be_reached()
{
  MISTAKE(message->data.clear());
  MISTAKE(message->data.resize(1));
  MISTAKE(message->data = Bytes());
  MISTAKE(message->set__data(Bytes()));
  MISTAKE(Bytes(std::move(message->data)));
  MISTAKE(fill(*message.operator->()));
  static_assert(std::is_same_v<decltype(*std::declval<ZeroCopy &>()), const Message &>);
}

class Game
{
public:
  explicit Game(world_t & world) : own_(world, "/own"), other_(world, "/other"), message_(own_.lend(0)) {}

  void play()
  {
    const size_t size = below(8) == 0 ? below(3) : below(kSize);
    switch (below(13)) {
      case 0:
        message_.next_frame(size);
        plain_.data = some_bytes(size);
        std::copy(plain_.data.begin(), plain_.data.end(), message_.data());
        break;
      case 1:
      case 2:
        message_.resize(size);
        plain_.data.resize(size);
        break;
      case 3:
        message_.resize(plain_.data.size());
        break;
      case 4:
        message_.clear();
        plain_.data.clear();
        break;
      case 5:
        plain_.data = some_bytes(size);
        plain_.layout.data_offset = static_cast<uint32_t>(size);
        message_.assign(plain_);
        message_.assign(*message_);
        break;
      case 6:
        change_one(size);
        break;
      case 7:
        // Up to 3,000 bytes before the array, which is more than the margin.
        plain_.layout.dim.resize(size % 2 * below(256));
        message_->layout = plain_.layout;
        break;
      case 8:
        swap_and_move_back();
        break;
      default:
        publish();
    }
    CHECK(message_.size() == plain_.data.size());
  }

  ~Game() { CHECK(shoal_message_release(&held_) == RMW_RET_OK); }

private:
  size_t below(size_t bound) { return chance_() % bound; }

  Bytes some_bytes(size_t size)
  {
    Bytes bytes(size);
    std::generate(bytes.begin(), bytes.end(), [next = chance_()]() mutable { return next++ % 251; });
    return bytes;
  }

  void change_one(size_t index)
  {
    if (!plain_.data.empty()) {
      uint8_t * first = below(2) == 0 ? message_.data() : message_.iterator<First>("").at;
      index %= plain_.data.size();
      first[index] = ++plain_.data[index];
    }
  }

  void swap_and_move_back()
  {
    ZeroCopy other = other_.lend(kSize);
    std::swap(other, message_);
    message_ = std::move(other);
  }

  void publish()
  {
    // No edit has changed the message that a subscription holds.
    CHECK(held_ == held_copy_);
    (below(3) == 0 ? other_ : own_).send_into(*message_, held_);
    CHECK(held_ == plain_);
    held_copy_ = plain_;
  }

  Topic own_, other_;
  std::mt19937 chance_{1};
  ZeroCopy message_;
  Message plain_, held_, held_copy_;
};

void random_edits_arrive_as_those_of_an_ordinary_message(world_t & world)
{
  Game game(world);
  for (size_t left = 4000; left > 0; --left) {
    game.play();
  }
}

void frames_are_not_copied_and_their_memory_is_used_again(const Topic & topic)
{
  std::vector<const uint8_t *> places;
  ZeroCopy message = topic.lend(0);
  for (size_t frame = 0; frame < 50; ++frame) {
    message.next_frame(kSize);
    places.push_back(message.data());
    message.resize(kSize - frame);
    CHECK(message.data() == places.back() && topic.sends_zero_copy(message));
  }
  std::sort(places.begin(), places.end());
  CHECK(std::unique(places.begin(), places.end()) - places.begin() < 5);
}

ZeroCopy written(const Topic & topic, size_t size = kSize)
{
  ZeroCopy message = topic.lend(size);
  std::fill_n(message.data(), size, 7);
  return message;
}

void only_the_frame_whose_other_fields_have_grown_is_copied(const Topic & topic)
{
  ZeroCopy message = written(topic);
  CHECK(topic.sends_zero_copy(message));
  message.next_frame(kSize);
  message->layout.dim.resize(200);
  CHECK(!topic.sends_zero_copy(message));
  message.next_frame(kSize);
  CHECK(topic.sends_zero_copy(message));
}

void the_elements_stay_if_the_publisher_has_no_memory(const Topic & topic)
{
  ZeroCopy message = written(topic);
  bool is_refused = false;
  try {
    message.resize(size_t{1} << 40);
  } catch (const shoal::Error &) {
    is_refused = true;
  }
  CHECK(is_refused && topic.send(*message).data == Bytes(kSize, 7));
  message.next_frame(kSize);
  CHECK(topic.sends_zero_copy(message));
}

#if __has_include(<rosidl_buffer/buffer.hpp>)
struct Device : rosidl::BufferImplBase<uint8_t>
{
  std::string get_backend_type() const override { return "device"; }
  size_t size() const override { return 1; }
  std::unique_ptr<BufferImplBase<uint8_t>> clone() const override { return std::make_unique<Device>(); }
  std::unique_ptr<BufferImplBase<uint8_t>> to_cpu() const override { return nullptr; }
};

void a_buffer_of_a_device_is_not_lent_and_gets_a_copy(const Topic & topic)
{
  Message taken;
  taken.data = rosidl::Buffer<uint8_t>(std::make_unique<Device>());
  CHECK(shoal_publisher_lend_array(topic.publisher(), &taken, "data", kSize) == RMW_RET_UNSUPPORTED);
  rmw_reset_error();
  topic.send_into(*written(topic), taken);
  size_t in_place = 1;
  CHECK(shoal_message_arrays(&taken, nullptr, 0, &in_place) == RMW_RET_OK && in_place == 0);
  CHECK(taken.data == Bytes(kSize, 7));
}
#endif

void a_published_message_outlives_the_shutdown(world_t & world, const Topic & topic)
{
  // A shutdown frees the pages of large files only, and only while the domain has another context.
  world_t other;
  world_open(&other, "other");
  const size_t size = 1 << 20;
  ZeroCopy message = written(topic, size);
  topic.send(*message);
  CHECK(rmw_shutdown(&world.context) == RMW_RET_OK);
  CHECK((*message).data == Bytes(size, 7) && message.iterator<First>("").at[size - 1] == 7);
  world_close(&other);
}

}  // namespace

int main()
{
  world_t world;
  world_open(&world, "one_array");
  {
    the_vector_cannot_be_reached();
    const Topic topic(world, "/scenes");
    frames_are_not_copied_and_their_memory_is_used_again(topic);
    only_the_frame_whose_other_fields_have_grown_is_copied(topic);
    the_elements_stay_if_the_publisher_has_no_memory(topic);
#if __has_include(<rosidl_buffer/buffer.hpp>)
    a_buffer_of_a_device_is_not_lent_and_gets_a_copy(topic);
#endif
    random_edits_arrive_as_those_of_an_ordinary_message(world);
    a_published_message_outlives_the_shutdown(world, topic);
  }
  world_close(&world);
  SAY("done");
  return 0;
}

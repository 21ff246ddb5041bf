// Changes a LentMessage and an ordinary message in the same way, publishes both, and compares what arrives.
//
// usage: shoal_in_place_edits random SEED COUNT | shoal_in_place_edits scenes
#include <functional>
#include <random>
#include <sensor_msgs/msg/point_cloud2.hpp>
#include <sensor_msgs/point_cloud2_iterator.hpp>
#include <shoal_message.hpp>
#include <std_msgs/msg/u_int8_multi_array.hpp>
#include <string>
#include <type_traits>
#include <vector>

#include "in_place_topic.hpp"

namespace
{

using Message = std_msgs::msg::UInt8MultiArray;
using Lent = shoal::LentMessage<Message>;
using Topic = TopicOf<Message>;
using Bytes = std::vector<uint8_t>;

constexpr size_t kSize = 20000;

template <typename Class>
bool is_refused(Class & message)
{
  try {
    *message;
    return false;
  } catch (const std::logic_error & error) {
    return std::string(error.what()).find("write message.resize(n)") != std::string::npos;
  }
}

bool cannot_resize(Lent & message, size_t size)
{
  try {
    message.resize(size);
    return false;
  } catch (const std::logic_error &) {
    return true;
  }
}

class Game
{
public:
  Game(world_t & world, unsigned seed)
  : own_(world, "/own"), other_(world, "/other"), control_(world, "/control"), chance_(seed), lent_(own_.lend(0))
  {
    begin_frame();
  }

  void play()
  {
    const size_t size = some_size();
    switch (below(15)) {
      case 0:
        return begin_frame();
      case 1:
        lent_ = own_.lend(size);
        plain_ = Message();
        plain_.data.resize(size);
        return write_all();
      case 2:
      case 3:
        return resize(size);
      case 4:
        return resize_the_vector(1 + size);
      case 5:
        return change_one(size);
      case 6:
        return swap_into_the_vector(some_bytes(size));
      case 7:
        // Up to 3,000 bytes before the array, which is more than the margin.
        plain_.layout.dim.resize(size % 2 * below(256));
        lent_->layout = plain_.layout;
        may_be_refused_ = !is_written_;
        return;
      case 8:
        // The lender uses its memory for other messages meanwhile.
        return void(own_.send(Message().set__data(some_bytes(size))));
      case 9:
        if (show()) {
          CHECK(other_.send(Message(*lent_)) == plain_);
        }
        return;
      case 10:
        return clear_the_vector();
      default:
        return publish();
    }
  }

private:
  size_t below(size_t bound) { return chance_() % bound; }
  size_t some_size() { return below(8) == 0 ? below(3) : below(kSize); }

  Bytes some_bytes(size_t size)
  {
    Bytes bytes(size);
    std::generate(bytes.begin(), bytes.end(), [next = chance_()]() mutable { return 1 + next++ % 251; });
    return bytes;
  }

  void begin_frame()
  {
    plain_.data.resize(some_size());
    lent_.resize(plain_.data.size());
    write_all();
  }

  void write_all()
  {
    CHECK(lent_.size() == plain_.data.size());
    plain_.data = some_bytes(plain_.data.size());
    std::copy(plain_.data.begin(), plain_.data.end(), lent_.data());
    is_shown_ = false;
    is_written_ = !plain_.data.empty();
    may_be_refused_ = false;
  }

  void resize(size_t size)
  {
    // The elements of a new frame are arbitrary for a user who asks to write them.
    const bool begins_frame = is_shown_ || plain_.data.empty();
    lent_.resize(size);
    plain_.data.resize(size);
    is_written_ = is_written_ && size > 0;
    if (begins_frame) {
      publish();
    }
  }

  // What a PointCloud2Modifier does. The user follows the advice of the exception.
  void resize_the_vector(size_t size)
  {
    if (is_shown_ || plain_.data.empty()) {
      return begin_frame();
    }
    const bool is_ordinary = !lent_->data.empty();
    size += size == plain_.data.size();
    lent_->data.resize(size);
    plain_.data.resize(size);
    if (is_ordinary) {
      return;
    }
    // One changed element must not hide the mistake.
    if (size > 100 && plain_.data[99] != 0 && plain_.data[98] != 0) {
      lent_->data[0] = 1;
      CHECK(is_refused(lent_));
      lent_->data[0] = 0;
    }
    CHECK(is_refused(lent_));
    lent_.resize(size);
  }

  // What pcl::toROSMsg() does. If the frame has unpublished elements, the user follows the advice of the exception.
  void swap_into_the_vector(const Bytes & bytes)
  {
    Lent::Array swapped(bytes.begin(), bytes.end());
    lent_->data.swap(swapped);
    plain_.data = bytes;
    if (is_refused(lent_)) {
      CHECK(is_written_ || bytes.empty());
      lent_.resize(0);
      swapped.assign(bytes.begin(), bytes.end());
      lent_->data.swap(swapped);
    }
    may_be_refused_ = false;
    publish();
  }

  // After a written frame, this would leave no trace.
  void clear_the_vector()
  {
    if (!is_written_) {
      lent_->data.clear();
      plain_.data.clear();
      may_be_refused_ = true;
      publish();
    }
  }

  // Whether the message can be published. If it is refused, the user begins a new frame.
  bool show()
  {
    if (is_refused(lent_)) {
      CHECK(may_be_refused_);
      begin_frame();
      return false;
    }
    is_shown_ = true;
    is_written_ = false;
    return true;
  }

  void change_one(size_t index)
  {
    if (!plain_.data.empty()) {
      is_written_ = lent_->data.empty();
      may_be_refused_ = !is_written_;
      index %= plain_.data.size();
      lent_.iterator<First>("").at[index] = plain_.data[index] = static_cast<uint8_t>(1 + below(255));
    }
  }

  void publish()
  {
    if (!show()) {
      return;
    }
    const Message expected = control_.send(plain_);
    const Message & message = *lent_;
    for (size_t times = 1 + below(3); times > 0; --times) {
      CHECK((below(3) == 0 ? other_ : own_).send(message) == expected);
    }
  }

  Topic own_, other_, control_;
  std::mt19937 chance_;
  Lent lent_;
  Message plain_;
  bool is_shown_ = false;
  // The frame has elements that were not published.
  bool is_written_ = false;
  // The vector may have been cleared, for all that the message can know.
  bool may_be_refused_ = false;
};

Lent written(const Topic & topic, size_t size = kSize)
{
  Lent message = topic.lend(size);
  std::fill_n(message.data(), message.size(), 7);
  return message;
}

void shortened_messages_and_next_frames_are_not_copied(const Topic & topic)
{
  Lent message = written(topic);
  const uint8_t * first = message.data();
  message.resize(kSize - 300);
  CHECK(message.data() == first && message.size() == kSize - 300 && topic.sends_zero_copy(message));
  // This frame does not fit, but the next one has room for as much.
  message.resize(kSize);
  message->layout.dim.resize(200);
  CHECK(!topic.sends_zero_copy(message));
  message.resize(kSize);
  CHECK(topic.sends_zero_copy(message));
  message->data.assign(kSize, 1);
  CHECK(!topic.sends_zero_copy(message));
  message.resize(kSize);
  CHECK(topic.sends_zero_copy(message));
}

void the_memory_of_old_frames_is_used_again(const Topic & topic)
{
  std::vector<const uint8_t *> places;
  Lent message = written(topic);
  for (size_t frame = 0; frame < 50; ++frame, message.resize(kSize)) {
    places.push_back(message.data());
    topic.send(*message);
  }
  std::sort(places.begin(), places.end());
  CHECK(std::unique(places.begin(), places.end()) - places.begin() < 5);
}

void a_resized_vector_is_refused_if_it_hides_written_elements(const Topic & topic)
{
  for (const size_t size : {kSize / 2, kSize * 2}) {
    Lent message = written(topic);
    // The frame begins like an image with a black border.
    std::fill_n(message.data(), 1000, 0);
    Bytes expected(message.data(), message.data() + kSize);
    expected.resize(size);
    message->data.resize(size);
    CHECK(is_refused(message));
    // The user sets one field of each point.
    for (size_t index = 0; index < size; index += 4) {
      message.data()[index] = 1;
    }
    CHECK(is_refused(message) && cannot_resize(message, size));
    message->data.clear();
    message.resize(size);
    CHECK(topic.send(*message).data == expected);
  }
}

using Edit = std::function<void(Message &)>;

// Every way to change the array of a message through its vector.
const std::vector<Edit> kEdits = {
  [](Message & message) { message.data.resize(kSize / 2); },
  [](Message & message) { message.data.resize(kSize); },
  [](Message & message) { message.data.resize(kSize * 2); },
  [](Message & message) { message.data.assign(kSize, 0); },
  [](Message & message) { message.data.assign(kSize / 2, 3); },
  [](Message & message) { message.data = Lent::Array(); },
  [](Message & message) { Lent::Array().swap(message.data); },
  [](Message & message) { const Lent::Array taken = std::move(message.data); },
  [](Message & message) { message = Message(); },
  [](Message & message) {
    message.data.resize(kSize / 2);
    message.data.clear();
  },
};

const std::vector<Edit> kEditsWithoutTrace = {
  [](Message & message) { message.data.clear(); },
  [](Message & message) { message.data.resize(0); },
  [](Message & message) { message.data.assign(0, 0); },
};

void arrives_or_is_refused(const Topic & topic, Lent message, Message plain, const Edit & edit)
{
  edit(*message.operator->());
  edit(plain);
  CHECK(is_refused(message) || topic.send(*message) == plain);
}

void an_edit_of_the_vector_arrives_or_is_refused(const Topic & topic)
{
  // One element that is not zero is enough.
  Message plain;
  plain.data.resize(kSize);
  plain.data[kSize / 2 - 7] = 1;
  const auto unpublished = [&] {
    Lent message = topic.lend(kSize);
    std::copy(plain.data.begin(), plain.data.end(), message.data());
    return message;
  };
  const auto published = [&] {
    Lent message = unpublished();
    topic.send(*message);
    return message;
  };
  for (const Edit & edit : kEdits) {
    arrives_or_is_refused(topic, unpublished(), plain, edit);
    arrives_or_is_refused(topic, published(), plain, edit);
  }
  arrives_or_is_refused(topic, unpublished(), plain, [](Message & message) { message.data.push_back(1); });
  for (const Edit & edit : kEditsWithoutTrace) {
    arrives_or_is_refused(topic, published(), plain, edit);
    Lent next = published();
    next.resize(kSize);
    arrives_or_is_refused(topic, std::move(next), plain, edit);
    arrives_or_is_refused(topic, topic.lend(kSize), plain, edit);
  }
}

void a_vector_that_was_filled_stays_the_array_when_it_is_emptied(const Topic & topic)
{
  Lent message = topic.lend(kSize);
  for (const size_t size : {kSize, size_t{0}, kSize / 2, size_t{0}}) {
    message->data.assign(size, 0);
    CHECK(topic.send(*message).data == Bytes(size));
  }
  // The elements of the second vector get into the frame, too.
  for (const uint8_t value : {1, 2}) {
    message->data.assign(kSize, value);
    topic.send(*message);
  }
  message->data.assign(kSize, 3);
  message.resize(kSize);
  CHECK(message.data()[kSize - 1] == 3 && topic.sends_zero_copy(message));
}

void an_empty_cloud_never_has_the_points_of_another(world_t & world)
{
  using Cloud = sensor_msgs::msg::PointCloud2;
  const TopicOf<Cloud> topic(world, "/clouds");
  const auto describe = [](Cloud & cloud, size_t points) {
    sensor_msgs::PointCloud2Modifier modifier(cloud);
    modifier.setPointCloud2FieldsByString(1, "xyz");
    modifier.resize(points);
  };
  for (const bool is_published : {false, true}) {
    auto cloud = topic.lend(0);
    describe(*cloud.operator->(), 1000);
    cloud.resize(cloud->row_step);
    std::fill_n(cloud.data(), cloud.size(), 7);
    // A frame can be published again with another stamp.
    for (int32_t stamp = 1; is_published && stamp < 3; ++stamp) {
      cloud->header.stamp.sec = stamp;
      CHECK(topic.send(*cloud).data == Bytes(16000, 7));
    }
    describe(*cloud.operator->(), 0);
    CHECK(is_refused(cloud));
    cloud.resize(0);
    CHECK(topic.send(*cloud).data.empty());
  }
}

void the_arrow_leads_to_an_ordinary_message(const Topic & topic)
{
  static_assert(std::is_same_v<decltype(std::declval<Lent &>().operator->()), Message *>);
  Lent message = written(topic);
  auto * fields = message.operator->();
  CHECK(fields->data.empty() && message.size() == kSize);
  message.resize(0);
  Lent::Array other(kSize, 1);
  std::swap(message->data, other);
  CHECK(other.empty() && message.data() == fields->data.data() && topic.send(*message).data == Bytes(kSize, 1));
  message = topic.lend(kSize);
  message->data.resize(2);
  message.data()[1] = 5;
  CHECK(topic.send(*message).data == Bytes({0, 5}));
}

void a_publish_takes_the_pointer_away(const Topic & topic)
{
  Lent message = topic.lend(0);
  for (uint8_t frame = 1; frame < 4; ++frame) {
    CHECK(message.data() == nullptr && message.size() == 0);
    message.resize(kSize + frame);
    CHECK((*message).data.size() == message.size());
    std::fill_n(message.data(), message.size(), frame);
    CHECK(topic.sends_zero_copy(message) && topic.send(*message).data == Bytes(kSize + frame, frame));
  }
}

bool cannot_grow(Lent & message)
{
  try {
    message.resize(size_t{1} << 40);
    return false;
  } catch (const shoal::Error &) {
    return true;
  }
}

void a_message_can_be_used_after_its_publisher_had_no_memory(const Topic & topic)
{
  Lent message = written(topic);
  topic.send(*message);
  CHECK(cannot_grow(message) && message.data() == nullptr);
  message.resize(kSize);
  CHECK(topic.sends_zero_copy(message));
  // The new frame is given up for the longer one.
  message.resize(kSize);
  CHECK(cannot_grow(message) && topic.send(*message).data.empty());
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
  Lent message = written(topic, size);
  topic.send(*message);
  CHECK(rmw_shutdown(&world.context) == RMW_RET_OK);
  CHECK((*message).data == Bytes(size, 7) && message.iterator<First>("").at[size - 1] == 7);
  world_close(&other);
}

}  // namespace

int main(int argc, char ** argv)
{
  world_t world;
  world_open(&world, "edits");
  if (argc == 4) {
    Game game(world, static_cast<unsigned>(std::stoul(argv[2])));
    for (size_t left = std::stoul(argv[3]); left > 0; --left) {
      game.play();
    }
  } else {
    const Topic topic(world, "/scenes");
    shortened_messages_and_next_frames_are_not_copied(topic);
    the_memory_of_old_frames_is_used_again(topic);
    a_resized_vector_is_refused_if_it_hides_written_elements(topic);
    an_edit_of_the_vector_arrives_or_is_refused(topic);
    a_vector_that_was_filled_stays_the_array_when_it_is_emptied(topic);
    an_empty_cloud_never_has_the_points_of_another(world);
    a_message_can_be_used_after_its_publisher_had_no_memory(topic);
    the_arrow_leads_to_an_ordinary_message(topic);
    a_publish_takes_the_pointer_away(topic);
#if __has_include(<rosidl_buffer/buffer.hpp>)
    a_buffer_of_a_device_is_not_lent_and_gets_a_copy(topic);
#endif
    a_published_message_outlives_the_shutdown(world, topic);
  }
  world_close(&world);
  SAY("done");
  return 0;
}

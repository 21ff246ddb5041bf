// The roles `hold` and `outlive` of shoal_in_place.c with messages in C++, whose arrays are vectors.
//
// usage: shoal_in_place hold TOPIC COUNT | shoal_in_place outlive TOPIC COUNT
#include <memory>
#include <rosidl_typesupport_cpp/message_type_support.hpp>
#include <std_msgs/msg/u_int8_multi_array.hpp>
#include <string>
#include <vector>

#include "shoal_test.h"

namespace
{

using Message = std_msgs::msg::UInt8MultiArray;

constexpr size_t BYTES = 100000;

bool is_message(const Message & message, size_t number)
{
  if (message.data.size() != BYTES) {
    return false;
  }
  for (size_t i = 0; i < BYTES; ++i) {
    if (message.data[i] != static_cast<uint8_t>(number * 31 + i * 7 + i / 256)) {
      return false;
    }
  }
  return true;
}

// A message that a client library may take and share. It is released with its last owner.
std::shared_ptr<Message> announced()
{
  const auto release = [](Message * message) {
    CHECK(shoal_message_release(message) == RMW_RET_OK);
    delete message;
  };
  std::shared_ptr<Message> message(new Message, release);
  CHECK(shoal_message_accept_in_place(message.get()) == RMW_RET_OK);
  return message;
}

void hold(world_t & world, const char * topic, size_t count, bool outlives)
{
  const auto * type = rosidl_typesupport_cpp::get_message_type_support_handle<Message>();
  const rmw_qos_profile_t profile = deep();
  const rmw_subscription_options_t options = rmw_get_default_subscription_options();
  rmw_subscription_t * subscription = rmw_create_subscription(world.node, type, topic, &profile, &options);
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world.context, 1);
  CHECK(subscription != nullptr && wait_set != nullptr);
  std::vector<std::shared_ptr<const Message>> messages;
  size_t in_place = 0;
  for (size_t number = 0; number < count; ++number) {
    const auto message = announced();
    CHECK(wait_for(subscription, wait_set, patience_seconds()) == SHOAL_READY);
    bool taken = false;
    CHECK(rmw_take(subscription, message.get(), &taken, nullptr) == RMW_RET_OK && taken);
    size_t found = 0;
    CHECK(shoal_message_arrays(message.get(), nullptr, 0, &found) == RMW_RET_OK);
    in_place += found;
    messages.push_back(message);
  }
  SAY("holding %zu", in_place);
  for (int line = getchar(); line != EOF; line = getchar()) {
    for (size_t number = 0; number < count; ++number) {
      CHECK(is_message(*messages[number], number));
    }
    SAY("unchanged");
  }
  // A copy is a message of its own.
  const Message copy = *messages.front();
  CHECK(rmw_destroy_wait_set(wait_set) == RMW_RET_OK);
  CHECK(rmw_destroy_subscription(world.node, subscription) == RMW_RET_OK);
  if (outlives) {
    world_close(&world);
  }
  for (size_t number = 0; number < count; ++number) {
    CHECK(is_message(*messages[number], number));
    messages[number].reset();
  }
  CHECK(is_message(copy, 0));
  if (!outlives) {
    world_close(&world);
  }
}

}  // namespace

int main(int argc, char ** argv)
{
  CHECK(argc == 4);
  world_t world;
  world_open(&world, argv[1]);
  hold(world, argv[2], std::stoul(argv[3]), std::string(argv[1]) == "outlive");
  SAY("done");
  return 0;
}

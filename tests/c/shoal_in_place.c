// Arrays of messages that stay in shared memory, in C. The test kills the sender, or this program forks.
//
// usage: shoal_in_place send TOPIC COUNT | shoal_in_place hold TOPIC COUNT | shoal_in_place outlive TOPIC COUNT
//   send: waits for a subscription, sends COUNT messages, says "sent" and sleeps until it is killed
//   hold: takes COUNT messages and holds them all, says "holding", and checks them again for each line of its input
//   outlive: as hold, but also shuts down, and forks
#include <std_msgs/msg/u_int8_multi_array.h>
#include <sys/wait.h>
#include <unistd.h>

#include "shoal_test.h"

enum { BYTES = 100000 };

typedef std_msgs__msg__UInt8MultiArray bytes_t;

static const rosidl_message_type_support_t * type(void)
{
  return ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, UInt8MultiArray);
}

static uint8_t byte_at(size_t message, size_t at)
{
  return (uint8_t)(message * 31 + at * 7 + at / 256);
}

static bool is_message(const uint8_t * data, size_t number)
{
  for (size_t i = 0; i < BYTES; ++i) {
    if (data[i] != byte_at(number, i)) {
      return false;
    }
  }
  return true;
}

// Sends one message with the array that the publisher lends, and one in three from memory of this program.
static void send_one(const rmw_publisher_t * publisher, bytes_t * message, size_t number)
{
  uint8_t * own = NULL;
  if (number % 3 == 0) {
    own = malloc(BYTES);
    CHECK(own != NULL);
  } else {
    CHECK(shoal_publisher_lend_array(publisher, message, "data", BYTES) == RMW_RET_OK);
    CHECK(message->data.size == BYTES);
  }
  const bool keeps = number % 3 == 1;
  CHECK(!keeps || shoal_message_keep_array(message) == RMW_RET_OK);
  uint8_t * data = own != NULL ? own : message->data.data;
  for (size_t i = 0; i < BYTES; ++i) {
    data[i] = byte_at(number, i);
  }
  if (own != NULL) {
    const shoal_array_t array = {"data", own, BYTES, 'B'};
    CHECK(shoal_publisher_publish_arrays(publisher, message, &array, 1) == RMW_RET_OK);
    free(own);
  } else {
    CHECK(rmw_publish(publisher, message, NULL) == RMW_RET_OK);
  }
  bool sent = false;
  CHECK(shoal_message_array_is_sent(message, &sent) == RMW_RET_OK && sent == keeps);
  if (keeps) {
    CHECK(message->data.size == BYTES && is_message(message->data.data, number));
    CHECK(shoal_message_release(message) == RMW_RET_OK);
  }
  CHECK(message->data.size == 0);
  CHECK(shoal_message_keep_array(message) == RMW_RET_INVALID_ARGUMENT);
  rmw_reset_error();
}

static void send(world_t * world, const char * topic, size_t count)
{
  const rmw_qos_profile_t profile = deep();
  const rmw_publisher_options_t options = rmw_get_default_publisher_options();
  rmw_publisher_t * publisher = rmw_create_publisher(world->node, type(), topic, &profile, &options);
  CHECK(publisher != NULL);
  size_t matched = 0;
  while (matched == 0) {
    CHECK(rmw_publisher_count_matched_subscriptions(publisher, &matched) == RMW_RET_OK);
    usleep(1000);
  }
  bytes_t message;
  CHECK(std_msgs__msg__UInt8MultiArray__init(&message));
  for (size_t number = 0; number < count; ++number) {
    send_one(publisher, &message, number);
  }
  SAY("sent");
  pause();
}

static void take(const rmw_subscription_t * subscription, rmw_wait_set_t * wait_set, bytes_t * message, size_t number)
{
  rmw_message_info_t info;
  bool taken = false;
  CHECK(std_msgs__msg__UInt8MultiArray__init(message));
  // Half of the messages as a program takes them, and the others as a client library does.
  if (number % 2 == 1) {
    CHECK(shoal_message_accept_in_place(message) == RMW_RET_OK);
  }
  CHECK(wait_for(subscription, wait_set, patience_seconds()) == SHOAL_READY);
  if (number % 2 == 1) {
    CHECK(rmw_take_with_info(subscription, message, &taken, &info, NULL) == RMW_RET_OK && taken);
  } else {
    CHECK(shoal_subscription_take_in_place(subscription, message, &info, &taken) == RMW_RET_OK && taken);
  }
  CHECK(info.publication_sequence_number == number + 1);
  CHECK(message->data.size == BYTES && is_message(message->data.data, number));
}

static size_t in_place(const bytes_t * messages, size_t count)
{
  size_t all = 0;
  for (size_t number = 0; number < count; ++number) {
    shoal_array_t array;
    size_t found = 7;
    CHECK(shoal_message_arrays(&messages[number], &array, 1, &found) == RMW_RET_OK && found <= 1);
    CHECK(found == 0 || (strcmp(array.path, "data") == 0 && array.format == 'B' && array.size == BYTES));
    CHECK(found == 0 || array.data == messages[number].data.data);
    all += found;
  }
  return all;
}

static void check_all(const bytes_t * messages, size_t count)
{
  for (size_t number = 0; number < count; ++number) {
    CHECK(messages[number].data.size == BYTES && is_message(messages[number].data.data, number));
  }
}

// Lets go of a message. Afterwards it is like any other.
static void let_go(bytes_t * message)
{
  size_t found = 0;
  CHECK(shoal_message_arrays(message, NULL, 0, &found) == RMW_RET_OK);
  CHECK(shoal_message_release(message) == RMW_RET_OK);
  CHECK(found == 0 || message->data.size == 0);
  std_msgs__msg__UInt8MultiArray__fini(message);
}

static void check_in_a_child(const bytes_t * messages, size_t count)
{
  const pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    check_all(messages, count);
    _exit(0);
  }
  int status = 1;
  CHECK(waitpid(child, &status, 0) == child && status == 0);
}

static void hold(world_t * world, const char * topic, size_t count, bool outlives)
{
  const rmw_qos_profile_t profile = deep();
  const rmw_subscription_options_t options = rmw_get_default_subscription_options();
  rmw_subscription_t * subscription = rmw_create_subscription(world->node, type(), topic, &profile, &options);
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world->context, 1);
  bytes_t * messages = calloc(count, sizeof *messages);
  CHECK(subscription != NULL && wait_set != NULL && messages != NULL);
  for (size_t number = 0; number < count; ++number) {
    take(subscription, wait_set, &messages[number], number);
  }
  SAY("holding %zu", in_place(messages, count));
  for (int line = getchar(); line != EOF; line = getchar()) {
    check_all(messages, count);
    SAY("unchanged");
  }
  CHECK(rmw_destroy_wait_set(wait_set) == RMW_RET_OK);
  CHECK(rmw_destroy_subscription(world->node, subscription) == RMW_RET_OK);
  if (outlives) {
    check_in_a_child(messages, count);
    world_close(world);
  }
  check_all(messages, count);
  for (size_t number = 0; number < count; ++number) {
    let_go(&messages[number]);
  }
  free(messages);
  if (!outlives) {
    world_close(world);
  }
}

int main(int argc, char ** argv)
{
  CHECK(argc == 4);
  world_t world;
  world_open(&world, argv[1]);
  const size_t count = strtoull(argv[3], NULL, 10);
  if (strcmp(argv[1], "send") == 0) {
    send(&world, argv[2], count);
  } else {
    hold(&world, argv[2], count, strcmp(argv[1], "outlive") == 0);
  }
  SAY("done");
  return 0;
}

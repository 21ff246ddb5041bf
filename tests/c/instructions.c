// Sends 64 B to a subscriber in another process, which sleeps in rmw_wait before each message, as at a robot's rates.
// `cargo xtask test instructions` runs this program under callgrind, which counts the calls' instructions.
//
// Usage: instructions ROUNDS
#include <rosidl_runtime_c/primitives_sequence_functions.h>
#include <std_msgs/msg/u_int8_multi_array.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "shoal_test.h"

// The first rounds map memory and allocate buffers, and are not counted.
#define WARM_UP 20
#define SIZE 64

typedef std_msgs__msg__UInt8MultiArray message_t;

static const rosidl_message_type_support_t * type(void)
{
  return ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, UInt8MultiArray);
}

// Writes a byte to `ready` before each wait.
static void subscribe(int rounds, int ready)
{
  world_t world;
  world_open(&world, "subscriber");
  rmw_subscription_options_t options = rmw_get_default_subscription_options();
  rmw_subscription_t * subscription =
    rmw_create_subscription(world.node, type(), "/a", &rmw_qos_profile_default, &options);
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world.context, 1);
  message_t message;
  CHECK(subscription != NULL && wait_set != NULL && std_msgs__msg__UInt8MultiArray__init(&message));
  for (int round = -WARM_UP; round < rounds; round++) {
    if (round == 0) {
      CALLGRIND_ZERO_STATS;
    }
    void * entry = subscription->data;
    rmw_subscriptions_t subscriptions = {1, &entry};
    rmw_time_t timeout = {60, 0};
    CHECK(write(ready, "", 1) == 1);
    CHECK(rmw_wait(&subscriptions, NULL, NULL, NULL, NULL, wait_set, &timeout) == RMW_RET_OK);
    bool taken = false;
    rmw_message_info_t info;
    CHECK(rmw_take_with_info(subscription, &message, &taken, &info, NULL) == RMW_RET_OK);
    CHECK(taken && message.data.size == SIZE && message.data.data[0] == (uint8_t)round);
  }
  CALLGRIND_DUMP_STATS_AT("a wait and a take");
}

static bool sleeps_on_a_futex(pid_t process)
{
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/syscall", process);
  FILE * file = fopen(path, "r");
  CHECK(file != NULL);
  long call = -1;
  bool is_futex = fscanf(file, "%ld", &call) == 1 && call == SYS_futex;
  fclose(file);
  return is_futex;
}

static void publish(int rounds, int ready, pid_t subscriber)
{
  world_t world;
  world_open(&world, "publisher");
  rmw_publisher_options_t options = rmw_get_default_publisher_options();
  rmw_publisher_t * publisher = rmw_create_publisher(world.node, type(), "/a", &rmw_qos_profile_default, &options);
  message_t message;
  CHECK(publisher != NULL && std_msgs__msg__UInt8MultiArray__init(&message));
  CHECK(rosidl_runtime_c__uint8__Sequence__init(&message.data, SIZE));
  for (int round = -WARM_UP; round < rounds; round++) {
    if (round == 0) {
      CALLGRIND_ZERO_STATS;
    }
    char byte;
    CHECK(read(ready, &byte, 1) == 1);
    // A subscriber whose waits are this long does not poll.
    do {
      usleep(1000);
    } while (!sleeps_on_a_futex(subscriber));
    memset(message.data.data, round, SIZE);
    CHECK(rmw_publish(publisher, &message, NULL) == RMW_RET_OK);
  }
  CALLGRIND_DUMP_STATS_AT("a publish");
}

int main(int count, char ** arguments)
{
  int ready[2];
  CHECK(count == 2 && pipe(ready) == 0);
  int rounds = atoi(arguments[1]);
  pid_t subscriber = fork();
  CHECK(subscriber >= 0);
  if (subscriber == 0) {
    subscribe(rounds, ready[1]);
    return 0;
  }
  close(ready[1]);
  publish(rounds, ready[0], subscriber);
  int status = 1;
  CHECK(waitpid(subscriber, &status, 0) == subscriber && status == 0);
  return 0;
}

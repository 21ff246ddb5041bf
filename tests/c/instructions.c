// Sends 64 B to a subscriber in another process, which sleeps before each message, as at a robot's rates.
// `cargo xtask test instructions` runs this program under callgrind, which counts the calls' instructions.
//
// Usage: instructions ROUNDS alone|idle-items|callbacks
#include <rosidl_runtime_c/primitives_sequence_functions.h>
#include <semaphore.h>
#include <std_msgs/msg/u_int8_multi_array.h>
#include <std_srvs/srv/empty.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "shoal_test.h"

// The first rounds map memory and allocate buffers, and are not counted.
#define WARM_UP 20
#define SIZE 64

// With its two events each of these makes three idle items. Services make the rest.
#define IDLE_SUBSCRIPTIONS 30
#define IDLE_EVENTS (2 * IDLE_SUBSCRIPTIONS)
#define IDLE_SERVICES 10

typedef std_msgs__msg__UInt8MultiArray message_t;

static const rosidl_message_type_support_t * type(void)
{
  return ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, UInt8MultiArray);
}

static rmw_subscription_t * create_subscription(world_t * world, const char * topic)
{
  rmw_subscription_options_t options = rmw_get_default_subscription_options();
  rmw_subscription_t * subscription =
    rmw_create_subscription(world->node, type(), topic, &rmw_qos_profile_default, &options);
  CHECK(subscription != NULL);
  return subscription;
}

// The arrays of a wait. The first subscription gets the messages.
typedef struct
{
  void * subscriptions[1 + IDLE_SUBSCRIPTIONS];
  void * services[IDLE_SERVICES];
  void * events[IDLE_EVENTS];
} entries_t;

// `callback` may be NULL.
static void add_idle_items(world_t * world, entries_t * entries, rmw_event_callback_t callback)
{
  static rmw_event_t events[IDLE_EVENTS];
  const rmw_event_type_t kinds[] = {RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE, RMW_EVENT_SUBSCRIPTION_INCOMPATIBLE_TYPE};
  for (int i = 0; i < IDLE_SUBSCRIPTIONS; i++) {
    rmw_subscription_t * subscription = create_subscription(world, "/idle");
    CHECK(rmw_subscription_set_on_new_message_callback(subscription, callback, NULL) == RMW_RET_OK);
    entries->subscriptions[1 + i] = subscription->data;
    for (int event = 2 * i; event < 2 * i + 2; event++) {
      CHECK(rmw_subscription_event_init(&events[event], subscription, kinds[event % 2]) == RMW_RET_OK);
      CHECK(rmw_event_set_callback(&events[event], callback, NULL) == RMW_RET_OK);
      entries->events[event] = &events[event];
    }
  }
  for (int i = 0; i < IDLE_SERVICES; i++) {
    rmw_service_t * service = rmw_create_service(
      world->node, ROSIDL_GET_SRV_TYPE_SUPPORT(std_srvs, srv, Empty), "/idle", &rmw_qos_profile_services_default);
    CHECK(service != NULL && rmw_service_set_on_new_request_callback(service, callback, NULL) == RMW_RET_OK);
    entries->services[i] = service->data;
  }
}

// Names the calling thread to the publisher, which sends the next message when that thread sleeps.
static void ask_for_message(int ready)
{
  pid_t thread = (pid_t)syscall(SYS_gettid);
  CHECK(write(ready, &thread, sizeof thread) == sizeof thread);
}

static void take(rmw_subscription_t * subscription, message_t * message, int round)
{
  bool taken = false;
  rmw_message_info_t info;
  CHECK(rmw_take_with_info(subscription, message, &taken, &info, NULL) == RMW_RET_OK);
  CHECK(taken && message->data.size == SIZE && message->data.data[0] == (uint8_t)round);
}

static void subscribe(int rounds, int ready, bool has_idle_items)
{
  world_t world;
  world_open(&world, "subscriber");
  rmw_subscription_t * subscription = create_subscription(&world, "/a");
  entries_t all = {.subscriptions = {subscription->data}};
  if (has_idle_items) {
    add_idle_items(&world, &all, NULL);
  }
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world.context, 0);
  message_t message;
  CHECK(wait_set != NULL && std_msgs__msg__UInt8MultiArray__init(&message));
  for (int round = -WARM_UP; round < rounds; round++) {
    if (round == 0) {
      CALLGRIND_ZERO_STATS;
    }
    entries_t entries = all;
    rmw_subscriptions_t subscriptions = {has_idle_items ? 1 + IDLE_SUBSCRIPTIONS : 1, entries.subscriptions};
    rmw_services_t services = {has_idle_items ? IDLE_SERVICES : 0, entries.services};
    rmw_events_t events = {has_idle_items ? IDLE_EVENTS : 0, entries.events};
    rmw_time_t timeout = {60, 0};
    ask_for_message(ready);
    CHECK(rmw_wait(&subscriptions, NULL, &services, NULL, &events, wait_set, &timeout) == RMW_RET_OK);
    take(subscription, &message, round);
  }
  CALLGRIND_DUMP_STATS_AT(has_idle_items ? "a wait with 100 idle items, and a take" : "a wait and a take");
}

typedef struct
{
  rmw_subscription_t * subscription;
  message_t message;
  int round;
  int rounds;
  int ready;
  sem_t done;
} listener_t;

static void on_idle_item(const void * unused, size_t count)
{
  (void)unused;
  CHECK(count == 0);
}

// Counts all instructions of the callback thread, except those of the take.
static void on_message(const void * data, size_t count)
{
  listener_t * listener = (listener_t *)data;
  CHECK(count == 1);
  take(listener->subscription, &listener->message, listener->round);
  listener->round++;
  if (listener->round == 0) {
    CALLGRIND_TOGGLE_COLLECT;
    CALLGRIND_ZERO_STATS;
  }
  if (listener->round < listener->rounds) {
    ask_for_message(listener->ready);
  } else {
    CALLGRIND_DUMP_STATS_AT("a callback beside 100 idle ones");
    CHECK(sem_post(&listener->done) == 0);
  }
}

// Subscribes as an events executor does.
static void listen_with_callbacks(int rounds, int ready)
{
  world_t world;
  world_open(&world, "subscriber");
  static listener_t listener = {.round = -WARM_UP};
  listener.subscription = create_subscription(&world, "/a");
  listener.rounds = rounds;
  listener.ready = ready;
  CHECK(std_msgs__msg__UInt8MultiArray__init(&listener.message) && sem_init(&listener.done, 0, 0) == 0);
  entries_t idle;
  add_idle_items(&world, &idle, on_idle_item);
  CHECK(rmw_subscription_set_on_new_message_callback(listener.subscription, on_message, &listener) == RMW_RET_OK);
  ask_for_message(ready);
  CHECK(sem_wait(&listener.done) == 0);
}

static bool sleeps_on_a_futex(pid_t thread)
{
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/syscall", thread);
  FILE * file = fopen(path, "r");
  CHECK(file != NULL);
  long call = -1;
  bool is_futex = fscanf(file, "%ld", &call) == 1 && call == SYS_futex;
  fclose(file);
  return is_futex;
}

static void publish(int rounds, int ready)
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
    pid_t subscriber;
    CHECK(read(ready, &subscriber, sizeof subscriber) == sizeof subscriber);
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
  CHECK(count == 3 && pipe(ready) == 0);
  int rounds = atoi(arguments[1]);
  pid_t subscriber = fork();
  CHECK(subscriber >= 0);
  if (subscriber == 0 && strcmp(arguments[2], "callbacks") == 0) {
    listen_with_callbacks(rounds, ready[1]);
    return 0;
  }
  if (subscriber == 0) {
    subscribe(rounds, ready[1], strcmp(arguments[2], "idle-items") == 0);
    return 0;
  }
  close(ready[1]);
  publish(rounds, ready[0]);
  int status = 1;
  CHECK(waitpid(subscriber, &status, 0) == subscriber && status == 0);
  return 0;
}

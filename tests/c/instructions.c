// Sends messages to another process, which sleeps before each message, as at a robot's rates.
// `cargo xtask test instructions` runs this program under callgrind, which counts the calls' instructions.
//
// Usage: instructions ROUNDS WORKLOAD
#include <pthread.h>
#include <rosidl_runtime_c/primitives_sequence_functions.h>
#include <semaphore.h>
#include <std_msgs/msg/float64.h>
#include <std_msgs/msg/u_int8_multi_array.h>
#include <std_srvs/srv/empty.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "shoal_test.h"

// The first rounds map memory and allocate buffers, and are not counted.
#define WARM_UP 20

// With its two events each of these makes three idle items. Services make the rest.
#define IDLE_SUBSCRIPTIONS 30
#define IDLE_EVENTS (2 * IDLE_SUBSCRIPTIONS)
#define IDLE_SERVICES 10

// The callback group of the busy subscription also has the services, and so many of the idle subscriptions.
#define IN_BUSY_GROUP 5
#define GUARDS 4

typedef std_msgs__msg__UInt8MultiArray message_t;

static const char * workload;
static int rounds;
// A pipe from the receiver to the sender.
static int ready[2];

static bool is_workload(const char * name)
{
  return strcmp(workload, name) == 0;
}

static size_t message_size(void)
{
  return is_workload("700-bytes") ? 700 : 64;
}

static const rosidl_message_type_support_t * type(void)
{
  if (is_workload("loan")) {
    return ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, Float64);
  }
  return ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, UInt8MultiArray);
}

static rmw_qos_profile_t qos_profile(void)
{
  rmw_qos_profile_t qos = rmw_qos_profile_default;
  if (is_workload("latched")) {
    qos.durability = RMW_QOS_POLICY_DURABILITY_TRANSIENT_LOCAL;
    qos.depth = 1;
  }
  return qos;
}

static void begin_round(int round)
{
  if (round == 0) {
    CALLGRIND_ZERO_STATS;
  }
}

static rmw_subscription_t * create_subscription(world_t * world, const char * topic)
{
  rmw_subscription_options_t options = rmw_get_default_subscription_options();
  rmw_qos_profile_t qos = qos_profile();
  rmw_subscription_t * subscription = rmw_create_subscription(world->node, type(), topic, &qos, &options);
  CHECK(subscription != NULL);
  return subscription;
}

static rmw_service_t * create_service(world_t * world, const char * name)
{
  rmw_service_t * service = rmw_create_service(
    world->node, ROSIDL_GET_SRV_TYPE_SUPPORT(std_srvs, srv, Empty), name, &rmw_qos_profile_services_default);
  CHECK(service != NULL);
  return service;
}

// The arrays of a wait. The first subscription gets the messages.
typedef struct
{
  void * subscriptions[1 + IDLE_SUBSCRIPTIONS];
  void * services[IDLE_SERVICES];
  void * events[IDLE_EVENTS];
  void * guards[GUARDS];
} entries_t;

// `callback` may be NULL.
static void add_idle_items(world_t * world, entries_t * entries, rmw_event_callback_t callback)
{
  rmw_event_t * events = calloc(IDLE_EVENTS, sizeof *events);
  CHECK(events != NULL);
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
    rmw_service_t * service = create_service(world, "/idle");
    CHECK(rmw_service_set_on_new_request_callback(service, callback, NULL) == RMW_RET_OK);
    entries->services[i] = service->data;
  }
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

// A thread whose waits are this long does not poll.
static void wait_until_asleep(pid_t thread)
{
  do {
    usleep(1000);
  } while (!sleeps_on_a_futex(thread));
}

// Names the calling thread to the sender, which sends the next message when that thread sleeps.
static void ask_for_message(void)
{
  pid_t thread = (pid_t)syscall(SYS_gettid);
  CHECK(write(ready[1], &thread, sizeof thread) == sizeof thread);
}

static void wait_for_receiver(void)
{
  pid_t thread;
  CHECK(read(ready[0], &thread, sizeof thread) == sizeof thread);
  wait_until_asleep(thread);
}

static const rmw_time_t TIMEOUT = {60, 0};

typedef struct
{
  rmw_subscription_t * subscription;
  rmw_wait_set_t * wait_set;
  rmw_guard_condition_t * interrupt;
  entries_t entries;
  message_t message;
  int round;
  sem_t turns[2];
  sem_t done;
} subscriber_t;

static void take(subscriber_t * subscriber)
{
  bool taken = false;
  rmw_message_info_t info;
  if (is_workload("loan")) {
    void * loan = NULL;
    CHECK(rmw_take_loaned_message_with_info(subscriber->subscription, &loan, &taken, &info, NULL) == RMW_RET_OK);
    CHECK(taken && ((std_msgs__msg__Float64 *)loan)->data == subscriber->round);
    CHECK(rmw_return_loaned_message_from_subscription(subscriber->subscription, loan) == RMW_RET_OK);
  } else {
    message_t * message = &subscriber->message;
    CHECK(rmw_take_with_info(subscriber->subscription, message, &taken, &info, NULL) == RMW_RET_OK);
    CHECK(taken && message->data.size == message_size() && message->data.data[0] == (uint8_t)subscriber->round);
  }
  subscriber->round++;
  begin_round(subscriber->round);
}

static void wait_and_take(subscriber_t * subscriber)
{
  entries_t entries = subscriber->entries;
  bool has_idle_items = entries.events[0] != NULL;
  rmw_subscriptions_t subscriptions = {has_idle_items ? 1 + IDLE_SUBSCRIPTIONS : 1, entries.subscriptions};
  rmw_guard_conditions_t guards = {subscriber->interrupt != NULL ? GUARDS : 0, entries.guards};
  rmw_services_t services = {has_idle_items ? IDLE_SERVICES : 0, entries.services};
  rmw_events_t events = {has_idle_items ? IDLE_EVENTS : 0, entries.events};
  ask_for_message();
  CHECK(rmw_wait(&subscriptions, &guards, &services, NULL, &events, subscriber->wait_set, &TIMEOUT) == RMW_RET_OK);
  take(subscriber);
}

// While a callback runs, rclcpp's multi-threaded executor waits without the callback's group. A guard condition ends
// that wait when the callback has returned.
static void wait_without_busy_group(subscriber_t * subscriber)
{
  entries_t entries = subscriber->entries;
  rmw_subscriptions_t subscriptions = {IDLE_SUBSCRIPTIONS - IN_BUSY_GROUP, entries.subscriptions + 1 + IN_BUSY_GROUP};
  rmw_guard_conditions_t guards = {GUARDS, entries.guards};
  rmw_events_t events = {IDLE_EVENTS - 2 * IN_BUSY_GROUP, entries.events + 2 * IN_BUSY_GROUP};
  CHECK(rmw_trigger_guard_condition(subscriber->interrupt) == RMW_RET_OK);
  CHECK(rmw_wait(&subscriptions, &guards, NULL, NULL, &events, subscriber->wait_set, &TIMEOUT) == RMW_RET_OK);
}

static void take_turns(subscriber_t * subscriber, int thread)
{
  for (int round = -WARM_UP + thread; round < rounds; round += 2) {
    CHECK(sem_wait(&subscriber->turns[thread]) == 0);
    wait_without_busy_group(subscriber);
    wait_and_take(subscriber);
    CHECK(sem_post(&subscriber->turns[1 - thread]) == 0);
  }
}

static void * run_second_thread(void * subscriber)
{
  take_turns(subscriber, 1);
  return NULL;
}

static void spin_in_two_threads(world_t * world, subscriber_t * subscriber)
{
  add_idle_items(world, &subscriber->entries, NULL);
  for (int i = 0; i < GUARDS; i++) {
    subscriber->interrupt = rmw_create_guard_condition(&world->context);
    CHECK(subscriber->interrupt != NULL);
    subscriber->entries.guards[i] = subscriber->interrupt->data;
  }
  CHECK(sem_init(&subscriber->turns[0], 0, 1) == 0 && sem_init(&subscriber->turns[1], 0, 0) == 0);
  pthread_t second;
  CHECK(pthread_create(&second, NULL, run_second_thread, subscriber) == 0);
  take_turns(subscriber, 0);
  CHECK(pthread_join(second, NULL) == 0);
}

static void on_idle_item(const void * unused, size_t count)
{
  (void)unused;
  CHECK(count == 0);
}

// Counts all instructions of the callback thread, except those of the take.
static void on_message(const void * data, size_t count)
{
  subscriber_t * subscriber = (subscriber_t *)data;
  CHECK(count == 1);
  take(subscriber);
  if (subscriber->round == 0 || subscriber->round == rounds) {
    CALLGRIND_TOGGLE_COLLECT;
  }
  if (subscriber->round < rounds) {
    ask_for_message();
  } else {
    CHECK(sem_post(&subscriber->done) == 0);
  }
}

// Subscribes as an events executor does.
static void listen_with_callbacks(world_t * world, subscriber_t * subscriber)
{
  CHECK(sem_init(&subscriber->done, 0, 0) == 0);
  // The subscriptions of a large component container.
  int times = is_workload("600-callbacks") ? 600 / IDLE_SUBSCRIPTIONS : 1;
  for (int time = 0; time < times; time++) {
    add_idle_items(world, &subscriber->entries, on_idle_item);
  }
  CHECK(rmw_subscription_set_on_new_message_callback(subscriber->subscription, on_message, subscriber) == RMW_RET_OK);
  ask_for_message();
  CHECK(sem_wait(&subscriber->done) == 0);
}

static void subscribe(world_t * world)
{
  static subscriber_t subscriber = {.round = -WARM_UP};
  subscriber.subscription = create_subscription(world, "/a");
  subscriber.entries.subscriptions[0] = subscriber.subscription->data;
  subscriber.wait_set = rmw_create_wait_set(&world->context, 0);
  CHECK(subscriber.wait_set != NULL && std_msgs__msg__UInt8MultiArray__init(&subscriber.message));
  if (is_workload("callbacks") || is_workload("600-callbacks")) {
    listen_with_callbacks(world, &subscriber);
    return;
  }
  if (is_workload("multi-threaded")) {
    spin_in_two_threads(world, &subscriber);
    return;
  }
  if (is_workload("idle-items")) {
    add_idle_items(world, &subscriber.entries, NULL);
  }
  while (subscriber.round < rounds) {
    wait_and_take(&subscriber);
  }
}

static rmw_publisher_t * create_publisher(world_t * world)
{
  rmw_publisher_options_t options = rmw_get_default_publisher_options();
  rmw_qos_profile_t qos = qos_profile();
  rmw_publisher_t * publisher = rmw_create_publisher(world->node, type(), "/a", &qos, &options);
  CHECK(publisher != NULL);
  return publisher;
}

static void publish(world_t * world)
{
  rmw_publisher_t * first = create_publisher(world);
  rmw_publisher_t * second = is_workload("two-publishers") ? create_publisher(world) : first;
  message_t message;
  CHECK(std_msgs__msg__UInt8MultiArray__init(&message));
  CHECK(rosidl_runtime_c__uint8__Sequence__init(&message.data, message_size()));
  for (int round = -WARM_UP; round < rounds; round++) {
    begin_round(round);
    wait_for_receiver();
    if (is_workload("loan")) {
      void * loan = NULL;
      CHECK(rmw_borrow_loaned_message(first, type(), &loan) == RMW_RET_OK);
      ((std_msgs__msg__Float64 *)loan)->data = round;
      CHECK(rmw_publish_loaned_message(first, loan, NULL) == RMW_RET_OK);
    } else {
      memset(message.data.data, round, message.data.size);
      CHECK(rmw_publish(round % 2 == 0 ? first : second, &message, NULL) == RMW_RET_OK);
    }
  }
}

static void serve(world_t * world)
{
  rmw_service_t * service = create_service(world, "/a");
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world->context, 0);
  for (int round = -WARM_UP; round < rounds; round++) {
    begin_round(round);
    void * entry = service->data;
    rmw_services_t services = {1, &entry};
    ask_for_message();
    CHECK(rmw_wait(NULL, NULL, &services, NULL, NULL, wait_set, &TIMEOUT) == RMW_RET_OK);
    std_srvs__srv__Empty_Request request = {0};
    std_srvs__srv__Empty_Response response = {0};
    rmw_service_info_t info;
    bool taken = false;
    CHECK(rmw_take_request(service, &info, &request, &taken) == RMW_RET_OK && taken);
    wait_until_asleep(getppid());
    CHECK(rmw_send_response(service, &info.request_id, &response) == RMW_RET_OK);
  }
}

static void call(world_t * world)
{
  rmw_client_t * client = rmw_create_client(
    world->node, ROSIDL_GET_SRV_TYPE_SUPPORT(std_srvs, srv, Empty), "/a", &rmw_qos_profile_services_default);
  rmw_wait_set_t * wait_set = rmw_create_wait_set(&world->context, 0);
  for (int round = -WARM_UP; round < rounds; round++) {
    begin_round(round);
    wait_for_receiver();
    std_srvs__srv__Empty_Request request = {0};
    std_srvs__srv__Empty_Response response = {0};
    int64_t sequence = 0;
    CHECK(rmw_send_request(client, &request, &sequence) == RMW_RET_OK);
    void * entry = client->data;
    rmw_clients_t clients = {1, &entry};
    CHECK(rmw_wait(NULL, NULL, NULL, &clients, NULL, wait_set, &TIMEOUT) == RMW_RET_OK);
    rmw_service_info_t info;
    bool taken = false;
    CHECK(rmw_take_response(client, &info, &response, &taken) == RMW_RET_OK && taken);
    CHECK(info.request_id.sequence_number == sequence);
  }
}

static void run(const char * side, void (*work)(world_t *))
{
  static world_t world;
  world_open(&world, side);
  work(&world);
  CALLGRIND_DUMP_STATS_AT(side);
}

int main(int count, char ** arguments)
{
  CHECK(count == 3 && pipe(ready) == 0);
  rounds = atoi(arguments[1]);
  workload = arguments[2];
  pid_t receiver = fork();
  CHECK(receiver >= 0);
  if (receiver == 0) {
    run("receiver", is_workload("call") ? serve : subscribe);
    return 0;
  }
  close(ready[1]);
  run("sender", is_workload("call") ? call : publish);
  int status = 1;
  CHECK(waitpid(receiver, &status, 0) == receiver && status == 0);
  return 0;
}

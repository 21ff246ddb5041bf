// Makes the calls that search the graph, beside other processes that hold many endpoints.
// `cargo xtask test instructions` runs this program under callgrind, and compares two sizes of the graph.
//
// Usage: growth PROCESSES
#include <rmw/get_node_info_and_types.h>
#include <rmw/get_topic_endpoint_info.h>
#include <std_srvs/srv/empty.h>
#include <sys/wait.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

#include "shoal_test.h"

// Each of the other processes has a publisher and a subscription for so many topics.
#define TOPICS 125
// Both are in the first of those processes.
#define PEER_TOPIC "/process0/topic0"
#define SERVICE "/process0/service"

// Longer than the interval of the checks for killed processes.
#define PAUSE_US 110000

static bool is_counted;

// Writes the instructions of a statement into a profile with this name.
#define COUNT(name, statement)       \
  do {                               \
    CALLGRIND_ZERO_STATS;            \
    statement;                       \
    if (is_counted) {                \
      CALLGRIND_DUMP_STATS_AT(name); \
    }                                \
  } while (0)

static const rosidl_service_type_support_t * service_type(void)
{
  return ROSIDL_GET_SRV_TYPE_SUPPORT(std_srvs, srv, Empty);
}

// Starts a process that keeps its endpoints until the other end of the pipe `stay` is closed.
static void start_holder(int number, const int stay[2])
{
  int ready[2];
  char name[64];
  CHECK(pipe(ready) == 0);
  pid_t holder = fork();
  CHECK(holder >= 0);
  if (holder > 0) {
    close(ready[1]);
    CHECK(read(ready[0], name, 1) == 1);
    return;
  }
  close(stay[1]);
  world_t world;
  snprintf(name, sizeof name, "holder%d", number);
  world_open(&world, name);
  for (int topic = 0; topic < TOPICS; topic++) {
    snprintf(name, sizeof name, "/process%d/topic%d", number, topic);
    publisher_on(&world, name);
    subscription_on(&world, name);
  }
  snprintf(name, sizeof name, "/process%d/service", number);
  CHECK(rmw_create_service(world.node, service_type(), name, &rmw_qos_profile_services_default) != NULL);
  CHECK(write(ready[1], name, 1) == 1 && read(stay[0], name, 1) == 0);
  _exit(0);
}

static void join_and_leave(void)
{
  world_t world;
  COUNT("rmw_init and a node", world_open(&world, "new"));
  world_close(&world);
}

static void meet_another_process(const world_t * world)
{
  rmw_publisher_t * publisher;
  rmw_subscription_t * subscription;
  size_t count = 0;
  COUNT("create a publisher", publisher = publisher_on(world, PEER_TOPIC));
  COUNT("count its subscriptions", CHECK(rmw_publisher_count_matched_subscriptions(publisher, &count) == RMW_RET_OK));
  CHECK(count == 1);
  usleep(PAUSE_US);
  COUNT("count them after a pause", CHECK(rmw_publisher_count_matched_subscriptions(publisher, &count) == RMW_RET_OK));
  CHECK(count == 1);
  COUNT("destroy the publisher", CHECK(rmw_destroy_publisher(world->node, publisher) == RMW_RET_OK));
  COUNT("create a subscription", subscription = subscription_on(world, PEER_TOPIC));
  COUNT("destroy the subscription", CHECK(rmw_destroy_subscription(world->node, subscription) == RMW_RET_OK));
}

// Each call follows a change that this context has made to the same topic.
static void send_to_itself(const world_t * world)
{
  rmw_subscription_t * subscription = subscription_on(world, "/own");
  rmw_publisher_t * publisher;
  char text[8];
  COUNT("create a publisher for an own subscription", publisher = publisher_on(world, "/own"));
  COUNT("first publish", publish_number(publisher, 1));
  COUNT("first take", CHECK(take_text(subscription, text, sizeof text)));
  CHECK(rmw_destroy_publisher(world->node, publisher) == RMW_RET_OK);
  CHECK(rmw_destroy_subscription(world->node, subscription) == RMW_RET_OK);
}

// Nobody reads the messages, so each publisher stays in the registry.
static void destroy_unread_publishers(const world_t * world)
{
  rmw_publisher_t * publishers[TOPICS];
  char name[64];
  for (int topic = 0; topic < TOPICS; topic++) {
    snprintf(name, sizeof name, "/process0/topic%d", topic);
    publishers[topic] = publisher_on(world, name);
    publish_number(publishers[topic], topic);
  }
  for (int topic = 0; topic < TOPICS; topic++) {
    is_counted = topic >= TOPICS - 3;
    COUNT("destroy one of many unread", CHECK(rmw_destroy_publisher(world->node, publishers[topic]) == RMW_RET_OK));
  }
}

static void query(const world_t * world, const rmw_client_t * client)
{
  rcutils_allocator_t heap = rcutils_get_default_allocator();
  rmw_topic_endpoint_info_array_t found = rmw_get_zero_initialized_topic_endpoint_info_array();
  const rmw_node_t * node = world->node;
  bool is_ready = false;
  size_t count = 0;
  // This call may check for killed processes, which the next calls then need not do.
  CHECK(rmw_count_subscribers(node, PEER_TOPIC, &count) == RMW_RET_OK);
  COUNT("count the publishers of a topic", CHECK(rmw_count_publishers(node, PEER_TOPIC, &count) == RMW_RET_OK));
  COUNT("list them", CHECK(rmw_get_publishers_info_by_topic(node, &heap, PEER_TOPIC, false, &found) == RMW_RET_OK));
  COUNT("find a service", CHECK(rmw_service_server_is_available(node, client, &is_ready) == RMW_RET_OK));
  CHECK(count == 1 && found.size == 1 && is_ready);
  CHECK(rmw_topic_endpoint_info_array_fini(&found, &heap) == RMW_RET_OK);
}

static void query_node(const world_t * world)
{
  rcutils_allocator_t heap = rcutils_get_default_allocator();
  // The first query after a change of the graph builds an index.
  for (int time = 0; time < 2; time++) {
    rmw_names_and_types_t found = rmw_get_zero_initialized_names_and_types();
    COUNT(
      "list the services of a node",
      CHECK(rmw_get_service_names_and_types_by_node(world->node, &heap, "holder0", "/", &found) == RMW_RET_OK));
    CHECK(found.names.size == 1 && rmw_names_and_types_fini(&found) == RMW_RET_OK);
  }
}

// This call checks for killed processes.
static void count_slowly(const world_t * world)
{
  size_t count = 0;
  usleep(PAUSE_US);
  COUNT("count publishers after a pause", CHECK(rmw_count_publishers(world->node, PEER_TOPIC, &count) == RMW_RET_OK));
  CHECK(count == 1);
}

int main(int count, char ** arguments)
{
  int stay[2];
  CHECK(count == 2 && pipe(stay) == 0);
  for (int number = 0; number < atoi(arguments[1]); number++) {
    start_holder(number, stay);
  }
  world_t world;
  world_open(&world, "growth");
  rmw_client_t * client = rmw_create_client(world.node, service_type(), SERVICE, &rmw_qos_profile_services_default);
  CHECK(client != NULL);
  // The first round builds the context's index. Of the others, the cheapest counts.
  for (int round = 0; round < 4; round++) {
    is_counted = round > 0;
    join_and_leave();
    meet_another_process(&world);
    send_to_itself(&world);
    query(&world, client);
    query_node(&world);
    count_slowly(&world);
  }
  destroy_unread_publishers(&world);
  close(stay[1]);
  int status = 0;
  while (wait(&status) > 0) {
    CHECK(status == 0);
  }
  return 0;
}

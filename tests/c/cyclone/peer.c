// A plain program on Cyclone DDS, without ROS, for the scene dds-cyclone.
//
// It returns each number of /to_peer on /from_peer, has the latched value 42 on /peer/state, and offers the service
// /peer/double. It answers each line of its input with a line of JSON:
//   "state"   the last value of /robot/state, or null
//   NUMBER    calls /robot/double, and prints the response, or null if none has come within a second
//
// usage: peer DOMAIN
#include <dds/dds.h>
#include <stdio.h>
#include <stdlib.h>

#include "types.h"

typedef std_msgs_msg_dds__Int32_ number_t;
typedef test_msgs_srv_dds__BasicTypes_Request_ request_t;
typedef test_msgs_srv_dds__BasicTypes_Response_ response_t;

#define NUMBER (&std_msgs_msg_dds__Int32__desc)
#define REQUEST (&test_msgs_srv_dds__BasicTypes_Request__desc)
#define RESPONSE (&test_msgs_srv_dds__BasicTypes_Response__desc)
#define CLIENT 0x1122334455667788

static dds_entity_t participant;

static int32_t checked(int32_t result)
{
  if (result < 0) {
    fprintf(stderr, "Cyclone DDS: %s\n", dds_strretcode(result));
    exit(1);
  }
  return result;
}

typedef dds_entity_t create_t(dds_entity_t, dds_entity_t, const dds_qos_t *, const dds_listener_t *);

// Creates a reliable reader or writer.
static dds_entity_t endpoint(create_t * create, const dds_topic_descriptor_t * type, const char * name, bool is_latched)
{
  dds_qos_t * qos = dds_create_qos();
  dds_qset_reliability(qos, DDS_RELIABILITY_RELIABLE, DDS_SECS(60));
  dds_qset_history(qos, DDS_HISTORY_KEEP_LAST, is_latched ? 1 : 1000);
  dds_qset_durability(qos, is_latched ? DDS_DURABILITY_TRANSIENT_LOCAL : DDS_DURABILITY_VOLATILE);
  const dds_entity_t topic = checked(dds_create_topic(participant, type, name, NULL, NULL));
  const dds_entity_t created = checked(create(participant, topic, qos, NULL));
  dds_delete_qos(qos);
  return created;
}

// Takes the next sample that has data. A string in `sample` is reused by the next call.
static bool take(dds_entity_t reader, void * sample)
{
  dds_sample_info_t info;
  while (checked(dds_take(reader, &sample, &info, 1, 1)) > 0) {
    if (info.valid_data) {
      return true;
    }
  }
  return false;
}

static void return_numbers(dds_entity_t reader, void * writer)
{
  number_t number;
  while (take(reader, &number)) {
    checked(dds_write(*(dds_entity_t *)writer, &number));
  }
}

static void respond(dds_entity_t reader, void * writer)
{
  static request_t request;
  while (take(reader, &request)) {
    response_t response = {request.client, request.number, request.values};
    response.values.int32_value *= 2;
    checked(dds_write(*(dds_entity_t *)writer, &response));
  }
}

static void on_data(dds_entity_t reader, dds_on_data_available_fn callback, dds_entity_t * writer)
{
  dds_listener_t * listener = dds_create_listener(writer);
  dds_lset_data_available(listener, callback);
  checked(dds_set_listener(reader, listener));
  dds_delete_listener(listener);
}

static void call(dds_entity_t requests, dds_entity_t responses, int32_t value)
{
  static int64_t number;
  static response_t response;
  const request_t request = {CLIENT, ++number, {.int32_value = value, .string_value = "from C"}};
  checked(dds_write(requests, &request));
  for (int polls = 0; polls < 100; polls++) {
    while (take(responses, &response)) {
      if (response.client == CLIENT && response.number == number) {
        printf("%d\n", response.values.int32_value);
        return;
      }
    }
    dds_sleepfor(DDS_MSECS(10));
  }
  puts("null");
}

int main(int argc, char ** argv)
{
  if (argc != 2) {
    return 2;
  }
  setvbuf(stdout, NULL, _IOLBF, 0);
  participant = checked(dds_create_participant((dds_domainid_t)atoi(argv[1]), NULL, NULL));
  checked(dds_write(endpoint(dds_create_writer, NUMBER, "rt/peer/state", true), &(number_t){42}));
  const dds_entity_t states = endpoint(dds_create_reader, NUMBER, "rt/robot/state", true);

  dds_entity_t numbers = endpoint(dds_create_writer, NUMBER, "rt/from_peer", false);
  on_data(endpoint(dds_create_reader, NUMBER, "rt/to_peer", false), return_numbers, &numbers);
  dds_entity_t replies = endpoint(dds_create_writer, RESPONSE, "rr/peer/doubleReply", false);
  on_data(endpoint(dds_create_reader, REQUEST, "rq/peer/doubleRequest", false), respond, &replies);

  const dds_entity_t responses = endpoint(dds_create_reader, RESPONSE, "rr/robot/doubleReply", false);
  const dds_entity_t requests = endpoint(dds_create_writer, REQUEST, "rq/robot/doubleRequest", false);

  char line[100], state[20] = "null";
  while (fgets(line, sizeof line, stdin)) {
    int value;
    if (sscanf(line, "%d", &value) == 1) {
      call(requests, responses, value);
      continue;
    }
    for (number_t number; take(states, &number);) {
      snprintf(state, sizeof state, "%d", number.data);
    }
    puts(state);
  }
  checked(dds_delete(participant));
  return 0;
}

// One process of a generated program. It reads a step from each line of its input, makes the RMW calls of that step,
// and answers with a line of `field=value` words. programs.py describes the steps.
//
// Arguments: the name of the process, the message type, and the milliseconds of the unit of all durations.
#include <rcutils/strdup.h>
#include <rmw/error_handling.h>
#include <rmw/event.h>
#include <rmw/events_statuses/events_statuses.h>
#include <rmw/get_node_info_and_types.h>
#include <rmw/get_topic_endpoint_info.h>
#include <rmw/get_topic_names_and_types.h>
#include <rmw/qos_profiles.h>
#include <rmw/qos_string_conversions.h>
#include <rmw/rmw.h>
#include <test_msgs/msg/basic_types.h>
#include <test_msgs/msg/defaults.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

namespace
{
using std::string;
using std::to_string;
using Words = std::map<string, string>;
// test_msgs/Defaults has the same fields, so this struct serves both types.
using Message = test_msgs__msg__BasicTypes;

const char * const TOPIC = "/topic";

struct Endpoint
{
  // Each endpoint has a node of its own name, by which graph queries identify it.
  rmw_node_t * node = nullptr;
  rmw_publisher_t * publisher = nullptr;
  rmw_subscription_t * subscription = nullptr;
  std::map<string, rmw_event_t> events;
  uint64_t published = 0;
};

rcutils_allocator_t allocator = rcutils_get_default_allocator();
rmw_context_t context;
rmw_node_t * observer;
rmw_wait_set_t * wait_set;
const rosidl_message_type_support_t * type;
int64_t unit_ns;
std::map<string, Endpoint> endpoints;
Words answer;

void require(bool holds, const string & what)
{
  if (!holds) {
    std::cerr << what << " has failed: " << rmw_get_error_string().str << std::endl;
    _exit(1);
  }
}

#define CALL(call) require((call) == RMW_RET_OK, #call)

string joined(const std::vector<string> & items)
{
  string text;
  for (const string & item : items) {
    text += (text.empty() ? "" : ",") + item;
  }
  return text;
}

string sorted(std::vector<string> items)
{
  std::sort(items.begin(), items.end());
  return joined(items);
}

string name_or_invalid(const char * name)
{
  return name ? name : "invalid";
}

rmw_time_t parse_duration(const string & text)
{
  static const std::map<string, rmw_time_t> named = {
    {"system_default", RMW_DURATION_UNSPECIFIED},
    {"infinite", RMW_DURATION_INFINITE},
    {"best_available", RMW_QOS_DEADLINE_BEST_AVAILABLE}};
  return named.count(text) ? named.at(text) : rmw_time_from_nsec(std::stoll(text) * unit_ns);
}

string show_duration(rmw_time_t time)
{
  for (const char * name : {"system_default", "infinite", "best_available"}) {
    if (rmw_time_equal(time, parse_duration(name))) {
      return name;
    }
  }
  // RTPS sends fractions of a second in binary, which may change the last nanosecond.
  return to_string((rmw_time_total_nsec(time) + 1) / unit_ns);
}

// A policy that the step does not name has the value of ROS's default profile.
rmw_qos_profile_t parse_qos(const Words & words, const string & prefix = "")
{
  rmw_qos_profile_t qos = rmw_qos_profile_default;
  for (const auto & [key, value] : words) {
    if (key == prefix + "history") {
      qos.history = rmw_qos_history_policy_from_str(value.c_str());
    } else if (key == prefix + "depth") {
      qos.depth = std::stoul(value);
    } else if (key == prefix + "reliability") {
      qos.reliability = rmw_qos_reliability_policy_from_str(value.c_str());
    } else if (key == prefix + "durability") {
      qos.durability = rmw_qos_durability_policy_from_str(value.c_str());
    } else if (key == prefix + "liveliness") {
      qos.liveliness = rmw_qos_liveliness_policy_from_str(value.c_str());
    } else if (key == prefix + "deadline") {
      qos.deadline = parse_duration(value);
    } else if (key == prefix + "lifespan") {
      qos.lifespan = parse_duration(value);
    } else if (key == prefix + "lease") {
      qos.liveliness_lease_duration = parse_duration(value);
    }
  }
  return qos;
}

void report_qos(const string & prefix, const rmw_qos_profile_t & qos)
{
  answer[prefix + "history"] = name_or_invalid(rmw_qos_history_policy_to_str(qos.history));
  answer[prefix + "depth"] = to_string(qos.depth);
  answer[prefix + "reliability"] = name_or_invalid(rmw_qos_reliability_policy_to_str(qos.reliability));
  answer[prefix + "durability"] = name_or_invalid(rmw_qos_durability_policy_to_str(qos.durability));
  answer[prefix + "liveliness"] = name_or_invalid(rmw_qos_liveliness_policy_to_str(qos.liveliness));
  answer[prefix + "deadline"] = show_duration(qos.deadline);
  answer[prefix + "lifespan"] = show_duration(qos.lifespan);
  answer[prefix + "lease"] = show_duration(qos.liveliness_lease_duration);
}

// The filter accepts the messages with this tag. "none" gives an empty expression.
rmw_subscription_content_filter_options_t filter_for(const string & tag)
{
  auto options = rmw_get_zero_initialized_content_filter_options();
  const char * parameter = tag.c_str();
  const char * expression = tag == "none" ? "" : "int16_value = %0";
  CALL(rmw_subscription_content_filter_options_init(expression, tag != "none", &parameter, &allocator, &options));
  return options;
}

void create_publisher(const string & name, const Words & words)
{
  Endpoint & self = endpoints[name];
  self.node = rmw_create_node(&context, name.c_str(), "/");
  rmw_qos_profile_t qos = parse_qos(words);
  const rmw_publisher_options_t options = rmw_get_default_publisher_options();
  self.publisher = rmw_create_publisher(self.node, type, TOPIC, &qos, &options);
  require(self.publisher, "rmw_create_publisher");
  const std::map<string, rmw_event_type_t> kinds = {
    {"matched", RMW_EVENT_PUBLICATION_MATCHED},
    {"incompatible_qos", RMW_EVENT_OFFERED_QOS_INCOMPATIBLE},
    {"incompatible_type", RMW_EVENT_PUBLISHER_INCOMPATIBLE_TYPE},
    {"deadline", RMW_EVENT_OFFERED_DEADLINE_MISSED},
    {"liveliness_lost", RMW_EVENT_LIVELINESS_LOST}};
  for (const auto & [label, kind] : kinds) {
    CALL(rmw_publisher_event_init(&self.events[label], self.publisher, kind));
  }
  CALL(rmw_publisher_get_actual_qos(self.publisher, &qos));
  report_qos("", qos);
}

void create_subscription(const string & name, const Words & words)
{
  Endpoint & self = endpoints[name];
  self.node = rmw_create_node(&context, name.c_str(), "/");
  rmw_qos_profile_t qos = parse_qos(words);
  rmw_subscription_options_t options = rmw_get_default_subscription_options();
  options.ignore_local_publications = words.count("ignore_local");
  rmw_subscription_content_filter_options_t filter;
  if (words.count("filter")) {
    filter = filter_for(words.at("filter"));
    options.content_filter_options = &filter;
  }
  self.subscription = rmw_create_subscription(self.node, type, TOPIC, &qos, &options);
  require(self.subscription, "rmw_create_subscription");
  const std::map<string, rmw_event_type_t> kinds = {
    {"matched", RMW_EVENT_SUBSCRIPTION_MATCHED},
    {"incompatible_qos", RMW_EVENT_REQUESTED_QOS_INCOMPATIBLE},
    {"incompatible_type", RMW_EVENT_SUBSCRIPTION_INCOMPATIBLE_TYPE},
    {"deadline", RMW_EVENT_REQUESTED_DEADLINE_MISSED},
    {"liveliness", RMW_EVENT_LIVELINESS_CHANGED},
    {"lost", RMW_EVENT_MESSAGE_LOST}};
  for (const auto & [label, kind] : kinds) {
    CALL(rmw_subscription_event_init(&self.events[label], self.subscription, kind));
  }
  CALL(rmw_subscription_get_actual_qos(self.subscription, &qos));
  report_qos("", qos);
  answer["filtered"] = to_string(self.subscription->is_cft_enabled);
}

void destroy(const string & name, const Words &)
{
  Endpoint & self = endpoints.at(name);
  for (auto & [label, event] : self.events) {
    CALL(rmw_event_fini(&event));
  }
  if (self.publisher) {
    CALL(rmw_destroy_publisher(self.node, self.publisher));
  } else {
    CALL(rmw_destroy_subscription(self.node, self.subscription));
  }
  CALL(rmw_destroy_node(self.node));
  endpoints.erase(name);
}

uint64_t digest(const rmw_gid_t & gid)
{
  return std::hash<string>()(string(std::begin(gid.data), std::begin(gid.data) + 16));
}

// A message names its publisher and its sequence number, so that a take can check the message info.
void publish(const string & name, const Words & words)
{
  Endpoint & self = endpoints.at(name);
  rmw_gid_t gid;
  CALL(rmw_get_gid_for_publisher(self.publisher, &gid));
  for (int number = std::stoi(words.at("first")); number <= std::stoi(words.at("last")); ++number) {
    Message message = {};
    message.int32_value = number;
    message.int16_value = std::stoi(words.at("tag"));
    message.uint32_value = ++self.published;
    message.uint64_value = digest(gid);
    CALL(rmw_publish(self.publisher, &message, nullptr));
  }
}

void assert_liveliness(const string & name, const Words &)
{
  answer["result"] = to_string(rmw_publisher_assert_liveliness(endpoints.at(name).publisher));
}

void set_filter(const string & name, const Words & words)
{
  rmw_subscription_t * subscription = endpoints.at(name).subscription;
  const auto filter = filter_for(words.at("filter"));
  answer["result"] = to_string(rmw_subscription_set_content_filter(subscription, &filter));
  answer["filtered"] = to_string(subscription->is_cft_enabled);
}

bool is_ready(void * subscription, void * event)
{
  rmw_subscriptions_t subscriptions = {subscription ? 1u : 0u, &subscription};
  rmw_events_t events = {event ? 1u : 0u, &event};
  rmw_guard_conditions_t guards = {};
  rmw_services_t services = {};
  rmw_clients_t clients = {};
  const rmw_time_t timeout = {0, 0};
  const rmw_ret_t result = rmw_wait(&subscriptions, &guards, &services, &clients, &events, wait_set, &timeout);
  require(result == RMW_RET_OK || result == RMW_RET_TIMEOUT, "rmw_wait");
  return subscription || event;
}

bool describes(const rmw_message_info_t & info, const Message & message)
{
  return digest(info.publisher_gid) == message.uint64_value &&
         info.publication_sequence_number == message.uint32_value && info.source_timestamp > 0 &&
         info.received_timestamp >= info.source_timestamp && !info.from_intra_process;
}

void take(const string & name, const Words & words)
{
  rmw_subscription_t * subscription = endpoints.at(name).subscription;
  answer["ready"] = to_string(is_ready(subscription->data, nullptr));
  std::vector<string> numbers, wrong_info;
  while (!words.count("limit") || numbers.size() < std::stoul(words.at("limit"))) {
    Message message = {};
    rmw_message_info_t info = rmw_get_zero_initialized_message_info();
    bool taken = false;
    CALL(rmw_take_with_info(subscription, &message, &taken, &info, nullptr));
    if (!taken) {
      break;
    }
    numbers.push_back(to_string(message.int32_value));
    if (!describes(info, message)) {
      wrong_info.push_back(numbers.back());
    }
  }
  answer["messages"] = joined(numbers);
  answer["wrong_info"] = joined(wrong_info);
}

template <typename Status>
Status take_event(const rmw_event_t & event)
{
  Status status = {};
  bool taken = false;
  CALL(rmw_take_event(&event, &status, &taken));
  require(taken, "rmw_take_event");
  return status;
}

template <typename Status>
Status report_total(const string & label, const rmw_event_t & event)
{
  const auto status = take_event<Status>(event);
  answer[label + ".total"] = to_string(status.total_count);
  answer[label + ".total_change"] = to_string(status.total_count_change);
  return status;
}

void report_event(const string & label, rmw_event_t & event)
{
  answer[label + ".ready"] = to_string(is_ready(nullptr, &event));
  if (label == "matched") {
    const auto status = report_total<rmw_matched_status_t>(label, event);
    answer["matched.current"] = to_string(status.current_count);
    answer["matched.current_change"] = to_string(status.current_count_change);
  } else if (label == "incompatible_qos") {
    const auto status = report_total<rmw_qos_incompatible_event_status_t>(label, event);
    if (status.total_count) {
      answer["incompatible_qos.policy"] = name_or_invalid(rmw_qos_policy_kind_to_str(status.last_policy_kind));
    }
  } else if (label == "incompatible_type") {
    report_total<rmw_incompatible_type_status_t>(label, event);
  } else if (event.event_type == RMW_EVENT_OFFERED_DEADLINE_MISSED) {
    report_total<rmw_offered_deadline_missed_status_t>(label, event);
  } else if (event.event_type == RMW_EVENT_REQUESTED_DEADLINE_MISSED) {
    report_total<rmw_requested_deadline_missed_status_t>(label, event);
  } else if (label == "liveliness_lost") {
    report_total<rmw_liveliness_lost_status_t>(label, event);
  } else if (label == "lost") {
    report_total<rmw_message_lost_status_t>(label, event);
  } else {
    const auto status = take_event<rmw_liveliness_changed_status_t>(event);
    answer["liveliness.alive"] = to_string(status.alive_count);
    answer["liveliness.alive_change"] = to_string(status.alive_count_change);
    answer["liveliness.not_alive"] = to_string(status.not_alive_count);
    answer["liveliness.not_alive_change"] = to_string(status.not_alive_count_change);
  }
}

void events(const string & name, const Words &)
{
  Endpoint & self = endpoints.at(name);
  for (auto & [label, event] : self.events) {
    report_event(label, event);
  }
  size_t count = 0;
  if (self.publisher) {
    CALL(rmw_publisher_count_matched_subscriptions(self.publisher, &count));
  } else {
    CALL(rmw_subscription_count_matched_publishers(self.subscription, &count));
  }
  answer["peers"] = to_string(count);
}

// Waits for all events without taking any, as an executor does between its callbacks.
void spin(const string &, const Words &)
{
  for (auto & [name, endpoint] : endpoints) {
    for (auto & [label, event] : endpoint.events) {
      is_ready(nullptr, &event);
    }
  }
}

void nodes(const string &, const Words &)
{
  rcutils_string_array_t names = rcutils_get_zero_initialized_string_array();
  rcutils_string_array_t namespaces = rcutils_get_zero_initialized_string_array();
  CALL(rmw_get_node_names(observer, &names, &namespaces));
  answer["nodes"] = sorted({names.data, names.data + names.size});
}

string topics_and_types(const rmw_names_and_types_t & found)
{
  std::vector<string> items;
  for (size_t topic = 0; topic < found.names.size; ++topic) {
    for (size_t index = 0; index < found.types[topic].size; ++index) {
      items.push_back(string(found.names.data[topic]) + ":" + found.types[topic].data[index]);
    }
  }
  return sorted(items);
}

// The process is short-lived, so the results of queries are not freed.
void report_endpoints(decltype(rmw_get_publishers_info_by_topic) query, bool are_publishers)
{
  rmw_topic_endpoint_info_array_t found = rmw_get_zero_initialized_topic_endpoint_info_array();
  CALL(query(observer, &allocator, TOPIC, false, &found));
  for (size_t index = 0; index < found.size; ++index) {
    const rmw_topic_endpoint_info_t & info = found.info_array[index];
    const string prefix = string(info.node_name) + ".";
    report_qos(prefix, info.qos_profile);
    answer[prefix + "type"] = info.topic_type;
    answer[prefix + "hash"] = to_string(info.topic_type_hash.version) + ":" + to_string(info.topic_type_hash.value[0]);
    rmw_names_and_types_t topics = rmw_get_zero_initialized_names_and_types();
    const auto by_node =
      are_publishers ? rmw_get_publisher_names_and_types_by_node : rmw_get_subscriber_names_and_types_by_node;
    if (by_node(observer, &allocator, info.node_name, info.node_namespace, false, &topics) == RMW_RET_OK) {
      answer[prefix + "topics"] = topics_and_types(topics);
    }
  }
}

void graph(const string & name, const Words & words)
{
  nodes(name, words);
  size_t count = 0;
  CALL(rmw_count_publishers(observer, TOPIC, &count));
  answer["publishers"] = to_string(count);
  CALL(rmw_count_subscribers(observer, TOPIC, &count));
  answer["subscriptions"] = to_string(count);
  rmw_names_and_types_t topics = rmw_get_zero_initialized_names_and_types();
  CALL(rmw_get_topic_names_and_types(observer, &allocator, false, &topics));
  answer["topics"] = topics_and_types(topics);
  report_endpoints(rmw_get_publishers_info_by_topic, true);
  report_endpoints(rmw_get_subscriptions_info_by_topic, false);
}

void compatible(const string &, const Words & words)
{
  rmw_qos_compatibility_type_t verdict;
  CALL(rmw_qos_profile_check_compatible(parse_qos(words, "p."), parse_qos(words, "s."), &verdict, nullptr, 0));
  answer["verdict"] = verdict == RMW_QOS_COMPATIBILITY_OK      ? "ok"
                      : verdict == RMW_QOS_COMPATIBILITY_ERROR ? "error"
                                                               : "warning";
}

void start(const char * name)
{
  rmw_init_options_t options = rmw_get_zero_initialized_init_options();
  CALL(rmw_init_options_init(&options, allocator));
  options.enclave = rcutils_strdup("/", allocator);
  options.domain_id = std::stoul(getenv("ROS_DOMAIN_ID"));
  options.discovery_options.automatic_discovery_range = RMW_AUTOMATIC_DISCOVERY_RANGE_SUBNET;
  CALL(rmw_init(&options, &context));
  observer = rmw_create_node(&context, name, "/");
  wait_set = rmw_create_wait_set(&context, 0);
  require(observer && wait_set, "the start");
  // The first endpoint loads the libraries of the type, which would make a round late.
  const rmw_publisher_options_t publisher_options = rmw_get_default_publisher_options();
  rmw_publisher_t * first =
    rmw_create_publisher(observer, type, "/first", &rmw_qos_profile_default, &publisher_options);
  CALL(rmw_destroy_publisher(observer, first));
}

void perform(const string & line)
{
  static const std::map<string, void (*)(const string &, const Words &)> verbs = {
    {"publisher", create_publisher},
    {"subscription", create_subscription},
    {"destroy", destroy},
    {"publish", publish},
    {"assert", assert_liveliness},
    {"filter", set_filter},
    {"take", take},
    {"events", events},
    {"spin", spin},
    {"nodes", nodes},
    {"graph", graph},
    {"compatible", compatible},
    {"rmw", [](const string &, const Words &) { answer["rmw"] = rmw_get_implementation_identifier(); }}};
  std::istringstream stream(line);
  string verb, name, word;
  stream >> verb >> name;
  Words words;
  while (stream >> word) {
    words[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  }
  verbs.at(verb)(name, words);
}
}  // namespace

int main(int, char ** arguments)
{
  // Fast DDS logs to the standard output.
  FILE * answers = fdopen(dup(STDOUT_FILENO), "w");
  dup2(STDERR_FILENO, STDOUT_FILENO);
  type = string(arguments[2]) == "Defaults" ? ROSIDL_GET_MSG_TYPE_SUPPORT(test_msgs, msg, Defaults)
                                            : ROSIDL_GET_MSG_TYPE_SUPPORT(test_msgs, msg, BasicTypes);
  unit_ns = std::stoll(arguments[3]) * 1000000;
  start(arguments[1]);
  for (string line; std::getline(std::cin, line);) {
    perform(line);
    for (const auto & [field, value] : answer) {
      fprintf(answers, "%s=%s ", field.c_str(), value.c_str());
    }
    fputc('\n', answers);
    fflush(answers);
    answer.clear();
    rmw_reset_error();
  }
  _exit(0);
}

// Records and follows with the functions of shoal_captures.h. Each scene checks itself, and says "done".
//
// usage: shoal_captures SCENE FOLDER, where FOLDER is empty
#include <pthread.h>
#include <shoal_captures.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "only_child.h"
#include "shoal_test.h"

#define FIRST_FILE "bag/bag_0.mcap"

// Checks that a call fails, and that the error has these words.
#define REFUSED(failed, words)                                \
  do {                                                        \
    CHECK(failed);                                            \
    CHECK(strstr(rmw_get_error_string().str, words) != NULL); \
    rmw_reset_error();                                        \
  } while (0)

static const rmw_time_t NO_TIME = {0, 0};
static const rmw_time_t A_MOMENT = {0, 30000000};

static rmw_publisher_t * publisher;

// A recorder that flushes only on request. `option` may be NULL.
static shoal_recorder_t * record(const char * option)
{
  const char * arguments[] = {"/t", "--flush-interval=3600", option};
  shoal_recorder_t * recorder = shoal_recorder_create("bag", arguments, option ? 3 : 2);
  CHECK(recorder != NULL);
  return recorder;
}

static shoal_outcome_t flush(const shoal_recorder_t * recorder, const rmw_time_t * budget)
{
  shoal_outcome_t outcome = SHOAL_SHED;
  CHECK(shoal_recorder_flush(recorder, budget, &outcome) == RMW_RET_OK);
  return outcome;
}

static shoal_outcome_t next(const shoal_follower_t * follower, const rmw_time_t * budget)
{
  shoal_captured_message_t message;
  shoal_outcome_t outcome = SHOAL_SHED;
  CHECK(shoal_follower_next(follower, budget, &message, &outcome) == RMW_RET_OK);
  return outcome;
}

// Checks that the publisher's message with this number comes next, without a wait.
static void expect(const shoal_follower_t * follower, long number)
{
  shoal_captured_message_t message;
  shoal_outcome_t outcome = SHOAL_SHED;
  CHECK(shoal_follower_next(follower, &NO_TIME, &message, &outcome) == RMW_RET_OK && outcome == SHOAL_READY);
  CHECK(strcmp(message.topic, "/t") == 0 && strcmp(message.type_name, "std_msgs/msg/String") == 0);
  CHECK(message.sequence == number && message.publish_time > 0 && message.log_time > 0);
  std_msgs__msg__String text;
  CHECK(std_msgs__msg__String__init(&text));
  CHECK(rmw_deserialize(&message.serialized, ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, String), &text) == RMW_RET_OK);
  CHECK(atol(text.data.data) == number);
  std_msgs__msg__String__fini(&text);
}

// Checks how the file ends and that the end stays, and destroys the follower.
static void expect_end(shoal_follower_t * follower, shoal_outcome_t end)
{
  CHECK(next(follower, NULL) == end && next(follower, NULL) == end);
  CHECK(shoal_follower_destroy(follower) == RMW_RET_OK);
}

static void pauses(void)
{
  shoal_recorder_t * recorder = record(NULL);
  shoal_follower_t * follower = shoal_follower_create(FIRST_FILE);
  publish_number(publisher, 1);
  CHECK(next(follower, &A_MOMENT) == SHOAL_TIMED_OUT);
  CHECK(flush(recorder, NULL) == SHOAL_READY);
  expect(follower, 1);
  CHECK(shoal_recorder_pause(recorder) == RMW_RET_OK);
  publish_number(publisher, 2);
  CHECK(shoal_recorder_resume(recorder) == RMW_RET_OK);
  publish_number(publisher, 3);
  CHECK(shoal_recorder_split(recorder) == RMW_RET_OK);
  publish_number(publisher, 4);
  expect(follower, 3);
  expect_end(follower, SHOAL_END_OF_STREAM);
  CHECK(shoal_recorder_destroy(recorder) == RMW_RET_OK);
  follower = shoal_follower_create("bag/bag_1.mcap");
  expect(follower, 4);
  expect_end(follower, SHOAL_END_OF_STREAM);
}

static void snapshot(void)
{
  // Such a program does not learn how its children end.
  signal(SIGCHLD, SIG_IGN);
  shoal_recorder_t * recorder = record("--snapshot=3600");
  publish_number(publisher, 1);
  REFUSED(shoal_recorder_split(recorder) == RMW_RET_ERROR, "ask for a snapshot");
  CHECK(shoal_recorder_snapshot(recorder) == RMW_RET_OK);
  shoal_follower_t * follower = shoal_follower_create(FIRST_FILE);
  expect(follower, 1);
  expect_end(follower, SHOAL_END_OF_STREAM);
  CHECK(shoal_recorder_destroy(recorder) == RMW_RET_OK);
}

static void killed(void)
{
  shoal_recorder_t * recorder = record(NULL);
  const pid_t pid = only_child();
  CHECK(kill(pid, SIGSTOP) == 0 && waitpid(pid, NULL, WUNTRACED) == pid);
  CHECK(flush(recorder, &A_MOMENT) == SHOAL_TIMED_OUT && flush(recorder, &NO_TIME) == SHOAL_TIMED_OUT);
  CHECK(kill(pid, SIGCONT) == 0);
  publish_number(publisher, 1);
  CHECK(flush(recorder, NULL) == SHOAL_READY);
  publish_number(publisher, 2);
  CHECK(kill(pid, SIGKILL) == 0);
  shoal_follower_t * follower = shoal_follower_create(FIRST_FILE);
  expect(follower, 1);
  expect_end(follower, SHOAL_BROKEN);
  shoal_outcome_t outcome;
  REFUSED(shoal_recorder_flush(recorder, NULL, &outcome) == RMW_RET_ERROR, "SIGKILL");
  REFUSED(shoal_recorder_destroy(recorder) == RMW_RET_ERROR, "SIGKILL");
}

// Two threads do this. One waits for a stopped recorder; the other is refused, and then kills the recorder.
static pid_t stopped;
static void * flush_or_kill(void * recorder)
{
  shoal_outcome_t outcome;
  CHECK(shoal_recorder_flush(recorder, NULL, &outcome) == RMW_RET_ERROR);
  const bool is_second = strstr(rmw_get_error_string().str, "another thread") != NULL;
  rmw_reset_error();
  if (is_second) {
    REFUSED(shoal_recorder_destroy(recorder) == RMW_RET_ERROR, "another thread");
    CHECK(kill(stopped, SIGKILL) == 0);
  }
  return NULL;
}

static void destroy(void)
{
  shoal_recorder_t * recorder = record(NULL);
  stopped = only_child();
  CHECK(kill(stopped, SIGSTOP) == 0 && waitpid(stopped, NULL, WUNTRACED) == stopped);
  signal(SIGCHLD, SIG_IGN);
  pthread_t thread;
  CHECK(pthread_create(&thread, NULL, flush_or_kill, recorder) == 0);
  flush_or_kill(recorder);
  CHECK(pthread_join(thread, NULL) == 0);
  REFUSED(shoal_recorder_destroy(recorder) == RMW_RET_ERROR, "without closing the bag");
}

// Two threads do this. One waits; the other is refused, and then presses Ctrl-C for the whole process group.
static void * wait_or_interrupt(void * follower)
{
  shoal_captured_message_t message;
  shoal_outcome_t outcome = SHOAL_SHED;
  const rmw_ret_t code = shoal_follower_next(follower, NULL, &message, &outcome);
  if (code == RMW_RET_OK) {
    CHECK(outcome == SHOAL_INTERRUPTED);
  } else {
    REFUSED(code == RMW_RET_ERROR, "another thread");
    REFUSED(shoal_follower_destroy(follower) == RMW_RET_ERROR, "another thread");
    CHECK(killpg(getpid(), SIGINT) == 0);
  }
  return NULL;
}

static void interrupted(void)
{
  CHECK(setpgid(0, 0) == 0);
  const int signals[] = {SIGINT};
  shoal_interrupt_guard_t * guard = shoal_interrupt_guard_create(signals, 1);
  shoal_recorder_t * recorder = record(NULL);
  shoal_follower_t * follower = shoal_follower_create(FIRST_FILE);
  pthread_t thread;
  CHECK(pthread_create(&thread, NULL, wait_or_interrupt, follower) == 0);
  wait_or_interrupt(follower);
  CHECK(pthread_join(thread, NULL) == 0);
  publish_number(publisher, 1);
  CHECK(flush(recorder, NULL) == SHOAL_INTERRUPTED);
  CHECK(shoal_recorder_split(recorder) == RMW_RET_OK);
  CHECK(next(follower, NULL) == SHOAL_INTERRUPTED);
  CHECK(shoal_interrupt_guard_resume(guard) == RMW_RET_OK);
  expect(follower, 1);
  expect_end(follower, SHOAL_END_OF_STREAM);
  CHECK(shoal_recorder_destroy(recorder) == RMW_RET_OK && shoal_interrupt_guard_destroy(guard) == RMW_RET_OK);
}

// A forked process records, and is killed. Its recorder closes the bag.
static void orphan(void)
{
  const pid_t pid = fork();
  if (pid == 0) {
    record(NULL);
    raise(SIGSTOP);
  }
  CHECK(pid > 0 && waitpid(pid, NULL, WUNTRACED) == pid);
  publish_number(publisher, 1);
  CHECK(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
  shoal_follower_t * follower = shoal_follower_create(FIRST_FILE);
  CHECK(next(follower, NULL) == SHOAL_READY);
  expect_end(follower, SHOAL_END_OF_STREAM);
}

static void misuse(void)
{
  const char * arguments[] = {"/t", "--max-size=much", NULL};
  REFUSED(!shoal_recorder_create("bag", NULL, 0), "say which topics");
  REFUSED(!shoal_recorder_create("bag", arguments, 2), "such as 500M");
  REFUSED(!shoal_recorder_create("bag", arguments, 3), "one of the arguments is NULL");
  REFUSED(!shoal_follower_create("-gone"), "cannot open -gone");
  shoal_recorder_t * recorder = record(NULL);
  REFUSED(!shoal_recorder_create("bag", arguments, 1), "bag exists already");
  FILE * notes = fopen("notes.txt", "w");
  CHECK(notes && fputs("These are not messages.\n", notes) >= 0 && fclose(notes) == 0);
  REFUSED(!shoal_follower_create("notes.txt"), "not an MCAP file");
  REFUSED(shoal_recorder_snapshot(recorder) == RMW_RET_ERROR, "--snapshot SECONDS");
  const pid_t pid = fork();
  if (pid == 0) {
    REFUSED(shoal_recorder_destroy(recorder) == RMW_RET_ERROR, "after fork()");
    _exit(0);
  }
  int status = 1;
  CHECK(waitpid(pid, &status, 0) == pid && status == 0);
  CHECK(flush(recorder, NULL) == SHOAL_READY && shoal_recorder_destroy(recorder) == RMW_RET_OK);
  CHECK(setenv("PATH", "bag", 1) == 0);
  REFUSED(!shoal_follower_create(FIRST_FILE), "nor in PATH");
}

int main(int argc, char ** argv)
{
  const char * names[] = {"pauses", "snapshot", "killed", "destroy", "interrupted", "orphan", "misuse"};
  void (*scenes[])(void) = {pauses, snapshot, killed, destroy, interrupted, orphan, misuse};
  CHECK(argc == 3 && chdir(argv[2]) == 0);
  world_t world;
  world_open(&world, "captures");
  publisher = publisher_on(&world, "/t");
  for (size_t at = 0; at < sizeof names / sizeof *names; ++at) {
    if (strcmp(names[at], argv[1]) == 0) {
      scenes[at]();
      // No child is left.
      CHECK(waitpid(-1, NULL, WNOHANG) == -1);
      SAY("done");
    }
  }
  CHECK(rmw_destroy_publisher(world.node, publisher) == RMW_RET_OK);
  world_close(&world);
  return 0;
}

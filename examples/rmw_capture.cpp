// Records a topic to the bag `drive`, leaves one number out by a pause, and follows the file while it is written.
//
// usage: rmw_capture [FOLDER], where the bag goes; by default the current folder
#include <chrono>
#include <cstdio>
#include <shoal_captures.hpp>
#include <string>

#include "example.hpp"

// Prints the numbers that are in the file, and why there are no more.
static void read_on(shoal::Follower & follower)
{
  shoal_outcome_t outcome;
  while ((outcome = follower.next(std::chrono::seconds(0))) == SHOAL_READY) {
    std_msgs__msg__Int32 number{0};
    const rosidl_message_type_support_t * type = ROSIDL_GET_MSG_TYPE_SUPPORT(std_msgs, msg, Int32);
    shoal::check(rmw_deserialize(&follower.message().serialized, type, &number));
    std::printf("%s: %d\n", follower.message().topic, number.data);
  }
  std::puts(outcome == SHOAL_TIMED_OUT ? "no more yet" : outcome == SHOAL_END_OF_STREAM ? "closed" : "broken");
}

int main(int argc, char ** argv)
try {
  const std::string bag = std::string(argc > 1 ? argv[1] : ".") + "/drive";
  Node node("capture");
  const rmw_publisher_t * publisher = node.publisher("/numbers");
  shoal::Recorder recorder(bag, {"/numbers", "--compression=zstd"});
  shoal::Follower follower(bag + "/drive_0.mcap");

  publish(publisher, 1);
  if (recorder.flush(std::chrono::seconds(30)) == SHOAL_READY) {
    std::puts("the disk has it");
  }
  read_on(follower);

  recorder.pause();
  publish(publisher, 2);
  recorder.resume();
  publish(publisher, 3);
  recorder.close();
  read_on(follower);
  return 0;
} catch (const shoal::Error & error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}

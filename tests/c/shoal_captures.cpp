// Each outcome of shoal_captures.hpp. It checks itself, and says "done".
//
// usage: shoal_captures FOLDER, where FOLDER is empty
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <shoal_captures.hpp>
#include <thread>

#include "only_child.h"
#include "shoal_test.h"

using namespace std::chrono_literals;

template <typename Call>
static bool throws(const char * words, Call call)
{
  try {
    call();
  } catch (const shoal::Error & error) {
    return strstr(error.what(), words) != nullptr;
  }
  return false;
}

static void long_message_in_a_snapshot(const rmw_publisher_t * publisher)
{
  const std::string text(3 << 20, 'x');
  shoal::Recorder recorder("ring", {"/t", "--snapshot=3600", "--compression=zstd"});
  CHECK(publish_text(publisher, text.c_str()) == RMW_RET_OK);
  recorder.snapshot();
  // The follower goes while its process is in the middle of the second message.
  CHECK(publish_text(publisher, text.c_str()) == RMW_RET_OK);
  recorder.snapshot();
  CHECK(shoal::Follower("ring/ring_1.mcap").next() == SHOAL_READY);
  shoal::Follower follower("ring/ring_0.mcap");
  CHECK(follower.next(0s) == SHOAL_READY);
  // The encapsulation header and the length come first.
  CHECK(text == reinterpret_cast<const char *>(follower.message().serialized.buffer + 8));
  CHECK(follower.next() == SHOAL_END_OF_STREAM && follower.message().topic == nullptr);
}

static void killed_recorder(const rmw_publisher_t * publisher)
{
  shoal::Recorder recorder("bag", {"/t"});
  const pid_t child = only_child();
  recorder.split();
  shoal::Follower follower("bag/bag_1.mcap");
  CHECK(follower.next(20ms) == SHOAL_TIMED_OUT);
  publish_number(publisher, 1);
  const shoal::Interrupt interrupt;
  interrupt.interrupt();
  CHECK(recorder.flush() == SHOAL_INTERRUPTED && follower.next() == SHOAL_INTERRUPTED);
  interrupt.resume();
  CHECK(recorder.flush() == SHOAL_READY && kill(child, SIGKILL) == 0);
  CHECK(follower.next() == SHOAL_READY && follower.next() == SHOAL_BROKEN);
  CHECK(throws("SIGKILL", [&] { recorder.close(); }));
  recorder.close();
}

static void close_during_a_flush()
{
  shoal::Recorder recorder("busy", {"/t"});
  const pid_t child = only_child();
  CHECK(kill(child, SIGSTOP) == 0 && waitpid(child, nullptr, WUNTRACED) == child);
  // One thread waits; the other is refused, and then lets the recorder go on.
  const auto flush_or_close = [&] {
    if (throws("another thread", [&] { return recorder.flush(); })) {
      CHECK(throws("another thread", [&] { recorder.close(); }) && kill(child, SIGCONT) == 0);
    }
  };
  std::thread other(flush_or_close);
  flush_or_close();
  other.join();
  shoal::Recorder moved = std::move(recorder);
  CHECK(moved.flush() == SHOAL_READY);
  moved.close();
}

static void damaged_file()
{
  // The first bytes of the header's profile, which the checksum of all data covers.
  CHECK(std::fstream("bag/bag_0.mcap").seekp(21).put('?').flush());
  shoal::Follower follower("bag/bag_0.mcap");
  const auto next = [&] { return follower.next(); };
  CHECK(throws("cannot be read further", next) && throws("cannot be read further", next));
}

int main(int argc, char ** argv)
{
  CHECK(argc == 2 && chdir(argv[1]) == 0);
  world_t world;
  world_open(&world, "captures");
  rmw_publisher_t * publisher = publisher_on(&world, "/t");
  long_message_in_a_snapshot(publisher);
  killed_recorder(publisher);
  close_during_a_flush();
  damaged_file();
  CHECK(throws("exists already", [] { shoal::Recorder("bag", {"/t"}); }));
  CHECK(throws("is not a bag", [] { shoal::Follower("."); }));
  CHECK(rmw_destroy_publisher(world.node, publisher) == RMW_RET_OK);
  world_close(&world);
  SAY("done");
}

/// \file shoal_captures.hpp
/// The functions of shoal_captures.h for C++17, which describes each in full. Failures are exceptions of the type
/// shoal::Error.
#ifndef SHOAL_CAPTURES_HPP_
#define SHOAL_CAPTURES_HPP_

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "shoal.hpp"
#include "shoal_captures.h"

namespace shoal
{

/// Records topics to a bag until close(), or as long as it lives.
class Recorder
{
public:
  /// `arguments` are topics and options of `shoal record`; see shoal_recorder_create().
  Recorder(const std::string & folder, const std::vector<std::string> & arguments)
  {
    std::vector<const char *> texts;
    for (const std::string & argument : arguments) {
      texts.push_back(argument.c_str());
    }
    recorder_.reset(shoal_recorder_create(folder.c_str(), texts.data(), texts.size()));
    check(recorder_ ? RMW_RET_OK : RMW_RET_ERROR);
  }

  /// Waits until the disk has everything that was sent; without a budget, for ever. Returns SHOAL_READY when it has,
  /// and else SHOAL_TIMED_OUT or SHOAL_INTERRUPTED.
  [[nodiscard]] shoal_outcome_t flush(std::optional<std::chrono::nanoseconds> budget = std::nullopt)
  {
    const rmw_time_t time = budget ? span(*budget) : rmw_time_t{};
    shoal_outcome_t outcome = SHOAL_READY;
    check(shoal_recorder_flush(recorder_.get(), budget ? &time : nullptr, &outcome));
    return outcome;
  }

  /// Leaves out the messages that are sent after this call.
  void pause() { check(shoal_recorder_pause(recorder_.get())); }

  /// Goes on after a pause.
  void resume() { check(shoal_recorder_resume(recorder_.get())); }

  /// Writes the newest messages to the next file. Needs the option "--snapshot".
  void snapshot() { check(shoal_recorder_snapshot(recorder_.get())); }

  /// Closes the file and begins the next one.
  void split() { check(shoal_recorder_split(recorder_.get())); }

  /// Closes the bag as the destructor does, but throws when the recording has failed. Closing it again does nothing.
  void close()
  {
    if (recorder_) {
      check(shoal_recorder_destroy(recorder_.release()));
    }
  }

private:
  static void destroy(shoal_recorder_t * recorder)
  {
    if (shoal_recorder_destroy(recorder) != RMW_RET_OK) {
      rcutils_reset_error();
    }
  }

  std::unique_ptr<shoal_recorder_t, void (*)(shoal_recorder_t *)> recorder_{nullptr, destroy};
};

/// Reads a capture file from its beginning on, also while it is written.
class Follower
{
public:
  /// Throws when the file cannot be opened or is no capture.
  explicit Follower(const std::string & path) : follower_(shoal_follower_create(path.c_str()), shoal_follower_destroy)
  {
    check(follower_ ? RMW_RET_OK : RMW_RET_ERROR);
  }

  /// Waits for the next message; without a budget, for ever. Returns SHOAL_READY when message() has it, and else why
  /// there is none; see shoal_follower_next().
  [[nodiscard]] shoal_outcome_t next(std::optional<std::chrono::nanoseconds> budget = std::nullopt)
  {
    const rmw_time_t time = budget ? span(*budget) : rmw_time_t{};
    shoal_outcome_t outcome = SHOAL_READY;
    message_ = {};
    check(shoal_follower_next(follower_.get(), budget ? &time : nullptr, &message_, &outcome));
    return outcome;
  }

  /// Returns what the last next() has found; zeros if it found nothing. It is valid until the following next().
  const shoal_captured_message_t & message() const { return message_; }

private:
  std::unique_ptr<shoal_follower_t, rmw_ret_t (*)(shoal_follower_t *)> follower_;
  shoal_captured_message_t message_{};
};

}  // namespace shoal

#endif  // SHOAL_CAPTURES_HPP_
